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

// Snapshots let the log shrink and make starts short, but each writes what has changed in the
// data, or even all of it. So one is due when the log since the last one has grown by as much as
// it would write, when replaying that log would delay a start, or before the log exceeds its limit.

const (
	// maxReplay is how long a start may take to apply the log after the snapshot.
	maxReplay = 5 * time.Second
	// idlePeriod is after how much time without entries a snapshot delays nobody,
	// and idleReplay what it must at least save.
	idlePeriod = 10 * time.Second
	idleReplay = 250 * time.Millisecond
	// retryPause is the least time between two snapshots that fail.
	retryPause = time.Second
)

// threshold returns when a snapshot that writes cost bytes is due, and when it can no longer wait
// for those of other members. The log has room for two snapshots, and for what is appended while
// the third is written.
func (r Retention) threshold(cost int64) (due, urgent machine.Growth) {
	urgent = machine.Growth{Bytes: r.LogBytes / 4, Replay: maxReplay}
	due = machine.Growth{Bytes: urgent.Bytes / 3 * 2, Replay: urgent.Replay / 3 * 2}
	due.Bytes = min(due.Bytes, max(uint64(cost), storage.SmallLog(r.LogBytes)/6))
	return due, urgent
}

// nextCount returns when to count entries again: after one to two intervals.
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

// schedule takes a snapshot whenever one is due. raft itself takes none.
func (m *Manager) schedule() {
	count, idle := time.NewTimer(m.cfg.nextCount()), time.NewTicker(idlePeriod)
	defer count.Stop()
	defer idle.Stop()
	var last machine.Growth // at the last tick of idle
	for backlog := &m.cfg.Machine.Backlog; ; {
		limit, urgent := m.threshold()
		// During the cooldown only bytes make one due: replay is slow on a busy machine, which more
		// snapshots would not help.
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
			now, _ := m.threshold() // the cost has grown, too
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

// takeInTurn takes a snapshot after those of other members, or once it is urgent.
func (m *Manager) takeInTurn(urgent machine.Growth) {
	take := m.Take
	if m.cfg.DiskNearlyFull() {
		take = m.Trim
	} else {
		m.awaitTurn(urgent)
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
