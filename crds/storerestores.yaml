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
        description: A one-time, point-in-time restore of keys into a running GeoStore.
        properties:
          spec:
            description: A point-in-time restore of keys into a running store.
            properties:
              at:
                description: Point in time to restore (RFC 3339). Set either `at` or `backup`.
                maxLength: 40
                nullable: true
                pattern: ^[0-9]{4}-[0-9]{2}-[0-9]{2}[Tt ][0-9:.]+([Zz]|[+-][0-9:]+)$
                type: string
              backup:
                description: Name of the backup to restore. Cannot be combined with `at`.
                maxLength: 63
                nullable: true
                pattern: ^[a-z0-9][a-z0-9._-]*$
                type: string
              collections:
                description: Collections to restore.
                items:
                  maxLength: 63
                  pattern: ^[a-z0-9][a-z0-9._-]*$
                  type: string
                maxItems: 64
                minItems: 1
                type: array
              keepAfter:
                description: 'Keys written after this time are left unchanged. Default: the creation time of this object.'
                maxLength: 40
                nullable: true
                pattern: ^[0-9]{4}-[0-9]{2}-[0-9]{2}[Tt ][0-9:.]+([Zz]|[+-][0-9:]+)$
                type: string
              mode:
                description: |-
                  Which keys are restored. Default: Missing.
                  `Missing`: Restore only keys that no longer exist.
                  `AsOf`: Restore all keys that differ: later changes are undone, and keys created later are deleted.
                enum:
                - Missing
                - AsOf
                nullable: true
                type: string
              partial:
                description: 'Allow a point in time for which the archive is missing some region''s writes. Such a restore deletes no keys. Default: false.'
                nullable: true
                type: boolean
              plan:
                description: 'Dry run: count the affected keys without writing them. Default: false.'
                nullable: true
                type: boolean
              prefix:
                description: 'Restore only keys with this prefix. Default: all keys.'
                maxLength: 512
                nullable: true
                type: string
              storeRef:
                description: The GeoStore to restore into.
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
            - message: 'a restore requires exactly one point in time: set either at or backup'
              rule: has(self.at) != has(self.backup)
            - message: 'a StoreRestore is immutable: create another StoreRestore'
              rule: self == oldSelf
          status:
            default:
              observedGeneration: -1
            description: Progress of the backup or restore.
            nullable: true
            properties:
              conditions:
                description: The Complete condition, plus Failed if the job has failed and will not be retried.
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
              region:
                description: The region that runs the restore. Absent for a backup.
                maxLength: 40
                nullable: true
                pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                type: string
            type: object
        required:
        - spec
        title: StoreRestore
        type: object
    served: true
    storage: true
    subresources:
      status: {}
