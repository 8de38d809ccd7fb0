package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"syscall"

	"github.com/cespare/xxhash/v2"
	"github.com/hashicorp/raft"
)

// ErrDamaged is wrapped by every error about files whose bytes are not what
// was written to them.
var ErrDamaged = errors.New("damaged")

const sumBytes = 8

var errSum = fmt.Errorf("%w: the checksum is wrong", ErrDamaged)

// withChecksums returns copies of logs that each have a checksum in the Extensions field. The checksums of raft-wal
// are not enough, because raft-wal verifies them only when it opens the log, and only for the end of the log.
func withChecksums(logs []*raft.Log) []*raft.Log {
	copies, refs := make([]raft.Log, len(logs)), make([]*raft.Log, len(logs))
	for i, l := range logs {
		copies[i] = *l
		copies[i].Extensions = binary.LittleEndian.AppendUint64(nil, entrySum(l))
		refs[i] = &copies[i]
	}
	return refs
}

// verifyChecksum verifies the checksum that withChecksums has stored in l.Extensions, and then clears that field.
func verifyChecksum(l *raft.Log) error {
	if len(l.Extensions) != sumBytes || binary.LittleEndian.Uint64(l.Extensions) != entrySum(l) {
		return errSum
	}
	l.Extensions = nil
	return nil
}

func entrySum(l *raft.Log) uint64 {
	var head [17]byte
	binary.LittleEndian.PutUint64(head[:], l.Index)
	binary.LittleEndian.PutUint64(head[8:], l.Term)
	head[16] = byte(l.Type)
	var d xxhash.Digest
	d.Reset()
	_, _ = d.Write(head[:])
	_, _ = d.Write(l.Data)
	return d.Sum64()
}

// placeholder returns the entry that raft is given when the entry at index cannot be read. Returning an error
// instead would make raft panic. The state machine refuses to apply a placeholder, and the transport does not send
// it.
func placeholder(index uint64) raft.Log { return raft.Log{Index: index, Type: raft.LogCommand} }

// IsPlaceholder reports whether l is a placeholder for a damaged entry.
func IsPlaceholder(l *raft.Log) bool { return l.Type == raft.LogCommand && len(l.Data) == 0 }

// asDamage wraps an error in ErrDamaged, unless it is a system error such as EACCES.
func asDamage(what string, err error) error {
	var errno syscall.Errno
	system := errors.As(err, &errno) && errno != syscall.ENOENT
	if system || errors.Is(err, ErrDamaged) {
		return fmt.Errorf("%s: %w", what, err)
	}
	return fmt.Errorf("%w: %s: %w", ErrDamaged, what, err)
}

// Extent returns the index of the newest snapshot, and the index at which the data of a store that was just opened
// ends. The data ends with the log, or with the snapshot if that is newer.
func (s *Store) Extent() (snapshot, end uint64, err error) {
	snapshots, err := s.Snapshots.List()
	if err != nil {
		return 0, 0, err
	}
	if len(snapshots) > 0 {
		snapshot = snapshots[0].Index
	}
	return snapshot, max(s.Log.lastAtOpen, snapshot), nil
}

// PrepareReplay checks the entries that raft will replay, because raft panics if one is missing. stored is the last
// index that the log is known to have reached. An obsolete log is dropped only after the comparison with stored,
// because a damaged log can look obsolete, and must be kept.
func (s *Store) PrepareReplay(stored uint64) error {
	newest, end, err := s.Extent()
	if err != nil {
		return err
	}
	if end < stored {
		return fmt.Errorf("%w: the log ends at entry %d, but had reached entry %d", ErrDamaged, end, stored)
	}
	if err := s.DropObsoleteLog(); err != nil {
		return err
	}
	first, err := s.Log.FirstIndex()
	if err != nil {
		return err
	}
	last := s.Log.Last()
	if first > last && last > 0 {
		return fmt.Errorf("%w: the log begins at entry %d and ends at %d", ErrDamaged, first, last)
	}
	if first > newest+1 {
		return fmt.Errorf("%w: the log begins at entry %d, the newest snapshot is of %d", ErrDamaged, first, newest)
	}
	for i := max(first, newest+1); i <= last; i++ { // Older entries are checked when they are read.
		var l raft.Log
		if err := s.Log.read(i, &l); err != nil {
			return fmt.Errorf("%w: entry %d of the log: %w", ErrDamaged, i, err)
		}
	}
	return nil
}
