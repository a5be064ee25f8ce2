# A store for Redis clients that requires authentication. The user's credentials are in the Secret web-STORE.
spec:
  access: { closed: true }
  redis: { databases: [cache] }
collections:
  pages: false
  cache: { type: Mixed }
users:
  web:
    permissions: [{ collections: [cache], verbs: [Read, Write] }]
