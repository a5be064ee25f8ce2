# A store for production. Needs three zones and the Secret `archive`. Replace storeId and backup.to.
# See docs/production-checklist.md.
apiVersion: atoll.dev/v1alpha1
kind: GeoStore
metadata:
  name: shop
spec:
  version: "0.4.0"              # pinned, so that an operator upgrade does not upgrade the store
  storeId: "5bd1e995cafe0001"   # explicit, so that disaster recovery works in any namespace
  deletionPolicy: Retain        # keep the volumes if this object is deleted
  topology:
    type: AllToAll
  regions:                      # every region accepts writes and tolerates one node failure
    - { name: eu, replicas: 3 }
    - { name: us, replicas: 3 }
    - { name: ap, replicas: 3 }
  access:
    closed: true                # require authentication; TLS is enabled by default
  backup:
    to: s3://backups/shop
    secretRef: { name: archive }
    encrypted: true
    keep: 720h                  # 30 days of point-in-time recovery
  objectives:
    maxLag: 2s                  # report replication links that lag by more
  template:
    resources:
      requests: { cpu: "1", memory: 2Gi }
      limits: { memory: 4Gi }   # no CPU limit, because throttling causes leader elections
    storage:
      size: 50Gi                # at least twice the size of the data
    topologySpread:             # one node of each region in each zone
      - topologyKey: topology.kubernetes.io/zone
        maxSkew: 1
        minDomains: 3
        whenUnsatisfiable: DoNotSchedule
        labelSelector: { matchLabels: { app.kubernetes.io/name: atoll } }
        matchLabelKeys: [atoll.dev/store, atoll.dev/region]
    podAnnotations:             # for scraping by annotation; the operator chart has a PodMonitor, alerts and dashboards
      prometheus.io/scrape: "true"
      prometheus.io/scheme: https
      prometheus.io/port: "7400"
    log:
      format: Json
---
apiVersion: atoll.dev/v1alpha1
kind: Collection
metadata:
  name: pages
spec:
  storeRef: { name: shop }
  type: Document
  deletionPolicy: Retain        # keep the data if this object is deleted
---
apiVersion: atoll.dev/v1alpha1
kind: StoreUser
metadata:
  name: web                     # the operator writes this user's token to the Secret web-shop
spec:
  storeRef: { name: shop }
  permissions:
    - { collections: [pages], verbs: [Read, Write] }
