package storage

import (
	"os"
	"path/filepath"
)

// haltFile is the name of the file that marks a halted node.
const haltFile = "HALTED"

// Halt records that the data of a node differs from the data of the other members. Once a Halt is stored, the Store
// no longer removes any snapshots.
type Halt struct {
	Offset uint64 `json:"offset"` // the state machine's offset at which the difference was found
	Reason string `json:"reason"`
	// Index is the index of the last entry that the node has applied. Zero means that the node may still be
	// applying entries. A snapshot with a higher index has come from a leader, and is ignored.
	Index uint64 `json:"index,omitempty"`
}

// Halt returns the stored Halt, or nil. The caller must not change it.
func (s *Store) Halt() *Halt {
	if s.disk == nil {
		return nil
	}
	return s.disk.halt.Load()
}

// SetHalt writes h to disk durably. Even if the write fails, h takes effect until the process exits. SetHalt must
// not be called on an in-memory Store.
func (s *Store) SetHalt(h Halt) error {
	s.disk.halt.Store(&h)
	return smallFile(filepath.Join(s.cfg.Dir, haltFile)).write(h)
}

// HasHalt reports whether the storage in dir has a Halt, without reading it.
func HasHalt(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, haltFile))
	return err == nil
}

func (s *Store) loadHalt() error {
	var h Halt
	exists, err := smallFile(filepath.Join(s.cfg.Dir, haltFile)).read(&h)
	if exists {
		s.disk.halt.Store(&h)
	}
	return err
}

// afterHalt reports whether the node has halted and snapshot n has a higher index than the last entry that the node
// applied.
func (s *Snapshots) afterHalt(n snapshotName) bool {
	h := s.halt.Load()
	return h != nil && h.Index > 0 && n.index > h.Index
}
