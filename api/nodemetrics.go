package api

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kissvdb/kissvdb/node"
)

// scrapeTimeout is how long a scrape waits for the other members.
const scrapeTimeout = 2 * time.Second

// nodeCollector reads the metrics of the node at each scrape. Those of the members are
// collected like /v1/cluster.
type nodeCollector struct{ node *node.Node }

// Describe implements prometheus.Collector. It describes nothing in advance, so that each
// metric is named in one place only.
func (nodeCollector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c nodeCollector) Collect(out chan<- prometheus.Metric) {
	c.collectStores(out)
	c.collectVectors(out)
	c.collectLog(out)
	c.collectHealth(out)
	c.collectCaches(out)
	c.collectCluster(out)
}

func (c nodeCollector) collectStores(out samples) {
	stats := c.node.Events().Stats()
	out.counter("events_total", float64(stats.Head), "Events of the store, as far as this node has applied them.")
	out.gauge("kissvdb_applied_offset", float64(c.node.Offset()), "Offset this node has applied.")
	out.gauge("kissvdb_stream_oldest_offset", float64(stats.Oldest), "Offset of the oldest event that is retained on this node.")
	out.gauge("kissvdb_stream_segments", float64(stats.Segments), "Segment files of the event log.")
	out.gauge("kissvdb_stream_segment_bytes", float64(stats.Bytes), "Size of the segment files of the event log.")
	out.counter("kissvdb_stream_corrupt_total", float64(stats.Corrupt), "Damaged places found in segment files.")
	out.counter("kissvdb_stream_events_read_total", float64(stats.RingEvents), "Events read by streams, by where they were found.", "source", "memory")
	out.counter("kissvdb_stream_events_read_total", float64(stats.FileEvents), "Events read by streams, by where they were found.", "source", "files")
	keys := c.node.Idempotency()
	out.gauge("kissvdb_idempotency_keys", float64(keys.Rows), "Idempotency-Keys that are remembered.")
	out.gauge("kissvdb_idempotency_bytes", float64(keys.Bytes), "Memory that the remembered keys and their answers take, about.")
	out.gauge("kissvdb_keys", float64(c.node.State.Len()), "Keys on this node, including those of documents.")
	out.gauge("kissvdb_key_bytes", float64(c.node.State.Bytes()), "Size of the keys and documents on this node with their values, about.")
	documents, indexBytes := c.node.Docs.Stats()
	out.gauge("kissvdb_documents", float64(documents), "Documents on this node.")
	out.gauge("kissvdb_document_index_bytes", float64(indexBytes), "Memory that the index of the documents takes beside them, about.")
	out.gauge("kissvdb_sql_queries_running", float64(c.node.SQL.Running()), "SQL queries that run on this node now.")
	transactions := c.node.SQL.Transactions()
	out.gauge("kissvdb_sql_transactions_open", float64(transactions.Open), "SQL transactions that are open in the cluster.")
	out.gauge("kissvdb_sql_writes_waiting", float64(transactions.Waiting), "Requests in the cluster that wait for the write lock of the SQL database.")
	out.gauge("kissvdb_sql_file_bytes", float64(c.node.SQL.FileBytes()), "Size of the SQL database's files.")
}

func (c nodeCollector) collectLog(out samples) {
	progress := c.node.Progress()
	out.gauge("kissvdb_raft_term", float64(progress.Term), "Term of the log, as this node knows it.")
	out.gauge("kissvdb_raft_applied_index", float64(progress.AppliedIndex), "Index of the newest log entry this node has applied.")
	out.gauge("kissvdb_raft_commit_index", float64(progress.CommitIndex), "Index up to which the log is committed, as this node knows it.")
	out.gauge("kissvdb_raft_last_index", float64(progress.LastIndex), "Index of the newest log entry on this node.")
	log := c.node.Log()
	out.gauge("kissvdb_raft_log_bytes", float64(log.Bytes), "What the log takes on the disk of this node.")
	out <- prometheus.MustNewConstHistogram(prometheus.NewDesc("kissvdb_raft_log_sync_duration_seconds", "Time to bring entries to the disk of this node.", nil, nil),
		log.Syncs.Count, log.Syncs.Sum.Seconds(), log.Syncs.Buckets)
	out.gauge("kissvdb_raft_log_replay_seconds", log.Replay.Seconds(), "How long a start of this node would take to apply its log after the newest snapshot.")
	out.counter("kissvdb_snapshot_failures_total", float64(log.SnapshotFailures), "Snapshots that could not be written since the start of this node.")
}

func (c nodeCollector) collectHealth(out samples) {
	data := c.node.Integrity.Status()
	out.gauge("kissvdb_data_checked_timestamp_seconds", float64(max(0, data.Checked.Unix())), "When all files of this node were last read and found to be as they were written, 0 = not yet since its start.")
	out.gauge("kissvdb_data_verified_offset", float64(data.Verified), "Newest offset at which a majority was seen to hold the same data as this node.")
	out.gauge("kissvdb_data_differs", boolValue(data.Differs), "1 when the nodes' data differs and no majority says which is right.")
	out.gauge("kissvdb_data_rebuilding", boolValue(data.Rebuilding), "1 while this node gets its data anew from the others, because it was damaged.")
	for _, check := range c.node.Health.LocalChecks() {
		out.gauge("kissvdb_warning", boolValue(check.Err != nil || check.Warning != ""), "1 when an operator should look at this check of the node's; /readyz says why.", "check", check.Name)
	}
	if backup := c.node.Backups.Progress(); backup != nil {
		out.gauge("kissvdb_backup_offset", float64(backup.Offset), "Newest offset in the continuous backup, 0 = there is no full backup yet.")
		out.gauge("kissvdb_backup_age_seconds", backup.Age().Seconds(), "How long the continuous backup does not have everything.")
	}
	skew := c.node.Health.ClockSkew()
	out.gauge("kissvdb_clock_ahead_seconds", skew.Voters.Seconds(), "How far the clock of this machine is ahead of those of most voters, or of the other one's of two; negative = behind.")
	out.gauge("kissvdb_store_time_behind_seconds", skew.Store.Seconds(), "How far the store's time is behind the clock of this machine; negative = ahead.")
	r := c.node.Reserves.Resources()
	out.gauge("kissvdb_disk_free_bytes", float64(r.DiskFree), "Room left for the data folder; 0 without one.")
	out.gauge("kissvdb_disk_bytes", float64(r.DiskTotal), "Size of the disk that the data folder is on.")
	out.gauge("kissvdb_disk_reserve_bytes", float64(r.DiskReserve), "Room below which nothing is written that makes the store bigger.")
	out.gauge("kissvdb_memory_live_bytes", float64(r.MemoryLive), "Memory in use, without garbage and cached indexes.")
	out.gauge("kissvdb_memory_limit_bytes", float64(r.MemoryLimit), "Memory that the node may use, 0 = no limit is known.")
}

func (c nodeCollector) collectCaches(out samples) {
	caches := c.node.Reserves.Caches()
	out.gauge("kissvdb_cache_bytes", float64(caches.Indexes.Bytes), "Memory of what this node evicts before it refuses writes.", "cache", "indexes")
	out.gauge("kissvdb_cache_bytes", float64(caches.EventBytes), "Memory of what this node evicts before it refuses writes.", "cache", "events")
	out.gauge("kissvdb_cache_bytes", float64(caches.SQLBytes), "Memory of what this node evicts before it refuses writes.", "cache", "sql")
	out.gauge("kissvdb_index_cache_limit_bytes", float64(caches.Indexes.Limit), "Memory that the data leaves to cached indexes.")
	out.counter("kissvdb_index_cache_evictions_total", float64(caches.Indexes.Evictions), "Parts of indexes that were evicted for lack of memory.")
	out.counter("kissvdb_index_cache_refusals_total", float64(caches.Indexes.Refusals), "Parts of indexes that were not built for lack of memory, so that a read scanned their rows.")
}

func (c nodeCollector) collectCluster(out samples) {
	ctx, cancel := context.WithTimeout(context.Background(), scrapeTimeout)
	defer cancel()
	view, err := c.node.Members.Cluster(ctx)
	out.gauge("kissvdb_leader_known", boolValue(err == nil && view.Leader != nil), "1 when this node knows a leader.")
	if err != nil {
		return
	}
	out.gauge("kissvdb_leader", boolValue(view.Leader != nil && *view.Leader == view.Node), "1 when this node is the leader.")
	for _, m := range view.Members {
		out.gauge("kissvdb_member_reachable", boolValue(m.Reachable), "1 when the member answers this node.", "member", m.ID)
		out.gauge("kissvdb_member_voter", boolValue(m.Voter), "1 when the member has a vote.", "member", m.ID)
		if m.Reachable {
			out.gauge("kissvdb_member_lag_offsets", float64(m.Lag), "Offsets that a reachable member is behind the leader.", "member", m.ID)
			out.gauge("kissvdb_member_applied_offset", float64(m.AppliedOffset), "Offset that a reachable member has applied.", "member", m.ID)
		}
	}
}

func (c nodeCollector) collectVectors(out samples) {
	infos, _ := c.node.Vectors.Infos()
	for i := range infos {
		info := &infos[i]
		out.gauge("kissvdb_vector_live", float64(info.Live), "Points of the collection.", "collection", info.Name)
		out.gauge("kissvdb_vector_deleted", float64(info.Deleted), "Points replaced or deleted since the collection's last vacuum here.", "collection", info.Name)
		out.gauge("kissvdb_vector_unindexed", float64(info.Unindexed), "Points of the collection that wait for a graph here.", "collection", info.Name)
		out.gauge("kissvdb_vector_scanned", float64(info.Scanned), "Points of the collection for which no graph is planned here.", "collection", info.Name)
		out.gauge("kissvdb_vector_segments", float64(info.Segments), "Graphs of the collection, and one for the points that are in none.", "collection", info.Name)
		out.gauge("kissvdb_vector_file_bytes", float64(info.FileBytes), "Size of the collection's file.", "collection", info.Name)
		out.gauge("kissvdb_vector_index_bytes", float64(info.IndexBytes), "Size of the collection's graphs.", "collection", info.Name)
		out.gauge("kissvdb_vector_memory_bytes", float64(info.Memory), "Memory that the collection takes, about.", "collection", info.Name)
		out.counter("kissvdb_vector_builds_total", float64(info.Builds), "Graphs of the collection that were built since the start.", "collection", info.Name)
		out.counter("kissvdb_vector_build_seconds_total", info.BuildSeconds, "Time that building them took.", "collection", info.Name)
	}
}

// samples receives the metrics of a scrape. label is empty, or the name and the value of one
// label.
type samples chan<- prometheus.Metric

func (s samples) gauge(name string, value float64, help string, label ...string) {
	s.send(prometheus.GaugeValue, name, value, help, label)
}

func (s samples) counter(name string, value float64, help string, label ...string) {
	s.send(prometheus.CounterValue, name, value, help, label)
}

func (s samples) send(kind prometheus.ValueType, name string, value float64, help string, label []string) {
	names, values := label[:len(label)/2], label[len(label)/2:]
	s <- prometheus.MustNewConstMetric(prometheus.NewDesc(name, help, names, nil), kind, value, values...)
}

func boolValue(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
