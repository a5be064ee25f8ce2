apiVersion: v2
name: atoll-store
description: A store with a leader in every region, and its collections, for Atoll's operator (chart atoll).
type: application
version: 0.3.0
appVersion: 0.3.0
kubeVersion: ">=1.30.0-0"
keywords: [database, multi-leader, geo-distributed]
annotations:
  artifacthub.io/license: Apache-2.0
