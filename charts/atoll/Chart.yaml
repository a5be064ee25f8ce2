apiVersion: v2
name: atoll
description: The operator of Atoll, a store with a leader in every region.
type: application
version: 0.3.0
appVersion: 0.3.0
kubeVersion: ">=1.30.0-0"
keywords: [database, multi-leader, geo-distributed, operator]
annotations:
  artifacthub.io/license: Apache-2.0
