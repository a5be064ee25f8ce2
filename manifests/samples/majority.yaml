# Where no conflict may happen: atoll dev -f manifests/samples/majority.yaml. See docs/majority.md.
apiVersion: atoll.dev/v1alpha1
kind: GeoStore
metadata: { name: box-office }
spec:
  topology: { type: AllToAll, failoverAfter: 2s }
  regions:
    - name: eu
    - name: us
    - name: ap
---
# Two of the three regions have every write before it is answered.
apiVersion: atoll.dev/v1alpha1
kind: Collection
metadata: { name: accounts }
spec:
  storeRef: { name: box-office }
  type: Document
  writes: { at: Majority }
  fields:
    - { path: /iban, unique: true }
---
# Every region sells its share without asking, and none is sold twice.
apiVersion: atoll.dev/v1alpha1
kind: Collection
metadata: { name: tickets }
spec:
  storeRef: { name: box-office }
  type: Counter
  min: 0
