package session

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"sync"
)

// The limits of the table are constants, so that the table is identical on all nodes. The last batches of a
// stopped node stay in the table until newer sessions evict them.
const (
	maxSessions     = 64
	maxSessionBytes = 64 << 20 // the total size of all results, including batchCost and resultCost
	batchCost       = 64
	resultCost      = 24

	// MaxTableBytes is an upper bound for the size of the result of EncodeTable.
	MaxTableBytes = maxSessionBytes + 64*maxSessions
)

// Table remembers the results and log positions of the applied batches that their senders may still retry, so that
// a retry can be answered without being applied again. The table is replicated: it changes only when entries are
// applied, and is part of every snapshot.
type Table struct {
	mu   sync.Mutex
	all  []State // the sessions, sorted by id
	cost int     // the total size in bytes of the batches of all sessions
}

// State is the part of the table for one session.
type State struct {
	id   uint64
	low  uint64         // Batches with a lower sequence number are closed, and must not be applied.
	used uint64         // index of the newest entry that holds a batch of this session
	done []appliedBatch // the applied batches, sorted by seq; every seq is at least low
}

// appliedBatch is a batch that was applied and may be sent again.
type appliedBatch struct {
	seq     uint64
	At      Position
	Results [][]byte // one result per record
}

func (d *appliedBatch) cost() int {
	n := batchCost
	for _, res := range d.Results {
		n += resultCost + len(res)
	}
	return n
}

// BatchState is the state of a batch in the table.
type BatchState int

// The states of a batch.
const (
	BatchNew     BatchState = iota // The batch has not been applied.
	BatchApplied                   // The batch was applied, and its results are known.
	BatchClosed                    // The sender will not retry the batch, or its results were evicted.
)

// Find returns the state of the batch that t identifies, and its results if it was applied.
func (s *Table) Find(t Ticket) (appliedBatch, BatchState) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.find(t)
}

// find is Find with mu held.
func (s *Table) find(t Ticket) (appliedBatch, BatchState) {
	i, ok := s.search(t.Session)
	if !ok {
		return appliedBatch{}, BatchNew
	}
	state := &s.all[i]
	if t.Seq < state.low {
		return appliedBatch{}, BatchClosed
	}
	if i, ok := state.search(t.Seq); ok {
		return state.done[i], BatchApplied
	}
	return appliedBatch{}, BatchNew
}

func (s *Table) search(id uint64) (int, bool) {
	return slices.BinarySearchFunc(s.all, id, func(st State, id uint64) int { return cmp.Compare(st.id, id) })
}

func (st *State) search(seq uint64) (int, bool) {
	return slices.BinarySearchFunc(st.done, seq, func(d appliedBatch, seq uint64) int {
		return cmp.Compare(d.seq, seq)
	})
}

// AllNew reports whether an entry with the batches in parts may be applied. That is the case if no batch was
// applied or closed before (see BatchState), and no batch occurs twice in parts.
func (s *Table) AllNew(parts []Batch) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, p := range parts {
		if _, v := s.find(p.Ticket); v != BatchNew || contains(parts[:i], p.Ticket) {
			return false
		}
	}
	return true
}

// Add records that the given batches were applied as one log entry at the given position. The results slice holds
// one result for each record of these batches, in order.
func (s *Table) Add(at Position, parts []Batch, results [][]byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range parts {
		own := results[:p.Records:p.Records]
		results = results[p.Records:]
		i, ok := s.search(p.Session)
		if !ok {
			s.all = slices.Insert(s.all, i, State{id: p.Session})
		}
		state := &s.all[i]
		state.used = at.Index
		s.closeBelow(state, p.Low)
		if p.Seq < state.low {
			continue // The Ticket.Low of another batch in this entry shows that p will not be retried.
		}
		d := appliedBatch{seq: p.Seq, At: at, Results: own}
		j, _ := state.search(p.Seq)
		state.done = slices.Insert(state.done, j, d)
		s.cost += d.cost()
	}
	s.evict()
}

// closeBelow closes the session's batches whose sequence numbers are less than low, and drops their
// results.
func (s *Table) closeBelow(state *State, low uint64) {
	if low <= state.low {
		return
	}
	state.low = low
	n, _ := state.search(low)
	for i := range state.done[:n] {
		s.cost -= state.done[i].cost()
	}
	state.done = slices.Delete(state.done, 0, n)
}

// evict removes the least recently used sessions and the oldest results until the table is
// within its limits.
func (s *Table) evict() {
	for len(s.all) > maxSessions {
		i := s.first(func(st *State) uint64 { return st.used })
		s.closeBelow(&s.all[i], math.MaxUint64)
		s.all = slices.Delete(s.all, i, i+1)
	}
	for s.cost > maxSessionBytes {
		i := s.first(func(st *State) uint64 {
			if len(st.done) == 0 {
				return math.MaxUint64
			}
			return st.done[0].At.Index
		})
		s.closeBelow(&s.all[i], s.all[i].done[0].seq+1)
	}
}

// first returns the position in s.all of the session for which key is lowest. Ties go to the lowest id.
func (s *Table) first(key func(*State) uint64) int {
	best := 0
	for i := range s.all {
		if key(&s.all[i]) < key(&s.all[best]) {
			best = i
		}
	}
	return best
}

// Freeze returns a copy of the table for a snapshot.
func (s *Table) Freeze() []State {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := slices.Clone(s.all)
	for i := range all {
		all[i].done = slices.Clone(all[i].done)
	}
	return all
}

// Restore replaces the content of the table with the given sessions, which come from a snapshot.
func (s *Table) Restore(all []State) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all, s.cost = all, 0
	for _, state := range all {
		for i := range state.done {
			s.cost += state.done[i].cost()
		}
	}
}

// EncodeTable encodes the sessions that Table.Freeze has returned. The encoding begins with the number of sessions.
// Each session consists of State.id (8 bytes), State.low, State.used, the number of its batches, and the batches.
// Each batch consists of its sequence number, index, term and results. All numbers except the id are unsigned
// varints.
func EncodeTable(all []State) []byte {
	b := binary.AppendUvarint(nil, uint64(len(all)))
	for _, state := range all {
		b = binary.BigEndian.AppendUint64(b, state.id)
		b = binary.AppendUvarint(b, state.low)
		b = binary.AppendUvarint(b, state.used)
		b = binary.AppendUvarint(b, uint64(len(state.done)))
		for _, d := range state.done {
			b = binary.AppendUvarint(b, d.seq)
			b = binary.AppendUvarint(b, d.At.Index)
			b = binary.AppendUvarint(b, d.At.Term)
			b = AppendList(b, d.Results)
		}
	}
	return b
}

// DecodeTable reads what EncodeTable wrote.
func DecodeTable(b []byte) ([]State, error) {
	n, b, err := TakeUvarint(b)
	if err != nil || n > maxSessions {
		return nil, ErrMalformed
	}
	all := make([]State, n)
	for i := range all {
		if b, err = all[i].decode(b); err != nil {
			return nil, err
		}
		if i > 0 && all[i-1].id >= all[i].id {
			return nil, ErrMalformed
		}
	}
	if len(b) != 0 {
		return nil, ErrMalformed
	}
	return all, nil
}

// decode reads one session from the front of b and returns the rest.
func (st *State) decode(b []byte) ([]byte, error) {
	if len(b) < 8 {
		return nil, ErrMalformed
	}
	st.id, b = binary.BigEndian.Uint64(b), b[8:]
	var n uint64
	b, err := TakeUvarints(b, &st.low, &st.used, &n)
	if err != nil || n > uint64(len(b)) {
		return nil, ErrMalformed
	}
	st.done = make([]appliedBatch, n)
	for i := range st.done {
		d := &st.done[i]
		b, err = TakeUvarints(b, &d.seq, &d.At.Index, &d.At.Term)
		if err != nil || d.seq < st.low || i > 0 && d.seq <= st.done[i-1].seq {
			return nil, ErrMalformed
		}
		if d.Results, b, err = takeList(b); err != nil {
			return nil, err
		}
	}
	return b, nil
}
