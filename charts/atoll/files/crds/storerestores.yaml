apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: storerestores.atoll.dev
spec:
  group: atoll.dev
  names:
    categories:
    - atoll
    kind: StoreRestore
    plural: storerestores
    singular: storerestore
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.storeRef.name
      name: Store
      type: string
    - jsonPath: .status.conditions[?(@.type=="Complete")].reason
      name: State
      type: string
    - jsonPath: .status.conditions[?(@.type=="Complete")].message
      name: Message
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: Writes keys as they were at a moment into a running GeoStore, once.
        properties:
          spec:
            description: Keys of the past, written into the running store.
            properties:
              at:
                description: The moment.
                maxLength: 40
                nullable: true
                pattern: ^[0-9]{4}-[0-9]{2}-[0-9]{2}[Tt ][0-9:.]+([Zz]|[+-][0-9:]+)$
                type: string
              backup:
                description: A named backup, in place of a moment.
                maxLength: 63
                nullable: true
                pattern: ^[a-z0-9][a-z0-9._-]*$
                type: string
              collections:
                description: The collections.
                items:
                  maxLength: 63
                  pattern: ^[a-z0-9][a-z0-9._-]*$
                  type: string
                maxItems: 64
                minItems: 1
                type: array
              keepAfter:
                description: 'Keys that were written after this stay as they are. Default: when the object was made.'
                maxLength: 40
                nullable: true
                pattern: ^[0-9]{4}-[0-9]{2}-[0-9]{2}[Tt ][0-9:.]+([Zz]|[+-][0-9:]+)$
                type: string
              mode:
                description: Which keys a restore writes.
                enum:
                - Missing
                - AsOf
                nullable: true
                type: string
              partial:
                description: 'Whether the moment may lack the writes of some region. No key is deleted then. Default: false.'
                nullable: true
                type: boolean
              plan:
                description: Whether keys are only counted.
                nullable: true
                type: boolean
              prefix:
                description: Only keys that begin so.
                maxLength: 512
                nullable: true
                type: string
              storeRef:
                description: The store.
                properties:
                  name:
                    description: The GeoStore's name.
                    maxLength: 40
                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                    type: string
                required:
                - name
                type: object
            required:
            - collections
            - storeRef
            type: object
            x-kubernetes-validations:
            - message: 'a restore needs its moment: write either at or backup'
              rule: has(self.at) != has(self.backup)
            - message: 'a restore is done once: make another StoreRestore'
              rule: self == oldSelf
          status:
            default:
              observedGeneration: -1
            description: How far a backup or a restore is.
            nullable: true
            properties:
              conditions:
                description: Complete; and Failed once nothing more is tried.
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
        title: StoreRestore
        type: object
    served: true
    storage: true
    subresources:
      status: {}
