package event

import (
	"encoding/binary"
	"errors"
	"os"

	"github.com/cespare/xxhash/v2"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/durable"
)

// minSpillBytes is the least capacity of a spillFile, however little history is kept.
const minSpillBytes = 32 << 20

// spillFile is a circular file for the runs of an oldLog. It exists only while it is needed, and has no
// name, so nothing of it outlasts the process. It must not be used concurrently; its extents may.
//
//	run: per event a uvarint (0 = unknown, 1 = no item, else 2 + length) and the JSON
type spillFile struct {
	dir      string
	capacity int64

	file    *os.File // nil = there is none
	written int64    // position of the next run, counted without wrapping around
}

// extent is the place of a run in a spillFile.
type extent struct {
	file    *os.File
	at      int64 // in file
	written int64 // spillFile.written before it
	size    int
	sum     uint64
}

// write adds a run, and overwrites the oldest ones if the file is full.
func (f *spillFile) write(olds []record.Old) (extent, error) {
	if err := f.create(); err != nil {
		return extent{}, err
	}
	b := encodeOlds(olds)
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
	file, err := os.CreateTemp(f.dir, "events-*"+durable.Tmp) // if a crash leaves it, Open removes it
	if err != nil {
		return err
	}
	if err := os.Remove(file.Name()); err != nil {
		return errors.Join(err, file.Close())
	}
	f.file = file
	return nil
}

// overwritten reports whether later runs have taken the place of e.
func (f *spillFile) overwritten(e extent) bool { return e.written < f.written-f.capacity }

// remove frees the file, if there is one.
func (f *spillFile) remove() {
	if f.file != nil {
		_ = f.file.Close() // nothing in it is needed
		f.file, f.written = nil, 0
	}
}

// read returns the run, or nil if it was overwritten or removed meanwhile.
func (e extent) read() []record.Old {
	b := make([]byte, e.size)
	if _, err := e.file.ReadAt(b, e.at); err != nil || xxhash.Sum64(b) != e.sum {
		return nil
	}
	return decodeOlds(b)
}

// The codes before the JSON of an old version.
const (
	oldUnknown = iota
	oldAbsent
	oldFound // plus the length of the JSON
)

func encodeOlds(olds []record.Old) []byte {
	size := 0
	for _, old := range olds {
		size += binary.MaxVarintLen32 + len(old.JSON)
	}
	b := make([]byte, 0, size)
	for _, old := range olds {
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

// decodeOlds parses what encodeOlds has returned. The result shares the memory of b.
func decodeOlds(b []byte) (olds []record.Old) {
	for len(b) > 0 {
		code, n := binary.Uvarint(b)
		old := record.Old{Known: code != oldUnknown, Found: code >= oldFound}
		b = b[n:]
		if old.Found {
			old.JSON, b = asString(b[:code-oldFound]), b[code-oldFound:]
		}
		olds = append(olds, old)
	}
	return olds
}
