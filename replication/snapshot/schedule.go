package snapshot

import (
	"math"
	"math/rand/v2"
	"time"

	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/replication/consensus"
	"github.com/kissvdb/kissvdb/replication/machine"
	"github.com/kissvdb/kissvdb/replication/storage"
)

// Snapshots let the log shrink and make restarts fast, but each snapshot writes all changed data, or even
// all data. A snapshot is therefore due when the log has grown by as many bytes as the snapshot would
// write, when replaying the log would delay a restart, or before the log exceeds its limit.

const (
	// maxReplay is how long a restart may take to replay the log after the snapshot.
	maxReplay = 5 * time.Second
	// A node that has applied no entry for idlePeriod can take a snapshot without delaying any client. It
	// does so if the snapshot saves at least idleReplay of replay time.
	idlePeriod = 10 * time.Second
	idleReplay = 250 * time.Millisecond
	// retryPause is the pause after a failed snapshot.
	retryPause = time.Second
)

// threshold returns two limits for the backlog, which is the part of the log that was applied since the last
// snapshot. At the lower limit, "due", a snapshot should be taken. Members normally take their snapshots one at a
// time, but at the higher limit, "urgent", this node stops waiting for its turn. cost is the number of bytes that a
// snapshot would write.
//
// Neither limit exceeds a quarter of r.LogBytes, because the log holds more than the backlog. A node keeps two
// snapshots, and also keeps the entries between them, which take up to another quarter. That leaves half of the log
// for the entries that arrive while a new snapshot is being written.
func (r Retention) threshold(cost int64) (due, urgent machine.Growth) {
	urgent = machine.Growth{Bytes: r.LogBytes / 4, Replay: maxReplay}
	due = machine.Growth{Bytes: urgent.Bytes / 3 * 2, Replay: urgent.Replay / 3 * 2}
	due.Bytes = min(due.Bytes, max(uint64(cost), storage.SmallLog(r.LogBytes)/6))
	return due, urgent
}

// nextCount returns the delay until the next check of SnapshotEntries: a random time between one and two
// times SnapshotInterval.
func (r Retention) nextCount() time.Duration {
	if r.SnapshotInterval <= 0 {
		return consensus.Forever
	}
	return r.SnapshotInterval + rand.N(r.SnapshotInterval)
}

func (m *Manager) threshold() (due, urgent machine.Growth) {
	cost, _ := m.cfg.Cost()
	return m.cfg.threshold(cost)
}

// schedule takes a snapshot whenever a snapshot is due, until Config.Tasks ends. Raft's own snapshot schedule is
// disabled.
func (m *Manager) schedule() {
	count, idle := time.NewTimer(m.cfg.nextCount()), time.NewTicker(idlePeriod)
	defer count.Stop()
	defer idle.Stop()
	var last machine.Growth // the backlog at the previous tick of the idle ticker
	for backlog := &m.cfg.Machine.Backlog; ; {
		limit, urgent := m.threshold()
		// During the cooldown that follows each snapshot, only the backlog's size in bytes can trigger a snapshot.
		// A long replay time may just mean that the machine is busy, which more snapshots would not help.
		var cooled <-chan time.Time
		if cooldown := backlog.Cooldown(); cooldown > 0 {
			limit.Replay, cooled = math.MaxInt64, time.After(cooldown)
		}
		due := false
		select {
		case <-m.cfg.Tasks.Done():
			return
		case <-cooled:
		case <-backlog.Watch(limit):
			now, _ := m.threshold() // Recompute the threshold, because the snapshot's cost has grown too.
			due = backlog.Size().Reaches(machine.Growth{Bytes: now.Bytes, Replay: limit.Replay})
		case <-count.C:
			count.Reset(m.cfg.nextCount())
			due = backlog.Size().Entries >= m.cfg.SnapshotEntries && cooled == nil
		case <-idle.C:
			now := backlog.Size()
			due = now == last && now.Entries > 0 && (now.Replay >= idleReplay || m.oversized())
			last = now
		}
		if due {
			m.takeInTurn(urgent)
		}
	}
}

// takeInTurn takes a snapshot. Members take their snapshots one at a time, so takeInTurn first waits for this
// member's turn. It stops waiting when the backlog reaches the given limit, and does not wait at all if the disk is
// nearly full.
func (m *Manager) takeInTurn(urgent machine.Growth) {
	if !m.cfg.Space.NeedsCleanup() {
		m.awaitTurn(urgent)
	}
	if m.cfg.Prepare != nil {
		m.cfg.Prepare(m.cfg.Tasks)
	}
	take := m.Take
	if m.cfg.Space.NeedsCleanup() {
		take = m.Trim
	}
	err := take(m.cfg.Tasks)
	m.turn.Store(turnNone)
	if err != nil && m.cfg.Tasks.Err() == nil {
		m.failures.Add(1)
		m.cfg.Logger.Warn("snapshot failed", "error", err)
		task.Sleep(m.cfg.Tasks, retryPause)
	}
}

// oversized reports whether the log could shrink after another snapshot.
func (m *Manager) oversized() bool {
	return m.cfg.Storage.LogBytes() > 2*storage.SmallLog(m.cfg.LogBytes) &&
		m.wanted.Load() > m.cfg.Machine.Applied.Index()
}
