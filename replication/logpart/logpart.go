// Package logpart implements the format in which a continuous backup stores the log.
package logpart

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/hashicorp/raft"
)

// Part is a range of committed entries. Its bytes are the same whichever member they come from.
type Part struct {
	First, Last uint64 // the indexes of the first and the last entry
	// Data begins with the checksum of entry First-1, or 0 if that entry was no longer in the log. The
	// entries follow, each encoded as its term, its type, the length of its data, and the data.
	Data []byte
}

const headerLen = 4 // the size of the checksum at the beginning of Part.Data

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

var (
	// ErrTrimmed is returned if entries are no longer in the log.
	ErrTrimmed = errors.New("the log begins later")
	// ErrMalformed is returned for a Part that is not validly encoded.
	ErrMalformed = errors.New("the log is damaged")
)

// Read returns the entries of log from index after+1 up to index last, or nil if that range is empty. It
// stops early once the result has reached limit bytes, but always includes at least one entry.
func Read(log raft.LogStore, after, last uint64, limit int) (*Part, error) {
	if after >= last {
		return nil, nil
	}
	part := &Part{First: after + 1, Last: after, Data: make([]byte, headerLen)}
	var l raft.Log
	switch err := log.GetLog(after, &l); {
	case err == nil:
		binary.LittleEndian.PutUint32(part.Data, checksum(appendEntry(nil, &l)))
	case !errors.Is(err, raft.ErrLogNotFound):
		return nil, err
	}
	for part.Last == after || part.Last < last && len(part.Data) < limit {
		if err := log.GetLog(part.Last+1, &l); errors.Is(err, raft.ErrLogNotFound) {
			return nil, fmt.Errorf("%w than entry %d", ErrTrimmed, part.Last+1)
		} else if err != nil {
			return nil, err
		}
		part.Data = appendEntry(part.Data, &l)
		part.Last++
	}
	return part, nil
}

// Join merges the Data of two consecutive parts into the Data of a single part.
func Join(data, next []byte) []byte { return slices.Concat(data, next[headerLen:]) }

// Walk calls visit with each entry, its checksum, and the checksum of the previous entry, which is 0 if
// unknown. It stops at the first error.
func (p *Part) Walk(visit func(l *raft.Log, sum, previous uint32) error) error {
	if len(p.Data) < headerLen {
		return ErrMalformed
	}
	previous, data := binary.LittleEndian.Uint32(p.Data), p.Data[headerLen:]
	for index := p.First; index <= p.Last; index++ {
		l := raft.Log{Index: index}
		size, err := cutEntry(data, &l)
		if err != nil {
			return err
		}
		sum := checksum(data[:size])
		if err := visit(&l, sum, previous); err != nil {
			return err
		}
		previous, data = sum, data[size:]
	}
	if len(data) > 0 {
		return ErrMalformed
	}
	return nil
}

func appendEntry(dst []byte, l *raft.Log) []byte {
	dst = binary.AppendUvarint(dst, l.Term)
	dst = append(dst, byte(l.Type))
	dst = binary.AppendUvarint(dst, uint64(len(l.Data)))
	return append(dst, l.Data...)
}

// cutEntry decodes the first entry of b into l, and returns its encoded size. l.Data does not alias b.
func cutEntry(b []byte, l *raft.Log) (size int, err error) {
	term, n := binary.Uvarint(b)
	if n <= 0 || n >= len(b) {
		return 0, ErrMalformed
	}
	kind := b[n]
	n++
	length, m := binary.Uvarint(b[n:])
	if m <= 0 || length > uint64(len(b)-n-m) {
		return 0, ErrMalformed
	}
	n += m
	l.Term, l.Type, l.Data = term, raft.LogType(kind), bytes.Clone(b[n:n+int(length)])
	return n + int(length), nil
}

// checksum returns the checksum of an encoded entry. The result is never 0, because 0 stands for an unknown
// checksum.
func checksum(entry []byte) uint32 { return max(1, crc32.Checksum(entry, castagnoli)) }
