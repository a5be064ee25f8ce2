apiVersion: v2
name: atoll-store
description: A multi-region, active-active Atoll store with its collections and users. Requires the Atoll operator (chart atoll).
type: application
version: 0.4.0
appVersion: 0.4.0
kubeVersion: ">=1.30.0-0"
keywords: [database, multi-leader, geo-distributed]
annotations:
  artifacthub.io/license: Apache-2.0
