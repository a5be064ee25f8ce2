# Lines that begin with `# --` are the README's table: `make fix` writes it.

# -- The store's name. Default: the release's.
name: ""

# -- The GeoStore's spec, as in `kubectl explain geostore.spec`. Without `version`, the store is upgraded with the operator.
spec:
  topology: { type: AllToAll }
  regions:
    - name: eu
    - name: us
    - name: ap

# -- Collections by name, each the Collection's spec without `storeRef`, as in `kubectl explain collection.spec`.
# With none, the store gets a Register named `pages`. A release that has got it keeps it, until you write `pages: null`.
collections: {}

# -- Annotations of the store and its collections.
annotations: {}
# -- Labels of the store and its collections.
labels: {}
