package consensus

import (
	"log/slog"
	"math"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/replication/peer"
)

// followers tracks, on the leader, the replication progress of the other members.
type followers struct {
	log    *slog.Logger
	stored task.Signal // notified when a member has stored entries and awaits their commit

	mu    sync.Mutex
	known map[raft.ServerID]*follower
}

func newFollowers(log *slog.Logger) *followers {
	return &followers{log: log, stored: task.NewSignal(), known: map[raft.ServerID]*follower{}}
}

type follower struct {
	term        uint64 // the leader's term to which the other fields refer
	unreachable bool   // whether the last message to the member failed
	refusals    int    // the number of refusals since the member last accepted entries
	pause       bool   // whether the next message must wait for refusalPause
	match       uint64 // index of the last entry that the member has stored
	notified    uint64 // the highest commit index that the member was sent
	empty       bool   // whether the member has reported an empty log, and has not accepted entries since
	// laggingSince is when the member stopped accepting entries. It is zero once the member has caught up.
	laggingSince time.Time
	// ahead is the message that sendAhead has sent before raft asked for it, or nil.
	ahead  *sentAhead
	window peer.Window

	sending bool // whether entries are in flight and the previous message was answered
	*retention
}

// retention says which entries are kept so that a member can catch up after receiving a snapshot. It outlasts the
// term, because a leader that needs the member for a majority loses its lease during the copy, and is elected again.
type retention struct {
	needs    uint64    // the first log index to keep, or 0 if no entries are kept
	installs int       // the number of snapshots that are being sent
	seen     time.Time // the time of the member's last answer
	logLimit uint64    // the log size in bytes above which entries are no longer kept for the member
}

// catchUpTimeout is how long the leader keeps log entries for a member that has installed a snapshot but has
// stopped answering before it caught up.
const catchUpTimeout = 10 * time.Second

// of returns the progress of the member with the given id, and resets it if term has changed. The caller
// must hold mu.
func (f *followers) of(id raft.ServerID, term uint64) *follower {
	m := f.known[id]
	switch {
	case m == nil:
		m = &follower{term: term, retention: &retention{}}
	case m.term != term:
		m = &follower{term: term, retention: m.retention, unreachable: m.unreachable}
	default:
		return m
	}
	f.known[id] = m
	return m
}

func (f *followers) isUnreachable(id raft.ServerID, term uint64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.of(id, term).unreachable
}

// LacksAtMost reports, on the leader, whether the entries up to index that the member with the given id has not stored
// take at most limit bytes.
func (r *Raft) LacksAtMost(id string, index uint64, limit int) bool {
	f := r.transport.followers
	f.mu.Lock()
	stored := f.of(raft.ServerID(id), r.CurrentTerm()).match
	f.mu.Unlock()
	for ; index > stored; index-- {
		e := r.readEntry(index)
		if e == nil || len(e.Data) > limit {
			return false
		}
		limit -= len(e.Data)
	}
	return true
}

// failed records that a message to the member with the given id has failed with err.
func (f *followers) failed(id raft.ServerID, term uint64, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	m := f.of(id, term)
	m.unreachable, m.sending = true, false
	if m.laggingSince.IsZero() {
		m.laggingSince = time.Now()
		f.log.Info("a member does not accept entries", "member", id, "error", err)
	}
}

// answered records a member's answer to AppendEntries. "index" is the last entry that the member has stored, or 0
// if the member refused the entries. "committed" is the commit index in the message, and "newest" is the leader's
// last index at the time of sending.
//
// After a member has received a snapshot, the leader keeps log entries for it until it has caught up, which means
// that index >= newest. Being close is not enough: even a few missing entries can exceed the size limit of the log,
// and could then be compacted before the member gets them.
func (f *followers) answered(id raft.ServerID, term, index, committed, newest uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	m := f.of(id, term)
	m.unreachable, m.sending, m.seen = false, false, time.Now()
	if index == 0 {
		return
	}
	m.empty, m.refusals = false, 0
	m.match, m.notified = index, max(m.notified, min(index, committed))
	if m.match > m.notified {
		f.stored.Notify()
	}
	if m.needs > 0 {
		m.needs = index
	}
	if index < newest {
		return
	}
	m.needs = 0
	if !m.laggingSince.IsZero() {
		f.log.Info("a member has caught up again",
			"member", id, "after", time.Since(m.laggingSince).Round(time.Millisecond))
		m.laggingSince = time.Time{}
	}
}

// resetNotified forgets which commit index was sent to the member with the given id, so that the index is sent
// again.
func (f *followers) resetNotified(id raft.ServerID) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if m := f.known[id]; m != nil && m.match > 0 {
		m.notified = 0
		f.stored.Notify()
	}
}

// toNotify returns the members that need to be sent a newer commit index, and marks them as notified. It maps each
// of these members to the given commit index, or to the member's last stored index if that is lower. The second
// result reports whether any member has stored entries beyond the given commit index.
func (f *followers) toNotify(term, committed uint64) (to map[raft.ServerID]uint64, later bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	to = map[raft.ServerID]uint64{}
	for id, m := range f.known {
		if m.term != term {
			continue
		}
		if known := min(m.match, committed); known > m.notified {
			to[id], m.notified = known, known
		}
		later = later || m.match > m.notified
	}
	return to, later
}

// beginInstall records that a snapshot up to index is being sent to the member with the given id, so that the log
// is kept from that index on. The caller must call end afterwards, with done set to whether the member has
// installed the snapshot.
func (f *followers) beginInstall(id raft.ServerID, term, index uint64) (end func(done bool)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	m := f.of(id, term)
	m.needs, m.logLimit = index, 0
	m.installs++
	return func(done bool) {
		f.mu.Lock()
		defer f.mu.Unlock()
		m.installs--
		m.seen = time.Now()
		if !done && m.installs == 0 {
			m.needs = 0
		}
	}
}

// needed returns the first log index that members still need to catch up after a snapshot, or math.MaxUint64 if
// they need none. bytes is the current size of the log and limit its configured maximum. No entries are kept for a
// member that has stopped answering, or that lags so far that the log outgrows follower.logLimit.
func (f *followers) needed(bytes, limit uint64) uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	first := uint64(math.MaxUint64)
	for _, m := range f.known {
		if m.needs == 0 {
			continue
		}
		if m.installs == 0 {
			if m.logLimit == 0 {
				m.logLimit = 2 * max(bytes, limit)
			}
			if bytes > m.logLimit || !m.sending && time.Since(m.seen) > catchUpTimeout {
				m.needs = 0
				continue
			}
		}
		first = min(first, m.needs)
	}
	return first
}
