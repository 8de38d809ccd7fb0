package machine

import (
	"errors"
	"sync"
	"sync/atomic"
)

// Raft restores a snapshot from the leader only after the entries that it has already passed to the Machine. Those
// entries are needless by then, but they may take minutes, or wait for disk space that only the restore would free.
// The Machine therefore gives up the entry that it is applying, and skips the others. From then on, only a restore or a
// restart makes it usable again.

// ErrSkipped is the fatal error for an entry that follows skipped entries. A restart applies those entries.
var ErrSkipped = errors.New("entries were skipped for a snapshot that could not be installed")

// Interruption lets a Machine end an Apply that waits. With the zero value, each Apply runs to its end.
type Interruption struct {
	// Begin makes Apply return Err instead of waiting, until end is called. It is called from any goroutine.
	Begin func() (end func())
	// Err is the error of an Apply after which the state machine is unusable until a Restore succeeds.
	Err error
}

// supersession is the range of entries that a snapshot is about to replace. It is safe for concurrent use.
type supersession struct {
	last atomic.Uint64 // the last entry of the snapshot, or 0

	mu  sync.Mutex // serializes the changes of last, and guards end
	end func()     // ends the Interruption; nil if there is none
}

// covers reports whether the entry at index is superseded.
func (s *supersession) covers(index uint64) bool { return index <= s.last.Load() }

// Supersede announces that a snapshot which ends at index is about to be restored. Until Reinstate is called, the
// Machine applies no entry up to that index. Supersede does not block, and may be called from any goroutine.
func (m *Machine) Supersede(index uint64) {
	s := &m.superseded
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last.Store(index)
	if s.end == nil && m.cfg.Interruption.Begin != nil {
		s.end = m.cfg.Interruption.Begin()
	}
}

// Reinstate ends the effect of Supersede, whether or not the snapshot was restored. If it was not, and an entry has
// been skipped, the next entry fails with ErrSkipped. Reinstate may be called from any goroutine.
func (m *Machine) Reinstate() {
	s := &m.superseded
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last.Store(0)
	if s.end != nil {
		s.end()
		s.end = nil
	}
}

// wasGivenUp reports whether err means that the state machine has given up the entry at index for a snapshot.
func (m *Machine) wasGivenUp(index uint64, err error) bool {
	return err != nil && errors.Is(err, m.cfg.Interruption.Err) && m.superseded.covers(index)
}
