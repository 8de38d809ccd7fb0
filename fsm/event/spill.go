package event

import (
	"encoding/binary"
	"errors"
	"os"

	"github.com/cespare/xxhash/v2"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/durable"
)

// minSpillBytes is the minimum capacity of a spillFile, however little history the log retains.
const minSpillBytes = 32 << 20

// spillFile is a circular file for the previous values that do not fit in memory. It is created on demand
// and unlinked at once, so it does not outlast the process. Its methods must not be called concurrently,
// but extent.read is safe to call at any time.
//
// Each value is stored as a uvarint (oldUnknown, oldAbsent, or oldFound plus the length) followed by its
// JSON.
type spillFile struct {
	dir      string
	capacity int64

	file    *os.File // nil while nothing is spilled
	written int64    // the position of the next group, counted without wrapping around
}

// extent is the location of a valueGroup in a spillFile.
type extent struct {
	file    *os.File
	at      int64 // the byte position in the file
	written int64 // the byte position that the group would have if the file never wrapped around
	size    int
	sum     uint64
}

// write appends the values of one group. If the file is full, it overwrites the oldest groups.
func (f *spillFile) write(values []record.Old) (extent, error) {
	if err := f.create(); err != nil {
		return extent{}, err
	}
	b := encodePrevious(values)
	size := int64(len(b))
	if room := f.capacity - f.written%f.capacity; size > room {
		f.written += room
	}
	e := extent{file: f.file, at: f.written % f.capacity, written: f.written, size: len(b), sum: xxhash.Sum64(b)}
	f.written += size
	_, err := f.file.WriteAt(b, e.at)
	return e, err
}

func (f *spillFile) create() error {
	if f.file != nil {
		return nil
	}
	// If a crash leaves the file behind, Open removes it.
	file, err := os.CreateTemp(f.dir, "events-*"+durable.Tmp)
	if err != nil {
		return err
	}
	if err := os.Remove(file.Name()); err != nil {
		return errors.Join(err, file.Close())
	}
	f.file = file
	return nil
}

// overwritten reports whether later writes have overwritten e.
func (f *spillFile) overwritten(e extent) bool { return e.written < f.written-f.capacity }

// remove frees the file, if there is one.
func (f *spillFile) remove() {
	if f.file != nil {
		_ = f.file.Close() // The content is no longer needed, so the error does not matter.
		f.file, f.written = nil, 0
	}
}

// read returns the values that are stored at e, or nil if they were overwritten or the file was removed.
func (e extent) read() []record.Old {
	b := make([]byte, e.size)
	if _, err := e.file.ReadAt(b, e.at); err != nil || xxhash.Sum64(b) != e.sum {
		return nil
	}
	return decodePrevious(b)
}

// In the spill file, each previous value begins with one of these codes.
const (
	oldUnknown = iota
	oldAbsent
	oldFound // The length of the JSON is added to this code.
)

func encodePrevious(values []record.Old) []byte {
	size := 0
	for _, old := range values {
		size += binary.MaxVarintLen32 + len(old.JSON)
	}
	b := make([]byte, 0, size)
	for _, old := range values {
		switch {
		case old.Found:
			b = binary.AppendUvarint(b, uint64(oldFound+len(old.JSON)))
			b = append(b, old.JSON...)
		case old.Known:
			b = append(b, oldAbsent)
		default:
			b = append(b, oldUnknown)
		}
	}
	return b
}

// decodePrevious parses the output of encodePrevious. The result shares the memory of b.
func decodePrevious(b []byte) (values []record.Old) {
	for len(b) > 0 {
		code, n := binary.Uvarint(b)
		old := record.Old{Known: code != oldUnknown, Found: code >= oldFound}
		b = b[n:]
		if old.Found {
			old.JSON, b = asString(b[:code-oldFound]), b[code-oldFound:]
		}
		values = append(values, old)
	}
	return values
}
