"""The five dashboards. Their expressions take the first of three questions: is it bad, where, since when."""

from .grafana import Board, Panel, Row, variable

# Empty outside Kubernetes, where series have none.
I = 'namespace="$namespace"'
S = I + ',atoll_store="$store"'
R = S + ',atoll_region=~"$region"'
N = R + ',instance=~"$node"'
TO = S + ',link_to=~"$region"'
O = I + ',job="$job"'

STORE = [
    variable("namespace", "Namespace", "label_values(atoll_raft_nodes, namespace)", several=False),
    variable("store", "Store", f"label_values(atoll_raft_nodes{{{I}}}, atoll_store)", several=False),
    variable("region", "Region", f"label_values(atoll_raft_nodes{{{S}}}, atoll_region)"),
]
COLLECTION = variable("collection", "Collection", f"label_values(atoll_conflicts_total{{{S}}}, collection)")
NODE = variable("node", "Node", f"label_values(atoll_raft_nodes{{{R}}}, instance)")
OPERATORS = [
    variable("namespace", "Namespace", "label_values(atoll_operator_leads, namespace)", several=False),
    variable("job", "Operator", f"label_values(atoll_operator_leads{{{I}}}, job)", several=False),
]

BAD, ODD = "red", "orange"
NO, YES = ((0, "green"), (1, BAD)), ((0, BAD), (1, "green"))
WINDOW = "$__rate_interval"
# A region that does not answer keeps its tile.
ABSENT = f"0 * max by (atoll_region) (atoll:regions:expected{{{R}}})"
# An absent series means zero only while its source is scraped.
ZERO = f"0 * count(atoll_raft_nodes{{{R}}})"
NODE_ZERO = f"0 * count(atoll_raft_nodes{{{N}}})"
# The result of a rule is zero only while Prometheus evaluates the rules, and every region reports a leader.
RULES_ZERO = f"0 * (max(atoll:region:state{{{S}}}) < 3)"
OPERATOR_ZERO = f"0 * count(atoll_operator_leads{{{O}}})"


def if_complete(expr: str, unhealthy: str) -> str:
    """Hides a healthy store-wide value while a region is unreachable or has no leader, because that region's part is unknown."""
    return f"{expr} {unhealthy} or ({expr} unless on () atoll:region:state{{{S}}} >= 3)"


def quantile(share, metric, matchers, by):
    return f"histogram_quantile({share}, sum by (le, {by}) (rate({metric}_bucket{{{matchers}}}[{WINDOW}])))"


OVERVIEW = Board("atoll-overview", "Atoll: Store overview", "Health, replication lag, load and disk space of each region.", STORE, [
    Row("Store", [
        Panel("Regions", "Health of each region.", "stat", "short",
              [(f"max by (atoll_region) (atoll:region:state{{{R}}} or 5 * (atoll_disk_stalled{{{R}}} == 1))", "{{atoll_region}}")], 14,
              ((1, ODD), (2, BAD)), ["Atoll: Replication"], ["healthy", "peer unreachable", "partitioned", "no leader", "unreachable", "disk stalled"], 5),
        Panel("Firing alerts", "Run `atoll doctor explain ALERT` to read an alert's runbook.", "table", "short", [(f'count by (alertname, severity, atoll_region) (ALERTS{{{S},alertstate="firing"}})', "")], 10, height=5),
        Panel("Connected", "Whether all regions can reach each other, directly or through other regions.", "stat", "bool_yes_no", [(if_complete(f"min(atoll_topology_connected{{{S}}})", "== 0"), "connected")], 4, YES, ["Atoll: Replication"], height=4),
        Panel("Redundant", "Whether all regions would stay connected after any single link failure.", "stat", "bool_yes_no", [(if_complete(f"min(atoll_topology_redundant{{{S}}})", "== 0"), "redundant")], 4, ((0, ODD), (1, "green")), ["Atoll: Replication"], height=4),
        Panel("Maximum lag", "Replication lag of the slowest link.", "stat", "s", [(if_complete(f"max(atoll:link_lag_seconds{{{S}}})", ">= 2"), "lag")], 4, ((2, ODD), (10, BAD)), ["Atoll: Replication"], height=4),
        Panel("Last converged", "Longest time since any two regions were last known to have converged.", "stat", "s", [(if_complete(f"max(atoll_converged_age_seconds{{{S}}})", ">= 20"), "age")], 4, ((20, ODD), (60, BAD)), ["Atoll: Replication"], height=4),
        Panel("Conflicts", "Conflicts per second, in the region with the highest rate.", "stat", "cps", [(f"max(sum by (atoll_region) (atoll:conflicts:rate5m{{{S}}})) or {RULES_ZERO}", "conflicts")], 4, ((1, ODD),), ["Atoll: Conflicts"], height=4),
        Panel("Alerts", "Number of firing alerts for this store.", "stat", "short", [(f'count(ALERTS{{{S},alertstate="firing"}}) or {RULES_ZERO}', "alerts")], 4, NO, height=4),
    ]),
    Row("Regions", [
        Panel("Leader", "Whether each region has a Raft leader.", "stat", "bool_yes_no", [(f"max by (atoll_region) (atoll_raft_leads{{{R}}}) or {ABSENT}", "{{atoll_region}}")], 6, YES, ["Atoll: Node"]),
        Panel("Reachable nodes", "Nodes that Prometheus can scrape, by region.", "stat", "short", [(f"count by (atoll_region) (atoll_raft_nodes{{{R}}}) or {ABSENT}", "{{atoll_region}}")], 6, YES, ["Atoll: Node"]),
        Panel("Inbound replication lag", "Age of the oldest entry that each link has not delivered.", "timeseries", "s", [(f"max by (link_to, link_from) (atoll:link_lag_seconds{{{TO}}})", "{{link_from}} → {{link_to}}")], 12, (), ["Atoll: Replication"]),
        Panel("Requests", "Client requests per second, excluding health probes.", "timeseries", "reqps", [(f"sum by (atoll_region) (atoll:requests:rate5m{{{R}}})", "{{atoll_region}}")], 8, (), ["Atoll: Node"]),
        Panel("Error rate", "Share of responses with a 5xx status.", "timeseries", "percentunit", [(f"atoll:request_errors:ratio5m{{{R}}} or 0 * atoll:requests:rate5m{{{R}}}", "{{atoll_region}}")], 8, (), ["Atoll: Node"]),
        Panel("Write latency", "Median and 99th percentile of the response time.", "timeseries", "s", [
            (quantile(0.5, "atoll_http_server_request_duration_seconds", R + ',http_request_method=~"PUT|POST|PATCH|DELETE"', "atoll_region"), "{{atoll_region}} median"),
            (quantile(0.99, "atoll_http_server_request_duration_seconds", R + ',http_request_method=~"PUT|POST|PATCH|DELETE"', "atoll_region"), "{{atoll_region}} p99"),
        ], 8, (), ["Atoll: Node"]),
        Panel("Replicated entries", "Entries applied from other regions per second.", "timeseries", "wps", [(f'sum by (link_to) (rate(atoll_replication_entries_total{{{TO},result="applied"}}[{WINDOW}]))', "{{link_to}}")], 8, (), ["Atoll: Replication"]),
        Panel("Conflict rate", "Conflicts detected per second.", "timeseries", "cps", [(f"sum by (atoll_region) (atoll:conflicts:rate5m{{{R}}})", "{{atoll_region}}")], 8, (), ["Atoll: Conflicts"]),
        Panel("Free disk space", "Free space as a share of each node's disk.", "timeseries", "percentunit", [(f"atoll:disk_free:ratio{{{R}}}", "{{instance}}")], 8, (), ["Atoll: Node"]),
        Panel("Clock offset", "How far each region's clock is ahead of each peer's clock.", "timeseries", "s", [(f"max by (atoll_region, peer) (atoll_clock_offset_seconds{{{R}}})", "{{atoll_region}} ahead of {{peer}}")], 8),
        Panel("Certificate expiry", "Time until the first node certificate of each region expires.", "timeseries", "s", [(f"min by (atoll_region) (atoll_tls_certificate_expiry_seconds{{{R}}})", "{{atoll_region}}")], 8),
        Panel("Versions", "Number of nodes that run each Atoll version.", "table", "short", [(f"count by (atoll_region, service_version) (target_info{{{R}}})", "")], 8),
    ]),
    Row("Authentication and Redis errors", [
        Panel("Authentication failures", "Requests per second with missing, invalid or expired credentials, by protocol.", "timeseries", "reqps",
              [(f"atoll:authentication_failures:rate5m{{{R}}} or on () {ZERO}", "{{atoll_region}} {{protocol}}")]),
        Panel("Rejected requests", "Unauthorized, forbidden and rate-limited HTTP requests per second, by authentication method.", "timeseries", "reqps",
              [(f'sum by (outcome, by) (rate(atoll_access_requests_total{{{R},outcome!="allowed"}}[{WINDOW}])) or on () {ZERO}',
                "{{outcome}} {{by}}")]),
        Panel("Redis error rate", "Share of Redis commands that fail, excluding authentication failures and routine errors such as `NOSCRIPT`.",
              "timeseries", "percentunit", [(f"atoll:redis_errors:ratio5m{{{R}}} or on () {ZERO}", "{{atoll_region}}")], links=["Atoll: Node"]),
    ]),
    Row("Upgrades", [
        Panel("Feature level", "The lowest active feature level in each region, and the highest level that any node supports.", "timeseries", "short",
              [(f"min by (atoll_region) (atoll_level{{{R}}})", "{{atoll_region}}"), (f"max(atoll_level_supported{{{S}}})", "supported")], 12),
        Panel("Feature level blockers", "Old or unreachable nodes and regions that block the next level, as each region sees them.", "timeseries", "short",
              [(f"max by (atoll_region) (atoll_level_blockers{{{R}}})", "{{atoll_region}}")], 12),
    ]),
    Row("Anti-entropy repair, backups and expiry (TTL)", [
        Panel("Last anti-entropy check", "Longest time since all of a node's data was compared with another node.", "timeseries", "s", [(f"max by (atoll_region) (atoll_compared_age_seconds{{{R}}})", "{{atoll_region}}")], 6),
        Panel("Differences", "Records that differ between nodes, and records repaired in the last day.", "timeseries", "short", [(f"max by (atoll_region, state) (atoll_differences{{{R}}})", "{{atoll_region}} {{state}}")], 6),
        Panel("Backup age", "Time since the backup archive was last up to date.", "timeseries", "s", [(f"max(atoll_backup_age_seconds{{{S}}})", "age")], 6),
        Panel("Expired keys", "Expired keys garbage-collected per second.", "timeseries", "short", [(f"sum by (atoll_region) (rate(atoll_keys_expired_total{{{R}}}[{WINDOW}]))", "{{atoll_region}}")], 6),
    ]),
])

REPLICATION = Board("atoll-replication", "Atoll: Replication", "Replication lag of each link, and the cause: network latency, causal dependencies, slow apply or a failed link.", STORE, [
    Row("Links", [
        Panel("Current lag", "Replication lag from the source region (row) to the receiving region (column).", "matrix", "s", [(f"max by (link_from, link_to) (atoll:link_lag_seconds{{{TO}}})", "")], 8, ((2, ODD), (10, BAD))),
        Panel("Link status", "Whether the link from the source region (row) to the receiving region (column) is up.", "matrix", "short", [(f"max by (link_from, link_to) (atoll_replication_link_up{{{TO}}})", "")], 8, YES, words=["down", "up"]),
        Panel("Time without messages", "How long each link has been unresponsive.", "matrix", "s", [(f"max by (link_from, link_to) (atoll_replication_link_silent_seconds{{{TO}}})", "")], 8, ((3, ODD), (10, BAD))),
        Panel("Replication lag", "Age of the oldest entry that each link has not delivered.", "timeseries", "s", [(f"max by (link_from, link_to) (atoll:link_lag_seconds{{{TO}}})", "{{link_from}} → {{link_to}}")], 12),
        Panel("Entries behind", "Entries that each region is missing, by origin region. Stays accurate while a link is down.", "timeseries", "short", [(f"max by (origin) (atoll_log_applied{{{S}}}) - on (origin) group_right max by (atoll_region, origin) (atoll_log_applied{{{R}}})", "{{atoll_region}}, from {{origin}}")], 12),
    ]),
    Row("Causes of lag", [
        Panel("Round-trip time", "99th percentile. High values indicate a slow network.", "timeseries", "s", [(quantile(0.99, "atoll_replication_rtt_seconds", TO, "link_from, link_to"), "{{link_from}} → {{link_to}}")], 8),
        Panel("Causal dependency wait", "99th percentile. High values indicate that another link delivers dependencies late.", "timeseries", "s", [(quantile(0.99, "atoll_replication_causal_wait_seconds", R, "atoll_region, origin"), "{{origin}} in {{atoll_region}}")], 8),
        Panel("Apply queue", "Entries received but not yet applied. High values indicate a slow receiving region.", "timeseries", "short", [(f"max by (link_from, link_to) (atoll_replication_queue{{{TO}}})", "{{link_from}} → {{link_to}}")], 8),
        Panel("Apply queue size", "Bytes received but not yet applied.", "timeseries", "bytes", [(f"max by (link_from, link_to) (atoll_replication_queue_bytes{{{TO}}})", "{{link_from}} → {{link_to}}")], 8),
        Panel("Visibility latency", "99th percentile of the time from commit in the origin region to visibility in another region.", "timeseries", "s", [(quantile(0.99, "atoll_replication_visibility_seconds", R, "atoll_region, origin"), "{{origin}} in {{atoll_region}}")], 8),
        Panel("Raft commit latency", "99th percentile of the time until a command is durable on a quorum and applied.", "timeseries", "s", [(quantile(0.99, "atoll_raft_commit_seconds", R, "atoll_region"), "{{atoll_region}}")], 8, (), ["Atoll: Node"]),
    ]),
    Row("Traffic", [
        Panel("Traffic by link", "Bytes per second between regions, without TCP and IP headers.", "timeseries", "Bps", [(f"sum by (link_from, link_to) (rate(atoll_traffic_bytes_total{{{TO}}}[{WINDOW}]))", "{{link_from}} → {{link_to}}")], 8),
        Panel("Traffic by purpose", "Bytes per second that the selected regions receive from other regions.", "timeseries", "Bps", [(f"sum by (purpose) (rate(atoll_traffic_bytes_total{{{TO}}}[{WINDOW}]))", "{{purpose}}")], 8),
        Panel("Slow links", "1 while a link is up, but lags for lack of bandwidth.", "timeseries", "short", [(f"max by (link_from, link_to) (atoll_replication_link_slow{{{TO}}})", "{{link_from}} → {{link_to}}")], 8),
    ]),
    Row("Throughput", [
        Panel("Entries", "Entries received per second, by result.", "timeseries", "wps", [(f"sum by (link_from, link_to, result) (rate(atoll_replication_entries_total{{{TO}}}[{WINDOW}]))", "{{link_from}} → {{link_to}} {{result}}")], 8),
        Panel("Duplication factor", "Entries received per new entry. At most 1.1 in steady state.", "timeseries", "short", [(f'sum by (link_to) (rate(atoll_replication_entries_total{{{TO},result=~"applied|duplicate"}}[{WINDOW}])) / sum by (link_to) (rate(atoll_replication_entries_total{{{TO},result="applied"}}[{WINDOW}]))', "{{link_to}}")], 8, ((1.1, ODD), (2, BAD))),
        Panel("Relayed entries", "Entries per second that a region forwards for a third region.", "timeseries", "wps", [(f'sum by (link_from, link_to) (rate(atoll_replication_entries_total{{{TO},result="relayed"}}[{WINDOW}])) or on () {ZERO}', "{{link_from}} → {{link_to}}")], 8),
    ]),
    Row("Topology and convergence", [
        Panel("Connectivity", "Whether the topology is connected and redundant, and the number of failover links.", "timeseries", "short", [
            (f"min(atoll_topology_connected{{{S}}})", "connected"), (f"min(atoll_topology_redundant{{{S}}})", "redundant"),
            (f"sum(atoll_replication_link_stands_in{{{S}}})", "failover links"),
        ], 8),
        Panel("Time since convergence", "Time since each pair of regions was last known to have converged.", "timeseries", "s", [(f"max by (atoll_region, peer) (atoll_converged_age_seconds{{{R}}})", "{{atoll_region}} = {{peer}}")], 8),
        Panel("Replication log usage", "Log size as a share of the limit, with the region that prevents truncation.", "timeseries", "percentunit", [(f"atoll:log_retained:ratio{{{R}}} or 0 * max by (namespace, atoll_store, atoll_region) (atoll_objective_log_bytes{{{R}}})", "{{atoll_region}} for {{blocked_by}}")], 8),
    ]),
])

C = R + ',collection=~"$collection"'
CONFLICTS = Board("atoll-conflicts", "Atoll: Conflicts", "Conflicts by collection, kind and outcome, and the time to resolve them.", [*STORE, COLLECTION], [
    Row("Conflict rate", [
        Panel("By collection", "Conflicts per second in the ten collections with the highest rate.", "timeseries", "cps", [(f"topk(10, max by (collection) (atoll:conflicts:rate5m{{{C}}}))", "{{collection}}")], 12),
        Panel("By kind", "Conflicts per second by kind, averaged over five minutes.", "timeseries", "cps", [(f"sum by (kind) (max by (collection, kind, outcome) (atoll:conflicts_by_kind:rate5m{{{C}}}))", "{{kind}}")], 12),
        Panel("By outcome", "Conflicts per second, by the outcome of the conflict policy.", "timeseries", "cps", [(f"sum by (outcome) (max by (collection, kind, outcome) (atoll:conflicts_by_kind:rate5m{{{C}}}))", "{{outcome}}")], 12),
        Panel("Total", "Conflicts since the nodes started.", "table", "short", [(f"max by (collection, kind, outcome) (atoll_conflicts_total{{{C}}})", "")], 12),
    ]),
    Row("Resolution", [
        Panel("Open conflicts", "Number of unresolved conflicts.", "timeseries", "short", [(f"max by (atoll_region) (atoll_conflicts_open{{{R}}})", "{{atoll_region}}")], 8),
        Panel("Time to resolution", "Median and 99th percentile of the time from detection to resolution.", "timeseries", "s", [
            (quantile(0.5, "atoll_conflict_resolution_seconds", C, "collection"), "{{collection}} median"),
            (quantile(0.99, "atoll_conflict_resolution_seconds", C, "collection"), "{{collection}} p99"),
        ], 8),
        Panel("Resolution rate", "Conflicts resolved per second.", "timeseries", "cps", [(f"max by (collection) (rate(atoll_conflict_resolution_seconds_count{{{C}}}[{WINDOW}]))", "{{collection}}")], 8),
    ]),
    Row("Constraints, home regions and merge functions", [
        Panel("Constraint violations", "Values that violate a unique or foreign key constraint.", "timeseries", "short", [(f"max by (collection) (atoll_constraints_broken{{{R}}}) or on () {ZERO}", "{{collection}}")], 8),
        Panel("Forwarded writes", "Writes forwarded to their home region per second, by outcome, and requests that needed a relay.", "timeseries", "cps", [(f"sum by (to, outcome) (rate(atoll_writes_sent_total{{{R}}}[{WINDOW}])) or on () {ZERO}", "{{to}} {{outcome}}"), (f"sum by (to, via) (rate(atoll_requests_relayed_total{{{R}}}[{WINDOW}])) or on () {ZERO}", "{{to}} via {{via}}")], 8),
        Panel("Merge failures", "Reads per second on which a merge function failed.", "timeseries", "cps", [(f"sum by (collection) (rate(atoll_merge_failures_total{{{C}}}[{WINDOW}])) or on () {ZERO}", "{{collection}}")], 8),
    ]),
    Row("Cross-region consensus and escrow", [
        Panel("Consensus latency", "99th percentile of the time from proposal to commit.", "timeseries", "s", [(quantile(0.99, "atoll_agreement_round_seconds", R, "atoll_region") + f" or on () {ZERO}", "{{atoll_region}}")], 8),
        Panel("Consensus term", "The term increases with each cross-region leader election.", "timeseries", "short", [(f"max by (atoll_region) (atoll_agreement_term{{{R}}}) or on () {ZERO}", "{{atoll_region}}")], 8),
        Panel("Escrow requests", "Requests per second to other regions for a share of an escrow counter.", "timeseries", "cps", [(f"sum by (to, outcome) (rate(atoll_rights_asked_total{{{R}}}[{WINDOW}])) or on () {ZERO}", "{{to}} {{outcome}}")], 8),
        Panel("Negative and stranded stock", "Escrow counters that are below zero, or that cannot be sold in full while a region is unreachable.", "timeseries", "short", [(f"max by (collection, state) (atoll_stock_keys{{{R}}}) or on () {ZERO}", "{{collection}} {{state}}")], 24),
    ]),
    Row("Conflicts relative to writes", [
        Panel("Conflicts per 1,000 writes", "Conflicts relative to HTTP writes, across the store.", "timeseries", "short", [(f'1000 * max(sum by (atoll_region) (atoll:conflicts:rate5m{{{S}}})) / sum(rate(atoll_http_server_request_duration_seconds_count{{{S},http_request_method=~"PUT|POST|PATCH|DELETE"}}[5m]))', "conflicts")], 12),
        Panel("Replication lag", "Higher lag makes more writes concurrent, and so causes more conflicts.", "timeseries", "s", [(f"max by (link_from, link_to) (atoll:link_lag_seconds{{{TO}}})", "{{link_from}} → {{link_to}}")], 12, (), ["Atoll: Replication"]),
    ]),
])

NODES = Board("atoll-node", "Atoll: Node", "Requests, Raft, storage and resource usage of each node.", [*STORE, NODE], [
    Row("Requests", [
        Panel("Requests by route", "Requests per second, by method and route.", "timeseries", "reqps", [(f"sum by (http_request_method, http_route) (rate(atoll_http_server_request_duration_seconds_count{{{N}}}[{WINDOW}]))", "{{http_request_method}} {{http_route}}")], 8),
        Panel("Request latency", "99th percentile, by method and route.", "timeseries", "s", [(quantile(0.99, "atoll_http_server_request_duration_seconds", N, "http_request_method, http_route"), "{{http_request_method}} {{http_route}}")], 8),
        Panel("Requests by status", "Requests per second, by HTTP status.", "timeseries", "reqps", [(f"sum by (http_response_status_code) (rate(atoll_http_server_request_duration_seconds_count{{{N}}}[{WINDOW}]))", "{{http_response_status_code}}")], 8),
        Panel("Requests in flight", "Requests that each node is processing.", "timeseries", "short", [(f"sum by (instance) (atoll_http_server_active_requests{{{N}}})", "{{instance}}")], 8),
        Panel("TLS rejections", "Connections rejected per second because of a certificate.", "timeseries", "cps", [(f"sum by (side, reason) (rate(atoll_tls_refused_total{{{N}}}[{WINDOW}])) or on () {NODE_ZERO}", "{{side}} {{reason}}")], 8),
        Panel("Dropped telemetry", "Items dropped per second, because the collector is unreachable or too slow.", "timeseries", "cps", [(f'sum by (instance, signal) (rate(atoll_telemetry_items_total{{{N},result="dropped"}}[{WINDOW}]))', "{{instance}} {{signal}}")], 8),
    ]),
    Row("CouchDB protocol", [
        Panel("Change feeds", "Number of open change feeds.", "timeseries", "short", [(f"sum by (instance) (atoll_couch_feeds{{{N}}})", "{{instance}}")], 8),
        Panel("Pushes and pulls", "Bulk replication requests per second.", "timeseries", "reqps", [(f'sum by (http_route) (rate(atoll_http_server_request_duration_seconds_count{{{N},http_route=~"/couch/.*/_bulk_.*"}}[{WINDOW}])) or on () {NODE_ZERO}', "{{http_route}}")], 8),
        Panel("Index builds", "1 while a collection is being indexed and returns 503.", "timeseries", "short", [(f"max by (collection) (atoll_index_pending{{{N}}}) or on () {NODE_ZERO}", "{{collection}}")], 8),
    ]),
    Row("Live text", [
        Panel("Editors", "Number of open WebSockets and open texts.", "timeseries", "short", [(f"sum by (instance) (atoll_live_connections{{{N}}})", "{{instance}} sockets"), (f"sum by (instance) (atoll_live_texts{{{N}}})", "{{instance}} texts")], 8),
        Panel("Update latency", "99th percentile of the time from an editor's update to the commit.", "timeseries", "s", [(quantile(0.99, "atoll_live_update_duration_seconds", N, "instance") + f" or on () {NODE_ZERO}", "{{instance}}")], 8),
        Panel("Ephemeral messages", "Editor cursor and Redis Pub/Sub messages per second.", "timeseries", "cps", [(f"sum by (result) (rate(atoll_ephemeral_messages_total{{{N}}}[{WINDOW}])) or on () {NODE_ZERO}", "{{result}}")], 8),
    ]),
    Row("Redis protocol", [
        Panel("Redis connections", "Number of open client connections.", "timeseries", "short", [(f"sum by (instance) (atoll_redis_connections{{{N}}})", "{{instance}}")], 8),
        Panel("Redis commands", "Commands per second, by result.", "timeseries", "cps", [(f"sum by (result) (rate(atoll_redis_command_duration_seconds_count{{{N}}}[{WINDOW}])) or on () {NODE_ZERO}", "{{result}}")], 8),
        Panel("Redis command latency", "99th percentile. Blocking pops include their wait time.", "timeseries", "s", [(quantile(0.99, "atoll_redis_command_duration_seconds", N, "command") + f" or on () {NODE_ZERO}", "{{command}}")], 8),
        Panel("Redis errors", "Failed commands per second, by error code.", "timeseries", "cps",
              [(f"sum by (code) (rate(atoll_redis_errors_total{{{N}}}[{WINDOW}])) or on () {NODE_ZERO}", "{{code}}")], 12),
        Panel("Failing Redis commands", "Error replies per second, by command.", "timeseries", "cps",
              [(f'sum by (command) (rate(atoll_redis_command_duration_seconds_count{{{N},result="error"}}[{WINDOW}])) or on () {NODE_ZERO}',
                "{{command}}")], 12),
    ]),
    Row("Raft", [
        Panel("Raft leader", "1 for the node that is the region's leader.", "timeseries", "short", [(f"max by (instance) (atoll_raft_leads{{{N}}})", "{{instance}}")], 8),
        Panel("Raft commit latency", "Median and 99th percentile.", "timeseries", "s", [(quantile(0.5, "atoll_raft_commit_seconds", N, "instance"), "{{instance}} median"), (quantile(0.99, "atoll_raft_commit_seconds", N, "instance"), "{{instance}} p99")], 8),
        Panel("Elections", "New Raft terms in the last five minutes, and commands that are not yet applied.", "timeseries", "short", [(f"max by (instance) (delta(atoll_raft_term{{{N}}}[5m]))", "{{instance}} terms"), (f"max by (instance) (atoll_raft_unapplied{{{N}}})", "{{instance}} unapplied")], 8),
    ]),
    Row("Memory budget", [
        Panel("Reserved memory", "Share of each pool that is reserved. One very large request can exceed its pool.", "timeseries", "percentunit", [(f"sum by (instance, pool) (atoll_memory_reserved_bytes{{{N}}}) / sum by (instance, pool) (atoll_memory_budget_bytes{{{N}}})", "{{instance}} {{pool}}")], 12),
        Panel("Memory rejections", "Requests per second that are rejected for lack of memory.", "timeseries", "short", [(f"sum by (instance, pool) (rate(atoll_memory_rejections_total{{{N}}}[{WINDOW}]))", "{{instance}} {{pool}}")], 12),
    ]),
    Row("RocksDB and disk", [
        Panel("RocksDB memory", "Memory used by write buffers, the read caches and table indexes.", "timeseries", "bytes", [(f"sum by (instance, kind) (atoll_rocksdb_memory_bytes{{{N}}})", "{{instance}} {{kind}}")], 8),
        Panel("Data size", "Data size by column family.", "timeseries", "bytes", [(f"sum by (instance, family) (atoll_rocksdb_data_bytes{{{N}}})", "{{instance}} {{family}}")], 8),
        Panel("Compaction backlog", "Bytes waiting for compaction.", "timeseries", "bytes", [(f"sum by (instance) (atoll_rocksdb_compaction_pending_bytes{{{N}}})", "{{instance}}")], 8),
        Panel("Compactions and write stalls", "Running compactions. The stopped series is 1 during a write stall. The truncated series counts write-ahead log files that were truncated at startup.", "timeseries", "short", [(f"sum by (instance) (atoll_rocksdb_compactions{{{N}}})", "{{instance}} compactions"), (f"max by (instance) (atoll_rocksdb_writes_stopped{{{N}}})", "{{instance}} stopped"), (f"max by (instance) (atoll_rocksdb_wal_truncations{{{N}}})", "{{instance}} truncated")], 8),
        Panel("Disk space", "Used and free disk space.", "timeseries", "bytes", [(f"sum by (instance) (atoll_disk_used_bytes{{{N}}})", "{{instance}} used"), (f"sum by (instance) (atoll_disk_free_bytes{{{N}}})", "{{instance}} free")], 8),
        Panel("Replication log size", "Bytes retained in the replication log.", "timeseries", "bytes", [(f"max by (instance) (atoll_log_retained_bytes{{{N}}})", "{{instance}}")], 8),
        Panel("Disk stalls", "1 while a node's disk does not complete I/O within 5 seconds (stalled), or syncs take a second or more (slow).", "timeseries", "short", [(f"max by (instance) (atoll_disk_stalled{{{N}}})", "{{instance}} stalled"), (f"max by (instance) (atoll_disk_slow{{{N}}})", "{{instance}} slow")], 8),
        Panel("State copied", "Bytes copied from other regions during the last recovery.", "timeseries", "bytes", [(f"max by (instance) (atoll_recovery_copied_bytes{{{N}}})", "{{instance}}")], 8),
        Panel("Recovered entries", "Unreplicated entries that the region sent to other regions when it last rejoined.", "timeseries", "short", [(f"max by (instance) (atoll_recovery_returned{{{N}}})", "{{instance}}")], 8),
    ]),
    Row("Process", [
        Panel("CPU", "CPU usage in cores.", "timeseries", "short", [(f"sum by (instance) (rate(process_cpu_time_seconds_total{{{N}}}[{WINDOW}]))", "{{instance}}")], 8),
        Panel("Memory usage", "Resident memory of the process.", "timeseries", "bytes", [(f"sum by (instance) (process_memory_usage_bytes{{{N}}})", "{{instance}}")], 8),
        Panel("File descriptors", "Open files and sockets.", "timeseries", "short", [(f"sum by (instance) (process_unix_file_descriptor_count{{{N}}})", "{{instance}}")], 8),
    ]),
])

OPERATOR = Board("atoll-operator", "Atoll: Operator", "Leader election, reconciles, and the changes that the operator makes.", OPERATORS, [
    Row("Reconciles", [
        Panel("Active", "Whether an operator instance is the leader.", "stat", "bool_yes_no", [(f"max(atoll_operator_leads{{{O}}})", "active")], 4, YES),
        Panel("Stores", "Number of stores that the operator manages.", "stat", "short", [(f"sum(atoll_operator_stores{{{O}}})", "stores")], 4),
        Panel("Queue depth", "Changed stores that are waiting to be reconciled.", "timeseries", "short", [(f"sum(atoll_operator_queue_depth{{{O}}})", "waiting")], 8),
        Panel("Reconciles by outcome", "Reconciles per second.", "timeseries", "ops", [(f"sum by (outcome) (rate(atoll_operator_passes_total{{{O}}}[{WINDOW}]))", "{{outcome}}")], 8),
        Panel("Reconcile duration", "Median and 99th percentile.", "timeseries", "s", [(f"histogram_quantile({q}, sum by (le) (rate(atoll_operator_pass_seconds_bucket{{{O}}}[{WINDOW}])))", name) for q, name in ((0.5, "median"), (0.99, "p99"))], 8),
        Panel("Writes to the API server", "Writes per second, by object kind.", "timeseries", "wps", [(f"sum by (kind) (rate(atoll_operator_writes_total{{{O}}}[{WINDOW}])) or on () {OPERATOR_ZERO}", "{{kind}}")], 8),
        Panel("Changes to running stores", "Changes since the operator started, by reason.", "timeseries", "short", [(f"sum by (reason) (atoll_operator_actions_total{{{O}}}) or on () {OPERATOR_ZERO}", "{{reason}}")], 8),
        Panel("Managed objects", "Kubernetes objects that the operator manages, by kind.", "timeseries", "short", [(f"sum by (kind) (atoll_operator_objects{{{O}}})", "{{kind}}")], 8),
    ]),
    Row("Stalled reconciles", [
        Panel("Stalled stores", "1 while a GeoStore has the condition `Stalled`, with the reason.", "timeseries", "short",
              [(f"max by (atoll_namespace, atoll_store, reason) (atoll_operator_store_stalled{{{O}}}) or on () {OPERATOR_ZERO}",
                "{{atoll_namespace}}/{{atoll_store}} {{reason}}")]),
        Panel("Overdue reconciles", "Time for which a reconcile has been due without completing, for the ten most delayed stores.", "timeseries", "s",
              [(f"topk(10, max by (atoll_namespace, atoll_store) (atoll_operator_reconcile_overdue_seconds{{{O}}}))",
                "{{atoll_namespace}}/{{atoll_store}}")]),
        Panel("Pending watches", "Watches that have not completed their initial list. Reconciles wait for these watches.", "timeseries", "short",
              [(f"max(atoll_operator_watches_pending{{{O}}})", "pending")]),
    ]),
])

BOARDS = {
    "store-overview": OVERVIEW,
    "replication": REPLICATION,
    "conflicts": CONFLICTS,
    "node": NODES,
    "operator": OPERATOR,
}
