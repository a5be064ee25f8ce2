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
        description: A set of keys in a GeoStore, with one data type and one conflict policy.
        properties:
          spec:
            description: A set of keys with one data type and one conflict policy.
            properties:
              conflicts:
                description: Conflict resolution for concurrent writes.
                nullable: true
                properties:
                  base:
                    description: 'Include the common ancestor in siblings and conflict ledger rows. Always enabled with `policy: Custom`. Default: false.'
                    nullable: true
                    type: boolean
                  merge:
                    description: 'With `policy: Custom`, the merge function.'
                    nullable: true
                    properties:
                      engine:
                        description: |-
                          Language of the merge function. Default: JavaScript.
                          `JavaScript`: Runs without a clock, random numbers or regular expressions.
                        enum:
                        - JavaScript
                        nullable: true
                        type: string
                      otherwise:
                        description: |-
                          Fallback policy if the function fails or returns undefined. Default: LastWriterWins.
                          `LastWriterWins`: The value with the latest timestamp.
                          `OriginPriority`: The value from the region that is listed first in `origins`.
                          `KeepSiblings`: All concurrent values, as siblings.
                        enum:
                        - LastWriterWins
                        - OriginPriority
                        - KeepSiblings
                        nullable: true
                        type: string
                      source:
                        description: Source code that defines `function merge(base, versions)`.
                        maxLength: 65536
                        type: string
                    required:
                    - source
                    type: object
                  origins:
                    description: For OriginPriority, the regions in order of priority, highest first. Unlisted regions rank last.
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
                    description: |-
                      Conflict policy, which selects the value that reads return after concurrent writes. Default: LastWriterWins.
                      `LastWriterWins`: The value with the latest timestamp.
                      `OriginPriority`: The value from the region that is listed first in `origins`.
                      `KeepSiblings`: All concurrent values, as siblings.
                      `Custom`: The result of the function in `merge`.
                    enum:
                    - LastWriterWins
                    - OriginPriority
                    - KeepSiblings
                    - Custom
                    nullable: true
                    type: string
                  updateDelete:
                    description: |-
                      Outcome of a conflict between an update and a concurrent delete. Default: UpdateWins.
                      `UpdateWins`: The update wins.
                      `DeleteWins`: The delete wins.
                      `KeepBoth`: Both are returned as siblings.
                    enum:
                    - UpdateWins
                    - DeleteWins
                    - KeepBoth
                    nullable: true
                    type: string
                type: object
                x-kubernetes-validations:
                - message: 'OriginPriority requires a list of regions: add origins, highest priority first'
                  rule: has(self.origins) || !has(self.policy) || self.policy != 'OriginPriority'
                - message: 'origins requires policy OriginPriority: remove origins, or change the policy'
                  rule: '!has(self.origins) || (has(self.policy) && self.policy == ''OriginPriority'') || (has(self.merge) && has(self.merge.otherwise) && self.merge.otherwise == ''OriginPriority'')'
                - message: 'policy Custom and merge require each other: set both or neither'
                  rule: has(self.merge) == (has(self.policy) && self.policy == 'Custom')
              databaseAdmins:
                description: |-
                  Who may delete a database of a Revisions collection, or change its design documents. Default: Writers.
                  `Writers`: Every user who may write to the database.
                  `Administrators`: Only writers who also have `administration`.
                enum:
                - Writers
                - Administrators
                nullable: true
                type: string
              deletedContent:
                description: |-
                  Garbage collection of content that editors delete in a Text collection. Default: Remove.
                  `Remove`: Free the space, unless a snapshot stored in the text refers to the content.
                  `Keep`: Keep deleted content, like `gc: false` in Yjs.
                enum:
                - Remove
                - Keep
                nullable: true
                type: string
              deletes:
                description: |-
                  Delete behavior of a Document collection. Default: Hard.
                  `Hard`: Remove the document.
                  `Soft`: Hide the document, which can still be restored and referenced.
                enum:
                - Hard
                - Soft
                nullable: true
                type: string
              deletionPolicy:
                description: |-
                  What happens to the collection's data when this object is deleted. Default: Retain.
                  `Retain`: Keep the data in the store.
                  `Delete`: Drop the collection and all its data in every region.
                enum:
                - Retain
                - Delete
                nullable: true
                type: string
              expiresAfter:
                description: 'Time to live (TTL) of a key after a write that sets no expiry. Default: no expiry.'
                maxLength: 40
                nullable: true
                pattern: ^([0-9]{1,5}d|[0-9]{1,12}(h|m|s|ms))+$
                type: string
              fields:
                description: |-
                  Secondary indexes and constraints of a Document collection, or the fields that `_find` uses in a Revisions collection. Default:
                  none.
                items:
                  description: A secondary index, with optional constraints.
                  properties:
                    each:
                      description: 'The field is an array, and each element is indexed. Default: false.'
                      nullable: true
                      type: boolean
                    enforce:
                      description: 'Reject writes that violate the constraints. If false, violations are only recorded in the conflict ledger. Default: true.'
                      nullable: true
                      type: boolean
                    path:
                      description: JSON Pointer of the indexed field, such as /email.
                      maxLength: 256
                      pattern: ^/
                      type: string
                    references:
                      description: 'Foreign key: the field contains the key of a Document in the named collection.'
                      maxLength: 63
                      nullable: true
                      pattern: ^[a-z0-9][a-z0-9._-]*$
                      type: string
                    required:
                      description: 'Require every Document to have a value in this field. Default: false.'
                      nullable: true
                      type: boolean
                    then:
                      description: Second field of a compound index, such as /date, which sorts the keys that have the same value at `path`.
                      maxLength: 256
                      nullable: true
                      pattern: ^/
                      type: string
                    type:
                      description: |-
                        Type of the field's non-null values. Queries parse their arguments as this type. Default: any of these types.
                        `String`: A JSON string.
                        `Number`: Any number.
                        `Integer`: A whole number.
                        `Boolean`: True or false.
                      enum:
                      - String
                      - Number
                      - Integer
                      - Boolean
                      nullable: true
                      type: string
                    unique:
                      description: 'Unique constraint: no two keys may have the same value in this field. Default: false.'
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
                description: How the store generates keys for POST requests.
                nullable: true
                properties:
                  ranges:
                    description: 'With `type: Range`, the number ranges of each region. Ranges must not overlap.'
                    items:
                      description: A range of numeric keys assigned to one region.
                      properties:
                        from:
                          description: First number of the range.
                          format: int64
                          minimum: 1.0
                          type: integer
                        region:
                          description: Region that allocates keys from this range.
                          maxLength: 40
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                          type: string
                        to:
                          description: Last number of the range, inclusive.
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
                    - message: 'ranges overlap, or a range ends before it starts: use disjoint ranges with from <= to'
                      rule: self.all(a, a.from <= a.to && self.exists_one(b, b.from <= a.to && a.from <= b.to))
                  type:
                    description: |-
                      Format of generated keys. Default: UUID.
                      `UUID`: A version 7 UUID, which sorts by time.
                      `Region`: The region's name and a number, such as eu-1042.
                      `Range`: A number from one of the region's `ranges`.
                    enum:
                    - UUID
                    - Region
                    - Range
                    nullable: true
                    type: string
                type: object
                x-kubernetes-validations:
                - message: 'type Range and ranges require each other: set both or neither'
                  rule: has(self.ranges) == (has(self.type) && self.type == 'Range')
              min:
                description: 'For a Counter collection, 0 prevents values from falling below zero in any region. Default: no minimum.'
                format: int64
                maximum: 0.0
                minimum: 0.0
                nullable: true
                type: integer
              name:
                description: 'Collection name that clients use. Immutable. Default: `metadata.name`.'
                maxLength: 63
                nullable: true
                pattern: ^[a-z0-9][a-z0-9._-]*$
                type: string
              storeRef:
                description: The GeoStore that contains the collection. Immutable.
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
                - message: 'a collection cannot move to another store: create a new Collection in that store'
                  rule: self.name == oldSelf.name
              type:
                description: |-
                  Data type of the values. Immutable.
                  `Register`: Any JSON value or bytes, replaced as a whole.
                  `Document`: A JSON object, merged field by field.
                  `Counter`: A CRDT counter that preserves all concurrent increments.
                  `Set`: A CRDT set of JSON values, in which an add wins over a concurrent remove.
                  `Map`: Named fields, each a register, a counter or a set.
                  `Revisions`: Databases of documents with revision trees, for the CouchDB protocol at /couch.
                  `Text`: Yjs documents for collaborative editing, over WebSockets at /live.
                  `Mixed`: Strings, hashes, sets, sorted sets, lists and streams, for the Redis protocol.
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
                - message: 'the type of a collection is immutable: create a new collection and copy the data with atoll export and atoll import'
                  rule: self == oldSelf
              writes:
                description: 'Write routing: any region, a home region, or cross-region consensus.'
                nullable: true
                properties:
                  at:
                    description: |-
                      Where writes are committed. Default: Anywhere.
                      `Anywhere`: In the region that receives the write.
                      `Home`: In the key's home region.
                      `Majority`: By consensus of more than half of the regions.
                    enum:
                    - Anywhere
                    - Home
                    - Majority
                    nullable: true
                    type: string
                  home:
                    description: 'With `at: Home`, how each key is assigned to a home region.'
                    nullable: true
                    properties:
                      by:
                        description: |-
                          The value that selects the home region. A value that names a region selects that region, and any other value is hashed. Default:
                          Key.
                          `Key`: The whole key.
                          `Prefix`: The key up to `separator`.
                          `Field`: The value of `field`.
                        enum:
                        - Key
                        - Prefix
                        - Field
                        nullable: true
                        type: string
                      field:
                        description: 'With `by: Field`, the JSON Pointer of the field, such as /tenant.'
                        maxLength: 256
                        nullable: true
                        pattern: ^/
                        type: string
                      regions:
                        description: 'Regions that can be home regions. Default: all regions that accept writes.'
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
                        description: 'With `by: Prefix`, the separator that ends the prefix. Default: "-".'
                        maxLength: 16
                        minLength: 1
                        nullable: true
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: 'home.by Field and home.field require each other: set both, such as field /tenant, or neither'
                      rule: has(self.field) == (has(self.by) && self.by == 'Field')
                  whenAway:
                    description: |-
                      With `at: Home`, how to handle a write whose home region is unreachable. Default: Refuse.
                      `Refuse`: Reject the write with 503 HomeAway.
                      `WriteHere`: Accept the write in the local region, at the risk of a conflict.
                    enum:
                    - Refuse
                    - WriteHere
                    nullable: true
                    type: string
                type: object
                x-kubernetes-validations:
                - message: 'home and whenAway require writes.at Home: set it, or remove both fields'
                  rule: (has(self.at) && self.at == 'Home') || !(has(self.home) || has(self.whenAway))
            required:
            - storeRef
            - type
            type: object
            x-kubernetes-validations:
            - message: 'the name of a collection is immutable: revert the change, or create a new collection and copy the data with atoll export and atoll import'
              rule: '(has(self.name) ? self.name : '''') == (has(oldSelf.name) ? oldSelf.name : '''')'
            - message: 'a Counter or a Set merges automatically and has no conflict policy: remove conflicts'
              rule: '!(self.type in [''Counter'', ''Set'']) || !has(self.conflicts) || !(has(self.conflicts.policy) || has(self.conflicts.origins) || has(self.conflicts.updateDelete))'
            - message: 'fields and soft deletes require type Document: remove them'
              rule: self.type == 'Document' || ((self.type == 'Revisions' || !has(self.fields)) && (!has(self.deletes) || self.deletes == 'Hard'))
            - message: 'type Revisions keeps all branches and accepts writes in every region: remove conflicts, ids, writes and field constraints'
              rule: self.type != 'Revisions' || !(has(self.conflicts) || has(self.ids) || (has(self.writes) && has(self.writes.at) && self.writes.at != 'Anywhere') || (has(self.fields) && self.fields.exists(f, has(f.unique) || has(f.references) || has(f.enforce))))
            - message: 'type Text merges all edits and accepts writes in every region: remove conflicts, ids and writes'
              rule: self.type != 'Text' || !(has(self.conflicts) || has(self.ids) || (has(self.writes) && has(self.writes.at) && self.writes.at != 'Anywhere'))
            - message: 'Mixed keys merge automatically and get their TTL from EXPIRE: remove conflicts and expiresAfter'
              rule: self.type != 'Mixed' || !(has(self.conflicts) || has(self.expiresAfter))
            - message: 'deletedContent requires type Text: remove the field'
              rule: self.type == 'Text' || !has(self.deletedContent)
            - message: 'databaseAdmins requires type Revisions: remove the field'
              rule: self.type == 'Revisions' || !has(self.databaseAdmins)
            - message: 'min requires a Counter without expiresAfter: remove min'
              rule: '!has(self.min) || (self.type == ''Counter'' && !has(self.expiresAfter))'
          status:
            default:
              observedGeneration: -1
            description: Observed state of the collection.
            nullable: true
            properties:
              conditions:
                description: Conditions of the collection.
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
        title: Collection
        type: object
        x-kubernetes-validations:
        - message: 'a collection name must have at most 63 characters: shorten metadata.name, or set spec.name'
          rule: self.metadata.name.size() <= 63 || has(self.spec.name)
    served: true
    storage: true
    subresources:
      status: {}
