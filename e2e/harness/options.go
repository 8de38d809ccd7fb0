package harness

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/node"
)

// SmallLogs returns options that make nodes take snapshots often and keep few log entries. The functions in
// changes adjust the configuration further.
func SmallLogs(changes ...func(*node.Config)) Options {
	return Options{
		Node: func(cfg *node.Config) {
			cfg.SnapshotInterval, cfg.Events.SegmentBytes = 50*time.Millisecond, 4<<10
			for _, change := range changes {
				change(cfg)
			}
		},
		Hooks: func(_ string, h *node.Hooks) { h.SnapshotEntries, h.TrailingLogs, h.ManyKeys = SnapshotEntries, 20, 1 },
	}
}

// SnapshotEntries is the number of log entries between snapshots under SmallLogs.
const SnapshotEntries = 50

// ProductionTimeout selects the election timeout of a real node. It is for tests that count or measure elections.
func ProductionTimeout(_ string, h *node.Hooks) { h.Heartbeat = 0 }

// QuicklyStale makes nodes stale after one second instead of ten.
func QuicklyStale(_ string, h *node.Hooks) { h.StaleAfter = time.Second }

// ClaimFormat returns the hooks with which n3 claims, at each of its starts, the record format that format holds.
func ClaimFormat(format *atomic.Uint64) func(id string, h *node.Hooks) {
	return func(id string, h *node.Hooks) {
		if id == "n3" {
			h.Format = format.Load()
		}
	}
}

// StartWithFormat starts three nodes with SQL and the hooks of ClaimFormat.
func StartWithFormat(t *testing.T, format *atomic.Uint64) *Cluster {
	return Start(t, 3, Options{Node: func(cfg *node.Config) { cfg.SQL.Open = true }, Hooks: ClaimFormat(format)})
}
