apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: storeusers.atoll.dev
spec:
  group: atoll.dev
  names:
    categories:
    - atoll
    kind: StoreUser
    plural: storeusers
    singular: storeuser
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.storeRef.name
      name: Store
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Reason
      type: string
    - jsonPath: .status.binding.name
      name: Secret
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: A user of a GeoStore, with permissions and identities. The user's token is in the Secret named in status.binding.
        properties:
          spec:
            description: Desired permissions and identities of the user.
            properties:
              administration:
                description: |-
                  Administrative role, which grants no access to data. Allowed only in the store's own namespace. Default: none.
                  `Operate`: Manage regions, nodes, links, the topology, collections and backups.
                  `Grant`: Everything in Operate, plus managing users and backup destinations.
                enum:
                - Operate
                - Grant
                nullable: true
                type: string
              identities:
                description: 'Service accounts, JWTs and client certificates that authenticate as this user. Default: none.'
                items:
                  description: |-
                    An external identity that authenticates without an Atoll token or password. Set exactly one of serviceAccount, issuer and
                    certificate.
                  properties:
                    certificate:
                      description: A URI or DNS name in the client's TLS certificate.
                      maxLength: 512
                      nullable: true
                      type: string
                    claims:
                      additionalProperties:
                        maxLength: 512
                        type: string
                      description: |-
                        Claims that the JWT must have. A list, `scope` or `scp` must contain the value. Name a nested claim with dots.
                        Default: none.
                      maxProperties: 64
                      type: object
                    issuer:
                      description: Name of one of the store's issuers. Matches every JWT from that issuer that has the given `claims`.
                      maxLength: 512
                      nullable: true
                      type: string
                    serviceAccount:
                      description: Name of a service account in the StoreUser's namespace. In the HTTP API, use NAMESPACE/NAME.
                      maxLength: 512
                      nullable: true
                      type: string
                  type: object
                maxItems: 64
                type: array
              limits:
                description: 'Rate limit of the user. Default: no limit.'
                nullable: true
                properties:
                  requestsPerSecond:
                    description: Requests per second that each node accepts from each subject that authenticates as this user.
                    format: int32
                    maximum: 10000000.0
                    minimum: 1.0
                    type: integer
                required:
                - requestsPerSecond
                type: object
              permissions:
                description: 'Data permissions (RBAC) of the user. Default: none.'
                items:
                  description: Grants operations on a key prefix in a set of collections.
                  properties:
                    collections:
                      description: Collection names. A trailing `*` matches any suffix.
                      items:
                        maxLength: 512
                        type: string
                      maxItems: 64
                      type: array
                    keys:
                      description: |-
                        Key prefix that the permission covers. `{subject}` expands to the authenticated subject, percent-encoded, and `{subjectHex}` to the
                        subject in hexadecimal. Either must be followed by a separator such as / or :. Default: all keys.
                      maxLength: 512
                      type: string
                    verbs:
                      description: Allowed operations.
                      items:
                        description: |-
                          An operation on keys.
                          `Read`: Get, list and query keys, and follow their changes.
                          `Write`: Write and delete keys.
                        enum:
                        - Read
                        - Write
                        type: string
                      maxItems: 64
                      type: array
                  required:
                  - collections
                  - verbs
                  type: object
                  x-kubernetes-validations:
                  - message: 'collections must be names, or name prefixes followed by *: use a list such as [carts, checkout.*]'
                    rule: self.collections.size() > 0 && self.collections.all(c, c.matches('^([a-z0-9][a-z0-9._-]*[*]?|[*])$'))
                maxItems: 64
                type: array
              preferredRegion:
                description: 'Region nearest to the application, which the binding lists first. Default: the first writable region of this cluster.'
                maxLength: 40
                nullable: true
                pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                type: string
              roles:
                description: 'StoreUsers in the same namespace whose permissions this user inherits. Inheritance is not transitive. Default: none.'
                items:
                  maxLength: 512
                  type: string
                maxItems: 64
                type: array
              storeRef:
                description: The GeoStore that the user belongs to. Immutable.
                properties:
                  name:
                    description: Name of the GeoStore.
                    maxLength: 40
                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                    type: string
                  namespace:
                    description: 'Namespace of the GeoStore. Default: the StoreUser''s namespace.'
                    maxLength: 512
                    nullable: true
                    type: string
                required:
                - name
                type: object
                x-kubernetes-validations:
                - message: 'a user cannot move to another store: create a new StoreUser for that store'
                  rule: self == oldSelf
              tokenRevision:
                description: 'Increase this number to rotate the token in the Secret. The old token remains valid for one day. Default: 0.'
                format: int32
                maximum: 1000000.0
                minimum: 0.0
                nullable: true
                type: integer
              tokenSecretRef:
                description: 'Existing Secret in this namespace that supplies the token. Change the Secret to rotate the token. Default: a generated token.'
                nullable: true
                properties:
                  key:
                    description: 'Key whose value is `atoll_USER_SECRET` or only `SECRET`, which is 32 to 256 random letters, digits and `-+/=`. Default: token.'
                    maxLength: 253
                    minLength: 1
                    nullable: true
                    type: string
                  name:
                    description: Name of the Secret.
                    maxLength: 253
                    minLength: 1
                    type: string
                required:
                - name
                type: object
            required:
            - storeRef
            type: object
          status:
            default:
              observedGeneration: -1
            description: Observed state of the user.
            nullable: true
            properties:
              audience:
                description: Audience that a projected service account token must have.
                maxLength: 32768
                nullable: true
                type: string
              binding:
                description: Secret with the store's address and the user's token, in the Service Binding format.
                nullable: true
                properties:
                  name:
                    description: Name of the Secret.
                    maxLength: 253
                    minLength: 1
                    type: string
                required:
                - name
                type: object
              conditions:
                description: The Ready condition, plus Reconciling or Stalled while the user is not ready.
                items:
                  description: Condition contains details for one aspect of the current state of this API Resource.
                  properties:
                    lastTransitionTime:
                      description: lastTransitionTime is the last time the condition transitioned from one status to another. This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: message is a human readable message indicating details about the transition. This may be an empty string.
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      description: observedGeneration represents the .metadata.generation that the condition was set based upon. For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date with respect to the current state of the instance.
                      format: int64
                      type: integer
                    reason:
                      description: reason contains a programmatic identifier indicating the reason for the condition's last transition. Producers of specific condition types may define expected values and meanings for this field, and whether the values are considered a guaranteed API. The value should be a CamelCase string. This field may not be empty.
                      maxLength: 32768
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      maxLength: 32768
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      maxLength: 32768
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                maxItems: 64
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              observedGeneration:
                description: The `metadata.generation` that this status describes.
                format: int64
                nullable: true
                type: integer
            type: object
        required:
        - spec
        title: StoreUser
        type: object
        x-kubernetes-validations:
        - message: 'a user name must have at most 63 characters and no dot: choose another name'
          rule: self.metadata.name.size() <= 63 && !self.metadata.name.contains('.')
    served: true
    storage: true
    subresources:
      status: {}
