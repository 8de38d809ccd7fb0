// Package snapshot limits the size of the log and the time that a restart takes. It decides when to take a
// snapshot (schedule.go), in which order the members take theirs (turn.go), and how much of the log to
// compact afterwards (manager.go).
package snapshot

import (
	"context"
	"log/slog"
	"math"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/space"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/replication/consensus"
	"github.com/kissvdb/kissvdb/replication/machine"
	"github.com/kissvdb/kissvdb/replication/membership"
	"github.com/kissvdb/kissvdb/replication/storage"
)

// Retention configures how much of the log is kept, and when snapshots are taken.
type Retention struct {
	// LogBytes limits the size of the log on disk. The default is 1 GiB.
	LogBytes uint64
	// KeepLog, if true, keeps as many log entries as LogBytes allows, until the first call of Manager.KeepLog says
	// which entries are needed.
	KeepLog bool
	// TrailingLogs is the maximum number of entries to keep before a snapshot's index. By default only
	// LogBytes limits them.
	TrailingLogs uint64
	// SnapshotInterval is how often to check whether SnapshotEntries has been reached. Zero disables the
	// check.
	SnapshotInterval time.Duration
	// SnapshotEntries is the number of entries after which a new snapshot is due. The default is 8192.
	SnapshotEntries uint64
}

// Config holds the settings and dependencies of a Manager.
type Config struct {
	Retention
	ID      string
	Raft    *consensus.Raft
	Storage *storage.Store
	Machine *machine.Machine

	Cost func() (bytes int64, whole bool) // see machine.StateMachine.SnapshotCost
	// Prepare may be nil. It is called when a snapshot is due, and can delay that snapshot.
	Prepare func(context.Context)
	// Space is the account of the disk. While it needs a cleanup, one snapshot is kept instead of two.
	Space *space.Account
	// Members asks all members for their status.
	Members func(context.Context) []membership.Status

	Tasks  *task.Group
	Logger *slog.Logger
}

// Manager takes snapshots and compacts the log. It never deletes an entry that this node has not applied,
// or that a follower needs to catch up after receiving a snapshot. It is safe for concurrent use.
type Manager struct {
	cfg      Config
	wanted   atomic.Uint64 // the first log index that KeepLog has asked to keep
	turn     atomic.Int32
	failures atomic.Uint64
}

// New returns a Manager, which does nothing by itself until Start.
func New(cfg Config) *Manager {
	m := &Manager{cfg: cfg}
	m.wanted.Store(cfg.firstWanted())
	return m
}

// firstWanted returns the index from which log entries should be kept at startup. The first call of Manager.KeepLog
// replaces that index.
func (r Retention) firstWanted() uint64 {
	if r.KeepLog {
		return 1
	}
	return math.MaxUint64
}

// CompactAtStart shrinks the log before raft starts. The newest snapshot is not verified yet, so all entries after
// the older of the two retained snapshots are kept, in case raft has to fall back to that snapshot.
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

// Trim takes a snapshot and removes the older snapshots, whose hard links can keep files on disk that the state
// machine has deleted. It verifies the new snapshot before it removes any older snapshot. A snapshot that is being
// sent to a follower is removed when the transfer ends.
func (m *Manager) Trim(ctx context.Context) error {
	take := m.Take
	if m.cfg.Space.NeedsCleanup() {
		take = m.cfg.Raft.WholeSnapshot // Unlike an ordinary snapshot, this kind gets rid of deleted data.
	}
	if err := take(ctx); err != nil {
		return err
	}
	return m.keepNewest(ctx)
}

// MakeRoom frees space on a disk that is nearly full: it removes all snapshots but the
// newest, and part of the log. The entries that KeepLog protects give way only if urgent is true.
// Otherwise spared estimates how many more bytes an urgent call would free.
func (m *Manager) MakeRoom(ctx context.Context, urgent bool) (spared int64, err error) {
	if err := m.keepNewest(ctx); err != nil {
		return 0, err
	}
	limit := storage.SmallLog(m.cfg.LogBytes) / 2
	needed, wanted := m.firstNeeded(), m.wanted.Load()
	if urgent || needed <= wanted {
		return 0, m.cfg.Storage.CompactLog(limit, needed, wanted)
	}
	err = m.cfg.Storage.CompactLog(limit, wanted, wanted)
	return m.cfg.Storage.LogExcess(limit), err
}

// keepNewest verifies the newest snapshot, and removes all others.
func (m *Manager) keepNewest(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(m.cfg.Tasks, func() { cancel(raft.ErrRaftShutdown) })()
	return m.cfg.Storage.Trim(ctx)
}

// compactPeriod is the interval between checks of the log's size. The size is also checked whenever a segment is
// added.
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
		err := m.cfg.Storage.CompactLog(m.cfg.LogBytes, m.firstNeeded(), m.wanted.Load())
		if err != nil && m.cfg.Tasks.Err() == nil {
			m.cfg.Logger.Warn("the log could not be compacted", "error", err)
		}
	}
}

// firstNeeded returns the index of the first entry that a member needs.
func (m *Manager) firstNeeded() uint64 {
	needed := m.cfg.Raft.FirstNeeded()
	// Keep all unapplied entries too. The newest snapshot on disk may cover them, but the state machine may not
	// have restored that snapshot.
	return min(needed, m.cfg.Machine.Applied.Index()+1)
}

// KeepLog keeps the entries at and after the given index, as long as the log stays within
// Retention.LogBytes.
func (m *Manager) KeepLog(from uint64) { m.wanted.Store(max(from, 1)) }

// Replay returns how long a restart would take to replay the log since the last snapshot, and how many
// snapshots have failed.
func (m *Manager) Replay() (took time.Duration, failures uint64) {
	return m.cfg.Machine.Backlog.ReplayTime(), m.failures.Load()
}

// throttlePause is how long Throttle delays an entry.
const throttlePause = 50 * time.Millisecond

// Throttle delays the next entry if the log grows so fast that it could exceed its limit before the snapshot in
// progress is finished and allows a compaction.
func (m *Manager) Throttle() {
	if m.cfg.Machine.Backlog.Outruns(m.cfg.LogBytes / 2) {
		task.Sleep(m.cfg.Tasks, throttlePause)
	}
}
