// Package snapshot limits the size of the log and the time of a start. It decides when to take a
// snapshot (schedule.go), in which order with the other members (turn.go), and how much of the log
// to compact afterwards (manager.go).
package snapshot

import (
	"context"
	"log/slog"
	"math"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/replication/consensus"
	"github.com/kissvdb/kissvdb/replication/machine"
	"github.com/kissvdb/kissvdb/replication/membership"
	"github.com/kissvdb/kissvdb/replication/storage"
)

// Retention limits the log.
type Retention struct {
	LogBytes         uint64        // size limit of the log on disk; default 1 GiB
	KeepLog          bool          // keep all entries that LogBytes allows, until the first call of KeepLog
	TrailingLogs     uint64        // most entries kept before a snapshot; default as many as LogBytes allows
	SnapshotInterval time.Duration // how often to compare with SnapshotEntries; default never
	SnapshotEntries  uint64        // entries since the last snapshot that make one due; default 8192
}

// Config is what a Manager needs.
type Config struct {
	Retention
	ID      string
	Raft    *consensus.Raft
	Storage *storage.Store
	Machine *machine.Machine

	Cost           func() (bytes int64, whole bool)          // see machine.StateMachine.SnapshotCost
	DiskNearlyFull func() bool                               // then one snapshot is kept instead of two
	Members        func(context.Context) []membership.Status // asks all members

	Tasks  *task.Group
	Logger *slog.Logger
}

// Manager takes snapshots and compacts the log. It deletes no entry that is not applied here, or
// that a follower needs after its snapshot. It is safe for concurrent use.
type Manager struct {
	cfg      Config
	wanted   atomic.Uint64 // see KeepLog
	turn     atomic.Int32
	failures atomic.Uint64
}

// New returns a Manager, which does nothing by itself until Start.
func New(cfg Config) *Manager {
	m := &Manager{cfg: cfg}
	m.wanted.Store(cfg.firstWanted())
	return m
}

// firstWanted returns the argument of KeepLog that is in effect before its first call.
func (r Retention) firstWanted() uint64 {
	if r.KeepLog {
		return 1
	}
	return math.MaxUint64
}

// CompactAtStart shrinks a log before raft runs. The newest snapshot is not verified yet, so it
// keeps what the older one needs.
func CompactAtStart(store *storage.Store, r Retention) error {
	_, older, err := store.SnapshotIndexes()
	if err != nil {
		return err
	}
	return store.CompactLog(r.LogBytes, older+1, r.firstWanted())
}

// Start takes snapshots and compacts the log until Config.Tasks ends.
func (m *Manager) Start() {
	m.cfg.Tasks.Go(m.schedule)
	m.cfg.Tasks.Go(m.limitLog)
}

// Take takes a snapshot; see consensus.Raft.Snapshot.
func (m *Manager) Take(ctx context.Context) error { return m.cfg.Raft.Snapshot(ctx) }

// Trim takes a snapshot and removes the older ones, which can hold files that the state
// machine has deleted. It verifies the new snapshot before it removes any. A snapshot
// that is being sent to a follower is removed afterwards.
func (m *Manager) Trim(ctx context.Context) error {
	take := m.Take
	if m.cfg.DiskNearlyFull() {
		take = m.cfg.Raft.WholeSnapshot // it holds nothing that was deleted
	}
	if err := take(ctx); err != nil {
		return err
	}
	return m.keepNewest(ctx)
}

// MakeRoom frees space on a disk that is nearly full: it removes all snapshots but the
// newest, and part of the log.
func (m *Manager) MakeRoom(ctx context.Context) error {
	if err := m.keepNewest(ctx); err != nil {
		return err
	}
	return m.compactLog(storage.SmallLog(m.cfg.LogBytes) / 2)
}

// keepNewest verifies the newest snapshot, and removes all others.
func (m *Manager) keepNewest(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(m.cfg.Tasks, func() { cancel(raft.ErrRaftShutdown) })()
	return m.cfg.Storage.Trim(ctx)
}

// compactPeriod is how often the size of the log is checked if no segment is added.
const compactPeriod = time.Second

// limitLog keeps the log within its limit.
func (m *Manager) limitLog() {
	tick := time.NewTicker(compactPeriod)
	defer tick.Stop()
	for {
		select {
		case <-m.cfg.Tasks.Done():
			return
		case <-tick.C:
		case <-m.cfg.Storage.SegmentsChanged():
		}
		if err := m.compactLog(m.cfg.LogBytes); err != nil && m.cfg.Tasks.Err() == nil {
			m.cfg.Logger.Warn("the log could not be compacted", "error", err)
		}
	}
}

// compactLog removes entries that no member needs until the log is within a limit.
func (m *Manager) compactLog(limit uint64) error {
	needed := m.cfg.Raft.FirstNeeded(m.cfg.LogBytes)
	needed = min(needed, m.cfg.Machine.Applied.Index()+1) // the newest snapshot may not have been restored
	return m.cfg.Storage.CompactLog(limit, needed, m.wanted.Load())
}

// KeepLog keeps the entries from this one on, as long as the log is within Retention.LogBytes.
func (m *Manager) KeepLog(from uint64) { m.wanted.Store(max(from, 1)) }

// Replay returns how long a start would take to apply the log since the last snapshot, and how
// many snapshots have failed.
func (m *Manager) Replay() (took time.Duration, failures uint64) {
	return m.cfg.Machine.Backlog.ReplayTime(), m.failures.Load()
}

// throttlePause is how long an entry waits while the log outruns a snapshot, and
// longestThrottle the limit if the disk is nearly full.
const (
	throttlePause   = 50 * time.Millisecond
	longestThrottle = time.Second
)

// Throttle slows writes down while a snapshot takes so long that the log would
// outgrow its limit, or fill the disk, before there is one that lets it shrink.
func (m *Manager) Throttle() {
	bytes, longest := m.cfg.LogBytes/2, throttlePause
	if m.cfg.DiskNearlyFull() {
		bytes, longest = storage.SmallLog(m.cfg.LogBytes)/8, longestThrottle
	}
	for began := time.Now(); m.cfg.Machine.Backlog.Outruns(bytes) && time.Since(began) < longest; {
		if !task.Sleep(m.cfg.Tasks, throttlePause) {
			return
		}
	}
}
