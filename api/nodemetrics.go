package api

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kissvdb/kissvdb/node"
)

// scrapeTimeout is how long a scrape waits for the other members.
const scrapeTimeout = 2 * time.Second

// nodeCollector reads the metrics of the node when they are requested. Those of the
// members are collected like /v1/cluster.
type nodeCollector struct {
	node *node.Node

	events, applied, oldest        *prometheus.Desc
	segments, bytes, damaged       *prometheus.Desc
	delivered                      *prometheus.Desc
	named, namedBytes              *prometheus.Desc
	keys, documents, docIndexBytes *prometheus.Desc
	term, leaderKnown, leads       *prometheus.Desc
	logApplied, logCommit, logLast *prometheus.Desc
	logBytes, logSync              *prometheus.Desc
	replay, failures               *prometheus.Desc
	reachable, voter               *prometheus.Desc
	lag, memberApplied             *prometheus.Desc
	checked, verified, differs     *prometheus.Desc
	rebuilding, warning            *prometheus.Desc
	clockAhead, storeBehind        *prometheus.Desc
	diskFree, diskTotal, reserve   *prometheus.Desc
	memoryLive, memoryLimit        *prometheus.Desc
	cacheBytes, cacheLimit         *prometheus.Desc
	evictions, refusals            *prometheus.Desc
	backupOffset, backupAge        *prometheus.Desc
}

func newNodeCollector(n *node.Node) *nodeCollector {
	desc := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc(name, help, labels, nil)
	}
	return &nodeCollector{
		node:          n,
		events:        desc("events_total", "Events of the store, as far as this node has applied them."),
		applied:       desc("kissvdb_applied_offset", "Offset this node has applied."),
		oldest:        desc("kissvdb_stream_oldest_offset", "Offset of the oldest event that is retained on this node."),
		segments:      desc("kissvdb_stream_segments", "Segment files of the event log."),
		bytes:         desc("kissvdb_stream_segment_bytes", "Size of the segment files of the event log."),
		damaged:       desc("kissvdb_stream_corrupt_total", "Damaged places found in segment files."),
		delivered:     desc("kissvdb_stream_events_read_total", "Events read by streams, by where they were found.", "source"),
		named:         desc("kissvdb_idempotency_keys", "Idempotency-Keys that are remembered."),
		namedBytes:    desc("kissvdb_idempotency_bytes", "Memory that the remembered keys and their answers take, about."),
		keys:          desc("kissvdb_keys", "Keys on this node, including those of documents."),
		documents:     desc("kissvdb_documents", "Documents on this node."),
		docIndexBytes: desc("kissvdb_document_index_bytes", "Memory that the index of the documents takes beside them, about."),
		term:          desc("kissvdb_raft_term", "Term of the log, as this node knows it."),
		logApplied:    desc("kissvdb_raft_applied_index", "Index of the newest log entry this node has applied."),
		logCommit:     desc("kissvdb_raft_commit_index", "Index up to which the log is committed, as this node knows it."),
		logLast:       desc("kissvdb_raft_last_index", "Index of the newest log entry on this node."),
		logBytes:      desc("kissvdb_raft_log_bytes", "What the log takes on the disk of this node."),
		failures:      desc("kissvdb_snapshot_failures_total", "Snapshots that could not be written since the start of this node."),
		logSync:       desc("kissvdb_raft_log_sync_duration_seconds", "Time to bring entries to the disk of this node."),
		replay:        desc("kissvdb_raft_log_replay_seconds", "How long a start of this node would take to apply its log after the newest snapshot."),
		leaderKnown:   desc("kissvdb_leader_known", "1 when this node knows a leader."),
		leads:         desc("kissvdb_leader", "1 when this node is the leader."),
		reachable:     desc("kissvdb_member_reachable", "1 when the member answers this node.", "member"),
		voter:         desc("kissvdb_member_voter", "1 when the member has a vote.", "member"),
		lag:           desc("kissvdb_member_lag_offsets", "Offsets that a reachable member is behind the leader.", "member"),
		memberApplied: desc("kissvdb_member_applied_offset", "Offset that a reachable member has applied.", "member"),
		checked:       desc("kissvdb_data_checked_timestamp_seconds", "When all files of this node were last read and found to be as they were written, 0 = not yet since its start."),
		verified:      desc("kissvdb_data_verified_offset", "Newest offset at which a majority was seen to hold the same data as this node."),
		differs:       desc("kissvdb_data_differs", "1 when the nodes' data differs and no majority says which is right."),
		diskFree:      desc("kissvdb_disk_free_bytes", "Room left for the data folder; 0 without one."),
		diskTotal:     desc("kissvdb_disk_bytes", "Size of the disk that the data folder is on."),
		reserve:       desc("kissvdb_disk_reserve_bytes", "Room below which nothing is written that makes the store bigger."),
		memoryLive:    desc("kissvdb_memory_live_bytes", "Memory in use, without garbage and cached indexes."),
		memoryLimit:   desc("kissvdb_memory_limit_bytes", "Memory that the node may use, 0 = no limit is known."),
		cacheBytes:    desc("kissvdb_cache_bytes", "Memory of what this node evicts before it refuses writes.", "cache"),
		cacheLimit:    desc("kissvdb_index_cache_limit_bytes", "Memory that the data leaves to cached indexes."),
		evictions:     desc("kissvdb_index_cache_evictions_total", "Parts of indexes that were evicted for lack of memory."),
		refusals:      desc("kissvdb_index_cache_refusals_total", "Parts of indexes that were not built for lack of memory, so that a read scanned their rows."),
		rebuilding:    desc("kissvdb_data_rebuilding", "1 while this node gets its data anew from the others, because it was damaged."),
		clockAhead:    desc("kissvdb_clock_ahead_seconds", "How far the clock of this machine is ahead of those of most voters, or of the other one's of two; negative = behind."),
		storeBehind:   desc("kissvdb_store_time_behind_seconds", "How far the store's time is behind the clock of this machine; negative = ahead."),
		backupOffset:  desc("kissvdb_backup_offset", "Newest offset in the continuous backup, 0 = there is no full backup yet."),
		backupAge:     desc("kissvdb_backup_age_seconds", "How long the continuous backup does not have everything."),
		warning:       desc("kissvdb_warning", "1 when an operator should look at this check of the node's; /readyz says why.", "check"),
	}
}

// Describe implements prometheus.Collector.
func (c *nodeCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{c.events, c.applied, c.oldest, c.segments, c.bytes, c.damaged, c.delivered, c.named, c.namedBytes,
		c.keys, c.documents, c.docIndexBytes, c.replay, c.failures, c.voter,
		c.term, c.logApplied, c.logCommit, c.logLast, c.logBytes, c.logSync, c.leaderKnown, c.leads, c.reachable, c.lag, c.memberApplied,
		c.backupOffset, c.backupAge, c.checked, c.verified, c.differs, c.rebuilding, c.warning, c.clockAhead, c.storeBehind,
		c.diskFree, c.diskTotal, c.reserve, c.memoryLive, c.memoryLimit, c.cacheBytes, c.cacheLimit, c.evictions, c.refusals} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (c *nodeCollector) Collect(ch chan<- prometheus.Metric) {
	stats := c.node.Events().Stats()
	count(ch, c.events, stats.Head)
	gauge(ch, c.applied, c.node.Offset())
	gauge(ch, c.oldest, stats.Oldest)
	gauge(ch, c.segments, uint64(stats.Segments))
	gauge(ch, c.bytes, uint64(stats.Bytes))
	count(ch, c.damaged, stats.Corrupt)
	count(ch, c.delivered, stats.RingEvents, "memory")
	count(ch, c.delivered, stats.FileEvents, "files")
	named := c.node.Idempotency()
	gauge(ch, c.named, uint64(named.Rows))
	gauge(ch, c.namedBytes, uint64(named.Bytes))
	gauge(ch, c.keys, uint64(c.node.State.Len()))
	documents, indexBytes := c.node.Docs.Stats()
	gauge(ch, c.documents, uint64(documents))
	gauge(ch, c.docIndexBytes, uint64(indexBytes))
	progress := c.node.Progress()
	gauge(ch, c.term, progress.Term)
	gauge(ch, c.logApplied, progress.AppliedIndex)
	gauge(ch, c.logCommit, progress.CommitIndex)
	gauge(ch, c.logLast, progress.LastIndex)
	log := c.node.Log()
	gauge(ch, c.logBytes, log.Bytes)
	ch <- prometheus.MustNewConstHistogram(c.logSync, log.Syncs.Count, log.Syncs.Sum.Seconds(), log.Syncs.Buckets)
	ch <- prometheus.MustNewConstMetric(c.replay, prometheus.GaugeValue, log.Replay.Seconds())
	count(ch, c.failures, log.SnapshotFailures)
	data := c.node.Integrity.Status()
	gauge(ch, c.checked, uint64(max(0, data.Checked.Unix())))
	gauge(ch, c.verified, data.Verified)
	gauge(ch, c.differs, boolValue(data.Differs))
	gauge(ch, c.rebuilding, boolValue(data.Rebuilding))
	for _, check := range c.node.Health.LocalChecks() {
		gauge(ch, c.warning, boolValue(check.Err != nil || check.Warning != ""), check.Name)
	}
	if backup := c.node.Backups.Progress(); backup != nil {
		gauge(ch, c.backupOffset, backup.Offset)
		ch <- prometheus.MustNewConstMetric(c.backupAge, prometheus.GaugeValue, backup.Age().Seconds())
	}
	off := c.node.Health.ClockSkew()
	ch <- prometheus.MustNewConstMetric(c.clockAhead, prometheus.GaugeValue, off.Voters.Seconds())
	ch <- prometheus.MustNewConstMetric(c.storeBehind, prometheus.GaugeValue, off.Store.Seconds())
	r := c.node.Reserves.Resources()
	gauge(ch, c.diskFree, r.DiskFree)
	gauge(ch, c.diskTotal, r.DiskTotal)
	gauge(ch, c.reserve, r.DiskReserve)
	gauge(ch, c.memoryLive, r.MemoryLive)
	gauge(ch, c.memoryLimit, r.MemoryLimit)
	c.collectCaches(ch)
	c.collectCluster(ch)
}

func (c *nodeCollector) collectCaches(ch chan<- prometheus.Metric) {
	caches := c.node.Reserves.Caches()
	gauge(ch, c.cacheBytes, uint64(caches.Indexes.Bytes), "indexes")
	gauge(ch, c.cacheBytes, uint64(caches.EventBytes), "events")
	gauge(ch, c.cacheBytes, uint64(caches.SQLBytes), "sql")
	gauge(ch, c.cacheLimit, uint64(caches.Indexes.Limit))
	count(ch, c.evictions, caches.Indexes.Evictions)
	count(ch, c.refusals, caches.Indexes.Refusals)
}

func (c *nodeCollector) collectCluster(ch chan<- prometheus.Metric) {
	ctx, cancel := context.WithTimeout(context.Background(), scrapeTimeout)
	defer cancel()
	view, err := c.node.Members.Cluster(ctx)
	if err != nil {
		gauge(ch, c.leaderKnown, 0)
		return
	}
	gauge(ch, c.leaderKnown, boolValue(view.Leader != nil))
	gauge(ch, c.leads, boolValue(view.Leader != nil && *view.Leader == view.Node))
	for _, m := range view.Members {
		gauge(ch, c.reachable, boolValue(m.Reachable), m.ID)
		gauge(ch, c.voter, boolValue(m.Voter), m.ID)
		if m.Reachable {
			gauge(ch, c.lag, m.Lag, m.ID)
			gauge(ch, c.memberApplied, m.AppliedOffset, m.ID)
		}
	}
}

func count(ch chan<- prometheus.Metric, d *prometheus.Desc, v uint64, labels ...string) {
	ch <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(v), labels...)
}

func gauge(ch chan<- prometheus.Metric, d *prometheus.Desc, v uint64, labels ...string) {
	ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(v), labels...)
}

func boolValue(on bool) uint64 {
	if on {
		return 1
	}
	return 0
}
