package replication

import (
	"log/slog"
	"math"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// followers is what a leader learns about the other members from its messages to them.
type followers struct {
	log  *slog.Logger
	last func() uint64 // index of the newest entry here

	stored chan struct{} // signalled when a member has stored entries

	mu    sync.Mutex
	known map[raft.ServerID]*follower
}

type follower struct {
	term   uint64     // of this node as the leader, to which the rest belongs
	silent bool       // the last message failed
	has    uint64     // last entry that it has stored
	told   uint64     // last entry that it knows to be committed
	away   time.Time  // since when it is down or behind; zero = it is up to date
	ahead  *sentAhead // nil = nothing was sent that raft does not know of

	// After a snapshot was sent, the log keeps the entries from needs on until the member
	// has caught up; 0 = none.
	needs      uint64
	installing bool
	seen       time.Time // the last answer
	most       uint64    // size of the log at which the member is given up
}

// followerPatience is how long the log keeps entries for a member that got a snapshot and
// no longer answers.
const followerPatience = 10 * time.Second

// of returns what is known of a member in a term; mu is held.
func (f *followers) of(id raft.ServerID, term uint64) *follower {
	m := f.known[id]
	if m == nil || m.term != term {
		m = &follower{term: term, silent: m != nil && m.silent}
		f.known[id] = m
	}
	return m
}

func (f *followers) isSilent(id raft.ServerID, term uint64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.of(id, term).silent
}

// failed notes that a message got no answer, or a refusal.
func (f *followers) failed(id raft.ServerID, term uint64, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	m := f.of(id, term)
	m.silent = true
	if m.away.IsZero() {
		m.away = time.Now()
		f.log.Info("a member does not accept entries", "member", id, "error", err)
	}
}

// answered notes that a member has the entries up to index, of which it knows those up to
// committed to be committed; 0 = some. newest was the last entry of the log when the message was
// sent. Only a member that has it has caught up: a few entries can be larger than the log's bound.
func (f *followers) answered(id raft.ServerID, term, index, committed, newest uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	m := f.of(id, term)
	m.silent, m.seen = false, time.Now()
	if index == 0 {
		return
	}
	m.has, m.told = index, max(m.told, min(index, committed))
	if m.has > m.told {
		signal(f.stored)
	}
	if m.needs > 0 {
		m.needs = index
	}
	if index < newest {
		return
	}
	m.needs = 0
	if !m.away.IsZero() {
		f.log.Info("a member has caught up again", "member", id, "after", time.Since(m.away).Round(time.Millisecond))
		m.away = time.Time{}
	}
}

// forgot notes that a member may have restarted, and not know what is committed.
func (f *followers) forgot(id raft.ServerID) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if m := f.known[id]; m != nil && m.has > 0 {
		m.told = 0
		signal(f.stored)
	}
}

// untold returns the members that do not know that entries they have, up to committed, are
// committed, and the last of these entries. They count as told from then on. later reports
// whether a member has entries behind them.
func (f *followers) untold(term, committed uint64) (to map[raft.ServerID]uint64, later bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	to = map[raft.ServerID]uint64{}
	for id, m := range f.known {
		if m.term != term {
			continue
		}
		if known := min(m.has, committed); known > m.told {
			to[id], m.told = known, known
		}
		later = later || m.has > m.told
	}
	return to, later
}

// installs notes that a snapshot up to index is being sent to a member. ended must be
// called afterwards.
func (f *followers) installs(id raft.ServerID, term, index uint64) (ended func(done bool)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	m := f.of(id, term)
	m.needs, m.installing, m.most = index, true, 0
	return func(done bool) {
		f.mu.Lock()
		defer f.mu.Unlock()
		m.installing, m.seen = false, time.Now()
		if !done {
			m.needs = 0
		}
	}
}

// needed returns the first entry that must stay although the log exceeds its bound. A
// member that falls further behind after its snapshot is not waited for.
func (f *followers) needed(term, bytes, bound uint64) uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	first := uint64(math.MaxUint64)
	for _, m := range f.known {
		if m.needs == 0 || m.term != term {
			continue
		}
		if !m.installing {
			if m.most == 0 {
				m.most = 2 * max(bytes, bound)
			}
			if bytes > m.most || time.Since(m.seen) > followerPatience {
				m.needs = 0
				continue
			}
		}
		first = min(first, m.needs)
	}
	return first
}
