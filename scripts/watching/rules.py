"""Recording rules and alerts, each alert with a case that fires and clears it.

`charts/atoll/files/rules.yaml` is what the chart's PrometheusRule and a plain Prometheus' `rule_files` read; the cases
become `promtool test rules`.
"""

from collections import namedtuple

Record = namedtuple("Record", "name expr labels")
# `fires` are series by which the alert fires at `at`; `clears` are the values that they go on with, after which it is
# silent at `calm`. Values are promtool's: `1+0x9` is ten times 1.
Alert = namedtuple("Alert", "name expr wait severity summary fires at clears calm", defaults=[""])
# What else is true of an alert: how many fire at which times, by these series.
Case = namedtuple("Case", "alert fact series firing")

# Stores are told apart by namespace, too; outside Kubernetes there is none, and nothing changes.
STORE = "namespace, atoll_store"
REGION = f"{STORE}, atoll_region"
LINK = f"{STORE}, link_from, link_to"
OPERATOR = "namespace, job"
# Of clients: not probes, and not Prometheus itself.
ASKED = 'http_route=~"/(v1|couch)/.*"'
REDIS_UNAUTHENTICATED = "NOAUTH|WRONGPASS"
# Healthy clients cause these: script loading, protocol negotiation, errors that scripts define, and cancelled blocking commands.
REDIS_EXPECTED = "NOSCRIPT|NOPROTO|_OTHER|interrupted"


def in_store_namespace(expr: str) -> str:
    """Replaces the operator's namespace with the store's, so that an alert is routed and shown with the store's other alerts."""
    return f'label_replace({expr}, "namespace", "$1", "atoll_namespace", "(.+)")'


RECORDS = [
    Record("atoll:authentication_failures:rate5m",
           f'label_replace(sum by ({REGION}) (rate(atoll_access_requests_total{{outcome="unauthorized"}}[5m])), "protocol", "http", "", "") or '
           f'label_replace(sum by ({REGION}) (rate(atoll_redis_errors_total{{code=~"{REDIS_UNAUTHENTICATED}"}}[5m])), "protocol", "redis", "", "")',
           f"{REGION}, protocol"),
    Record("atoll:redis_errors:ratio5m",
           f'sum by ({REGION}) (rate(atoll_redis_errors_total{{code!~"{REDIS_UNAUTHENTICATED}|{REDIS_EXPECTED}"}}[5m])) / '
           f"(sum by ({REGION}) (rate(atoll_redis_command_duration_seconds_count[5m])) > 0)", REGION),
    Record("atoll:link_lag_seconds", f"max by ({LINK}) (atoll_replication_lag_seconds)", LINK),
    Record("atoll:conflicts:rate5m",
           f"sum by ({REGION}, collection) (max by ({REGION}, collection, kind, outcome) (rate(atoll_conflicts_total[5m])))",
           f"{REGION}, collection"),
    Record("atoll:requests:rate5m", f"sum by ({REGION}) (rate(atoll_http_server_request_duration_seconds_count{{{ASKED}}}[5m]))", REGION),
    Record("atoll:request_errors:ratio5m",
           f'sum by ({REGION}) (rate(atoll_http_server_request_duration_seconds_count{{{ASKED},http_response_status_code=~"5.."}}[5m])) / '
           f"sum by ({REGION}) (rate(atoll_http_server_request_duration_seconds_count{{{ASKED}}}[5m]))", REGION),
    Record("atoll:log_retained:ratio",
           f'max by ({REGION}, blocked_by) (atoll_log_retained_bytes{{blocked_by!=""}}) / on ({REGION}) group_left '
           f"max by ({REGION}) (atoll_objective_log_bytes)", f"{REGION}, blocked_by"),
    Record("atoll:disk_free:ratio", f"min by ({REGION}, instance) (atoll_disk_free_bytes / atoll_disk_size_bytes)", f"{REGION}, instance"),
    # As the operator has them, and as the regions do that pull from them.
    Record("atoll:regions:declared",
           f'group by ({REGION}) (label_replace(atoll_operator_regions, "namespace", "$1", "atoll_namespace", "(.+)") or '
           'label_replace(atoll_replication_link_up, "atoll_region", "$1", "link_from", "(.+)"))', REGION),
    Record("atoll:conflicts_by_kind:rate5m", f"max by ({REGION}, collection, kind, outcome) (rate(atoll_conflicts_total[5m]))",
           f"{REGION}, collection, kind, outcome"),
    Record("atoll:regions:of_operator",
           f'group by ({REGION}) (label_replace(atoll_operator_regions, "namespace", "$1", "atoll_namespace", "(.+)"))', REGION),
    # Where nobody is left who declares them, those of the last hour; unless an operator runs that has seen their store deleted.
    Record("atoll:regions:expected",
           f"group by ({REGION}) (atoll_raft_nodes) or atoll:regions:declared and on ({REGION}) "
           f'(group by ({REGION}) (max_over_time(atoll_raft_nodes[1h])) or group by ({REGION}) (ALERTS{{alertname="AtollRegionSilent"}})) or '
           f"(group by ({REGION}) (max_over_time(atoll_raft_nodes[1h])) unless on ({STORE}) (atoll_raft_nodes or atoll:regions:declared)) "
           f"unless on ({REGION}) (max_over_time(atoll:regions:of_operator[2h]) and on () max(atoll_operator_leads) == 1)", REGION),
    # 4: no node answers; 3: none leads; 2: it hears no other region that is up; 1: it misses some region; 0: well.
    Record("atoll:region:state",
           f"4 * (atoll:regions:expected unless on ({REGION}) atoll_raft_nodes) or 3 + (max by ({REGION}) (atoll_raft_leads) == 0) or "
           f"2 + (max by ({REGION}) (atoll_replication_link_up) == 0 and on ({STORE}) count by ({STORE}) (atoll_raft_leads == 1) > 1) or "
           f"1 - min by ({REGION}) (atoll_topology_connected) or 0 * max by ({REGION}) (atoll_raft_leads)", REGION),
]

# One cause is one alert: these keep those silent that only follow from them.
REGION_IS_DOWN = f"on ({STORE}) atoll:region:state >= 3"
STORE_IS_SPLIT = f"on ({STORE}) atoll:region:state >= 1"

S = 'atoll_store="shop"'
R = f'{S},atoll_region="eu"'
N = 'namespace="team"'
O = 'namespace="operators",job="atoll"'
L = f'{S},link_from="us",link_to="eu"'
MANAGED = f'{O},atoll_namespace="team",{S}'
REDIS_TRAFFIC = {f"atoll_redis_command_duration_seconds_count{{{R}}}": "0+600x40"}

ALERTS = [
    Alert("AtollLinkTooSlow", f"max by ({LINK}) (atoll_replication_link_slow) == 1", "5m", "warning",
          "The link from {{ $labels.link_from }} to {{ $labels.link_to }} is too slow for the write rate",
          {f"atoll_replication_link_slow{{{L}}}": "0x2 1x9"}, "10m",
          {f"atoll_replication_link_slow{{{L}}}": "0x20"}, "20m"),
    Alert("AtollLagAboveObjective",
          f"atoll:link_lag_seconds > on ({STORE}) group_left max by ({STORE}) (atoll_objective_lag_seconds) "
          f"unless on ({LINK}) atoll_replication_link_up == 0 unless {STORE_IS_SPLIT}", "2m", "warning",
          "Replication lag from {{ $labels.link_from }} to {{ $labels.link_to }} is {{ $value | humanizeDuration }}",
          {f'atoll_replication_lag_seconds{{{L},origin="us"}}': "0x2 9x9", f"atoll_objective_lag_seconds{{{R}}}": "2x60"}, "8m",
          {f'atoll_replication_lag_seconds{{{L},origin="us"}}': "0.1x20"}, "20m"),
    Alert("AtollLinkDown", f"max by ({LINK}) (atoll_replication_link_up) == 0 unless {STORE_IS_SPLIT}", "1m", "warning",
          "The replication link from {{ $labels.link_from }} to {{ $labels.link_to }} is down",
          {f"atoll_replication_link_up{{{L}}}": "1x2 0x9"}, "6m", {f"atoll_replication_link_up{{{L}}}": "1x20"}, "20m"),
    Alert("AtollRegionsCutOff", f"min by ({STORE}) (atoll_topology_connected) == 0 unless {REGION_IS_DOWN}", "30s", "critical",
          "Network partition: some regions of store {{ $labels.atoll_store }} cannot reach each other",
          {f"atoll_topology_connected{{{R}}}": "1x2 0x9"}, "6m", {f"atoll_topology_connected{{{R}}}": "1x20"}, "20m"),
    Alert("AtollNotRedundant",
          f"min by ({STORE}) (atoll_topology_redundant) == 0 and on ({STORE}) min by ({STORE}) (atoll_topology_connected) == 1 "
          f"and on ({STORE}) max by ({STORE}) (max_over_time(atoll_topology_redundant[1d])) == 1", "5m", "warning",
          "One more link failure would partition store {{ $labels.atoll_store }}",
          {f"atoll_topology_redundant{{{R}}}": "1x2 0x12", f"atoll_topology_connected{{{R}}}": "1x60"}, "12m",
          {f"atoll_topology_redundant{{{R}}}": "1x20"}, "25m"),
    Alert("AtollConflictRateJump",
          # The mean of six hours, in which there is nothing before the first conflict.
          "atoll:conflicts:rate5m > 0.1 unless atoll:conflicts:rate5m <= 4 * sum_over_time(atoll:conflicts:rate5m[6h:1m] offset 10m) / 360",
          "5m", "warning",
          'Collection {{ $labels.collection }} has {{ $value | printf "%.1f" }} conflicts per second, far more than usual',
          {f'atoll_conflicts_total{{{R},collection="pages",kind="write-write",outcome="latest-kept"}}': "0+1x40 160+120x15"}, "55m",
          {f'atoll_conflicts_total{{{R},collection="pages",kind="write-write",outcome="latest-kept"}}': "1961+1x40"}, "80m"),
    Alert("AtollConstraintBroken", f"max by ({STORE}, collection) (atoll_constraints_broken) > 0", "5m", "warning",
          "{{ $value }} values violate a unique or foreign key constraint of collection {{ $labels.collection }}",
          {f'atoll_constraints_broken{{{R},collection="users"}}': "0x2 3x9"}, "10m",
          {f'atoll_constraints_broken{{{R},collection="users"}}': "0x20"}, "20m"),
    Alert("AtollStockNegative", f'max by ({STORE}, collection) (atoll_stock_keys{{state="negative"}}) > 0', "1m", "warning",
          "{{ $value }} keys of collection {{ $labels.collection }} are below their minimum",
          {f'atoll_stock_keys{{{R},collection="tickets",state="negative"}}': "0x2 3x14"}, "6m",
          {f'atoll_stock_keys{{{R},collection="tickets",state="negative"}}': "0x20"}, "25m"),
    Alert("AtollStockStranded", f'max by ({STORE}, collection) (atoll_stock_keys{{state="stranded"}}) > 0', "10m", "warning",
          "{{ $value }} keys of collection {{ $labels.collection }} have stock that cannot be sold while a region is unreachable",
          {f'atoll_stock_keys{{{R},collection="tickets",state="stranded"}}': "0x2 3x14"}, "15m",
          {f'atoll_stock_keys{{{R},collection="tickets",state="stranded"}}': "0x20"}, "25m"),
    Alert("AtollRulesPending", f"max by ({REGION}, collection) (atoll_rules_pending) == 1", "10m", "warning",
          "The home regions or indexes of collection {{ $labels.collection }} are not yet in effect in region {{ $labels.atoll_region }}",
          {f'atoll_rules_pending{{{R},collection="users"}}': "0x2 1x14"}, "15m",
          {f'atoll_rules_pending{{{R},collection="users"}}': "0x20"}, "25m"),
    Alert("AtollHomeAway", f'sum by ({REGION}, to) (rate(atoll_writes_sent_total{{outcome="away"}}[2m])) > 0', "5m", "warning",
          "Writes in region {{ $labels.atoll_region }} cannot reach their home region {{ $labels.to }}",
          {f'atoll_writes_sent_total{{{R},to="us",outcome="away"}}': "0+10x10"}, "10m",
          {f'atoll_writes_sent_total{{{R},to="us",outcome="away"}}': "100x20"}, "20m"),
    Alert("AtollNoMajority", f"max by ({STORE}) (atoll_agreement_available) == 0", "30s", "critical",
          "Cross-region consensus has no quorum, so Majority collections reject writes",
          {f"atoll_agreement_available{{{R}}}": "1x2 0x7"}, "8m",
          {f"atoll_agreement_available{{{R}}}": "1x20"}, "20m"),
    Alert("AtollMergeFailing", f"sum by ({STORE}, collection) (rate(atoll_merge_failures_total[10m])) > 0", "1m", "warning",
          "The merge function of collection {{ $labels.collection }} is failing",
          {f'atoll_merge_failures_total{{{R},collection="notes"}}': "0+1x10"}, "10m",
          {f'atoll_merge_failures_total{{{R},collection="notes"}}': "10x20"}, "25m"),
    Alert("AtollNotConverged",
          f"max by ({REGION}, peer) (atoll_converged_age_seconds) > on ({STORE}) group_left clamp_min(10 * max by ({STORE}) "
          f"(atoll_objective_lag_seconds), 60) unless {STORE_IS_SPLIT}", "2m", "warning",
          "Convergence of regions {{ $labels.atoll_region }} and {{ $labels.peer }} has not been confirmed for {{ $value | humanizeDuration }}",
          {f'atoll_converged_age_seconds{{{R},peer="us"}}': "1x2 100+60x9", f"atoll_objective_lag_seconds{{{R}}}": "2x60"}, "8m",
          {f'atoll_converged_age_seconds{{{R},peer="us"}}': "1x20"}, "20m"),
    Alert("AtollClockSkew",
          f"max by ({REGION}, peer) (abs(atoll_clock_offset_seconds)) > on ({STORE}) group_left max by ({STORE}) "
          "(atoll_objective_clock_skew_seconds)", "30s", "critical",
          "The clocks of {{ $labels.atoll_region }} and {{ $labels.peer }} differ by {{ $value | humanizeDuration }}",
          {f'atoll_clock_offset_seconds{{{R},peer="us"}}': "0x2 -0.9x9", f"atoll_objective_clock_skew_seconds{{{R}}}": "0.5x60"}, "6m",
          {f'atoll_clock_offset_seconds{{{R},peer="us"}}': "0.01x20"}, "20m"),
    Alert("AtollLogNearBound", "atoll:log_retained:ratio > 0.8", "10m", "warning",
          "The replication log of {{ $labels.atoll_region }} is at {{ $value | humanizePercentage }} of its size limit, "
          "because {{ $labels.blocked_by }} is behind",
          {f'atoll_log_retained_bytes{{{R},blocked_by="us"}}': "10x2 90x20", f"atoll_objective_log_bytes{{{R}}}": "100x60"}, "16m",
          {f'atoll_log_retained_bytes{{{R},blocked_by="us"}}': "10x20"}, "35m"),
    Alert("AtollDiskFilling", "atoll:disk_free:ratio < 0.15", "5m", "critical",
          "{{ $labels.instance }} has {{ $value | humanizePercentage }} free disk space",
          {f'atoll_disk_free_bytes{{{R},instance="eu-0"}}': "60x2 10x12", f'atoll_disk_size_bytes{{{R},instance="eu-0"}}': "100x60"}, "12m",
          {f'atoll_disk_free_bytes{{{R},instance="eu-0"}}': "60x20"}, "30m"),
    Alert("AtollDiskFullSoon", f"min by ({REGION}, instance) (predict_linear(atoll_disk_free_bytes[1h], 86400)) < 0", "30m", "warning",
          "The disk of {{ $labels.instance }} will be full within a day at the current rate",
          {f'atoll_disk_free_bytes{{{R},instance="eu-0"}}': "6000-10x90"}, "90m",
          {f'atoll_disk_free_bytes{{{R},instance="eu-0"}}': "5100x90"}, "170m"),
    Alert("AtollMemoryPressure", f"sum by ({REGION}, instance) (rate(atoll_memory_rejections_total[5m])) > 0", "10m", "warning",
          "{{ $labels.instance }} in region {{ $labels.atoll_region }} keeps rejecting requests for lack of memory",
          {f'atoll_memory_rejections_total{{{R},instance="eu-0"}}': "0+5x20"}, "15m",
          {f'atoll_memory_rejections_total{{{R},instance="eu-0"}}': "100x20"}, "35m"),
    Alert("AtollDiskSlow", f"max by ({REGION}, instance) (atoll_disk_slow) == 1", "2m", "warning",
          "Disk syncs on {{ $labels.instance }} in region {{ $labels.atoll_region }} take a second or more",
          {f'atoll_disk_slow{{{R},instance="eu-0"}}': "0x2 1x9"}, "8m",
          {f'atoll_disk_slow{{{R},instance="eu-0"}}': "0x20"}, "20m"),
    Alert("AtollDiskStalled", f"max by ({REGION}, instance) (atoll_disk_stalled) == 1", "30s", "critical",
          "The disk of {{ $labels.instance }} in region {{ $labels.atoll_region }} is stalled",
          {f'atoll_disk_stalled{{{R},instance="eu-0"}}': "0x2 1x9"}, "6m",
          {f'atoll_disk_stalled{{{R},instance="eu-0"}}': "0x20"}, "20m"),
    Alert("AtollLeaderMissing", f"max by ({REGION}) (atoll_raft_leads) == 0", "30s", "critical",
          "Region {{ $labels.atoll_region }} has no Raft leader and rejects writes",
          {f'atoll_raft_leads{{{R},instance="eu-0"}}': "1x2 0x9", f'atoll_raft_leads{{{R},instance="eu-1"}}': "0x60"}, "6m",
          {f'atoll_raft_leads{{{R},instance="eu-0"}}': "1x20"}, "20m"),
    Alert("AtollRegionSilent",
          # Once it fires, it lasts for as long as the region is declared.
          f"atoll:regions:expected unless on ({REGION}) atoll_raft_nodes", "1m", "critical",
          "Prometheus cannot reach any node of region {{ $labels.atoll_region }}",
          {f"atoll_raft_nodes{{{R}}}": "3x2 _x15"}, "12m", {f"atoll_raft_nodes{{{R}}}": "3x20"}, "25m"),
    Alert("AtollCertificateExpiring",
          # Certificates are renewed when a third of their time is left.
          f"min by ({REGION}, instance) (atoll_tls_certificate_expiry_seconds < 7 * 86400 and "
          "atoll_tls_certificate_expiry_seconds < atoll_tls_certificate_lifetime_seconds / 4) or "
          f"min by ({REGION}, instance) (atoll_tls_ca_expiry_seconds) < 14 * 86400", "10m", "critical",
          "A TLS certificate or CA of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}",
          {f'atoll_tls_certificate_expiry_seconds{{{R},instance="eu-0"}}': "600000-60x20",
           f'atoll_tls_certificate_lifetime_seconds{{{R},instance="eu-0"}}': "7776000x60"}, "15m",
          {f'atoll_tls_certificate_expiry_seconds{{{R},instance="eu-0"}}': "2000000x20"}, "30m"),
    Alert("AtollEntryQuarantined",
          f'sum by ({LINK}) (atoll_replication_entries_total{{result="quarantined"}} unless atoll_replication_entries_total{{result="quarantined"}} '
          f'offset 10m) > 0 or sum by ({LINK}) (increase(atoll_replication_entries_total{{result="quarantined"}}[10m])) > 0', "0m", "critical",
          "The replication link from {{ $labels.link_from }} to {{ $labels.link_to }} stopped at an unreadable entry",
          {f'atoll_replication_entries_total{{{L},result="quarantined"}}': "_x2 1x50"}, "6m",
          {}, "30m"),
    Alert("AtollRolledBack", f"max by ({REGION}) (atoll_log_own_missing) > 0", "0m", "critical",
          "Region {{ $labels.atoll_region }} has a stale data directory and is missing {{ $value }} of its own entries",
          {f"atoll_log_own_missing{{{R}}}": "0x2 7x9"}, "6m", {f"atoll_log_own_missing{{{R}}}": "0x20"}, "20m"),
    Alert("AtollRegionLetGo", f"max by ({REGION}) (atoll_regions_let_go) > 0", "1m", "warning",
          "Region {{ $labels.atoll_region }} reports {{ $value }} evicted region(s) that have not rejoined",
          {f"atoll_regions_let_go{{{R}}}": "0x2 1x9"}, "6m", {f"atoll_regions_let_go{{{R}}}": "0x20"}, "20m"),
    Alert("AtollFileDamaged", f"max by ({REGION}, instance) (atoll_rocksdb_damaged) == 1", "1m", "critical",
          "A data file of {{ $labels.instance }} is corrupt, and no healthy copy is reachable",
          {f'atoll_rocksdb_damaged{{{R},instance="eu-0"}}': "0x2 1x9"}, "6m",
          {f'atoll_rocksdb_damaged{{{R},instance="eu-0"}}': "0x20"}, "20m"),
    Alert("AtollRegionsDiffer", f'max by ({REGION}) (atoll_differences{{state="open"}}) > 0', "2m", "critical",
          "Region {{ $labels.atoll_region }} found data that differs between nodes and is not yet repaired",
          {f'atoll_differences{{{R},state="open"}}': "0x2 1x9"}, "6m", {f'atoll_differences{{{R},state="open"}}': "0x20"}, "20m"),
    Alert("AtollDifferenceRepaired", f'max by ({REGION}) (atoll_differences{{state="repaired"}}) > 0', "0m", "warning",
          "Anti-entropy repair corrected data on a node of region {{ $labels.atoll_region }}",
          {f'atoll_differences{{{R},state="repaired"}}': "0x2 1x9"}, "6m", {f'atoll_differences{{{R},state="repaired"}}': "0x20"}, "20m"),
    Alert("AtollBackupBehind", f"max by ({STORE}) (atoll_backup_age_seconds) > 600 or max by ({STORE}) (atoll_backup_failing) == 1", "5m", "warning",
          "The backup archive of store {{ $labels.atoll_store }} is failing or out of date",
          {f"atoll_backup_failing{{{R}}}": "0x2 1x9"}, "9m", {f"atoll_backup_failing{{{R}}}": "0x20"}, "20m"),
    Alert("AtollWritesStopped", f"max by ({REGION}, instance) (atoll_rocksdb_writes_stopped) == 1", "1m", "critical",
          "RocksDB on {{ $labels.instance }} is stalling writes, because the disk is too slow",
          {f'atoll_rocksdb_writes_stopped{{{R},instance="eu-0"}}': "0x2 1x9"}, "6m",
          {f'atoll_rocksdb_writes_stopped{{{R},instance="eu-0"}}': "0x20"}, "20m"),
    Alert("AtollRequestsFailing", "atoll:request_errors:ratio5m > 0.05", "5m", "critical",
          "{{ $value | humanizePercentage }} of the requests to region {{ $labels.atoll_region }} fail",
          {f'atoll_http_server_request_duration_seconds_count{{{R},http_request_method="PUT",http_route="/v1/x",http_response_status_code="503"}}': "0+60x20",
           f'atoll_http_server_request_duration_seconds_count{{{R},http_request_method="PUT",http_route="/v1/x",http_response_status_code="200"}}': "0+60x60"}, "18m",
          {f'atoll_http_server_request_duration_seconds_count{{{R},http_request_method="PUT",http_route="/v1/x",http_response_status_code="503"}}': "1200x30"}, "40m"),
    Alert("AtollAuthenticationFailing", "atoll:authentication_failures:rate5m > 0.1", "10m", "warning",
          'Region {{ $labels.atoll_region }} has {{ $value | printf "%.1f" }} {{ $labels.protocol }} authentication failures per second',
          {f'atoll_access_requests_total{{{R},by="password",outcome="unauthorized"}}': "0+10x20"}, "18m",
          {f'atoll_access_requests_total{{{R},by="password",outcome="unauthorized"}}': "200x20"}, "30m"),
    Alert("AtollRedisErrors", f"atoll:redis_errors:ratio5m > 0.05 unless on ({REGION}) atoll:region:state >= 3", "5m", "warning",
          "{{ $value | humanizePercentage }} of the Redis commands in region {{ $labels.atoll_region }} fail",
          {f'atoll_redis_errors_total{{{R},code="TRYAGAIN"}}': "0+60x20", **REDIS_TRAFFIC}, "18m",
          {f'atoll_redis_errors_total{{{R},code="TRYAGAIN"}}': "1200x20"}, "30m"),
    Alert("AtollFeatureLevelBlocked",
          # Only leaders report blockers, so the range bridges elections.
          f"(max by ({STORE}) (max_over_time(atoll_level_blockers[5m])) > 0 or max by ({STORE}) (atoll_level) > min by ({STORE}) (atoll_level)) "
          f"unless on ({STORE}) min_over_time(atoll:region:state[5m]) >= 3", "2h", "warning",
          "The upgrade of store {{ $labels.atoll_store }} is incomplete: some nodes cannot move to the next feature level",
          {f"atoll_level_blockers{{{R}}}": "1x60 0 1x70"}, "125m", {f"atoll_level_blockers{{{R}}}": "0x20"}, "145m"),
    Alert("AtollStoreStalled", f"max by ({STORE}) ({in_store_namespace('atoll_operator_store_stalled')}) == 1", "10m", "warning",
          "GeoStore {{ $labels.namespace }}/{{ $labels.atoll_store }} is Stalled and needs manual intervention",
          {f'atoll_operator_store_stalled{{{MANAGED},reason="NameTaken"}}': "1x15"}, "12m",
          {f'atoll_operator_store_stalled{{{MANAGED},reason="NameTaken"}}': "stale"}, "18m"),
    Alert("AtollReconcileStuck",
          f"max by ({OPERATOR}) (atoll_operator_reconcile_overdue_seconds) > 300 or max by ({OPERATOR}) (atoll_operator_watches_pending) > 0",
          "5m", "warning", "The operator is active, but has stopped completing the reconciles of at least one store",
          {f"atoll_operator_reconcile_overdue_seconds{{{MANAGED}}}": "0+60x15"}, "12m",
          {f"atoll_operator_reconcile_overdue_seconds{{{MANAGED}}}": "0x10"}, "18m"),
    Alert("AtollTelemetryDropped",
          f'sum by ({REGION}, signal) (rate(atoll_telemetry_items_total{{result="dropped"}}[5m])) > 0', "10m", "info",
          "Region {{ $labels.atoll_region }} is dropping {{ $labels.signal }}, because the collector is unreachable or too slow",
          {f'atoll_telemetry_items_total{{{R},signal="spans",result="dropped"}}': "0+10x20"}, "18m",
          {f'atoll_telemetry_items_total{{{R},signal="spans",result="dropped"}}': "200x30"}, "40m"),
    Alert("AtollOperatorDown",
          f"max by ({OPERATOR}) (max_over_time(atoll_operator_leads[14d])) == 1 unless max by ({OPERATOR}) (atoll_operator_leads) == 1",
          "2m", "warning", "No operator is active. Stores keep running, but changes are not applied and statuses are stale",
          {f'atoll_operator_leads{{{O},instance="a"}}': "1x2 0x9"}, "8m", {f'atoll_operator_leads{{{O},instance="a"}}': "1x20"}, "20m"),
    Alert("AtollOperatorFailing",
          f'sum by ({OPERATOR}, outcome) (rate(atoll_operator_passes_total{{outcome!="ok"}}[10m])) / on ({OPERATOR}) group_left '
          f"sum by ({OPERATOR}) (rate(atoll_operator_passes_total[10m])) > 0.5",
          "10m", "warning", "Most operator reconciles are failing, with error class {{ $labels.outcome }}",
          {f'atoll_operator_passes_total{{{O},outcome="remote"}}': "0+6x30", f'atoll_operator_passes_total{{{O},outcome="ok"}}': "0+1x90"}, "25m",
          {f'atoll_operator_passes_total{{{O},outcome="remote"}}': "180x60"}, "60m"),
]


def split(is_dead: bool) -> dict[str, str]:
    """Three regions, of which ap is cut off, or dead, from the fourth minute on."""
    series = {}
    for region in ("eu", "us", "ap"):
        own, ends = f'{S},atoll_region="{region}"', is_dead and region == "ap"
        stays = "1x3 _x20" if ends else "1x23"
        series |= {f"atoll_raft_nodes{{{own}}}": stays, f"atoll_raft_leads{{{own}}}": stays, f"atoll_objective_lag_seconds{{{own}}}": stays}
        series[f"atoll_topology_connected{{{own}}}"] = stays if ends else "1x3 0x20"
        for other in sorted({"eu", "us", "ap"} - {region}):
            link, is_cut = f'{own},link_from="{other}",link_to="{region}"', "ap" in (region, other) and not ends
            series[f"atoll_replication_link_up{{{link}}}"] = "1x3 0x20" if is_cut else stays
            series[f"atoll_replication_lag_seconds{{{link}}}"] = "1x3 60+60x20" if is_cut else stays
            series[f'atoll_converged_age_seconds{{{own},peer="{other}"}}'] = "1x3 60+60x20" if is_cut else stays
    return series


CASES = [
    *(Case(alert, "wrong Redis passwords cause only the authentication alert",
           {f'atoll_redis_errors_total{{{R},code="WRONGPASS"}}': "0+300x20", **REDIS_TRAFFIC}, {"18m": 1})
      for alert in (".*", "AtollAuthenticationFailing")),
    Case("AtollAuthenticationFailing", "occasional failures and missing permissions do not fire",
         {f'atoll_access_requests_total{{{R},outcome="unauthorized"}}': "0+2x20",
          f'atoll_access_requests_total{{{R},outcome="forbidden"}}': "0+600x20"}, {"18m": 0}),
    Case("AtollRedisErrors", "errors of healthy clients do not fire",
         {f'atoll_redis_errors_total{{{R},code="{code}"}}': "0+100x20" for code in ("NOSCRIPT", "interrupted")} | REDIS_TRAFFIC, {"18m": 0}),
    Case("AtollRedisErrors", "a region without a leader has its own alert",
         {f'atoll_redis_errors_total{{{R},code="LOADING"}}': "0+600x20", f"atoll_raft_leads{{{R}}}": "0x20", **REDIS_TRAFFIC}, {"18m": 0}),
    Case("AtollFeatureLevelBlocked", "a long rollback window does not fire",
         {f"atoll_level{{{R}}}": "9x150", f"atoll_level_supported{{{R}}}": "10x150", f"atoll_level_blockers{{{R}}}": "1x10 0x140"}, {"140m": 0}),
    Case("AtollFeatureLevelBlocked", "a region stays at a lower level",
         {f"atoll_level{{{R}}}": "9x150", f'atoll_level{{{S},atoll_region="us"}}': "10x150"}, {"60m": 0, "140m": 1}),
    Case("AtollStoreStalled", "a new reason does not restart the wait, and namespaces are separate",
         {f'atoll_operator_store_stalled{{{MANAGED},reason="NameTaken"}}': "1x5 stale",
          f'atoll_operator_store_stalled{{{MANAGED},reason="Refused"}}': "_x6 1x10",
          f'atoll_operator_store_stalled{{{O},atoll_namespace="other",{S},reason="Refused"}}': "1x15"}, {"8m": 0, "12m": 2}),
    Case("AtollReconcileStuck", "the initial list never completes", {f"atoll_operator_watches_pending{{{O}}}": "1x10"}, {"2m": 0, "8m": 1}),
    Case("AtollReconcileStuck", "waiting for a retry does not fire",
         {f"atoll_operator_reconcile_overdue_seconds{{{MANAGED}}}": "60x20", f"atoll_operator_watches_pending{{{O}}}": "0x20"}, {"18m": 0}),
    Case(".*", "a cut is one alert", split(is_dead=False), {"2m": 0, "20m": 1}),
    Case("AtollRegionsCutOff", "which is this one", split(is_dead=False), {"20m": 1}),
    Case(".*", "a dead region is one alert", split(is_dead=True), {"2m": 0, "20m": 1}),
    Case("AtollRegionSilent", "which is this one", split(is_dead=True), {"20m": 1}),
    Case("AtollRegionSilent", "a store that was deleted on purpose is not missed",
         {f"atoll_raft_nodes{{{N},{R}}}": "3x10 _x100", f"atoll_operator_leads{{{O}}}": "1x110",
          f'atoll_operator_regions{{namespace="operators",atoll_namespace="team",{R}}}': "1x10 _x100"}, {"17m": 0, "30m": 0, "80m": 0}),
    Case("AtollConflictRateJump", "the first conflicts of a collection are a jump",
         {f'atoll_conflicts_total{{{R},collection="pages",kind="write-write",outcome="latest-kept"}}': "_x60 0+120x30"}, {"75m": 1}),
    Case("AtollConflictRateJump", "as many as ever are none",
         {f'atoll_conflicts_total{{{R},collection="pages",kind="write-write",outcome="latest-kept"}}': "0+120x200"}, {"195m": 0}),
    Case("AtollCertificateExpiring", "a certificate of an hour that is renewed in time is well",
         {f'atoll_tls_certificate_expiry_seconds{{{R},instance="eu-0"}}': "3600-60x40 3600-60x40",
          f'atoll_tls_certificate_lifetime_seconds{{{R},instance="eu-0"}}': "3600x90"}, {"40m": 0, "80m": 0}),
    Case("AtollRegionSilent", "it lasts as long as the outage, and ends when the region is not declared any more",
         {f"atoll_raft_nodes{{{N},{R}}}": "3x10 _x300",
          f'atoll_operator_regions{{namespace="operators",atoll_namespace="team",{R}}}': "1x200 _x100"}, {"20m": 1, "190m": 1, "215m": 0}),
    Case("AtollRegionSilent", "without an operator it lasts as long as others pull from the region",
         {f"atoll_raft_nodes{{{R}}}": "3x10 _x300",
          f'atoll_replication_link_up{{{S},atoll_region="us",link_from="eu",link_to="us"}}': "0x200 _x100"}, {"20m": 1, "190m": 1, "215m": 0}),
    Case("AtollOperatorDown", "it lasts as long as the outage",
         {f'atoll_operator_leads{{{O},instance="a"}}': "1x10 _x1500"}, {"20m": 1, "1500m": 1}),
    Case("AtollOperatorDown", "another operator does not stand in",
         {f'atoll_operator_leads{{{O},instance="a"}}': "1x2 0x20", 'atoll_operator_leads{namespace="other",job="atoll",instance="b"}': "1x20"},
         {"10m": 1}),
    Case("AtollLeaderMissing", "a store of the same name in another namespace has leaders of its own",
         {f"atoll_raft_leads{{{N},{R}}}": "0x20", f'atoll_raft_leads{{namespace="other",{R}}}': "1x20"}, {"10m": 1}),
    Case("AtollRequestsFailing", "probes do not hide what clients get, and what they get is not it",
         {f'atoll_http_server_request_duration_seconds_count{{{R},http_route="/readyz",http_response_status_code="200"}}': "0+6000x60",
          f'atoll_http_server_request_duration_seconds_count{{{R},http_route="/v1/x",http_response_status_code="503"}}': "0+1x30 30x30",
          f'atoll_http_server_request_duration_seconds_count{{{R},http_route="/readyz",http_response_status_code="503"}}': "0+6000x60",
          f'atoll_http_server_request_duration_seconds_count{{{R},http_route="/v1/x",http_response_status_code="200"}}': "0+1x60"},
         {"20m": 1, "55m": 0}),
]


def rules():
    """charts/atoll/files/rules.yaml."""
    lines = ["# Generated from scripts/watching/rules.py by `make fix`.", "groups:", "  - name: atoll.records", "    rules:"]
    for record in RECORDS:
        lines += [f"      - record: {record.name}", f"        expr: {quote(record.expr)}"]
    lines += ["  - name: atoll.alerts", "    rules:"]
    for alert in ALERTS:
        lines += [
            f"      - alert: {alert.name}",
            f"        expr: {quote(alert.expr)}",
            *([] if alert.wait == "0m" else [f"        for: {alert.wait}"]),
            f"        labels: {{ severity: {alert.severity} }}",
            "        annotations:",
            f"          summary: {quote(alert.summary)}",
            # Works without internet. The chart adds `runbook_url`, for only its user knows where pages are read.
            f"          runbook: {quote(f'atoll doctor explain {alert.name}')}",
        ]
    return "\n".join(lines) + "\n"


def cases(rule_file):
    """What `promtool test rules` reads: every alert fires, and clears; and what else is true of them."""
    lines = [f"rule_files: [{rule_file}]", "evaluation_interval: 30s", "tests:"]
    for alert in ALERTS:
        series = {name: f"{values} {alert.clears.get(name, '')}".strip() for name, values in alert.fires.items()}
        lines += case(Case(alert.name, "it fires, and clears", series, {alert.at: 1, alert.calm: 0}))
    for one in CASES:
        lines += case(one)
    return "\n".join(lines) + "\n"


def case(one):
    yield from ("  - interval: 1m", f"    name: {quote(f'{one.alert}: {one.fact}')}", "    input_series:")
    for series, values in one.series.items():
        yield from (f"      - series: {quote(series)}", f"        values: {quote(values)}")
    yield "    promql_expr_test:"
    firing = f'count(ALERTS{{alertname=~"{one.alert}",alertstate="firing"}}) or vector(0)'
    for at, count in one.firing.items():
        yield from (f"      - expr: {quote(firing)}", f"        eval_time: {at}", f"        exp_samples: [{{ labels: '{{}}', value: {count} }}]")


def quote(text):
    return "'" + text.replace("'", "''") + "'"
