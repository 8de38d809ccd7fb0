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

// followers is what a leader learns about the other members from its messages to them.
type followers struct {
	log    *slog.Logger
	stored task.Signal // a member has stored entries

	mu    sync.Mutex
	known map[raft.ServerID]*follower
}

func newFollowers(log *slog.Logger) *followers {
	return &followers{log: log, stored: task.NewSignal(), known: map[raft.ServerID]*follower{}}
}

type follower struct {
	term         uint64     // of this node as the leader, to which the rest belongs
	unreachable  bool       // the last message failed
	match        uint64     // last entry that it has stored
	notified     uint64     // last entry whose commit it was sent
	laggingSince time.Time  // since when it is down or behind; zero = it is up to date
	ahead        *sentAhead // nil = nothing was sent ahead of raft
	window       peer.Window

	// After a snapshot was sent, the log keeps the entries from needs on until the member
	// has caught up; 0 = none.
	needs      uint64
	installing bool
	sending    bool      // entries are on their way to it, and it has answered the message before
	seen       time.Time // the last answer
	logLimit   uint64    // size of the log at which it stops keeping them
}

// catchUpTimeout is how long the log keeps entries for a member that got a snapshot and
// no longer answers.
const catchUpTimeout = 10 * time.Second

// of returns the state of a member in a term. It is called with mu held.
func (f *followers) of(id raft.ServerID, term uint64) *follower {
	m := f.known[id]
	if m == nil || m.term != term {
		m = &follower{term: term, unreachable: m != nil && m.unreachable}
		f.known[id] = m
	}
	return m
}

func (f *followers) isUnreachable(id raft.ServerID, term uint64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.of(id, term).unreachable
}

// failed records that a message got no answer, or a refusal.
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

// answered records that a member has stored the entries up to index (0 = it refused them), and was
// sent the commit index committed. newest was the last entry of the log when the message was sent.
// Only a member that has it has caught up: a few entries can be larger than the log's limit.
func (f *followers) answered(id raft.ServerID, term, index, committed, newest uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	m := f.of(id, term)
	m.unreachable, m.sending, m.seen = false, false, time.Now()
	if index == 0 {
		return
	}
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

// resetNotified records that a member may have lost the commit index.
func (f *followers) resetNotified(id raft.ServerID) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if m := f.known[id]; m != nil && m.match > 0 {
		m.notified = 0
		f.stored.Notify()
	}
}

// toNotify returns the members that have stored entries up to committed but were not sent their
// commit, each with the last such entry. They count as notified from then on. later reports
// whether a member has stored entries after committed.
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

// beginInstall records that a snapshot up to index is being sent to a member. end must be
// called afterwards.
func (f *followers) beginInstall(id raft.ServerID, term, index uint64) (end func(done bool)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	m := f.of(id, term)
	m.needs, m.installing, m.logLimit = index, true, 0
	return func(done bool) {
		f.mu.Lock()
		defer f.mu.Unlock()
		m.installing, m.seen = false, time.Now()
		if !done {
			m.needs = 0
		}
	}
}

// needed returns the first entry that must stay although the log exceeds its limit. A
// member that falls further behind after its snapshot is not waited for.
func (f *followers) needed(term, bytes, limit uint64) uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	first := uint64(math.MaxUint64)
	for _, m := range f.known {
		if m.needs == 0 || m.term != term {
			continue
		}
		if !m.installing {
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
