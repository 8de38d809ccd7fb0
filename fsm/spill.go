package fsm

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/kissvdb/kissvdb/fsm/spill"
)

var errSpilled = errors.New("fsm: stores with Config.Spill cannot be frozen")

// createSpill creates the file in dir that holds the keys when Config.Spill is set.
func createSpill(dir string) (*spill.File, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	return spill.Create(filepath.Join(dir, "keys.db"))
}

// SpillError returns the first error of the spill file (see Config.Spill). After such an error, keys may be
// missing from View.State.
func (f *FSM) SpillError() error { return f.spill.Err() }
