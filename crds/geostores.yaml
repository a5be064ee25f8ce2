apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: geostores.atoll.dev
spec:
  group: atoll.dev
  names:
    categories:
    - atoll
    kind: GeoStore
    plural: geostores
    shortNames:
    - gs
    singular: geostore
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.topology.type
      name: Topology
      type: string
    - jsonPath: .status.regionsReady
      name: Regions
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="Healthy")].reason
      name: Health
      type: string
    - jsonPath: .status.conditions[?(@.type=="Converged")].status
      name: Converged
      type: string
    - jsonPath: .status.maxLag
      name: Max Lag
      type: string
    - jsonPath: .status.conflictsPerMinute
      name: Conflicts/min
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Reason
      priority: 1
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
        description: 'A geo-distributed, multi-leader store: its regions and the links between them.'
        properties:
          spec:
            description: A geo-distributed, multi-leader store.
            properties:
              access:
                description: 'Authentication and authorization. Default: anyone who can reach the store can read and write all data.'
                nullable: true
                properties:
                  closed:
                    description: |-
                      Require authentication, and allow only the operations that StoreUsers grant. Default: the store keeps its current setting, which is
                      false for a new store.
                    nullable: true
                    type: boolean
                  issuers:
                    description: 'OIDC identity providers whose JWTs are accepted. This cluster''s service accounts need no entry. Default: none.'
                    items:
                      description: An OIDC identity provider.
                      properties:
                        audience:
                          description: Required `aud` claim.
                          maxLength: 512
                          type: string
                        audiences:
                          description: 'Audiences that are accepted in addition to `audience`. Default: none.'
                          items:
                            maxLength: 512
                            type: string
                          maxItems: 64
                          type: array
                        caSecretRef:
                          description: Secret with the CA bundle (`ca.crt`) for verifying the provider's TLS certificate.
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
                        clientIdAsAudience:
                          description: 'Use the `client_id` claim as the audience of a JWT without `aud`, such as an Amazon Cognito access token. Default: false.'
                          nullable: true
                          type: boolean
                        jwks:
                          description: The provider's signing keys as an inline JSON Web Key Set. If set, no keys are fetched.
                          maxLength: 32768
                          nullable: true
                          type: string
                        jwksUrl:
                          description: 'URL of the provider''s JSON Web Key Set. Default: found through OIDC discovery.'
                          maxLength: 512
                          nullable: true
                          type: string
                        name:
                          description: Name by which `identities[].issuer` of a StoreUser refers to this provider.
                          maxLength: 512
                          type: string
                        sharedSubjects:
                          description: |-
                            Allow this provider's subjects to share `{subject}` keys with equally named subjects of other providers, and with local users.
                            Default: false.
                          nullable: true
                          type: boolean
                        sso:
                          description: 'Single sign-on for the web console through this provider. Default: disabled.'
                          nullable: true
                          properties:
                            clientId:
                              description: Client ID registered with the provider. Must equal `audience`, or be listed in `audiences`.
                              maxLength: 512
                              type: string
                            clientSecretRef:
                              description: 'Secret with the client secret in the key `clientSecret`. Default: a public client.'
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
                            scopes:
                              description: 'Scopes to request in addition to `openid`. Default: none.'
                              items:
                                maxLength: 512
                                type: string
                              maxItems: 64
                              type: array
                          required:
                          - clientId
                          type: object
                        subjectPrefix:
                          description: |-
                            Prefix for the `sub` claim, which keeps this provider's `{subject}` keys apart from those of other providers and local users.
                            Changing the prefix does not move existing keys. Default: none.
                          maxLength: 64
                          nullable: true
                          type: string
                        url:
                          description: Expected `iss` claim. Signing keys are fetched from this URL through OIDC discovery.
                          maxLength: 512
                          type: string
                      required:
                      - audience
                      - name
                      - url
                      type: object
                    maxItems: 64
                    type: array
                  tenants:
                    description: 'Other namespaces that may declare StoreUsers, and the maximum permissions that those users may have. Default: none.'
                    items:
                      description: Namespaces that may declare users.
                      properties:
                        namespaces:
                          description: Names of the tenant's namespaces.
                          items:
                            maxLength: 512
                            type: string
                          maxItems: 64
                          type: array
                        permissions:
                          description: Maximum permissions that StoreUsers in these namespaces may have.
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
                          maxItems: 64
                          type: array
                      required:
                      - namespaces
                      - permissions
                      type: object
                    maxItems: 64
                    type: array
                type: object
              backup:
                description: 'Continuous backup to an external archive, for point-in-time recovery (PITR). Default: no backups.'
                nullable: true
                properties:
                  encrypted:
                    description: 'Require encryption: nothing is archived unless the Secret has an `encryptionKey`. Default: false.'
                    nullable: true
                    type: boolean
                  every:
                    description: 'Interval between named backups. New writes are archived every minute regardless of this setting. Default: 24h.'
                    maxLength: 40
                    nullable: true
                    pattern: ^([0-9]{1,5}d|[0-9]{1,12}(h|m|s|ms))+$
                    type: string
                  keep:
                    description: 'Retention window for point-in-time recovery (PITR). At least one day is always kept. Default: 720h.'
                    maxLength: 40
                    nullable: true
                    pattern: ^([0-9]{1,5}d|[0-9]{1,12}(h|m|s|ms))+$
                    type: string
                  region:
                    description: |-
                      The only region that may write the archive. Default: the first ReadOnly region, or else the last region, with failover to another
                      region.
                    maxLength: 40
                    nullable: true
                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                    type: string
                  schedule:
                    description: Cron schedule for named backups, in UTC, such as `30 3 * * *`. Cannot be combined with `every`.
                    maxLength: 200
                    nullable: true
                    pattern: ^\s*(@[A-Za-z]+|([^\s=]+\s+){4,5}[^\s=]+)\s*$
                    type: string
                  secretRef:
                    description: |-
                      Secret with the object storage credentials, keyed by their environment variable names, and an optional `encryptionKey`. Default: the
                      pod's workload identity.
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
                  to:
                    description: 'URL of the backup archive: `s3://bucket/path`, `gs://bucket/path`, `az://container/path`, or `file:folder` on the nodes.'
                    maxLength: 512
                    pattern: ^((s3|gs|az)://[A-Za-z0-9._-]+(/[^?#]*)?|file:///[^?#]+)$
                    type: string
                  whenEmpty:
                    description: |-
                      Action when an empty store finds its own archive. Default: Restore. `Restore`: Restore the archive and continue writing to it.
                      `Wait`: Wait for an administrator. `BeginAnew`: Start empty without checking for an archive.
                    enum:
                    - Restore
                    - Wait
                    - BeginAnew
                    - null
                    nullable: true
                    type: string
                required:
                - to
                type: object
              browserOrigins:
                description: 'Browser origins (CORS) that may read and write data, such as `https://app.example.org`. The port * matches any port. Default: none.'
                items:
                  maxLength: 300
                  pattern: ^[A-Za-z0-9+.-]+://([A-Za-z0-9._-]+|\[[A-Za-z0-9:.]+\])(:([0-9]{1,5}|[*]))?/?$
                  type: string
                maxItems: 32
                nullable: true
                type: array
              deletionPolicy:
                default: Retain
                description: |-
                  What happens to the volumes when the GeoStore is deleted. The volumes of a region that is removed from `regions` are always deleted,
                  after its writes have been replicated. Default: Retain.
                  `Retain`: Keep the volumes. A new GeoStore with the same name reuses them.
                  `Delete`: Delete the volumes together with the nodes.
                enum:
                - Retain
                - Delete
                nullable: true
                type: string
              objectives:
                default: {}
                description: Limits for replication lag, clock skew and catch-up bandwidth.
                nullable: true
                properties:
                  bandwidthLimit:
                    description: 'Bytes per second that a region may send to each other region for replication, state copies and anti-entropy. Default: no limit.'
                    maxLength: 40
                    nullable: true
                    pattern: ^[0-9]+(\.[0-9]{1,9})?(Ki|Mi|Gi|Ti|Pi|k|M|G|T|P)?$
                    type: string
                  catchUpRate:
                    description: 'Bytes per second that a region may send to peers that are copying its state. Default: 50Mi.'
                    maxLength: 40
                    nullable: true
                    pattern: ^[0-9]+(\.[0-9]{1,9})?(Ki|Mi|Gi|Ti|Pi|k|M|G|T|P)?$
                    type: string
                  maxClockSkew:
                    default: 500ms
                    description: 'Clock skew above which a region rejects client writes. Default: 500ms.'
                    maxLength: 40
                    nullable: true
                    pattern: ^([0-9]{1,5}d|[0-9]{1,12}(h|m|s|ms))+$
                    type: string
                  maxLag:
                    default: 2s
                    description: 'Replication lag above which a link is reported as lagging. Default: 2s.'
                    maxLength: 40
                    nullable: true
                    pattern: ^([0-9]{1,5}d|[0-9]{1,12}(h|m|s|ms))+$
                    type: string
                type: object
                x-kubernetes-validations:
                - message: 'maxLag must be greater than zero: use a value such as 2s, or omit the field'
                  rule: '!has(self.maxLag) || !self.maxLag.matches(''^(0+(d|h|m|s|ms))+$'')'
                - message: 'maxClockSkew must be greater than zero: use a value such as 500ms, or omit the field'
                  rule: '!has(self.maxClockSkew) || !self.maxClockSkew.matches(''^(0+(d|h|m|s|ms))+$'')'
                - message: 'catchUpRate must be greater than zero: use a value such as 50Mi, or omit the field'
                  rule: '!has(self.catchUpRate) || !self.catchUpRate.matches(''^0+([.]0+)?[A-Za-z]*$'')'
                - message: 'bandwidthLimit must be greater than zero: use a value such as 10Mi, or omit the field'
                  rule: '!has(self.bandwidthLimit) || !self.bandwidthLimit.matches(''^0+([.]0+)?[A-Za-z]*$'')'
              paused:
                description: |-
                  Pause reconciliation. The operator still reports status, but makes no repairs and renews no certificates. Only revocations
                  and changes to `deletionPolicy: Retain` take effect. Default: false.
                nullable: true
                type: boolean
              redis:
                description: 'Serves the Redis protocol on port 6379. A change causes a rolling restart. Default: disabled.'
                nullable: true
                properties:
                  databases:
                    description: Collections of type Mixed that serve as Redis databases, in the order of their SELECT index.
                    items:
                      maxLength: 63
                      pattern: ^[a-z0-9][a-z0-9._-]*$
                      type: string
                    maxItems: 16
                    minItems: 1
                    type: array
                  prefixes:
                    additionalProperties:
                      maxLength: 63
                      pattern: ^[a-z0-9][a-z0-9._-]*$
                      type: string
                    description: |-
                      Key prefixes that map to other collections. With `"cart:": carts`, the Redis key `cart:ann` is the key `ann` in carts. Default:
                      none.
                    maxProperties: 64
                    type: object
                required:
                - databases
                type: object
              regions:
                description: The regions, each with its own leader.
                items:
                  description: A failure domain with one leader and its followers.
                  properties:
                    location:
                      description: 'Where the region runs in a multi-cluster store. Default: this cluster.'
                      nullable: true
                      properties:
                        cluster:
                          description: The Kubernetes cluster that runs the region.
                          maxLength: 253
                          minLength: 1
                          type: string
                        endpoint:
                          description: Address at which other clusters reach one of the region's nodes, such as `https://eu.example.org:7401`.
                          maxLength: 2048
                          nullable: true
                          pattern: ^https?://[^/:?#].*$
                          type: string
                        endpoints:
                          description: Addresses of several of the region's nodes, which other clusters try in turn.
                          items:
                            maxLength: 2048
                            pattern: ^https?://[^/:?#].*$
                            type: string
                          maxItems: 16
                          nullable: true
                          type: array
                      required:
                      - cluster
                      type: object
                    name:
                      description: The region's name, unique in the store.
                      maxLength: 40
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    replicas:
                      default: 1
                      description: 'How many nodes hold the region''s data: 1, 3 or 5. Default: 1.'
                      enum:
                      - 1
                      - 3
                      - 5
                      - null
                      nullable: true
                      type: integer
                    role:
                      default: Leader
                      description: |-
                        Whether the region accepts writes. Default: Leader.
                        `Leader`: Accepts writes and reads.
                        `ReadOnly`: Serves reads, and relays the writes of other regions.
                      enum:
                      - Leader
                      - ReadOnly
                      nullable: true
                      type: string
                    template:
                      description: Overrides of `spec.template` for this region, merged field by field.
                      nullable: true
                      properties:
                        affinity:
                          description: Affinity rules of the pods.
                          nullable: true
                          properties:
                            nodeAffinity:
                              properties:
                                preferredDuringSchedulingIgnoredDuringExecution:
                                  items:
                                    properties:
                                      preference:
                                        properties:
                                          matchExpressions:
                                            items:
                                              properties:
                                                key:
                                                  maxLength: 512
                                                  type: string
                                                operator:
                                                  maxLength: 512
                                                  type: string
                                                values:
                                                  items:
                                                    maxLength: 512
                                                    type: string
                                                  maxItems: 64
                                                  type: array
                                              required:
                                              - key
                                              - operator
                                              type: object
                                            maxItems: 64
                                            type: array
                                          matchFields:
                                            items:
                                              properties:
                                                key:
                                                  maxLength: 512
                                                  type: string
                                                operator:
                                                  maxLength: 512
                                                  type: string
                                                values:
                                                  items:
                                                    maxLength: 512
                                                    type: string
                                                  maxItems: 64
                                                  type: array
                                              required:
                                              - key
                                              - operator
                                              type: object
                                            maxItems: 64
                                            type: array
                                        type: object
                                      weight:
                                        format: int32
                                        type: integer
                                    required:
                                    - preference
                                    - weight
                                    type: object
                                  maxItems: 64
                                  type: array
                                requiredDuringSchedulingIgnoredDuringExecution:
                                  properties:
                                    nodeSelectorTerms:
                                      items:
                                        properties:
                                          matchExpressions:
                                            items:
                                              properties:
                                                key:
                                                  maxLength: 512
                                                  type: string
                                                operator:
                                                  maxLength: 512
                                                  type: string
                                                values:
                                                  items:
                                                    maxLength: 512
                                                    type: string
                                                  maxItems: 64
                                                  type: array
                                              required:
                                              - key
                                              - operator
                                              type: object
                                            maxItems: 64
                                            type: array
                                          matchFields:
                                            items:
                                              properties:
                                                key:
                                                  maxLength: 512
                                                  type: string
                                                operator:
                                                  maxLength: 512
                                                  type: string
                                                values:
                                                  items:
                                                    maxLength: 512
                                                    type: string
                                                  maxItems: 64
                                                  type: array
                                              required:
                                              - key
                                              - operator
                                              type: object
                                            maxItems: 64
                                            type: array
                                        type: object
                                      maxItems: 64
                                      type: array
                                  required:
                                  - nodeSelectorTerms
                                  type: object
                              type: object
                            podAffinity:
                              properties:
                                preferredDuringSchedulingIgnoredDuringExecution:
                                  items:
                                    properties:
                                      podAffinityTerm:
                                        properties:
                                          labelSelector:
                                            properties:
                                              matchExpressions:
                                                items:
                                                  properties:
                                                    key:
                                                      maxLength: 512
                                                      type: string
                                                    operator:
                                                      maxLength: 512
                                                      type: string
                                                    values:
                                                      items:
                                                        maxLength: 512
                                                        type: string
                                                      maxItems: 64
                                                      type: array
                                                  required:
                                                  - key
                                                  - operator
                                                  type: object
                                                maxItems: 64
                                                type: array
                                              matchLabels:
                                                additionalProperties:
                                                  maxLength: 512
                                                  type: string
                                                maxProperties: 64
                                                type: object
                                            type: object
                                          matchLabelKeys:
                                            items:
                                              maxLength: 512
                                              type: string
                                            maxItems: 64
                                            type: array
                                          mismatchLabelKeys:
                                            items:
                                              maxLength: 512
                                              type: string
                                            maxItems: 64
                                            type: array
                                          namespaceSelector:
                                            properties:
                                              matchExpressions:
                                                items:
                                                  properties:
                                                    key:
                                                      maxLength: 512
                                                      type: string
                                                    operator:
                                                      maxLength: 512
                                                      type: string
                                                    values:
                                                      items:
                                                        maxLength: 512
                                                        type: string
                                                      maxItems: 64
                                                      type: array
                                                  required:
                                                  - key
                                                  - operator
                                                  type: object
                                                maxItems: 64
                                                type: array
                                              matchLabels:
                                                additionalProperties:
                                                  maxLength: 512
                                                  type: string
                                                maxProperties: 64
                                                type: object
                                            type: object
                                          namespaces:
                                            items:
                                              maxLength: 512
                                              type: string
                                            maxItems: 64
                                            type: array
                                          topologyKey:
                                            maxLength: 512
                                            type: string
                                        required:
                                        - topologyKey
                                        type: object
                                      weight:
                                        format: int32
                                        type: integer
                                    required:
                                    - podAffinityTerm
                                    - weight
                                    type: object
                                  maxItems: 64
                                  type: array
                                requiredDuringSchedulingIgnoredDuringExecution:
                                  items:
                                    properties:
                                      labelSelector:
                                        properties:
                                          matchExpressions:
                                            items:
                                              properties:
                                                key:
                                                  maxLength: 512
                                                  type: string
                                                operator:
                                                  maxLength: 512
                                                  type: string
                                                values:
                                                  items:
                                                    maxLength: 512
                                                    type: string
                                                  maxItems: 64
                                                  type: array
                                              required:
                                              - key
                                              - operator
                                              type: object
                                            maxItems: 64
                                            type: array
                                          matchLabels:
                                            additionalProperties:
                                              maxLength: 512
                                              type: string
                                            maxProperties: 64
                                            type: object
                                        type: object
                                      matchLabelKeys:
                                        items:
                                          maxLength: 512
                                          type: string
                                        maxItems: 64
                                        type: array
                                      mismatchLabelKeys:
                                        items:
                                          maxLength: 512
                                          type: string
                                        maxItems: 64
                                        type: array
                                      namespaceSelector:
                                        properties:
                                          matchExpressions:
                                            items:
                                              properties:
                                                key:
                                                  maxLength: 512
                                                  type: string
                                                operator:
                                                  maxLength: 512
                                                  type: string
                                                values:
                                                  items:
                                                    maxLength: 512
                                                    type: string
                                                  maxItems: 64
                                                  type: array
                                              required:
                                              - key
                                              - operator
                                              type: object
                                            maxItems: 64
                                            type: array
                                          matchLabels:
                                            additionalProperties:
                                              maxLength: 512
                                              type: string
                                            maxProperties: 64
                                            type: object
                                        type: object
                                      namespaces:
                                        items:
                                          maxLength: 512
                                          type: string
                                        maxItems: 64
                                        type: array
                                      topologyKey:
                                        maxLength: 512
                                        type: string
                                    required:
                                    - topologyKey
                                    type: object
                                  maxItems: 64
                                  type: array
                              type: object
                            podAntiAffinity:
                              properties:
                                preferredDuringSchedulingIgnoredDuringExecution:
                                  items:
                                    properties:
                                      podAffinityTerm:
                                        properties:
                                          labelSelector:
                                            properties:
                                              matchExpressions:
                                                items:
                                                  properties:
                                                    key:
                                                      maxLength: 512
                                                      type: string
                                                    operator:
                                                      maxLength: 512
                                                      type: string
                                                    values:
                                                      items:
                                                        maxLength: 512
                                                        type: string
                                                      maxItems: 64
                                                      type: array
                                                  required:
                                                  - key
                                                  - operator
                                                  type: object
                                                maxItems: 64
                                                type: array
                                              matchLabels:
                                                additionalProperties:
                                                  maxLength: 512
                                                  type: string
                                                maxProperties: 64
                                                type: object
                                            type: object
                                          matchLabelKeys:
                                            items:
                                              maxLength: 512
                                              type: string
                                            maxItems: 64
                                            type: array
                                          mismatchLabelKeys:
                                            items:
                                              maxLength: 512
                                              type: string
                                            maxItems: 64
                                            type: array
                                          namespaceSelector:
                                            properties:
                                              matchExpressions:
                                                items:
                                                  properties:
                                                    key:
                                                      maxLength: 512
                                                      type: string
                                                    operator:
                                                      maxLength: 512
                                                      type: string
                                                    values:
                                                      items:
                                                        maxLength: 512
                                                        type: string
                                                      maxItems: 64
                                                      type: array
                                                  required:
                                                  - key
                                                  - operator
                                                  type: object
                                                maxItems: 64
                                                type: array
                                              matchLabels:
                                                additionalProperties:
                                                  maxLength: 512
                                                  type: string
                                                maxProperties: 64
                                                type: object
                                            type: object
                                          namespaces:
                                            items:
                                              maxLength: 512
                                              type: string
                                            maxItems: 64
                                            type: array
                                          topologyKey:
                                            maxLength: 512
                                            type: string
                                        required:
                                        - topologyKey
                                        type: object
                                      weight:
                                        format: int32
                                        type: integer
                                    required:
                                    - podAffinityTerm
                                    - weight
                                    type: object
                                  maxItems: 64
                                  type: array
                                requiredDuringSchedulingIgnoredDuringExecution:
                                  items:
                                    properties:
                                      labelSelector:
                                        properties:
                                          matchExpressions:
                                            items:
                                              properties:
                                                key:
                                                  maxLength: 512
                                                  type: string
                                                operator:
                                                  maxLength: 512
                                                  type: string
                                                values:
                                                  items:
                                                    maxLength: 512
                                                    type: string
                                                  maxItems: 64
                                                  type: array
                                              required:
                                              - key
                                              - operator
                                              type: object
                                            maxItems: 64
                                            type: array
                                          matchLabels:
                                            additionalProperties:
                                              maxLength: 512
                                              type: string
                                            maxProperties: 64
                                            type: object
                                        type: object
                                      matchLabelKeys:
                                        items:
                                          maxLength: 512
                                          type: string
                                        maxItems: 64
                                        type: array
                                      mismatchLabelKeys:
                                        items:
                                          maxLength: 512
                                          type: string
                                        maxItems: 64
                                        type: array
                                      namespaceSelector:
                                        properties:
                                          matchExpressions:
                                            items:
                                              properties:
                                                key:
                                                  maxLength: 512
                                                  type: string
                                                operator:
                                                  maxLength: 512
                                                  type: string
                                                values:
                                                  items:
                                                    maxLength: 512
                                                    type: string
                                                  maxItems: 64
                                                  type: array
                                              required:
                                              - key
                                              - operator
                                              type: object
                                            maxItems: 64
                                            type: array
                                          matchLabels:
                                            additionalProperties:
                                              maxLength: 512
                                              type: string
                                            maxProperties: 64
                                            type: object
                                        type: object
                                      namespaces:
                                        items:
                                          maxLength: 512
                                          type: string
                                        maxItems: 64
                                        type: array
                                      topologyKey:
                                        maxLength: 512
                                        type: string
                                    required:
                                    - topologyKey
                                    type: object
                                  maxItems: 64
                                  type: array
                              type: object
                          type: object
                        env:
                          description: Extra environment variables of the node container. These override the operator's variables of the same name.
                          items:
                            properties:
                              name:
                                maxLength: 512
                                type: string
                              value:
                                maxLength: 512
                                type: string
                              valueFrom:
                                properties:
                                  configMapKeyRef:
                                    properties:
                                      key:
                                        maxLength: 512
                                        type: string
                                      name:
                                        maxLength: 512
                                        type: string
                                      optional:
                                        type: boolean
                                    required:
                                    - key
                                    - name
                                    type: object
                                  fieldRef:
                                    properties:
                                      apiVersion:
                                        maxLength: 512
                                        type: string
                                      fieldPath:
                                        maxLength: 512
                                        type: string
                                    required:
                                    - fieldPath
                                    type: object
                                  resourceFieldRef:
                                    properties:
                                      containerName:
                                        maxLength: 512
                                        type: string
                                      divisor:
                                        nullable: true
                                        pattern: ^[+-]?([0-9]+([.][0-9]*)?|[.][0-9]+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?[0-9]+)?$
                                        x-kubernetes-int-or-string: true
                                      resource:
                                        maxLength: 512
                                        type: string
                                    required:
                                    - resource
                                    type: object
                                  secretKeyRef:
                                    properties:
                                      key:
                                        maxLength: 512
                                        type: string
                                      name:
                                        maxLength: 512
                                        type: string
                                      optional:
                                        type: boolean
                                    required:
                                    - key
                                    - name
                                    type: object
                                type: object
                            required:
                            - name
                            type: object
                          maxItems: 64
                          nullable: true
                          type: array
                        image:
                          description: 'Full container image reference. Default: the operator''s image, at the store''s version.'
                          maxLength: 512
                          minLength: 1
                          nullable: true
                          type: string
                        imagePullPolicy:
                          description: 'Pull policy for the image. Default: chosen by Kubernetes from the image tag.'
                          enum:
                          - Always
                          - IfNotPresent
                          - Never
                          nullable: true
                          type: string
                        imagePullSecrets:
                          description: 'Image pull Secrets in the store''s namespace. Default: the same names as the operator''s image pull Secrets.'
                          items:
                            properties:
                              name:
                                maxLength: 512
                                type: string
                            required:
                            - name
                            type: object
                          maxItems: 64
                          nullable: true
                          type: array
                        labels:
                          additionalProperties:
                            maxLength: 512
                            type: string
                          description: Labels added to all of a region's resources except pods and volumes.
                          maxProperties: 64
                          nullable: true
                          type: object
                        log:
                          description: Log level and format of the nodes.
                          nullable: true
                          properties:
                            format:
                              description: |-
                                Log format. Default: Text.
                                `Text`: Human-readable lines.
                                `Json`: One JSON object per line.
                              enum:
                              - Text
                              - Json
                              nullable: true
                              type: string
                            level:
                              description: 'Log level (error, warn, info or debug), or a filter such as `info,atoll_node=debug`. Default: info.'
                              maxLength: 512
                              nullable: true
                              pattern: ^(([a-z_:]+=)?(off|error|warn|info|debug|trace)(,|$))+$
                              type: string
                          type: object
                        nodeSelector:
                          additionalProperties:
                            maxLength: 512
                            type: string
                          description: 'Node selector of the pods, in addition to `kubernetes.io/os: linux`.'
                          maxProperties: 64
                          nullable: true
                          type: object
                        podAnnotations:
                          additionalProperties:
                            maxLength: 512
                            type: string
                          description: Annotations added to pods.
                          maxProperties: 64
                          nullable: true
                          type: object
                        podLabels:
                          additionalProperties:
                            maxLength: 512
                            type: string
                          description: Labels added to pods.
                          maxProperties: 64
                          nullable: true
                          type: object
                          x-kubernetes-validations:
                          - message: 'the label prefixes atoll.dev/ and app.kubernetes.io/ are reserved for the operator: choose another prefix'
                            rule: self.all(k, !k.startsWith('atoll.dev/') && !k.startsWith('app.kubernetes.io/'))
                        podSecurityContext:
                          description: |-
                            Security context of the pods. Omitted settings are left to the platform, so use `{}` on OpenShift. If you set a user, also set
                            fsGroup, which owns the volumes. Default: user, group and fsGroup 65532.
                          nullable: true
                          properties:
                            appArmorProfile:
                              properties:
                                localhostProfile:
                                  maxLength: 512
                                  type: string
                                type:
                                  maxLength: 512
                                  type: string
                              required:
                              - type
                              type: object
                            fsGroup:
                              format: int64
                              type: integer
                            fsGroupChangePolicy:
                              maxLength: 512
                              type: string
                            runAsGroup:
                              format: int64
                              type: integer
                            runAsNonRoot:
                              type: boolean
                            runAsUser:
                              format: int64
                              type: integer
                            seLinuxChangePolicy:
                              maxLength: 512
                              type: string
                            seLinuxOptions:
                              properties:
                                level:
                                  maxLength: 512
                                  type: string
                                role:
                                  maxLength: 512
                                  type: string
                                type:
                                  maxLength: 512
                                  type: string
                                user:
                                  maxLength: 512
                                  type: string
                              type: object
                            seccompProfile:
                              properties:
                                localhostProfile:
                                  maxLength: 512
                                  type: string
                                type:
                                  maxLength: 512
                                  type: string
                              required:
                              - type
                              type: object
                            supplementalGroups:
                              items:
                                format: int64
                                type: integer
                              maxItems: 64
                              type: array
                            supplementalGroupsPolicy:
                              maxLength: 512
                              type: string
                            sysctls:
                              items:
                                properties:
                                  name:
                                    maxLength: 512
                                    type: string
                                  value:
                                    maxLength: 512
                                    type: string
                                required:
                                - name
                                - value
                                type: object
                              maxItems: 64
                              type: array
                            windowsOptions:
                              properties:
                                gmsaCredentialSpec:
                                  maxLength: 512
                                  type: string
                                gmsaCredentialSpecName:
                                  maxLength: 512
                                  type: string
                                hostProcess:
                                  type: boolean
                                runAsUserName:
                                  maxLength: 512
                                  type: string
                              type: object
                          type: object
                        priorityClassName:
                          description: PriorityClass of the pods.
                          maxLength: 253
                          minLength: 1
                          nullable: true
                          type: string
                        resources:
                          description: 'Resource requests and limits of the node container. Default: new regions request 100m CPU and 256Mi of memory.'
                          nullable: true
                          properties:
                            claims:
                              items:
                                properties:
                                  name:
                                    maxLength: 512
                                    type: string
                                  request:
                                    maxLength: 512
                                    type: string
                                required:
                                - name
                                type: object
                              maxItems: 64
                              type: array
                            limits:
                              additionalProperties:
                                pattern: ^[+-]?([0-9]+([.][0-9]*)?|[.][0-9]+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?[0-9]+)?$
                                x-kubernetes-int-or-string: true
                              maxProperties: 64
                              type: object
                            requests:
                              additionalProperties:
                                pattern: ^[+-]?([0-9]+([.][0-9]*)?|[.][0-9]+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?[0-9]+)?$
                                x-kubernetes-int-or-string: true
                              maxProperties: 64
                              type: object
                          type: object
                        rocksdb:
                          description: 'RocksDB tuning. Default: derived from `resources`.'
                          nullable: true
                          properties:
                            backgroundJobs:
                              description: Maximum number of concurrent flushes and compactions. Requires Atoll 0.3.0 or later.
                              format: int32
                              maximum: 255.0
                              minimum: 1.0
                              nullable: true
                              type: integer
                            bufferSize:
                              description: Total size of the write buffers.
                              maxLength: 40
                              nullable: true
                              pattern: ^[0-9]+(\.[0-9]{1,9})?(Ki|Mi|Gi|Ti|Pi|k|M|G|T|P)?$
                              type: string
                            cacheSize:
                              description: Size of the read caches, including indexes and filters.
                              maxLength: 40
                              nullable: true
                              pattern: ^[0-9]+(\.[0-9]{1,9})?(Ki|Mi|Gi|Ti|Pi|k|M|G|T|P)?$
                              type: string
                            openFiles:
                              description: Maximum number of open files. Requires Atoll 0.3.0 or later.
                              format: int32
                              maximum: 65535.0
                              minimum: 1.0
                              nullable: true
                              type: integer
                          type: object
                        service:
                          description: The Service for clients.
                          nullable: true
                          properties:
                            annotations:
                              additionalProperties:
                                maxLength: 512
                                type: string
                              description: Annotations of the Service, for example to configure a load balancer.
                              maxProperties: 64
                              nullable: true
                              type: object
                            loadBalancerSourceRanges:
                              description: 'Client CIDR ranges that the load balancer allows, such as `192.0.2.0/24`. Default: all.'
                              items:
                                maxLength: 512
                                type: string
                              maxItems: 64
                              nullable: true
                              type: array
                            type:
                              description: |-
                                Service type. Unless `spec.access.closed` is true, anyone who can reach the Service can read and write all data. Default: ClusterIP.
                                `ClusterIP`: Reachable only inside the cluster.
                                `NodePort`: Also exposed on a port of each Kubernetes node.
                                `LoadBalancer`: Also exposed through a load balancer.
                              enum:
                              - ClusterIP
                              - NodePort
                              - LoadBalancer
                              nullable: true
                              type: string
                          type: object
                        serviceAccountAnnotations:
                          additionalProperties:
                            maxLength: 512
                            type: string
                          description: Annotations added to the pods' ServiceAccount, for example for cloud workload identity.
                          maxProperties: 64
                          nullable: true
                          type: object
                        storage:
                          description: Persistent volume of each node.
                          nullable: true
                          properties:
                            size:
                              description: 'Size of each node''s volume. Default: 10Gi.'
                              maxLength: 40
                              nullable: true
                              pattern: ^[0-9]+(\.[0-9]{1,9})?(Ki|Mi|Gi|Ti|Pi|k|M|G|T|P)?$
                              type: string
                            storageClassName:
                              description: 'StorageClass of the volumes. Default: the cluster''s default StorageClass.'
                              maxLength: 253
                              minLength: 1
                              nullable: true
                              type: string
                          type: object
                          x-kubernetes-validations:
                          - message: 'the storage class of a volume is immutable: add a region with the new class and remove the old region; if no volume exists yet, delete the GeoStore and apply it again'
                            rule: '!has(oldSelf.storageClassName) || (has(self.storageClassName) && self.storageClassName == oldSelf.storageClassName)'
                        tolerations:
                          description: Taints that pods tolerate.
                          items:
                            properties:
                              effect:
                                maxLength: 512
                                type: string
                              key:
                                maxLength: 512
                                type: string
                              operator:
                                maxLength: 512
                                type: string
                              tolerationSeconds:
                                format: int64
                                type: integer
                              value:
                                maxLength: 512
                                type: string
                            type: object
                          maxItems: 64
                          nullable: true
                          type: array
                        topologySpread:
                          description: |-
                            Topology spread constraints across zones and machines. Default: best-effort spreading of a region's pods, away from each other and
                            from the store's other regions.
                          items:
                            properties:
                              labelSelector:
                                properties:
                                  matchExpressions:
                                    items:
                                      properties:
                                        key:
                                          maxLength: 512
                                          type: string
                                        operator:
                                          maxLength: 512
                                          type: string
                                        values:
                                          items:
                                            maxLength: 512
                                            type: string
                                          maxItems: 64
                                          type: array
                                      required:
                                      - key
                                      - operator
                                      type: object
                                    maxItems: 64
                                    type: array
                                  matchLabels:
                                    additionalProperties:
                                      maxLength: 512
                                      type: string
                                    maxProperties: 64
                                    type: object
                                type: object
                              matchLabelKeys:
                                items:
                                  maxLength: 512
                                  type: string
                                maxItems: 64
                                type: array
                              maxSkew:
                                format: int32
                                type: integer
                              minDomains:
                                format: int32
                                type: integer
                              nodeAffinityPolicy:
                                maxLength: 512
                                type: string
                              nodeTaintsPolicy:
                                maxLength: 512
                                type: string
                              topologyKey:
                                maxLength: 512
                                type: string
                              whenUnsatisfiable:
                                maxLength: 512
                                type: string
                            required:
                            - maxSkew
                            - topologyKey
                            - whenUnsatisfiable
                            type: object
                          maxItems: 64
                          nullable: true
                          type: array
                        volumeMounts:
                          description: Extra volume mounts of the node container.
                          items:
                            properties:
                              mountPath:
                                maxLength: 512
                                type: string
                              mountPropagation:
                                maxLength: 512
                                type: string
                              name:
                                maxLength: 512
                                type: string
                              readOnly:
                                type: boolean
                              recursiveReadOnly:
                                maxLength: 512
                                type: string
                              subPath:
                                maxLength: 512
                                type: string
                              subPathExpr:
                                maxLength: 512
                                type: string
                            required:
                            - mountPath
                            - name
                            type: object
                          maxItems: 64
                          nullable: true
                          type: array
                        volumes:
                          description: Extra volumes, in the format of a pod's `volumes`.
                          items:
                            description: A named object. Kubernetes validates the other fields when the pod is created.
                            properties:
                              name:
                                description: Name of the object.
                                maxLength: 512
                                type: string
                            required:
                            - name
                            type: object
                            x-kubernetes-preserve-unknown-fields: true
                          maxItems: 64
                          nullable: true
                          type: array
                      type: object
                  required:
                  - name
                  type: object
                  x-kubernetes-validations:
                  - message: 'a region cannot move to another cluster: add a new region there, and remove this region after the new one has converged'
                    rule: '!has(oldSelf.location) || (has(self.location) && self.location.cluster == oldSelf.location.cluster)'
                maxItems: 16
                minItems: 1
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              restoreFrom:
                description: Backup archive from which a new store is initialized. Ignored once the store has been initialized.
                nullable: true
                properties:
                  at:
                    description: 'Point in time to restore (RFC 3339). Default: everything in the archive.'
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
                  partial:
                    description: 'Allow `at` to be a time for which the archive is missing some region''s writes. Default: false.'
                    nullable: true
                    type: boolean
                  secretRef:
                    description: Secret with the archive's credentials, in the same format as `backup.secretRef`.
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
                  url:
                    description: URL of another store's backup archive.
                    maxLength: 512
                    pattern: ^((s3|gs|az)://[A-Za-z0-9._-]+(/[^?#]*)?|file:///[^?#]+)$
                    type: string
                required:
                - url
                type: object
                x-kubernetes-validations:
                - message: 'restoreFrom has both at and backup: remove one'
                  rule: '!has(self.at) || !has(self.backup)'
              retention:
                default: {}
                description: Retention of the change history, the log for unreachable regions, and the conflict ledger.
                nullable: true
                properties:
                  changes:
                    description: 'How long every individual change and delete is retained. Must not exceed `maxAge`. Default: 1h.'
                    maxLength: 40
                    nullable: true
                    pattern: ^([0-9]{1,5}d|[0-9]{1,12}(h|m|s|ms))+$
                    type: string
                  conflicts:
                    description: Retention of the conflict ledger.
                    nullable: true
                    properties:
                      maxAge:
                        description: 'How long a row and its losing values are kept. Default: 720h.'
                        maxLength: 40
                        nullable: true
                        pattern: ^([0-9]{1,5}d|[0-9]{1,12}(h|m|s|ms))+$
                        type: string
                      maxRows:
                        description: 'Maximum number of ledger rows. Default: 1000000.'
                        format: int64
                        minimum: 1.0
                        nullable: true
                        type: integer
                    type: object
                    x-kubernetes-validations:
                    - message: 'maxAge must be greater than zero: use a value such as 720h, or omit the field'
                      rule: '!has(self.maxAge) || !self.maxAge.matches(''^(0+(d|h|m|s|ms))+$'')'
                  maxAge:
                    default: 72h
                    description: 'How long the log is retained for an unreachable region before that region is evicted. Default: 72h.'
                    maxLength: 40
                    nullable: true
                    pattern: ^([0-9]{1,5}d|[0-9]{1,12}(h|m|s|ms))+$
                    type: string
                  maxSize:
                    default: 8Gi
                    description: 'Maximum size of the retained log, which is also limited to half of the disk. Default: 8Gi.'
                    maxLength: 40
                    nullable: true
                    pattern: ^[0-9]+(\.[0-9]{1,9})?(Ki|Mi|Gi|Ti|Pi|k|M|G|T|P)?$
                    type: string
                type: object
                x-kubernetes-validations:
                - message: 'maxAge must be greater than zero: use a value such as 72h, or omit the field'
                  rule: '!has(self.maxAge) || !self.maxAge.matches(''^(0+(d|h|m|s|ms))+$'')'
                - message: 'maxSize must be greater than zero: use a value such as 8Gi, or omit the field'
                  rule: '!has(self.maxSize) || !self.maxSize.matches(''^0+([.]0+)?[A-Za-z]*$'')'
                - message: 'changes must be greater than zero: use a value such as 1h, or omit the field'
                  rule: '!has(self.changes) || !self.changes.matches(''^(0+(d|h|m|s|ms))+$'')'
                - message: 'changes is longer than maxAge: reduce changes, or increase maxAge'
                  rule: '!has(self.changes) || !has(self.maxAge) || self.changes.matches(''d'') || self.maxAge.matches(''d'') || duration(self.changes) <= duration(self.maxAge)'
              storeId:
                description: 'Store ID of 16 hexadecimal digits, which must be the same in every cluster. Immutable. Default: derived from the namespace and name.'
                maxLength: 16
                nullable: true
                pattern: ^[0-9a-f]{16}$
                type: string
              telemetry:
                description: Export of metrics, traces and logs.
                nullable: true
                properties:
                  otlp:
                    description: 'OpenTelemetry collector to export to. Default: none, so only `/metrics` is served.'
                    nullable: true
                    properties:
                      caSecretRef:
                        description: |-
                          Secret with the CA bundle (`ca.crt`) for verifying an `https` collector. Nodes read the Secret at startup. Default: the public CAs
                          in the image.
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
                      endpoint:
                        description: The collector's OTLP/HTTP address.
                        maxLength: 2048
                        pattern: ^https?://[^/:?#].*$
                        type: string
                      headersSecretRef:
                        description: |-
                          Secret whose `headers` key lists HTTP headers for the collector in the format of OTEL_EXPORTER_OTLP_HEADERS, such as
                          `authorization=Bearer%20…`. Nodes read the Secret at startup.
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
                      logs:
                        description: 'Also export node logs to the collector. Default: false.'
                        nullable: true
                        type: boolean
                    required:
                    - endpoint
                    type: object
                  traceRatio:
                    description: 'Sampling ratio for traces that start at a node, from 0 to 1. Default: 0.01.'
                    maximum: 1.0
                    minimum: 0.0
                    nullable: true
                    type: number
                type: object
              template:
                description: Node settings for all regions. Each region can override them.
                nullable: true
                properties:
                  affinity:
                    description: Affinity rules of the pods.
                    nullable: true
                    properties:
                      nodeAffinity:
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                preference:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            maxLength: 512
                                            type: string
                                          operator:
                                            maxLength: 512
                                            type: string
                                          values:
                                            items:
                                              maxLength: 512
                                              type: string
                                            maxItems: 64
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      maxItems: 64
                                      type: array
                                    matchFields:
                                      items:
                                        properties:
                                          key:
                                            maxLength: 512
                                            type: string
                                          operator:
                                            maxLength: 512
                                            type: string
                                          values:
                                            items:
                                              maxLength: 512
                                              type: string
                                            maxItems: 64
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      maxItems: 64
                                      type: array
                                  type: object
                                weight:
                                  format: int32
                                  type: integer
                              required:
                              - preference
                              - weight
                              type: object
                            maxItems: 64
                            type: array
                          requiredDuringSchedulingIgnoredDuringExecution:
                            properties:
                              nodeSelectorTerms:
                                items:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            maxLength: 512
                                            type: string
                                          operator:
                                            maxLength: 512
                                            type: string
                                          values:
                                            items:
                                              maxLength: 512
                                              type: string
                                            maxItems: 64
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      maxItems: 64
                                      type: array
                                    matchFields:
                                      items:
                                        properties:
                                          key:
                                            maxLength: 512
                                            type: string
                                          operator:
                                            maxLength: 512
                                            type: string
                                          values:
                                            items:
                                              maxLength: 512
                                              type: string
                                            maxItems: 64
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      maxItems: 64
                                      type: array
                                  type: object
                                maxItems: 64
                                type: array
                            required:
                            - nodeSelectorTerms
                            type: object
                        type: object
                      podAffinity:
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                podAffinityTerm:
                                  properties:
                                    labelSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                maxLength: 512
                                                type: string
                                              operator:
                                                maxLength: 512
                                                type: string
                                              values:
                                                items:
                                                  maxLength: 512
                                                  type: string
                                                maxItems: 64
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          maxItems: 64
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            maxLength: 512
                                            type: string
                                          maxProperties: 64
                                          type: object
                                      type: object
                                    matchLabelKeys:
                                      items:
                                        maxLength: 512
                                        type: string
                                      maxItems: 64
                                      type: array
                                    mismatchLabelKeys:
                                      items:
                                        maxLength: 512
                                        type: string
                                      maxItems: 64
                                      type: array
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                maxLength: 512
                                                type: string
                                              operator:
                                                maxLength: 512
                                                type: string
                                              values:
                                                items:
                                                  maxLength: 512
                                                  type: string
                                                maxItems: 64
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          maxItems: 64
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            maxLength: 512
                                            type: string
                                          maxProperties: 64
                                          type: object
                                      type: object
                                    namespaces:
                                      items:
                                        maxLength: 512
                                        type: string
                                      maxItems: 64
                                      type: array
                                    topologyKey:
                                      maxLength: 512
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                weight:
                                  format: int32
                                  type: integer
                              required:
                              - podAffinityTerm
                              - weight
                              type: object
                            maxItems: 64
                            type: array
                          requiredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                labelSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            maxLength: 512
                                            type: string
                                          operator:
                                            maxLength: 512
                                            type: string
                                          values:
                                            items:
                                              maxLength: 512
                                              type: string
                                            maxItems: 64
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      maxItems: 64
                                      type: array
                                    matchLabels:
                                      additionalProperties:
                                        maxLength: 512
                                        type: string
                                      maxProperties: 64
                                      type: object
                                  type: object
                                matchLabelKeys:
                                  items:
                                    maxLength: 512
                                    type: string
                                  maxItems: 64
                                  type: array
                                mismatchLabelKeys:
                                  items:
                                    maxLength: 512
                                    type: string
                                  maxItems: 64
                                  type: array
                                namespaceSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            maxLength: 512
                                            type: string
                                          operator:
                                            maxLength: 512
                                            type: string
                                          values:
                                            items:
                                              maxLength: 512
                                              type: string
                                            maxItems: 64
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      maxItems: 64
                                      type: array
                                    matchLabels:
                                      additionalProperties:
                                        maxLength: 512
                                        type: string
                                      maxProperties: 64
                                      type: object
                                  type: object
                                namespaces:
                                  items:
                                    maxLength: 512
                                    type: string
                                  maxItems: 64
                                  type: array
                                topologyKey:
                                  maxLength: 512
                                  type: string
                              required:
                              - topologyKey
                              type: object
                            maxItems: 64
                            type: array
                        type: object
                      podAntiAffinity:
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                podAffinityTerm:
                                  properties:
                                    labelSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                maxLength: 512
                                                type: string
                                              operator:
                                                maxLength: 512
                                                type: string
                                              values:
                                                items:
                                                  maxLength: 512
                                                  type: string
                                                maxItems: 64
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          maxItems: 64
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            maxLength: 512
                                            type: string
                                          maxProperties: 64
                                          type: object
                                      type: object
                                    matchLabelKeys:
                                      items:
                                        maxLength: 512
                                        type: string
                                      maxItems: 64
                                      type: array
                                    mismatchLabelKeys:
                                      items:
                                        maxLength: 512
                                        type: string
                                      maxItems: 64
                                      type: array
                                    namespaceSelector:
                                      properties:
                                        matchExpressions:
                                          items:
                                            properties:
                                              key:
                                                maxLength: 512
                                                type: string
                                              operator:
                                                maxLength: 512
                                                type: string
                                              values:
                                                items:
                                                  maxLength: 512
                                                  type: string
                                                maxItems: 64
                                                type: array
                                            required:
                                            - key
                                            - operator
                                            type: object
                                          maxItems: 64
                                          type: array
                                        matchLabels:
                                          additionalProperties:
                                            maxLength: 512
                                            type: string
                                          maxProperties: 64
                                          type: object
                                      type: object
                                    namespaces:
                                      items:
                                        maxLength: 512
                                        type: string
                                      maxItems: 64
                                      type: array
                                    topologyKey:
                                      maxLength: 512
                                      type: string
                                  required:
                                  - topologyKey
                                  type: object
                                weight:
                                  format: int32
                                  type: integer
                              required:
                              - podAffinityTerm
                              - weight
                              type: object
                            maxItems: 64
                            type: array
                          requiredDuringSchedulingIgnoredDuringExecution:
                            items:
                              properties:
                                labelSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            maxLength: 512
                                            type: string
                                          operator:
                                            maxLength: 512
                                            type: string
                                          values:
                                            items:
                                              maxLength: 512
                                              type: string
                                            maxItems: 64
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      maxItems: 64
                                      type: array
                                    matchLabels:
                                      additionalProperties:
                                        maxLength: 512
                                        type: string
                                      maxProperties: 64
                                      type: object
                                  type: object
                                matchLabelKeys:
                                  items:
                                    maxLength: 512
                                    type: string
                                  maxItems: 64
                                  type: array
                                mismatchLabelKeys:
                                  items:
                                    maxLength: 512
                                    type: string
                                  maxItems: 64
                                  type: array
                                namespaceSelector:
                                  properties:
                                    matchExpressions:
                                      items:
                                        properties:
                                          key:
                                            maxLength: 512
                                            type: string
                                          operator:
                                            maxLength: 512
                                            type: string
                                          values:
                                            items:
                                              maxLength: 512
                                              type: string
                                            maxItems: 64
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      maxItems: 64
                                      type: array
                                    matchLabels:
                                      additionalProperties:
                                        maxLength: 512
                                        type: string
                                      maxProperties: 64
                                      type: object
                                  type: object
                                namespaces:
                                  items:
                                    maxLength: 512
                                    type: string
                                  maxItems: 64
                                  type: array
                                topologyKey:
                                  maxLength: 512
                                  type: string
                              required:
                              - topologyKey
                              type: object
                            maxItems: 64
                            type: array
                        type: object
                    type: object
                  env:
                    description: Extra environment variables of the node container. These override the operator's variables of the same name.
                    items:
                      properties:
                        name:
                          maxLength: 512
                          type: string
                        value:
                          maxLength: 512
                          type: string
                        valueFrom:
                          properties:
                            configMapKeyRef:
                              properties:
                                key:
                                  maxLength: 512
                                  type: string
                                name:
                                  maxLength: 512
                                  type: string
                                optional:
                                  type: boolean
                              required:
                              - key
                              - name
                              type: object
                            fieldRef:
                              properties:
                                apiVersion:
                                  maxLength: 512
                                  type: string
                                fieldPath:
                                  maxLength: 512
                                  type: string
                              required:
                              - fieldPath
                              type: object
                            resourceFieldRef:
                              properties:
                                containerName:
                                  maxLength: 512
                                  type: string
                                divisor:
                                  nullable: true
                                  pattern: ^[+-]?([0-9]+([.][0-9]*)?|[.][0-9]+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?[0-9]+)?$
                                  x-kubernetes-int-or-string: true
                                resource:
                                  maxLength: 512
                                  type: string
                              required:
                              - resource
                              type: object
                            secretKeyRef:
                              properties:
                                key:
                                  maxLength: 512
                                  type: string
                                name:
                                  maxLength: 512
                                  type: string
                                optional:
                                  type: boolean
                              required:
                              - key
                              - name
                              type: object
                          type: object
                      required:
                      - name
                      type: object
                    maxItems: 64
                    nullable: true
                    type: array
                  image:
                    description: 'Full container image reference. Default: the operator''s image, at the store''s version.'
                    maxLength: 512
                    minLength: 1
                    nullable: true
                    type: string
                  imagePullPolicy:
                    description: 'Pull policy for the image. Default: chosen by Kubernetes from the image tag.'
                    enum:
                    - Always
                    - IfNotPresent
                    - Never
                    nullable: true
                    type: string
                  imagePullSecrets:
                    description: 'Image pull Secrets in the store''s namespace. Default: the same names as the operator''s image pull Secrets.'
                    items:
                      properties:
                        name:
                          maxLength: 512
                          type: string
                      required:
                      - name
                      type: object
                    maxItems: 64
                    nullable: true
                    type: array
                  labels:
                    additionalProperties:
                      maxLength: 512
                      type: string
                    description: Labels added to all of a region's resources except pods and volumes.
                    maxProperties: 64
                    nullable: true
                    type: object
                  log:
                    description: Log level and format of the nodes.
                    nullable: true
                    properties:
                      format:
                        description: |-
                          Log format. Default: Text.
                          `Text`: Human-readable lines.
                          `Json`: One JSON object per line.
                        enum:
                        - Text
                        - Json
                        nullable: true
                        type: string
                      level:
                        description: 'Log level (error, warn, info or debug), or a filter such as `info,atoll_node=debug`. Default: info.'
                        maxLength: 512
                        nullable: true
                        pattern: ^(([a-z_:]+=)?(off|error|warn|info|debug|trace)(,|$))+$
                        type: string
                    type: object
                  nodeSelector:
                    additionalProperties:
                      maxLength: 512
                      type: string
                    description: 'Node selector of the pods, in addition to `kubernetes.io/os: linux`.'
                    maxProperties: 64
                    nullable: true
                    type: object
                  podAnnotations:
                    additionalProperties:
                      maxLength: 512
                      type: string
                    description: Annotations added to pods.
                    maxProperties: 64
                    nullable: true
                    type: object
                  podLabels:
                    additionalProperties:
                      maxLength: 512
                      type: string
                    description: Labels added to pods.
                    maxProperties: 64
                    nullable: true
                    type: object
                    x-kubernetes-validations:
                    - message: 'the label prefixes atoll.dev/ and app.kubernetes.io/ are reserved for the operator: choose another prefix'
                      rule: self.all(k, !k.startsWith('atoll.dev/') && !k.startsWith('app.kubernetes.io/'))
                  podSecurityContext:
                    description: |-
                      Security context of the pods. Omitted settings are left to the platform, so use `{}` on OpenShift. If you set a user, also set
                      fsGroup, which owns the volumes. Default: user, group and fsGroup 65532.
                    nullable: true
                    properties:
                      appArmorProfile:
                        properties:
                          localhostProfile:
                            maxLength: 512
                            type: string
                          type:
                            maxLength: 512
                            type: string
                        required:
                        - type
                        type: object
                      fsGroup:
                        format: int64
                        type: integer
                      fsGroupChangePolicy:
                        maxLength: 512
                        type: string
                      runAsGroup:
                        format: int64
                        type: integer
                      runAsNonRoot:
                        type: boolean
                      runAsUser:
                        format: int64
                        type: integer
                      seLinuxChangePolicy:
                        maxLength: 512
                        type: string
                      seLinuxOptions:
                        properties:
                          level:
                            maxLength: 512
                            type: string
                          role:
                            maxLength: 512
                            type: string
                          type:
                            maxLength: 512
                            type: string
                          user:
                            maxLength: 512
                            type: string
                        type: object
                      seccompProfile:
                        properties:
                          localhostProfile:
                            maxLength: 512
                            type: string
                          type:
                            maxLength: 512
                            type: string
                        required:
                        - type
                        type: object
                      supplementalGroups:
                        items:
                          format: int64
                          type: integer
                        maxItems: 64
                        type: array
                      supplementalGroupsPolicy:
                        maxLength: 512
                        type: string
                      sysctls:
                        items:
                          properties:
                            name:
                              maxLength: 512
                              type: string
                            value:
                              maxLength: 512
                              type: string
                          required:
                          - name
                          - value
                          type: object
                        maxItems: 64
                        type: array
                      windowsOptions:
                        properties:
                          gmsaCredentialSpec:
                            maxLength: 512
                            type: string
                          gmsaCredentialSpecName:
                            maxLength: 512
                            type: string
                          hostProcess:
                            type: boolean
                          runAsUserName:
                            maxLength: 512
                            type: string
                        type: object
                    type: object
                  priorityClassName:
                    description: PriorityClass of the pods.
                    maxLength: 253
                    minLength: 1
                    nullable: true
                    type: string
                  resources:
                    description: 'Resource requests and limits of the node container. Default: new regions request 100m CPU and 256Mi of memory.'
                    nullable: true
                    properties:
                      claims:
                        items:
                          properties:
                            name:
                              maxLength: 512
                              type: string
                            request:
                              maxLength: 512
                              type: string
                          required:
                          - name
                          type: object
                        maxItems: 64
                        type: array
                      limits:
                        additionalProperties:
                          pattern: ^[+-]?([0-9]+([.][0-9]*)?|[.][0-9]+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?[0-9]+)?$
                          x-kubernetes-int-or-string: true
                        maxProperties: 64
                        type: object
                      requests:
                        additionalProperties:
                          pattern: ^[+-]?([0-9]+([.][0-9]*)?|[.][0-9]+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?[0-9]+)?$
                          x-kubernetes-int-or-string: true
                        maxProperties: 64
                        type: object
                    type: object
                  rocksdb:
                    description: 'RocksDB tuning. Default: derived from `resources`.'
                    nullable: true
                    properties:
                      backgroundJobs:
                        description: Maximum number of concurrent flushes and compactions. Requires Atoll 0.3.0 or later.
                        format: int32
                        maximum: 255.0
                        minimum: 1.0
                        nullable: true
                        type: integer
                      bufferSize:
                        description: Total size of the write buffers.
                        maxLength: 40
                        nullable: true
                        pattern: ^[0-9]+(\.[0-9]{1,9})?(Ki|Mi|Gi|Ti|Pi|k|M|G|T|P)?$
                        type: string
                      cacheSize:
                        description: Size of the read caches, including indexes and filters.
                        maxLength: 40
                        nullable: true
                        pattern: ^[0-9]+(\.[0-9]{1,9})?(Ki|Mi|Gi|Ti|Pi|k|M|G|T|P)?$
                        type: string
                      openFiles:
                        description: Maximum number of open files. Requires Atoll 0.3.0 or later.
                        format: int32
                        maximum: 65535.0
                        minimum: 1.0
                        nullable: true
                        type: integer
                    type: object
                  service:
                    description: The Service for clients.
                    nullable: true
                    properties:
                      annotations:
                        additionalProperties:
                          maxLength: 512
                          type: string
                        description: Annotations of the Service, for example to configure a load balancer.
                        maxProperties: 64
                        nullable: true
                        type: object
                      loadBalancerSourceRanges:
                        description: 'Client CIDR ranges that the load balancer allows, such as `192.0.2.0/24`. Default: all.'
                        items:
                          maxLength: 512
                          type: string
                        maxItems: 64
                        nullable: true
                        type: array
                      type:
                        description: |-
                          Service type. Unless `spec.access.closed` is true, anyone who can reach the Service can read and write all data. Default: ClusterIP.
                          `ClusterIP`: Reachable only inside the cluster.
                          `NodePort`: Also exposed on a port of each Kubernetes node.
                          `LoadBalancer`: Also exposed through a load balancer.
                        enum:
                        - ClusterIP
                        - NodePort
                        - LoadBalancer
                        nullable: true
                        type: string
                    type: object
                  serviceAccountAnnotations:
                    additionalProperties:
                      maxLength: 512
                      type: string
                    description: Annotations added to the pods' ServiceAccount, for example for cloud workload identity.
                    maxProperties: 64
                    nullable: true
                    type: object
                  storage:
                    description: Persistent volume of each node.
                    nullable: true
                    properties:
                      size:
                        description: 'Size of each node''s volume. Default: 10Gi.'
                        maxLength: 40
                        nullable: true
                        pattern: ^[0-9]+(\.[0-9]{1,9})?(Ki|Mi|Gi|Ti|Pi|k|M|G|T|P)?$
                        type: string
                      storageClassName:
                        description: 'StorageClass of the volumes. Default: the cluster''s default StorageClass.'
                        maxLength: 253
                        minLength: 1
                        nullable: true
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: 'the storage class of a volume is immutable: add a region with the new class and remove the old region; if no volume exists yet, delete the GeoStore and apply it again'
                      rule: '!has(oldSelf.storageClassName) || (has(self.storageClassName) && self.storageClassName == oldSelf.storageClassName)'
                  tolerations:
                    description: Taints that pods tolerate.
                    items:
                      properties:
                        effect:
                          maxLength: 512
                          type: string
                        key:
                          maxLength: 512
                          type: string
                        operator:
                          maxLength: 512
                          type: string
                        tolerationSeconds:
                          format: int64
                          type: integer
                        value:
                          maxLength: 512
                          type: string
                      type: object
                    maxItems: 64
                    nullable: true
                    type: array
                  topologySpread:
                    description: |-
                      Topology spread constraints across zones and machines. Default: best-effort spreading of a region's pods, away from each other and
                      from the store's other regions.
                    items:
                      properties:
                        labelSelector:
                          properties:
                            matchExpressions:
                              items:
                                properties:
                                  key:
                                    maxLength: 512
                                    type: string
                                  operator:
                                    maxLength: 512
                                    type: string
                                  values:
                                    items:
                                      maxLength: 512
                                      type: string
                                    maxItems: 64
                                    type: array
                                required:
                                - key
                                - operator
                                type: object
                              maxItems: 64
                              type: array
                            matchLabels:
                              additionalProperties:
                                maxLength: 512
                                type: string
                              maxProperties: 64
                              type: object
                          type: object
                        matchLabelKeys:
                          items:
                            maxLength: 512
                            type: string
                          maxItems: 64
                          type: array
                        maxSkew:
                          format: int32
                          type: integer
                        minDomains:
                          format: int32
                          type: integer
                        nodeAffinityPolicy:
                          maxLength: 512
                          type: string
                        nodeTaintsPolicy:
                          maxLength: 512
                          type: string
                        topologyKey:
                          maxLength: 512
                          type: string
                        whenUnsatisfiable:
                          maxLength: 512
                          type: string
                      required:
                      - maxSkew
                      - topologyKey
                      - whenUnsatisfiable
                      type: object
                    maxItems: 64
                    nullable: true
                    type: array
                  volumeMounts:
                    description: Extra volume mounts of the node container.
                    items:
                      properties:
                        mountPath:
                          maxLength: 512
                          type: string
                        mountPropagation:
                          maxLength: 512
                          type: string
                        name:
                          maxLength: 512
                          type: string
                        readOnly:
                          type: boolean
                        recursiveReadOnly:
                          maxLength: 512
                          type: string
                        subPath:
                          maxLength: 512
                          type: string
                        subPathExpr:
                          maxLength: 512
                          type: string
                      required:
                      - mountPath
                      - name
                      type: object
                    maxItems: 64
                    nullable: true
                    type: array
                  volumes:
                    description: Extra volumes, in the format of a pod's `volumes`.
                    items:
                      description: A named object. Kubernetes validates the other fields when the pod is created.
                      properties:
                        name:
                          description: Name of the object.
                          maxLength: 512
                          type: string
                      required:
                      - name
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    maxItems: 64
                    nullable: true
                    type: array
                type: object
              tls:
                description: 'TLS settings for nodes, clients and the operator. Default: TLS with certificates that the operator issues and renews.'
                nullable: true
                properties:
                  caRevision:
                    description: 'Increase this number to rotate the generated CA. The old CA remains trusted until none of its certificates is in use. Default: 0.'
                    format: int32
                    maximum: 1000000.0
                    minimum: 0.0
                    nullable: true
                    type: integer
                  caSecretRef:
                    description: |-
                      Secret with your own CA (`tls.crt` and `tls.key`, in cert-manager's format) for signing certificates. Default: a CA that the
                      operator generates.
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
                  certificateLifetime:
                    description: 'Lifetime of node certificates. A certificate is renewed when a third of its lifetime remains. Default: 2160h.'
                    maxLength: 40
                    nullable: true
                    pattern: ^([0-9]{1,5}d|[0-9]{1,12}(h|m|s|ms))+$
                    type: string
                  clientCaSecretRef:
                    description: Secret with a CA bundle (`ca.crt`). If set, clients must present a certificate signed by one of these CAs.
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
                  clients:
                    description: |-
                      Transport security between clients and nodes. Default: Tls.
                      `Tls`: HTTPS.
                      `Plain`: Plain HTTP.
                    enum:
                    - Tls
                    - Plain
                    nullable: true
                    type: string
                  mode:
                    description: |-
                      Transport security among nodes, and between nodes and the operator. Immutable. Default: Mutual.
                      `Mutual`: Mutual TLS (mTLS).
                      `Plain`: Plain HTTP, also for clients. Anyone who can reach a node has full control of it.
                    enum:
                    - Mutual
                    - Plain
                    nullable: true
                    type: string
                  names:
                    description: Extra DNS names or IP addresses (SANs) at which clients reach the nodes, such as `notes.example.org` or `*.example.org`.
                    items:
                      maxLength: 253
                      minLength: 1
                      pattern: ^(\*\.)?[A-Za-z0-9:]([A-Za-z0-9.:-]*[A-Za-z0-9])?$
                      type: string
                    maxItems: 32
                    nullable: true
                    type: array
                  trustedCaSecretRefs:
                    description: Secrets with the CA certificates (`ca.crt`) that this store uses in other clusters.
                    items:
                      description: A Secret in the same namespace.
                      properties:
                        name:
                          description: Name of the Secret.
                          maxLength: 253
                          minLength: 1
                          type: string
                      required:
                      - name
                      type: object
                    maxItems: 16
                    nullable: true
                    type: array
                type: object
                x-kubernetes-validations:
                - message: 'tls.mode Plain uses no certificates: remove the other tls fields, or remove mode'
                  rule: '!has(self.mode) || self.mode != ''Plain'' || !(has(self.clients) && self.clients == ''Tls'' || has(self.clientCaSecretRef) || has(self.caSecretRef) || has(self.trustedCaSecretRefs) || has(self.caRevision) || has(self.certificateLifetime))'
                - message: 'plain HTTP clients cannot present a certificate: remove clientCaSecretRef or clients'
                  rule: '!has(self.clientCaSecretRef) || !has(self.clients) || self.clients == ''Tls'''
                - message: 'caRevision only rotates a CA that the operator generated: remove caRevision, and put your new CA in the Secret'
                  rule: '!has(self.caSecretRef) || !has(self.caRevision)'
                - message: 'certificateLifetime is too short for renewal: use at least 1h'
                  rule: '!has(self.certificateLifetime) || self.certificateLifetime.matches(''[1-9]0*d'') || !self.certificateLifetime.matches(''d'') && duration(self.certificateLifetime) >= duration(''1h'')'
              topology:
                description: 'Replication topology: the links between regions.'
                properties:
                  failoverAfter:
                    default: 5s
                    description: 'How long a link may be unresponsive before replication fails over to another route. Default: 5s.'
                    maxLength: 40
                    nullable: true
                    pattern: ^([0-9]{1,5}d|[0-9]{1,12}(h|m|s|ms))+$
                    type: string
                  hub:
                    description: For a Star, the hub region.
                    maxLength: 40
                    nullable: true
                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                    type: string
                  links:
                    description: For a Custom topology, the one-way replication links.
                    items:
                      description: A one-way replication link.
                      properties:
                        from:
                          description: Source region.
                          maxLength: 40
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                          type: string
                        to:
                          description: Target region, which pulls log entries from the source.
                          maxLength: 40
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                          type: string
                      required:
                      - from
                      - to
                      type: object
                    maxItems: 240
                    nullable: true
                    type: array
                    x-kubernetes-list-map-keys:
                    - from
                    - to
                    x-kubernetes-list-type: map
                  order:
                    description: 'For a Ring, the order of the regions. Default: the order of `regions`.'
                    items:
                      maxLength: 40
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    maxItems: 16
                    nullable: true
                    type: array
                    x-kubernetes-list-type: set
                  type:
                    description: |-
                      Topology type.
                      `AllToAll`: Every region replicates from every other region.
                      `Ring`: Every region replicates from the previous region in `order`.
                      `Star`: Every region replicates from the hub, and the hub from every region.
                      `Custom`: Regions replicate over the links in `links`.
                    enum:
                    - AllToAll
                    - Ring
                    - Star
                    - Custom
                    type: string
                required:
                - type
                type: object
                x-kubernetes-validations:
                - message: 'a Star needs a hub: set hub to the name of a region'
                  rule: self.type != 'Star' || has(self.hub)
                - message: 'failoverAfter below 1s would treat slow links as failed: use 1s or more, or omit the field'
                  rule: '!has(self.failoverAfter) || self.failoverAfter.matches(''[1-9]0*d'') || !self.failoverAfter.matches(''d'') && duration(self.failoverAfter) >= duration(''1s'')'
                - message: 'a region is linked to itself: remove the link'
                  rule: self.type != 'Custom' || !has(self.links) || self.links.all(l, l.from != l.to)
              updateStrategy:
                description: Settings for rolling updates.
                nullable: true
                properties:
                  canary:
                    description: 'Region that is updated first. Default: the first ReadOnly region, or else the last region.'
                    maxLength: 40
                    nullable: true
                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                    type: string
                  paused:
                    description: 'Pause rolling updates of running nodes. New resources are still created. Default: false.'
                    nullable: true
                    type: boolean
                  rollbackWindow:
                    description: 'How long a rollback to the previous version remains possible after all nodes run a new version. Default: 1h.'
                    maxLength: 40
                    nullable: true
                    pattern: ^([0-9]{1,5}d|[0-9]{1,12}(h|m|s|ms))+$
                    type: string
                type: object
              version:
                description: |-
                  Atoll version that the nodes run. Default: the operator's version. If unset, upgrading the operator immediately upgrades the store,
                  and rollback is impossible after `updateStrategy.rollbackWindow`.
                maxLength: 128
                minLength: 1
                nullable: true
                pattern: ^[A-Za-z0-9_][A-Za-z0-9_.-]*$
                type: string
            required:
            - regions
            - topology
            type: object
            x-kubernetes-validations:
            - message: 'every region is ReadOnly, so the store cannot accept writes: give one region the role Leader'
              rule: self.regions.exists(r, !has(r.role) || r.role == 'Leader')
            - message: 'topology.order contains an unknown region: use only names from spec.regions'
              rule: self.topology.type != 'Ring' || !has(self.topology.order) || self.topology.order.all(o, self.regions.exists(r, r.name == o))
            - message: 'topology.order omits a region: list every region once, or remove order'
              rule: self.topology.type != 'Ring' || !has(self.topology.order) || self.regions.all(r, self.topology.order.exists(o, o == r.name))
            - message: 'topology.hub is not in regions: use the name of a declared region'
              rule: self.topology.type != 'Star' || !has(self.topology.hub) || self.regions.exists(r, r.name == self.topology.hub)
            - message: 'topology.links contains an unknown region: use only names from spec.regions'
              rule: self.topology.type != 'Custom' || !has(self.topology.links) || self.topology.links.all(l, self.regions.exists(r, r.name == l.from) && self.regions.exists(r, r.name == l.to))
            - message: 'a Ring needs at least 3 regions with role Leader: add regions, or use AllToAll'
              rule: self.topology.type != 'Ring' || self.regions.filter(r, !has(r.role) || r.role == 'Leader').size() >= 3
            - message: 'a Custom topology requires links: add topology.links, such as [{from: eu, to: us}, {from: us, to: eu}]'
              rule: self.topology.type != 'Custom' || has(self.topology.links) || self.regions.size() == 1
            - message: 'topology.links leaves a region disconnected: give every region an incoming and an outgoing link'
              rule: self.topology.type != 'Custom' || !has(self.topology.links) || self.regions.size() == 1 || self.regions.all(r, self.topology.links.exists(l, l.from == r.name) && self.topology.links.exists(l, l.to == r.name))
            - message: 'updateStrategy.canary is not in regions: use the name of a declared region'
              rule: '!has(self.updateStrategy) || !has(self.updateStrategy.canary) || self.regions.exists(r, r.name == self.updateStrategy.canary)'
            - message: 'storeId is immutable: revert the change, or create a new store'
              rule: '(has(self.storeId) ? self.storeId : '''') == (has(oldSelf.storeId) ? oldSelf.storeId : '''')'
            - message: 'tls.mode is immutable, because nodes with and without TLS cannot communicate: revert the change, or create a new store and copy the data with atoll export and atoll import'
              rule: '(has(self.tls) && has(self.tls.mode) ? self.tls.mode : ''Mutual'') == (has(oldSelf.tls) && has(oldSelf.tls.mode) ? oldSelf.tls.mode : ''Mutual'')'
            - message: 'location.endpoint or endpoints has the wrong scheme: use https:// with TLS, and http:// with tls.mode Plain'
              rule: 'self.regions.all(r, !has(r.location) || !has(r.location.endpoint) || r.location.endpoint.startsWith(''https:'') == ((has(self.tls) && has(self.tls.mode) ? self.tls.mode : ''Mutual'') == ''Mutual''))'
            - message: 'location.endpoint or endpoints has the wrong scheme: use https:// with TLS, and http:// with tls.mode Plain'
              rule: 'self.regions.all(r, !has(r.location) || !has(r.location.endpoints) || r.location.endpoints.all(e, e.startsWith(''https:'') == ((has(self.tls) && has(self.tls.mode) ? self.tls.mode : ''Mutual'') == ''Mutual'')))'
            - message: 'backup.region is not in regions: use the name of a declared region'
              rule: '!has(self.backup) || !has(self.backup.region) || self.regions.exists(r, r.name == self.backup.region)'
            - message: 'backup.to is the same archive as restoreFrom.url: use a separate archive for the new store'
              rule: '!has(self.backup) || !has(self.restoreFrom) || self.backup.to != self.restoreFrom.url'
            - message: 'access.closed requires TLS, because otherwise anyone can impersonate a node: remove the field, or create a store without tls.mode Plain'
              rule: '!has(self.access) || !has(self.access.closed) || !self.access.closed || !has(self.tls) || !has(self.tls.mode) || self.tls.mode != ''Plain'''
          status:
            default:
              observedGeneration: -1
            description: Observed state of the store.
            nullable: true
            properties:
              conditions:
                description: Conditions of the store. Reconciling and Stalled are present only while true.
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
              conflictsPerMinute:
                description: Conflicts per minute in all reachable regions, over the last few minutes.
                maxLength: 32768
                nullable: true
                type: string
              deletesVolumes:
                description: 'True while deleting the GeoStore may delete its volumes. Absent once `deletionPolicy: Retain` has reached all volumes.'
                nullable: true
                type: boolean
              maxLag:
                description: Highest replication lag of all links, rounded up.
                maxLength: 32768
                nullable: true
                type: string
              observedGeneration:
                description: The `metadata.generation` that this status describes. Conditions are out of date until the two are equal.
                format: int64
                nullable: true
                type: integer
              regions:
                description: Status of each region, in declared order. Regions that are being removed are listed last.
                items:
                  description: Observed state of a region.
                  properties:
                    lag:
                      description: Highest replication lag of the region's incoming links, rounded up.
                      maxLength: 32768
                      nullable: true
                      type: string
                    leader:
                      description: The region's leader node.
                      maxLength: 32768
                      nullable: true
                      type: string
                    message:
                      description: Description of what the region is waiting for.
                      maxLength: 32768
                      nullable: true
                      type: string
                    name:
                      description: Name of the region.
                      maxLength: 40
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    nodes:
                      description: Number of ready nodes, out of all nodes, such as `3/3`. Absent for a region in another cluster.
                      maxLength: 32768
                      nullable: true
                      type: string
                    stale:
                      description: True if the region is unreachable and this is its last known status.
                      nullable: true
                      type: boolean
                    staleSince:
                      description: When the region became unreachable. Present only while `stale` is true.
                      format: date-time
                      nullable: true
                      type: string
                    state:
                      description: |-
                        Lifecycle state of the region.
                        `Forming`: Nodes are being created or are electing their first leader.
                        `Joining`: Copying data from the other regions.
                        `Active`: Serving requests.
                        `Degraded`: Serving requests, but some nodes are down or being updated.
                        `Draining`: Rejecting writes, and verifying that its earlier writes have been replicated.
                        `Retired`: Removed from the store.
                        `Unreachable`: Not responding.
                      enum:
                      - Forming
                      - Joining
                      - Active
                      - Degraded
                      - Draining
                      - Retired
                      - Unreachable
                      type: string
                    version:
                      description: Atoll version that the region's nodes run.
                      maxLength: 32768
                      nullable: true
                      type: string
                  required:
                  - name
                  - state
                  type: object
                maxItems: 64
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              regionsReady:
                description: Number of regions that serve requests, out of all regions, such as `2/3`.
                maxLength: 32768
                nullable: true
                type: string
              restore:
                description: The restore that gave the store its initial data, by `restoreFrom` or by automatic recovery.
                nullable: true
                properties:
                  archive:
                    description: URL of the archive.
                    maxLength: 32768
                    type: string
                  completedAt:
                    description: When the archive had been read completely.
                    maxLength: 40
                    pattern: ^[0-9]{4}-[0-9]{2}-[0-9]{2}[Tt ][0-9:.]+([Zz]|[+-][0-9:]+)$
                    type: string
                  incompleteRegions:
                    description: For a partial recovery point, the regions whose earlier writes may also be missing.
                    items:
                      maxLength: 32768
                      type: string
                    maxItems: 64
                    type: array
                  pointInTime:
                    description: The recovery point. Writes made after this time may be missing.
                    maxLength: 40
                    pattern: ^[0-9]{4}-[0-9]{2}-[0-9]{2}[Tt ][0-9:.]+([Zz]|[+-][0-9:]+)$
                    type: string
                required:
                - archive
                - completedAt
                - pointInTime
                type: object
              restoreFrom:
                description: The `restoreFrom` that was declared while the store had no data.
                maxLength: 32768
                nullable: true
                type: string
              step:
                description: Description of the operation in progress.
                maxLength: 32768
                nullable: true
                type: string
              storeId:
                description: The store's id.
                maxLength: 32768
                nullable: true
                type: string
              topologyRevision:
                description: Number of times that a topology has been applied to the running store.
                format: int64
                nullable: true
                type: integer
            type: object
        required:
        - spec
        title: GeoStore
        type: object
        x-kubernetes-validations:
        - message: 'invalid store name: use at most 40 lower-case letters, digits and ''-'', starting with a letter, such as shop'
          rule: self.metadata.name.size() <= 40 && self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
        - message: 'the store name and a region name together exceed 45 characters, which is too long for generated resource names: shorten one'
          rule: self.spec.regions.all(r, self.metadata.name.size() + r.name.size() <= 45)
        - message: 'a volume cannot shrink: use at least the previous size'
          rule: self.spec.regions.all(r, !has(r.template) || !has(r.template.storage) || oldSelf.spec.regions.all(o, o.name != r.name || !has(o.template) || !has(o.template.storage) || !has(o.template.storage.size) || (has(r.template.storage.size) && quantity(r.template.storage.size).compareTo(quantity(o.template.storage.size)) >= 0))) || (has(oldSelf.status) && has(oldSelf.status.conditions) && oldSelf.status.conditions.exists(c, c.reason == 'CannotGrow' || c.reason == 'VolumesGrowing'))
        - message: 'a volume cannot shrink: use at least the previous size'
          rule: '!has(self.spec.template) || !has(self.spec.template.storage) || !has(oldSelf.spec.template) || !has(oldSelf.spec.template.storage) || !has(oldSelf.spec.template.storage.size) || (has(self.spec.template.storage.size) && quantity(self.spec.template.storage.size).compareTo(quantity(oldSelf.spec.template.storage.size)) >= 0) || (has(oldSelf.status) && has(oldSelf.status.conditions) && oldSelf.status.conditions.exists(c, c.reason == ''CannotGrow'' || c.reason == ''VolumesGrowing''))'
    served: true
    storage: true
    subresources:
      status: {}
