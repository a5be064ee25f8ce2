apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: collections.atoll.dev
spec:
  group: atoll.dev
  names:
    categories:
    - atoll
    kind: Collection
    plural: collections
    shortNames:
    - gcol
    singular: collection
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.storeRef.name
      name: Store
      type: string
    - jsonPath: .spec.type
      name: Type
      type: string
    - jsonPath: .spec.conflicts.policy
      name: Policy
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Message
      priority: 1
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: A set of keys of a GeoStore with one data type and one conflict policy.
        properties:
          spec:
            description: A set of keys with one data type and one conflict policy.
            properties:
              conflicts:
                description: What is shown of concurrent writes.
                nullable: true
                properties:
                  base:
                    description: Whether siblings and ledger rows show their common ancestor. With Custom they always do.
                    nullable: true
                    type: boolean
                  merge:
                    description: 'Custom: the function.'
                    nullable: true
                    properties:
                      engine:
                        description: The language of a merge function.
                        enum:
                        - JavaScript
                        nullable: true
                        type: string
                      otherwise:
                        description: Which of several concurrent values is shown.
                        enum:
                        - LastWriterWins
                        - OriginPriority
                        - KeepSiblings
                        nullable: true
                        type: string
                      source:
                        description: Defines `function merge(base, versions)`.
                        maxLength: 65536
                        type: string
                    required:
                    - source
                    type: object
                  origins:
                    description: 'OriginPriority: regions, highest first. Regions not listed come last.'
                    items:
                      maxLength: 40
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    maxItems: 16
                    minItems: 1
                    nullable: true
                    type: array
                    x-kubernetes-list-type: set
                  policy:
                    description: Which of several concurrent values is shown.
                    enum:
                    - LastWriterWins
                    - OriginPriority
                    - KeepSiblings
                    - Custom
                    nullable: true
                    type: string
                  updateDelete:
                    description: What is shown of a delete and a concurrent update.
                    enum:
                    - UpdateWins
                    - DeleteWins
                    - KeepBoth
                    nullable: true
                    type: string
                type: object
                x-kubernetes-validations:
                - message: 'OriginPriority needs the regions in order: add origins, highest first'
                  rule: has(self.origins) || !has(self.policy) || self.policy != 'OriginPriority'
                - message: 'origins belong to policy OriginPriority: remove them, or change the policy'
                  rule: '!has(self.origins) || (has(self.policy) && self.policy == ''OriginPriority'') || (has(self.merge) && has(self.merge.otherwise) && self.merge.otherwise == ''OriginPriority'')'
                - message: 'policy Custom and merge belong together: write both, or neither'
                  rule: has(self.merge) == (has(self.policy) && self.policy == 'Custom')
              deletedContent:
                description: What becomes of content that editors delete from a text.
                enum:
                - Remove
                - Keep
                nullable: true
                type: string
              deletes:
                description: What a delete does.
                enum:
                - Hard
                - Soft
                nullable: true
                type: string
              deletionPolicy:
                description: What becomes of a collection's keys when its object is deleted.
                enum:
                - Retain
                - Delete
                nullable: true
                type: string
              expiresAfter:
                description: 'How long a key lives after a write that gives no expiry. Default: it stays.'
                maxLength: 40
                nullable: true
                pattern: ^([0-9]{1,5}d|[0-9]{1,12}(h|m|s|ms))+$
                type: string
              fields:
                description: 'Documents: fields that keys can be found by, and their constraints. Revisions: fields for _find.'
                items:
                  description: A field that keys can be found by.
                  properties:
                    each:
                      description: 'Whether it holds an array, and keys are found by each element. Default: false.'
                      nullable: true
                      type: boolean
                    enforce:
                      description: 'If false, no write is refused, and the ledger lists what breaks the constraints. Default: true.'
                      nullable: true
                      type: boolean
                    path:
                      description: Its JSON Pointer, such as /email.
                      maxLength: 256
                      pattern: ^/
                      type: string
                    references:
                      description: It holds the key of a Document in this collection.
                      maxLength: 63
                      nullable: true
                      pattern: ^[a-z0-9][a-z0-9._-]*$
                      type: string
                    required:
                      description: 'Whether every Document needs a value there. Default: false.'
                      nullable: true
                      type: boolean
                    then:
                      description: A second field, such as /date, that orders the keys of one value.
                      maxLength: 256
                      nullable: true
                      pattern: ^/
                      type: string
                    type:
                      description: What a field holds.
                      enum:
                      - String
                      - Number
                      - Integer
                      - Boolean
                      nullable: true
                      type: string
                    unique:
                      description: 'Whether no two keys may have one value there. Default: false.'
                      nullable: true
                      type: boolean
                  required:
                  - path
                  type: object
                maxItems: 32
                nullable: true
                type: array
                x-kubernetes-list-map-keys:
                - path
                x-kubernetes-list-type: map
              ids:
                description: Which keys the store chooses for a POST.
                nullable: true
                properties:
                  ranges:
                    description: 'Range: the numbers of each region. They may not overlap.'
                    items:
                      description: Numbers of one region.
                      properties:
                        from:
                          description: The first one.
                          format: int64
                          minimum: 1.0
                          type: integer
                        region:
                          description: Who gives them out.
                          maxLength: 40
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                          type: string
                        to:
                          description: The last one.
                          format: int64
                          type: integer
                      required:
                      - from
                      - region
                      - to
                      type: object
                    maxItems: 64
                    minItems: 1
                    nullable: true
                    type: array
                    x-kubernetes-validations:
                    - message: 'ranges overlap, or one ends before it begins: give each its own numbers'
                      rule: self.all(a, a.from <= a.to && self.exists_one(b, b.from <= a.to && a.from <= b.to))
                  type:
                    description: A kind of generated keys.
                    enum:
                    - UUID
                    - Region
                    - Range
                    nullable: true
                    type: string
                type: object
                x-kubernetes-validations:
                - message: 'type Range and ranges belong together: write both, or neither'
                  rule: has(self.ranges) == (has(self.type) && self.type == 'Range')
              min:
                description: 'Counter: 0 keeps its values from falling below zero, in every region. Default: no minimum.'
                format: int64
                maximum: 0.0
                minimum: 0.0
                nullable: true
                type: integer
              name:
                description: 'The collection''s name in its store, by which clients ask for it. Default: the object''s name. Never changes.'
                maxLength: 63
                nullable: true
                pattern: ^[a-z0-9][a-z0-9._-]*$
                type: string
              storeRef:
                description: The store that holds the collection.
                properties:
                  name:
                    description: The GeoStore's name.
                    maxLength: 40
                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                    type: string
                required:
                - name
                type: object
                x-kubernetes-validations:
                - message: 'a collection stays in its store: make a new one in the other store'
                  rule: self.name == oldSelf.name
              type:
                description: What its keys hold. Never changes.
                enum:
                - Register
                - Document
                - Counter
                - Set
                - Map
                - Revisions
                - Text
                - Mixed
                type: string
                x-kubernetes-validations:
                - message: 'the type of a collection never changes: make a new collection, and copy with atoll export and atoll import'
                  rule: self == oldSelf
              writes:
                description: Where writes are decided.
                nullable: true
                properties:
                  at:
                    description: Where writes are decided.
                    enum:
                    - Anywhere
                    - Home
                    - Majority
                    nullable: true
                    type: string
                  home:
                    description: 'Home: which region is the home of a key.'
                    nullable: true
                    properties:
                      by:
                        description: What chooses a home.
                        enum:
                        - Key
                        - Prefix
                        - Field
                        nullable: true
                        type: string
                      field:
                        description: 'Field: its JSON Pointer, such as /tenant.'
                        maxLength: 256
                        nullable: true
                        pattern: ^/
                        type: string
                      regions:
                        description: 'The regions that are homes. Default: all that take writes.'
                        items:
                          maxLength: 40
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                          type: string
                        maxItems: 16
                        minItems: 1
                        nullable: true
                        type: array
                        x-kubernetes-list-type: set
                      separator:
                        description: 'Prefix: where it ends. Default: "-".'
                        maxLength: 16
                        minLength: 1
                        nullable: true
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: 'by Field and field belong together: write both, such as field /tenant, or neither'
                      rule: has(self.field) == (has(self.by) && self.by == 'Field')
                  whenAway:
                    description: What becomes of a write whose home cannot be reached.
                    enum:
                    - Refuse
                    - WriteHere
                    nullable: true
                    type: string
                type: object
                x-kubernetes-validations:
                - message: 'home and whenAway belong to at Home: write that, or remove them'
                  rule: (has(self.at) && self.at == 'Home') || !(has(self.home) || has(self.whenAway))
            required:
            - storeRef
            - type
            type: object
            x-kubernetes-validations:
            - message: 'the name of a collection never changes: take the change back, or make a new collection, and copy with atoll export and atoll import'
              rule: '(has(self.name) ? self.name : '''') == (has(oldSelf.name) ? oldSelf.name : '''')'
            - message: 'a Counter or a Set merges by itself and has no policy: remove conflicts'
              rule: '!(self.type in [''Counter'', ''Set'']) || !has(self.conflicts) || !(has(self.conflicts.policy) || has(self.conflicts.origins) || has(self.conflicts.updateDelete))'
            - message: 'fields and soft deletes are for Documents: remove them'
              rule: self.type == 'Document' || ((self.type == 'Revisions' || !has(self.fields)) && (!has(self.deletes) || self.deletes == 'Hard'))
            - message: 'Revisions keep all branches, in every region: remove conflicts, ids, writes and the constraints of fields'
              rule: self.type != 'Revisions' || !(has(self.conflicts) || has(self.ids) || (has(self.writes) && has(self.writes.at) && self.writes.at != 'Anywhere') || (has(self.fields) && self.fields.exists(f, has(f.unique) || has(f.references) || has(f.enforce))))
            - message: 'a Text merges all edits, in every region: remove conflicts, ids and writes'
              rule: self.type != 'Text' || !(has(self.conflicts) || has(self.ids) || (has(self.writes) && has(self.writes.at) && self.writes.at != 'Anywhere'))
            - message: 'Mixed keys merge by themselves, and expire by EXPIRE: remove conflicts and expiresAfter'
              rule: self.type != 'Mixed' || !(has(self.conflicts) || has(self.expiresAfter))
            - message: 'deletedContent is for the type Text: remove it'
              rule: self.type == 'Text' || !has(self.deletedContent)
            - message: 'min is for Counters that do not expire: remove it'
              rule: '!has(self.min) || (self.type == ''Counter'' && !has(self.expiresAfter))'
          status:
            default:
              observedGeneration: -1
            description: What is known of a collection.
            nullable: true
            properties:
              conditions:
                description: What holds and what does not.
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
        title: Collection
        type: object
        x-kubernetes-validations:
        - message: 'the name of a collection has at most 63 characters: shorten it, or write the collection''s own as spec.name'
          rule: self.metadata.name.size() <= 63 || has(self.spec.name)
    served: true
    storage: true
    subresources:
      status: {}
