package storage

import (
	"encoding/binary"
	"os"
	"path/filepath"

	"github.com/cespare/xxhash/v2"
)

// Applied is a file that holds the position of the last applied entry, which is therefore known to be committed.
// The file is never synced. Its content survives a crash of the process, but after a power failure the file may
// hold an older position or no position.
type Applied struct {
	file        *os.File // nil if the storage is in memory
	index, term uint64
}

func openApplied(dir string) (*Applied, error) {
	f, err := os.OpenFile(filepath.Join(dir, "applied"), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	a := &Applied{file: f}
	var b [24]byte
	if _, err := f.ReadAt(b[:], 0); err == nil && xxhash.Sum64(b[:16]) == binary.LittleEndian.Uint64(b[16:]) {
		a.index, a.term = binary.LittleEndian.Uint64(b[:]), binary.LittleEndian.Uint64(b[8:])
	}
	return a, nil
}

// Position returns the last stored position, or zero.
func (a *Applied) Position() (index, term uint64) { return a.index, a.term }

// Note stores index and term as the position of the last applied entry, unless a later position is already stored.
// It must be called from one goroutine.
func (a *Applied) Note(index, term uint64) {
	if a.file == nil || index <= a.index {
		return
	}
	a.index, a.term = index, term
	var b [24]byte
	binary.LittleEndian.PutUint64(b[:], index)
	binary.LittleEndian.PutUint64(b[8:], term)
	binary.LittleEndian.PutUint64(b[16:], xxhash.Sum64(b[:16]))
	_, _ = a.file.WriteAt(b[:], 0) // A failed write is harmless, because an older position is still correct.
}
