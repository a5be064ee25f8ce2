"""Every metric there is: what docs/metrics.md says, and what dashboards and rules may name.

A test of atoll-node and one of atoll-operator compare docs/metrics.md with a real scrape, name by name and label by label.
"""

from collections import namedtuple

# `value` is what to expect of a healthy store; `act` what to do when it is otherwise.
Metric = namedtuple("Metric", "name kind unit labels text value act")

LINK = ["link_from", "link_to"]

# On every series of a node, besides what Prometheus adds.
NODE_LABELS = ["atoll_store", "atoll_region"]
SCRAPE_LABELS = ["namespace", "job", "instance"]

NODE = [
    Metric("atoll_replication_lag_seconds", "gauge", "s", [*LINK, "origin"],
           "Replication lag: age of the oldest entry that the link has not delivered. `origin` is the region that wrote the entry. If the"
           " link has delivered nothing since the last leader election, the time since that election.", "half the round-trip time",
           "[AtollLagAboveObjective](runbooks/AtollLagAboveObjective.md)"),
    Metric("atoll_replication_lag_entries", "gauge", "entries", [*LINK, "origin"], "Entries that the link has not delivered yet.",
           "0, or the writes of half a round trip", "[AtollLagAboveObjective](runbooks/AtollLagAboveObjective.md)"),
    Metric("atoll_replication_visibility_seconds", "histogram", "s", ["origin"],
           "Time from commit in the origin region to visibility in this region.", "half the round-trip time plus two fsyncs",
           "subtract the network delay; the remainder is dependency wait and apply time"),
    Metric("atoll_replication_queue", "gauge", "entries", LINK, "Entries received but not yet applied.", "near 0",
           "entries arrive faster than the region applies them; check the disks"),
    Metric("atoll_replication_queue_bytes", "gauge", "bytes", LINK, "Bytes received but not yet applied.", "near 0",
           "entries arrive faster than the region applies them; check the disks"),
    Metric("atoll_replication_link_slow", "gauge", "", LINK, "1 while the link is up, but lags for lack of bandwidth.", "0",
           "[AtollLinkTooSlow](runbooks/AtollLinkTooSlow.md)"),
    Metric("atoll_traffic_bytes_total", "counter", "bytes", [*LINK, "purpose"],
           "Bytes between regions, on the connections that this node opened. Sum over all nodes of all regions.", "follows the write rate",
           "see [Network traffic](sizing.md#network-traffic)"),
    Metric("atoll_replication_rtt_seconds", "histogram", "s", LINK, "Round-trip time of the replication link.", "the network latency",
           "check the network"),
    Metric("atoll_replication_causal_wait_seconds", "histogram", "s", ["origin"],
           "Time that received entries waited for their causal dependencies.", "0 with a single route per origin",
           "another link delivers the dependencies late; compare the lag of the links"),
    Metric("atoll_replication_entries_total", "counter", "entries", [*LINK, "result"],
           "Entries received over the replication link, by result. The results are `applied`, `duplicate` and `quarantined`; `relayed` "
           "counts entries that were forwarded for a third region.", "`duplicate` and `relayed` near 0 in a full mesh",
           "`quarantined`: [AtollEntryQuarantined](runbooks/AtollEntryQuarantined.md)"),
    Metric("atoll_replication_link_up", "gauge", "", LINK, "1 if the link is replicating, 0 if it is connecting, paused or stopped.", "1",
           "[AtollLinkDown](runbooks/AtollLinkDown.md)"),
    Metric("atoll_replication_link_silent_seconds", "gauge", "s", LINK, "Time without any message on the link; 0 while messages arrive.",
           "0", "[AtollLinkDown](runbooks/AtollLinkDown.md)"),
    Metric("atoll_replication_link_stands_in", "gauge", "", LINK, "1 if this is a failover link that replaces a failed declared link.", "0",
           "find the declared link that is down"),
    Metric("atoll_topology_connected", "gauge", "", [], "1 if all regions are connected, 0 during a network partition.", "1",
           "[AtollRegionsCutOff](runbooks/AtollRegionsCutOff.md)"),
    Metric("atoll_topology_redundant", "gauge", "", [], "1 if all regions would stay connected after any single link failure.",
           "1 with three or more regions", "[AtollNotRedundant](runbooks/AtollNotRedundant.md)"),
    Metric("atoll_topology_sides", "gauge", "groups", [], "Number of connected groups of regions; above 1 during a network partition.", "1",
           "[AtollRegionsCutOff](runbooks/AtollRegionsCutOff.md)"),
    Metric("atoll_converged_age_seconds", "gauge", "s", ["peer"],
           "Time since this region and the peer were last known to have converged. Each region has all entries that the other had at that"
           " time. Before the first confirmation, the time since the last leader election.", "the lag plus one second",
           "[AtollNotConverged](runbooks/AtollNotConverged.md)"),
    Metric("atoll_conflicts_total", "counter", "conflicts", ["collection", "kind", "outcome"],
           "Conflicts detected by this node. Every node of every region counts every conflict, so do not sum across nodes.",
           "depends on the application", "[AtollConflictRateJump](runbooks/AtollConflictRateJump.md)"),
    Metric("atoll_conflicts_open", "gauge", "conflicts", [],
           "Unresolved conflicts. Includes siblings (`KeepSiblings`, `KeepBoth`) even if a merge function combines them, constraint "
           "violations, and documents with several live leaf revisions.", "not growing",
           "list the conflicts with `atoll conflicts list --state open`"),
    Metric("atoll_constraints_broken", "gauge", "values", ["collection"], "Values that violate a unique or foreign key constraint.", "0",
           "[AtollConstraintBroken](runbooks/AtollConstraintBroken.md)"),
    Metric("atoll_rules_pending", "gauge", "", ["collection"],
           "1 while the collection's home regions are not agreed or an index is being built.", "0",
           "[AtollRulesPending](runbooks/AtollRulesPending.md)"),
    Metric("atoll_index_pending", "gauge", "", ["collection"], "1 while the documents of a Revisions collection are being indexed.", "0",
           "the collection returns 503 in this region until indexing finishes"),
    Metric("atoll_couch_feeds", "gauge", "feeds", [], "Open CouchDB change feeds. Counts clients that read or wait on `_changes`.",
           "one per device with live sync", "each client uses a connection; raise `limits.connections` or add nodes"),
    Metric("atoll_live_connections", "gauge", "connections", [],
           "Open WebSocket connections of collaborative editors. The route is `/live`.", "one per editor",
           "each client uses a connection; raise `limits.connections` or add nodes"),
    Metric("atoll_live_texts", "gauge", "texts", [], "Texts that editors have open on this node.", "at most one per editor", ""),
    Metric("atoll_live_update_duration_seconds", "histogram", "s", [], "Time from receiving an editor's update to committing it.",
           "about `atoll_raft_commit_seconds`", "check the Raft commit latency, the disk and the network to the leader"),
    Metric("atoll_redis_connections", "gauge", "connections", [], "Open Redis client connections.", "the sum of the clients' pool sizes",
           "each client uses a connection; raise `limits.connections` or add nodes"),
    Metric("atoll_redis_command_duration_seconds", "histogram", "s", ["command", "result"],
           "Time from starting a Redis command to its reply. `result` is `ok`, `error`, or `closed` if the connection closed without a "
           "reply.", "about `atoll_raft_commit_seconds` for writes; blocking pops include their wait",
           "check the Raft commit latency, and look for large keys"),
    Metric("atoll_redis_errors_total", "counter", "commands", ["code"],
           "Failed Redis commands, by error code, such as `WRONGTYPE`. `_OTHER` is a custom code of a script. If the connection closed "
           "without a reply, the code is `interrupted` for a blocking command and `closed` otherwise. Errors inside the reply to a "
           "successful `EXEC` are not counted.", "few", "[AtollRedisErrors](runbooks/AtollRedisErrors.md)"),
    Metric("atoll_ephemeral_messages_total", "counter", "messages", ["result"],
           "Editor cursor and Redis Pub/Sub messages between nodes, by result. The results are `sent`, `received`, `duplicate` (also "
           "arrived over a second route) and `dropped` (for a node, link or subscriber that fell behind). Large messages count in fragments.", "no `dropped`",
           "cursors lag in other regions, but text is not affected; reduce the size of awareness states"),
    Metric("atoll_writes_sent_total", "counter", "writes", ["to", "outcome"],
           "Attempts to forward a write to its home region. `outcome` is `written`, `refused`, `away` (unreachable) or `unknown`.",
           "no `away`", "[AtollHomeAway](runbooks/AtollHomeAway.md)"),
    Metric("atoll_requests_relayed_total", "counter", "requests", ["to", "via"],
           "Requests sent to another region through a relay region. `via` is the first [relay](topology.md#relayed-requests).",
           "constant", "the direct connection to that region is down, which adds latency"),
    Metric("atoll_agreement_available", "gauge", "0 or 1", [],
           "1 if this region can commit through cross-region consensus. Reported only with `writes.at: Majority`.", "1",
           "[AtollNoMajority](runbooks/AtollNoMajority.md)"),
    Metric("atoll_agreement_term", "gauge", "term", [], "Highest term of cross-region consensus; increases with each election.", "constant",
           "links are flapping; raise `failoverAfter`"),
    Metric("atoll_agreement_round_seconds", "histogram", "s", [], "Time from proposal to commit of a cross-region consensus round.",
           "the round-trip time to the nearest quorum", "check the replication lag"),
    Metric("atoll_stock_keys", "gauge", "keys", ["collection", "state"],
           "Escrow counters that are `negative`, or that have `stranded` stock, as of the leader's last [scan](majority.md#monitoring-stock).", "0",
           "[AtollStockNegative](runbooks/AtollStockNegative.md), [AtollStockStranded](runbooks/AtollStockStranded.md)"),
    Metric("atoll_rights_asked_total", "counter", "requests", ["to", "outcome"],
           "Requests to other regions for a share of an escrow counter. `outcome` is `given`, `none` or `away` (unreachable). See "
           "[escrow](majority.md#escrow-counters-never-oversell-stock).", "few",
           "the counter is close to its minimum, so decrements wait for a round trip"),
    Metric("atoll_merge_failures_total", "counter", "reads", ["collection"], "Reads on which a merge function failed.", "0",
           "[AtollMergeFailing](runbooks/AtollMergeFailing.md)"),
    Metric("atoll_conflict_resolution_seconds", "histogram", "s", ["collection", "kind"], "Time from detecting a conflict to resolving it.",
           "near 0 with automatic policies", "the policy keeps siblings, which a client or an administrator must resolve"),
    Metric("atoll_http_server_request_duration_seconds", "histogram", "s", ["http_request_method", "http_route", "http_response_status_code"],
           "Time from receiving the request headers to sending the response headers.", "one fsync for writes, less for reads",
           "[AtollRequestsFailing](runbooks/AtollRequestsFailing.md)"),
    Metric("atoll_http_server_active_requests", "gauge", "requests", [], "HTTP requests in flight.", "few",
           "requests above the node's concurrency limit are rejected"),
    Metric("atoll_clock_offset_seconds", "gauge", "s", ["peer"], "Clock offset from the peer; positive if the local clock is ahead.",
           "a few milliseconds", "[AtollClockSkew](runbooks/AtollClockSkew.md)"),
    Metric("atoll_log_retained", "gauge", "entries", ["blocked_by"],
           "Entries retained in the replication log. `blocked_by` is the region that is missing the most entries. The label is empty on "
           "followers, and when no region is behind.", "the writes of the `retention.changes` period",
           "[AtollLogNearBound](runbooks/AtollLogNearBound.md)"),
    Metric("atoll_log_retained_bytes", "gauge", "bytes", ["blocked_by"], "Size of the retained replication log.",
           "below `atoll_objective_log_bytes`", "[AtollLogNearBound](runbooks/AtollLogNearBound.md)"),
    Metric("atoll_log_applied", "gauge", "entries", ["origin"],
           "Entries from the origin region that this node has applied. The difference between regions is the replication backlog, even "
           "while a link is down.", "the same in all regions", "check the replication links"),
    Metric("atoll_log_own_missing", "gauge", "entries", [],
           "Entries written by this region that are missing from its stale data directory. Other regions have these entries.", "0",
           "[AtollRolledBack](runbooks/AtollRolledBack.md)"),
    Metric("atoll_recovery_copied_bytes", "gauge", "bytes", [], "State copied from other regions during the last recovery.",
           "grows while the region copies state", "see [how regions rejoin](retention.md)"),
    Metric("atoll_recovery_returned", "gauge", "entries", [], "Unreplicated entries that this region sent to others when it last rejoined.",
           "any", "`atoll conflicts list` shows the entries that caused conflicts"),
    Metric("atoll_regions_let_go", "gauge", "regions", [], "Evicted regions that are expected to rejoin.", "0",
           "[AtollRegionLetGo](runbooks/AtollRegionLetGo.md)"),
    Metric("atoll_rocksdb_damaged", "gauge", "", [], "1 if a RocksDB table file is corrupt.", "0",
           "[AtollFileDamaged](runbooks/AtollFileDamaged.md)"),
    Metric("atoll_compared_age_seconds", "gauge", "s", [], "Time since anti-entropy repair last checked all of this node's data.",
           "over ten minutes per million keys", "check that the other nodes are reachable"),
    Metric("atoll_differences", "gauge", "records", ["state"], "Records that differ between nodes (open) or were repaired in the last day.",
           "0", "[AtollRegionsDiffer](runbooks/AtollRegionsDiffer.md), [AtollDifferenceRepaired](runbooks/AtollDifferenceRepaired.md)"),
    Metric("atoll_backup_age_seconds", "gauge", "s", [],
           "Time since the backup archive was last up to date with this region. The value reflects what the region's leader knows.",
           "about a minute", "[AtollBackupBehind](runbooks/AtollBackupBehind.md)"),
    Metric("atoll_backup_failing", "gauge", "archives", [], "1 if the backup archive cannot be written or pruned, has lost objects, or is assigned to a region that was evicted or removed.",
           "0", "[AtollBackupBehind](runbooks/AtollBackupBehind.md)"),
    Metric("atoll_keys_expired_total", "counter", "keys", [], "Expired (TTL) keys that this region has garbage-collected.", "any",
           "garbage collection pauses while a region is unreachable; see [expiry](expiry.md)"),
    Metric("atoll_access_closed", "gauge", "", [], "1 if authentication is required.", "the same on all nodes",
           "[require authentication](access.md)"),
    Metric("atoll_access_requests_total", "counter", "requests", ["by", "outcome"],
           "Requests to a store that has users, by authentication method and outcome. The outcomes are `allowed`, `unauthorized`, "
           "`forbidden` and `limited`. A failed sign-in on an open WebSocket also counts as `unauthorized`.", "nearly all `allowed`",
           "[AtollAuthenticationFailing](runbooks/AtollAuthenticationFailing.md)"),
    Metric("atoll_level", "gauge", "", [], "The store's feature level, which determines the features and formats in use.",
           "the same on all nodes", "`atoll status` shows who has not been [upgraded](upgrades.md) yet"),
    Metric("atoll_level_supported", "gauge", "", [], "The highest feature level that this node supports.", "equal to `atoll_level`",
           "an [upgrade](upgrades.md) or its rollback window is in progress"),
    Metric("atoll_level_blockers", "gauge", "", [],
           "Nodes of this region, and other regions, that block the next feature level. Always 0 on followers.", "0",
           "[AtollFeatureLevelBlocked](runbooks/AtollFeatureLevelBlocked.md)"),
    Metric("atoll_objective_lag_seconds", "gauge", "s", [], "Configured replication lag objective (`objectives.maxLag`).", "as configured",
           ""),
    Metric("atoll_objective_clock_skew_seconds", "gauge", "s", [], "Configured clock skew limit (`objectives.maxClockSkew`).",
           "as configured", ""),
    Metric("atoll_objective_log_bytes", "gauge", "bytes", [], "Replication log size limit (`retention.maxSize`, at most half of the disk).",
           "as configured", ""),
    Metric("atoll_raft_leads", "gauge", "", [], "1 if this node is the region's Raft leader and reaches a quorum.",
           "1 on one node per region", "[AtollLeaderMissing](runbooks/AtollLeaderMissing.md)"),
    Metric("atoll_raft_has_leader", "gauge", "", [], "1 if this node knows the region's Raft leader.", "1",
           "[AtollLeaderMissing](runbooks/AtollLeaderMissing.md)"),
    Metric("atoll_raft_nodes", "gauge", "nodes", [], "Number of nodes in the region's Raft group, as seen by this node.", "as configured",
           "[AtollRegionSilent](runbooks/AtollRegionSilent.md)"),
    Metric("atoll_raft_term", "gauge", "", [], "Current Raft term; increases with each election.", "constant",
           "if elections are frequent, check the network between the nodes"),
    Metric("atoll_raft_unapplied", "gauge", "commands", [], "Commands in this node's Raft log that are not yet applied.", "few",
           "the node is catching up, or its disk is slow"),
    Metric("atoll_raft_commit_seconds", "histogram", "s", [], "Time from proposing a command until it is durable on a quorum and applied.",
           "one fsync plus a round trip between nodes", "check the disk's fsync latency"),
    Metric("atoll_disk_used_bytes", "gauge", "bytes", [], "Disk space used by this node.", "grows with the data and the log", ""),
    Metric("atoll_disk_free_bytes", "gauge", "bytes", [], "Free space on the node's disk.", "over 15 %",
           "[AtollDiskFilling](runbooks/AtollDiskFilling.md)"),
    Metric("atoll_disk_size_bytes", "gauge", "bytes", [], "Total size of the node's disk.", "as configured", ""),
    Metric("atoll_disk_slow", "gauge", "", [], "1 while the node's disk syncs persistently take a second or more.", "0",
           "[AtollDiskSlow](runbooks/AtollDiskSlow.md)"),
    Metric("atoll_disk_stalled", "gauge", "", [], "1 while the node's disk does not complete I/O within 5 seconds.", "0",
           "[AtollDiskStalled](runbooks/AtollDiskStalled.md)"),
    Metric("atoll_memory_budget_bytes", "gauge", "bytes", ["pool"], "Size of each pool of the node's [memory budget](sizing.md#how-the-budget-is-used).",
           "constant", ""),
    Metric("atoll_memory_reserved_bytes", "gauge", "bytes", ["pool"], "Memory reserved in each pool.",
           "below the budget, except during one very large request", ""),
    Metric("atoll_memory_rejections_total", "counter", "", ["pool"], "Requests rejected for lack of memory.", "0",
           "[AtollMemoryPressure](runbooks/AtollMemoryPressure.md)"),
    Metric("atoll_rocksdb_memory_bytes", "gauge", "bytes", ["kind"],
           "RocksDB memory usage: write `buffers`, block `cache` and table `indexes`.", "up to `memory` in the configuration file", ""),
    Metric("atoll_rocksdb_data_bytes", "gauge", "bytes", ["family"], "RocksDB data size by column family.", "", ""),
    Metric("atoll_rocksdb_compaction_pending_bytes", "gauge", "bytes", [], "Bytes waiting for RocksDB compaction.",
           "falls after write bursts", "the disk is too slow for the write load"),
    Metric("atoll_rocksdb_compactions", "gauge", "", [], "Running RocksDB compactions.", "0 to 2", ""),
    Metric("atoll_rocksdb_wal_truncations", "gauge", "", [], "Write-ahead log files that lost non-zero bytes to truncation when the node started.", "0, or 1 after a crash",
           "The node's log names the file. [Check the disk](nodes.md)"),
    Metric("atoll_rocksdb_writes_stopped", "gauge", "", [], "1 while RocksDB stalls writes so that compaction can catch up.", "0",
           "[AtollWritesStopped](runbooks/AtollWritesStopped.md)"),
    Metric("atoll_tls_certificate_expiry_seconds", "gauge", "s", [], "Time until this node's certificate expires; negative after expiry.",
           "over a week", "[AtollCertificateExpiring](runbooks/AtollCertificateExpiring.md)"),
    Metric("atoll_tls_certificate_lifetime_seconds", "gauge", "s", [], "Total validity period of this node's certificate.", "as configured",
           ""),
    Metric("atoll_tls_ca_expiry_seconds", "gauge", "s", [], "Time until the next trusted CA expires; negative if all have expired.",
           "over a month", "[AtollCertificateExpiring](runbooks/AtollCertificateExpiring.md)"),
    Metric("atoll_tls_refused_total", "counter", "connections", ["side", "reason"],
           "Connections and requests rejected because of a TLS certificate.", "constant", "the [TLS page](tls.md) explains each reason"),
    Metric("atoll_telemetry_items_total", "counter", "", ["signal", "result"],
           "Spans, log records and metric batches that were `sent` to the collector or `dropped`.", "`dropped` is constant",
           "[AtollTelemetryDropped](runbooks/AtollTelemetryDropped.md)"),
    Metric("process_cpu_time_seconds_total", "counter", "s", [], "CPU time used by the process.", "", ""),
    Metric("process_memory_usage_bytes", "gauge", "bytes", [], "Resident memory of the process.", "", ""),
    Metric("process_unix_file_descriptor_count", "gauge", "", [], "Open file descriptors, including sockets.", "", ""),
    Metric("target_info", "gauge", "", ["service_namespace", "service_name", "service_version", "service_instance_id"],
           "The node's identity. The labels contain the store name, `atoll`, the version, and `STORE_ID/REGION/NODE`. Additional labels "
           "such as `k8s_…` come from `OTEL_RESOURCE_ATTRIBUTES`.", "1", ""),
]

OPERATOR = [
    Metric("atoll_operator_passes_total", "counter", "reconciles", ["outcome"],
           "Store reconciles, by outcome. The outcome is `ok` or an error class.", "only `ok`",
           "[AtollOperatorFailing](runbooks/AtollOperatorFailing.md)"),
    Metric("atoll_operator_pass_seconds", "histogram", "s", [], "Reconcile duration, including calls to nodes and to the API server.",
           "below 1 s", "the API server or a node is slow"),
    Metric("atoll_operator_queue_depth", "gauge", "stores", [], "Changed stores that are waiting to be reconciled.", "0",
           "raise `--concurrency`"),
    Metric("atoll_operator_stores", "gauge", "stores", [], "Stores that the operator manages.", "as configured", ""),
    Metric("atoll_operator_store_stalled", "gauge", "", ["atoll_namespace", "atoll_store", "reason"],
           "1 for each store whose `Stalled` condition is true, with the condition's reason.", "absent",
           "[AtollStoreStalled](runbooks/AtollStoreStalled.md)"),
    Metric("atoll_operator_reconcile_overdue_seconds", "gauge", "s", ["atoll_namespace", "atoll_store"],
           "Time for which a reconcile of the store has been due without completing. A reconcile that returns an error has completed, "
           "but one that exceeds its time limit has not.", "0, or up to a minute between retries",
           "[AtollReconcileStuck](runbooks/AtollReconcileStuck.md)"),
    Metric("atoll_operator_watches_pending", "gauge", "watches", [],
           "Watches that have not completed their initial list. Reconciles wait for these watches.", "0",
           "[AtollReconcileStuck](runbooks/AtollReconcileStuck.md)"),
    Metric("atoll_operator_regions", "gauge", "", ["atoll_namespace", "atoll_region", "atoll_store"],
           "1 for each region declared in a store.", "as configured", ""),
    Metric("atoll_operator_objects", "gauge", "objects", ["kind"], "Kubernetes objects that the operator manages, by kind.",
           "as configured", ""),
    Metric("atoll_operator_writes_total", "counter", "writes", ["kind"], "Writes to the API server, by kind.",
           "constant while nothing changes", "another controller may be modifying the same objects"),
    Metric("atoll_operator_actions_total", "counter", "changes", ["reason"], "Changes made to running stores, by reason.", "", ""),
    Metric("atoll_operator_leads", "gauge", "", [], "1 while this operator instance is the leader.", "1 on one instance",
           "[AtollOperatorDown](runbooks/AtollOperatorDown.md)"),
]


def series():
    """Names that may stand in an expression → labels that may stand with them."""
    # Prometheus' own.
    known = {"up": set(SCRAPE_LABELS), "ALERTS": {"alertname", "alertstate", "severity", "namespace", "link_from", "link_to", *NODE_LABELS}}
    for metrics, common in ((NODE, NODE_LABELS), (OPERATOR, [])):
        for metric in metrics:
            labels = {*metric.labels, *common, *SCRAPE_LABELS}
            if metric.kind == "histogram":
                known[metric.name + "_bucket"] = labels | {"le"}
                known[metric.name + "_sum"] = known[metric.name + "_count"] = labels
            else:
                known[metric.name] = labels
    return known


def page():
    """docs/metrics.md."""
    lines = [
        "# Metrics",
        "",
        "Every node serves `/metrics` in the Prometheus format on the client port. Nodes also export the same metrics over OTLP if you configure",
        "a collector with `spec.telemetry.otlp` or `OTEL_EXPORTER_OTLP_ENDPOINT`. The OpenTelemetry names are separated by dots instead of",
        "underscores, and have no unit suffix. [Monitoring](watching.md) describes the setup.",
        "",
        "## Nodes",
        "",
        "Every series has the labels `atoll_store` and `atoll_region`. On Kubernetes, Prometheus adds the target's `namespace`.",
        "The metrics of a replication link are reported by the leader of the receiving region.",
        "",
        *table(NODE),
        "",
        "## Operator",
        "",
        *table(OPERATOR),
        "",
        "<!-- Generated from scripts/watching/metrics.py by `make fix`. -->",
    ]
    return "\n".join(lines) + "\n"


def table(metrics):
    yield "| Metric | Type | Unit | Labels | Description | Normal value | If abnormal |"
    yield "|---|---|---|---|---|---|---|"
    for m in metrics:
        labels = ", ".join(f"`{label}`" for label in m.labels)
        yield f"| `{m.name}` | {m.kind} | {m.unit} | {labels} | {m.text} | {m.value} | {m.act} |"
