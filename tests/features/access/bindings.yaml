apiVersion: atoll.dev/v1alpha1
kind: GeoStore
metadata: { name: shop }
spec:
  topology: { type: AllToAll }
  regions: [{ name: eu }, { name: us }]
  access: { closed: true }
  redis: { databases: [cache] }
---
apiVersion: atoll.dev/v1alpha1
kind: Collection
metadata: { name: cache }
spec: { storeRef: { name: shop }, type: Mixed }
---
apiVersion: atoll.dev/v1alpha1
kind: StoreUser
metadata: { name: near }
spec:
  storeRef: { name: shop }
  permissions: [{ collections: [cache], verbs: [Read, Write] }]
  preferredRegion: us
---
# `atoll dev` has no Secrets, and generates this user's token.
apiVersion: atoll.dev/v1alpha1
kind: StoreUser
metadata: { name: supplied }
spec:
  storeRef: { name: shop }
  permissions: [{ collections: [cache], verbs: [Read, Write] }]
  tokenSecretRef: { name: from-vault }
