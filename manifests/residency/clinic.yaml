# The store for data that may be in every region. See docs/residency.md.
apiVersion: atoll.dev/v1alpha1
kind: GeoStore
metadata: { name: clinic }
spec:
  topology: { type: AllToAll }
  regions:
    - name: frankfurt
      template: { nodeSelector: { topology.kubernetes.io/region: frankfurt } }
    - name: paris
      template: { nodeSelector: { topology.kubernetes.io/region: paris } }
    - name: virginia
      template: { nodeSelector: { topology.kubernetes.io/region: virginia } }
  tls: { names: [frankfurt.clinic.example.org] }
  access:
    closed: true
    # Both stores trust the same identity provider, so one JWT works for both.
    issuers: [{ name: company, url: "https://login.example.org", audience: clinic }]
---
apiVersion: atoll.dev/v1alpha1
kind: Collection
metadata: { name: treatments }
spec: { storeRef: { name: clinic }, type: Document }
---
apiVersion: atoll.dev/v1alpha1
kind: StoreUser
metadata: { name: staff }
spec:
  storeRef: { name: clinic }
  identities: [{ issuer: company, claims: { groups: staff } }]
  permissions: [{ collections: [treatments], verbs: [Read, Write] }]
