# One declaration for each common use of Redis. See docs/redis.md.
apiVersion: atoll.dev/v1alpha1
kind: GeoStore
metadata: { name: backend }
spec:
  topology: { type: AllToAll }
  regions: [{ name: eu }, { name: us }, { name: ap }]
  redis:
    databases: [cache, jobs, critical-jobs]
    prefixes: { "lock:": locks }
  template:
    # Celery and RQ workers retry LOADING, but exit on the default, TRYAGAIN.
    env: [{ name: ATOLL_REDIS_RETRY_ERROR, value: LOADING }]
---
# Database 0: caches, sessions, counters and leaderboards. Every region writes locally.
apiVersion: atoll.dev/v1alpha1
kind: Collection
metadata: { name: cache }
spec: { storeRef: { name: backend }, type: Mixed }
---
# Database 1: job queues. A framework updates several keys at once, so all keys need the same home region.
apiVersion: atoll.dev/v1alpha1
kind: Collection
metadata: { name: jobs }
spec: { storeRef: { name: backend }, type: Mixed, writes: { at: Home, home: { by: Key, regions: [eu] } } }
---
# Database 2: job queues that continue when any one region fails.
apiVersion: atoll.dev/v1alpha1
kind: Collection
metadata: { name: critical-jobs }
spec: { storeRef: { name: backend }, type: Mixed, writes: { at: Majority } }
---
# Keys that start with `lock:`, in any database.
apiVersion: atoll.dev/v1alpha1
kind: Collection
metadata: { name: locks }
spec: { storeRef: { name: backend }, type: Mixed, writes: { at: Majority } }
