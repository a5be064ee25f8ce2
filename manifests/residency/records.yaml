# The store for data that must stay in the EU. See docs/residency.md.
apiVersion: atoll.dev/v1alpha1
kind: GeoStore
metadata: { name: records }
spec:
  topology: { type: AllToAll }
  regions:
    - name: frankfurt
      template: { nodeSelector: { topology.kubernetes.io/region: frankfurt } }
    - name: paris
      template: { nodeSelector: { topology.kubernetes.io/region: paris } }
  tls: { names: [frankfurt.clinic.example.org] }
  access:
    closed: true
    # Both stores trust the same identity provider, so one JWT works for both.
    issuers: [{ name: company, url: "https://login.example.org", audience: clinic }]
---
apiVersion: atoll.dev/v1alpha1
kind: Collection
metadata: { name: patients.eu }
spec: { storeRef: { name: records }, type: Document }
---
apiVersion: atoll.dev/v1alpha1
kind: StoreUser
metadata: { name: staff-eu }
spec:
  storeRef: { name: records }
  identities: [{ issuer: company, claims: { groups: staff-eu } }]
  permissions: [{ collections: [patients.eu], verbs: [Read, Write] }]
