# `make fix` generates the README's table from the `# --` comments.

# -- Name of the store. Defaults to the release name.
name: ""

# -- The GeoStore's spec; see `kubectl explain geostore.spec`. Without `version`, the store is upgraded with the operator.
spec:
  topology: { type: AllToAll }
  regions:
    - name: eu
    - name: us
    - name: ap

# -- Map from collection name to Collection spec, without `storeRef`; see `kubectl explain collection.spec`.
# The chart adds a Register named `pages`, unless you set `pages` to `false` or `null`.
collections: {}

# -- Map from user name to StoreUser spec, without `storeRef`; see `kubectl explain storeuser.spec`.
users: {}

# -- Map from backup name to StoreBackup spec, such as `before-sale: {}`. Requires `spec.backup`.
backups: {}

# -- Map from object name to StoreRestore spec, without `storeRef`; see `kubectl explain storerestore.spec`.
restores: {}

# -- Prefix for the names of the Collection objects, such as `shop-`, so that several releases can share a namespace.
# The collection names that applications use do not change.
objectNamePrefix: ""

# -- Annotations for every object of the release.
annotations: {}
# -- Labels for every object of the release.
labels: {}
# -- `labels` and `annotations` for the GeoStore only.
metadata: {}
