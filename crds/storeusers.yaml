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
        description: 'A user of a GeoStore: what it may do, and who signs in as it. Its token is in the Secret that its status names.'
        properties:
          spec:
            description: Somebody who may use a store.
            properties:
              administration:
                description: What somebody may administer. It gives no right to data.
                enum:
                - Operate
                - Grant
                nullable: true
                type: string
              identities:
                description: 'Who signs in as it without a token or a password. Default: nobody.'
                items:
                  description: 'Somebody who signs in without a token or a password: write one of serviceAccount, issuer and certificate.'
                  properties:
                    certificate:
                      description: A URI or DNS name in a client's certificate.
                      maxLength: 512
                      nullable: true
                      type: string
                    claims:
                      additionalProperties:
                        maxLength: 512
                        type: string
                      description: 'What the JWT has to say. A claim that is a list has to hold the value. Default: nothing.'
                      maxProperties: 64
                      type: object
                    issuer:
                      description: 'One of the store''s issuers, by name: all who have a JWT of it with these claims.'
                      maxLength: 512
                      nullable: true
                      type: string
                    serviceAccount:
                      description: A service account of the StoreUser's namespace; over HTTP, NAMESPACE/NAME.
                      maxLength: 512
                      nullable: true
                      type: string
                  type: object
                maxItems: 64
                type: array
              limits:
                description: 'How much it may ask. Default: no limit.'
                nullable: true
                properties:
                  requestsPerSecond:
                    description: Requests a second, for each who signs in as it.
                    format: int32
                    maximum: 10000000.0
                    minimum: 1.0
                    type: integer
                required:
                - requestsPerSecond
                type: object
              permissions:
                description: 'What it may do with data. Default: nothing.'
                items:
                  description: Verbs for some keys of some collections.
                  properties:
                    collections:
                      description: Names of collections. `*` at the end stands for any rest.
                      items:
                        maxLength: 512
                        type: string
                      maxItems: 64
                      type: array
                    keys:
                      description: |-
                        What the keys begin with. `{subject}` stands for who signed in, percent-encoded, and `{subjectHex}` for the same in
                        hexadecimal; a separator such as / or : has to follow. Default: all keys.
                      maxLength: 512
                      type: string
                    verbs:
                      description: What may be done.
                      items:
                        description: What is done with keys.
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
                  - message: 'collections are names, or beginnings of names with * at the end: write such as [carts, checkout.*]'
                    rule: self.collections.size() > 0 && self.collections.all(c, c.matches('^([a-z0-9][a-z0-9._-]*[*]?|[*])$'))
                maxItems: 64
                type: array
              roles:
                description: 'StoreUsers of the same namespace whose own rights it has, too. Default: none.'
                items:
                  maxLength: 512
                  type: string
                maxItems: 64
                type: array
              storeRef:
                description: The store. Never changes.
                properties:
                  name:
                    description: Its name.
                    maxLength: 40
                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                    type: string
                  namespace:
                    description: 'Its namespace. Default: the StoreUser''s own.'
                    maxLength: 512
                    nullable: true
                    type: string
                required:
                - name
                type: object
                x-kubernetes-validations:
                - message: 'a user does not move to another store: make a new one there'
                  rule: self == oldSelf
              tokenRevision:
                description: 'Raise it for a new token in the Secret; the old one works for a day more. Default: 0.'
                format: int32
                maximum: 1000000.0
                minimum: 0.0
                nullable: true
                type: integer
            required:
            - storeRef
            type: object
          status:
            default:
              observedGeneration: -1
            description: How a StoreUser stands.
            nullable: true
            properties:
              audience:
                description: What a service account's token has to be projected for.
                maxLength: 32768
                nullable: true
                type: string
              binding:
                description: The Secret with the store's address and a token, by the Service Binding convention.
                nullable: true
                properties:
                  name:
                    description: Its name.
                    maxLength: 253
                    minLength: 1
                    type: string
                required:
                - name
                type: object
              conditions:
                description: Ready; and Reconciling or Stalled while it is not.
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
                description: The generation that all of this is about.
                format: int64
                nullable: true
                type: integer
            type: object
        required:
        - spec
        title: StoreUser
        type: object
        x-kubernetes-validations:
        - message: 'the name of a user has at most 63 characters, and no dot: choose another one'
          rule: self.metadata.name.size() <= 63 && !self.metadata.name.contains('.')
    served: true
    storage: true
    subresources:
      status: {}
