# Generated from scripts/watching/rules.py by `make fix`.
groups:
  - name: atoll.records
    rules:
      - record: atoll:authentication_failures:rate5m
        expr: 'label_replace(sum by (namespace, atoll_store, atoll_region) (rate(atoll_access_requests_total{outcome="unauthorized"}[5m])), "protocol", "http", "", "") or label_replace(sum by (namespace, atoll_store, atoll_region) (rate(atoll_redis_errors_total{code=~"NOAUTH|WRONGPASS"}[5m])), "protocol", "redis", "", "")'
      - record: atoll:redis_errors:ratio5m
        expr: 'sum by (namespace, atoll_store, atoll_region) (rate(atoll_redis_errors_total{code!~"NOAUTH|WRONGPASS|NOSCRIPT|NOPROTO|_OTHER|interrupted"}[5m])) / (sum by (namespace, atoll_store, atoll_region) (rate(atoll_redis_command_duration_seconds_count[5m])) > 0)'
      - record: atoll:link_lag_seconds
        expr: 'max by (namespace, atoll_store, link_from, link_to) (atoll_replication_lag_seconds)'
      - record: atoll:conflicts:rate5m
        expr: 'sum by (namespace, atoll_store, atoll_region, collection) (max by (namespace, atoll_store, atoll_region, collection, kind, outcome) (rate(atoll_conflicts_total[5m])))'
      - record: atoll:requests:rate5m
        expr: 'sum by (namespace, atoll_store, atoll_region) (rate(atoll_http_server_request_duration_seconds_count{http_route=~"/(v1|couch)/.*"}[5m]))'
      - record: atoll:request_errors:ratio5m
        expr: 'sum by (namespace, atoll_store, atoll_region) (rate(atoll_http_server_request_duration_seconds_count{http_route=~"/(v1|couch)/.*",http_response_status_code=~"5.."}[5m])) / sum by (namespace, atoll_store, atoll_region) (rate(atoll_http_server_request_duration_seconds_count{http_route=~"/(v1|couch)/.*"}[5m]))'
      - record: atoll:log_retained:ratio
        expr: 'max by (namespace, atoll_store, atoll_region, blocked_by) (atoll_log_retained_bytes{blocked_by!=""}) / on (namespace, atoll_store, atoll_region) group_left max by (namespace, atoll_store, atoll_region) (atoll_objective_log_bytes)'
      - record: atoll:disk_free:ratio
        expr: 'min by (namespace, atoll_store, atoll_region, instance) (atoll_disk_free_bytes / atoll_disk_size_bytes)'
      - record: atoll:regions:declared
        expr: 'group by (namespace, atoll_store, atoll_region) (label_replace(atoll_operator_regions, "namespace", "$1", "atoll_namespace", "(.+)") or label_replace(atoll_replication_link_up, "atoll_region", "$1", "link_from", "(.+)"))'
      - record: atoll:conflicts_by_kind:rate5m
        expr: 'max by (namespace, atoll_store, atoll_region, collection, kind, outcome) (rate(atoll_conflicts_total[5m]))'
      - record: atoll:regions:of_operator
        expr: 'group by (namespace, atoll_store, atoll_region) (label_replace(atoll_operator_regions, "namespace", "$1", "atoll_namespace", "(.+)"))'
      - record: atoll:regions:expected
        expr: 'group by (namespace, atoll_store, atoll_region) (atoll_raft_nodes) or atoll:regions:declared and on (namespace, atoll_store, atoll_region) (group by (namespace, atoll_store, atoll_region) (max_over_time(atoll_raft_nodes[1h])) or group by (namespace, atoll_store, atoll_region) (ALERTS{alertname="AtollRegionSilent"})) or (group by (namespace, atoll_store, atoll_region) (max_over_time(atoll_raft_nodes[1h])) unless on (namespace, atoll_store) (atoll_raft_nodes or atoll:regions:declared)) unless on (namespace, atoll_store, atoll_region) (max_over_time(atoll:regions:of_operator[2h]) and on () max(atoll_operator_leads) == 1)'
      - record: atoll:region:state
        expr: '4 * (atoll:regions:expected unless on (namespace, atoll_store, atoll_region) atoll_raft_nodes) or 3 + (max by (namespace, atoll_store, atoll_region) (atoll_raft_leads) == 0) or 2 + (max by (namespace, atoll_store, atoll_region) (atoll_replication_link_up) == 0 and on (namespace, atoll_store) count by (namespace, atoll_store) (atoll_raft_leads == 1) > 1) or 1 - min by (namespace, atoll_store, atoll_region) (atoll_topology_connected) or 0 * max by (namespace, atoll_store, atoll_region) (atoll_raft_leads)'
  - name: atoll.alerts
    rules:
      - alert: AtollLinkTooSlow
        expr: 'max by (namespace, atoll_store, link_from, link_to) (atoll_replication_link_slow) == 1'
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'The link from {{ $labels.link_from }} to {{ $labels.link_to }} is too slow for the write rate'
          runbook: 'atoll doctor explain AtollLinkTooSlow'
      - alert: AtollLagAboveObjective
        expr: 'atoll:link_lag_seconds > on (namespace, atoll_store) group_left max by (namespace, atoll_store) (atoll_objective_lag_seconds) unless on (namespace, atoll_store, link_from, link_to) atoll_replication_link_up == 0 unless on (namespace, atoll_store) atoll:region:state >= 1'
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: 'Replication lag from {{ $labels.link_from }} to {{ $labels.link_to }} is {{ $value | humanizeDuration }}'
          runbook: 'atoll doctor explain AtollLagAboveObjective'
      - alert: AtollLinkDown
        expr: 'max by (namespace, atoll_store, link_from, link_to) (atoll_replication_link_up) == 0 unless on (namespace, atoll_store) atoll:region:state >= 1'
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: 'The replication link from {{ $labels.link_from }} to {{ $labels.link_to }} is down'
          runbook: 'atoll doctor explain AtollLinkDown'
      - alert: AtollRegionsCutOff
        expr: 'min by (namespace, atoll_store) (atoll_topology_connected) == 0 unless on (namespace, atoll_store) atoll:region:state >= 3'
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: 'Network partition: some regions of store {{ $labels.atoll_store }} cannot reach each other'
          runbook: 'atoll doctor explain AtollRegionsCutOff'
      - alert: AtollNotRedundant
        expr: 'min by (namespace, atoll_store) (atoll_topology_redundant) == 0 and on (namespace, atoll_store) min by (namespace, atoll_store) (atoll_topology_connected) == 1 and on (namespace, atoll_store) max by (namespace, atoll_store) (max_over_time(atoll_topology_redundant[1d])) == 1'
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'One more link failure would partition store {{ $labels.atoll_store }}'
          runbook: 'atoll doctor explain AtollNotRedundant'
      - alert: AtollConflictRateJump
        expr: 'atoll:conflicts:rate5m > 0.1 unless atoll:conflicts:rate5m <= 4 * sum_over_time(atoll:conflicts:rate5m[6h:1m] offset 10m) / 360'
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Collection {{ $labels.collection }} has {{ $value | printf "%.1f" }} conflicts per second, far more than usual'
          runbook: 'atoll doctor explain AtollConflictRateJump'
      - alert: AtollConstraintBroken
        expr: 'max by (namespace, atoll_store, collection) (atoll_constraints_broken) > 0'
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} values violate a unique or foreign key constraint of collection {{ $labels.collection }}'
          runbook: 'atoll doctor explain AtollConstraintBroken'
      - alert: AtollStockNegative
        expr: 'max by (namespace, atoll_store, collection) (atoll_stock_keys{state="negative"}) > 0'
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} keys of collection {{ $labels.collection }} are below their minimum'
          runbook: 'atoll doctor explain AtollStockNegative'
      - alert: AtollStockStranded
        expr: 'max by (namespace, atoll_store, collection) (atoll_stock_keys{state="stranded"}) > 0'
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} keys of collection {{ $labels.collection }} have stock that cannot be sold while a region is unreachable'
          runbook: 'atoll doctor explain AtollStockStranded'
      - alert: AtollRulesPending
        expr: 'max by (namespace, atoll_store, atoll_region, collection) (atoll_rules_pending) == 1'
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: 'The home regions or indexes of collection {{ $labels.collection }} are not yet in effect in region {{ $labels.atoll_region }}'
          runbook: 'atoll doctor explain AtollRulesPending'
      - alert: AtollHomeAway
        expr: 'sum by (namespace, atoll_store, atoll_region, to) (rate(atoll_writes_sent_total{outcome="away"}[2m])) > 0'
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Writes in region {{ $labels.atoll_region }} cannot reach their home region {{ $labels.to }}'
          runbook: 'atoll doctor explain AtollHomeAway'
      - alert: AtollNoMajority
        expr: 'max by (namespace, atoll_store) (atoll_agreement_available) == 0'
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: 'Cross-region consensus has no quorum, so Majority collections reject writes'
          runbook: 'atoll doctor explain AtollNoMajority'
      - alert: AtollMergeFailing
        expr: 'sum by (namespace, atoll_store, collection) (rate(atoll_merge_failures_total[10m])) > 0'
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: 'The merge function of collection {{ $labels.collection }} is failing'
          runbook: 'atoll doctor explain AtollMergeFailing'
      - alert: AtollNotConverged
        expr: 'max by (namespace, atoll_store, atoll_region, peer) (atoll_converged_age_seconds) > on (namespace, atoll_store) group_left clamp_min(10 * max by (namespace, atoll_store) (atoll_objective_lag_seconds), 60) unless on (namespace, atoll_store) atoll:region:state >= 1'
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: 'Convergence of regions {{ $labels.atoll_region }} and {{ $labels.peer }} has not been confirmed for {{ $value | humanizeDuration }}'
          runbook: 'atoll doctor explain AtollNotConverged'
      - alert: AtollClockSkew
        expr: 'max by (namespace, atoll_store, atoll_region, peer) (abs(atoll_clock_offset_seconds)) > on (namespace, atoll_store) group_left max by (namespace, atoll_store) (atoll_objective_clock_skew_seconds)'
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: 'The clocks of {{ $labels.atoll_region }} and {{ $labels.peer }} differ by {{ $value | humanizeDuration }}'
          runbook: 'atoll doctor explain AtollClockSkew'
      - alert: AtollLogNearBound
        expr: 'atoll:log_retained:ratio > 0.8'
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: 'The replication log of {{ $labels.atoll_region }} is at {{ $value | humanizePercentage }} of its size limit, because {{ $labels.blocked_by }} is behind'
          runbook: 'atoll doctor explain AtollLogNearBound'
      - alert: AtollDiskFilling
        expr: 'atoll:disk_free:ratio < 0.15'
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} has {{ $value | humanizePercentage }} free disk space'
          runbook: 'atoll doctor explain AtollDiskFilling'
      - alert: AtollDiskFullSoon
        expr: 'min by (namespace, atoll_store, atoll_region, instance) (predict_linear(atoll_disk_free_bytes[1h], 86400)) < 0'
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: 'The disk of {{ $labels.instance }} will be full within a day at the current rate'
          runbook: 'atoll doctor explain AtollDiskFullSoon'
      - alert: AtollMemoryPressure
        expr: 'sum by (namespace, atoll_store, atoll_region, instance) (rate(atoll_memory_rejections_total[5m])) > 0'
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} in region {{ $labels.atoll_region }} keeps rejecting requests for lack of memory'
          runbook: 'atoll doctor explain AtollMemoryPressure'
      - alert: AtollDiskSlow
        expr: 'max by (namespace, atoll_store, atoll_region, instance) (atoll_disk_slow) == 1'
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: 'Disk syncs on {{ $labels.instance }} in region {{ $labels.atoll_region }} take a second or more'
          runbook: 'atoll doctor explain AtollDiskSlow'
      - alert: AtollDiskStalled
        expr: 'max by (namespace, atoll_store, atoll_region, instance) (atoll_disk_stalled) == 1'
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: 'The disk of {{ $labels.instance }} in region {{ $labels.atoll_region }} is stalled'
          runbook: 'atoll doctor explain AtollDiskStalled'
      - alert: AtollLeaderMissing
        expr: 'max by (namespace, atoll_store, atoll_region) (atoll_raft_leads) == 0'
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: 'Region {{ $labels.atoll_region }} has no Raft leader and rejects writes'
          runbook: 'atoll doctor explain AtollLeaderMissing'
      - alert: AtollRegionSilent
        expr: 'atoll:regions:expected unless on (namespace, atoll_store, atoll_region) atoll_raft_nodes'
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: 'Prometheus cannot reach any node of region {{ $labels.atoll_region }}'
          runbook: 'atoll doctor explain AtollRegionSilent'
      - alert: AtollCertificateExpiring
        expr: 'min by (namespace, atoll_store, atoll_region, instance) (atoll_tls_certificate_expiry_seconds < 7 * 86400 and atoll_tls_certificate_expiry_seconds < atoll_tls_certificate_lifetime_seconds / 4) or min by (namespace, atoll_store, atoll_region, instance) (atoll_tls_ca_expiry_seconds) < 14 * 86400'
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: 'A TLS certificate or CA of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}'
          runbook: 'atoll doctor explain AtollCertificateExpiring'
      - alert: AtollEntryQuarantined
        expr: 'sum by (namespace, atoll_store, link_from, link_to) (atoll_replication_entries_total{result="quarantined"} unless atoll_replication_entries_total{result="quarantined"} offset 10m) > 0 or sum by (namespace, atoll_store, link_from, link_to) (increase(atoll_replication_entries_total{result="quarantined"}[10m])) > 0'
        labels: { severity: critical }
        annotations:
          summary: 'The replication link from {{ $labels.link_from }} to {{ $labels.link_to }} stopped at an unreadable entry'
          runbook: 'atoll doctor explain AtollEntryQuarantined'
      - alert: AtollRolledBack
        expr: 'max by (namespace, atoll_store, atoll_region) (atoll_log_own_missing) > 0'
        labels: { severity: critical }
        annotations:
          summary: 'Region {{ $labels.atoll_region }} has a stale data directory and is missing {{ $value }} of its own entries'
          runbook: 'atoll doctor explain AtollRolledBack'
      - alert: AtollRegionLetGo
        expr: 'max by (namespace, atoll_store, atoll_region) (atoll_regions_let_go) > 0'
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: 'Region {{ $labels.atoll_region }} reports {{ $value }} evicted region(s) that have not rejoined'
          runbook: 'atoll doctor explain AtollRegionLetGo'
      - alert: AtollFileDamaged
        expr: 'max by (namespace, atoll_store, atoll_region, instance) (atoll_rocksdb_damaged) == 1'
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: 'A data file of {{ $labels.instance }} is corrupt, and no healthy copy is reachable'
          runbook: 'atoll doctor explain AtollFileDamaged'
      - alert: AtollRegionsDiffer
        expr: 'max by (namespace, atoll_store, atoll_region) (atoll_differences{state="open"}) > 0'
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: 'Region {{ $labels.atoll_region }} found data that differs between nodes and is not yet repaired'
          runbook: 'atoll doctor explain AtollRegionsDiffer'
      - alert: AtollDifferenceRepaired
        expr: 'max by (namespace, atoll_store, atoll_region) (atoll_differences{state="repaired"}) > 0'
        labels: { severity: warning }
        annotations:
          summary: 'Anti-entropy repair corrected data on a node of region {{ $labels.atoll_region }}'
          runbook: 'atoll doctor explain AtollDifferenceRepaired'
      - alert: AtollBackupBehind
        expr: 'max by (namespace, atoll_store) (atoll_backup_age_seconds) > 600 or max by (namespace, atoll_store) (atoll_backup_failing) == 1'
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'The backup archive of store {{ $labels.atoll_store }} is failing or out of date'
          runbook: 'atoll doctor explain AtollBackupBehind'
      - alert: AtollWritesStopped
        expr: 'max by (namespace, atoll_store, atoll_region, instance) (atoll_rocksdb_writes_stopped) == 1'
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: 'RocksDB on {{ $labels.instance }} is stalling writes, because the disk is too slow'
          runbook: 'atoll doctor explain AtollWritesStopped'
      - alert: AtollRequestsFailing
        expr: 'atoll:request_errors:ratio5m > 0.05'
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: '{{ $value | humanizePercentage }} of the requests to region {{ $labels.atoll_region }} fail'
          runbook: 'atoll doctor explain AtollRequestsFailing'
      - alert: AtollAuthenticationFailing
        expr: 'atoll:authentication_failures:rate5m > 0.1'
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: 'Region {{ $labels.atoll_region }} has {{ $value | printf "%.1f" }} {{ $labels.protocol }} authentication failures per second'
          runbook: 'atoll doctor explain AtollAuthenticationFailing'
      - alert: AtollRedisErrors
        expr: 'atoll:redis_errors:ratio5m > 0.05 unless on (namespace, atoll_store, atoll_region) atoll:region:state >= 3'
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $value | humanizePercentage }} of the Redis commands in region {{ $labels.atoll_region }} fail'
          runbook: 'atoll doctor explain AtollRedisErrors'
      - alert: AtollFeatureLevelBlocked
        expr: '(max by (namespace, atoll_store) (max_over_time(atoll_level_blockers[5m])) > 0 or max by (namespace, atoll_store) (atoll_level) > min by (namespace, atoll_store) (atoll_level)) unless on (namespace, atoll_store) min_over_time(atoll:region:state[5m]) >= 3'
        for: 2h
        labels: { severity: warning }
        annotations:
          summary: 'The upgrade of store {{ $labels.atoll_store }} is incomplete: some nodes cannot move to the next feature level'
          runbook: 'atoll doctor explain AtollFeatureLevelBlocked'
      - alert: AtollStoreStalled
        expr: 'max by (namespace, atoll_store) (label_replace(atoll_operator_store_stalled, "namespace", "$1", "atoll_namespace", "(.+)")) == 1'
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: 'GeoStore {{ $labels.namespace }}/{{ $labels.atoll_store }} is Stalled and needs manual intervention'
          runbook: 'atoll doctor explain AtollStoreStalled'
      - alert: AtollReconcileStuck
        expr: 'max by (namespace, job) (atoll_operator_reconcile_overdue_seconds) > 300 or max by (namespace, job) (atoll_operator_watches_pending) > 0'
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'The operator is active, but has stopped completing the reconciles of at least one store'
          runbook: 'atoll doctor explain AtollReconcileStuck'
      - alert: AtollTelemetryDropped
        expr: 'sum by (namespace, atoll_store, atoll_region, signal) (rate(atoll_telemetry_items_total{result="dropped"}[5m])) > 0'
        for: 10m
        labels: { severity: info }
        annotations:
          summary: 'Region {{ $labels.atoll_region }} is dropping {{ $labels.signal }}, because the collector is unreachable or too slow'
          runbook: 'atoll doctor explain AtollTelemetryDropped'
      - alert: AtollOperatorDown
        expr: 'max by (namespace, job) (max_over_time(atoll_operator_leads[14d])) == 1 unless max by (namespace, job) (atoll_operator_leads) == 1'
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: 'No operator is active. Stores keep running, but changes are not applied and statuses are stale'
          runbook: 'atoll doctor explain AtollOperatorDown'
      - alert: AtollOperatorFailing
        expr: 'sum by (namespace, job, outcome) (rate(atoll_operator_passes_total{outcome!="ok"}[10m])) / on (namespace, job) group_left sum by (namespace, job) (rate(atoll_operator_passes_total[10m])) > 0.5'
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: 'Most operator reconciles are failing, with error class {{ $labels.outcome }}'
          runbook: 'atoll doctor explain AtollOperatorFailing'
