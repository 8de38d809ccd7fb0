package storage

import (
	"errors"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"github.com/kissvdb/kissvdb/internal/task"
)

// Compaction does not delete every entry that the newest snapshot covers. Lagging members still need such entries,
// and so does this node if the newest snapshot is damaged and it must fall back to the older snapshot. The rules
// are:
//
//   - entries after the older snapshot, and entries that are not in the continuous backup yet,
//     are kept, up to the log's size limit;
//   - older entries are kept while the log is smaller than SmallLogBytes;
//   - entries after a snapshot that is being sent to a member are always kept, or the
//     member would need another snapshot afterwards.

// SmallLogBytes is the log size up to which entries are kept even if no snapshot or backup needs them.
const SmallLogBytes = 512 << 20

// segmentCatalog is the types.MetaStore of raft-wal: the list of segments.
type segmentCatalog struct {
	dir     string
	limit   uint32 // the maximum size of a segment in bytes
	file    smallFile
	state   atomic.Pointer[types.PersistentState]
	changed task.Signal // notified when segments are added or removed
}

func newSegmentCatalog(segmentBytes uint64) *segmentCatalog {
	c := &segmentCatalog{limit: uint32(segmentBytes), changed: task.NewSignal()}
	c.state.Store(&types.PersistentState{})
	return c
}

// Load implements types.MetaStore. If the unsealed segment was created with a larger size limit, Load
// lowers that limit to c.limit.
func (c *segmentCatalog) Load(dir string) (state types.PersistentState, err error) {
	c.dir, c.file = dir, smallFile(filepath.Join(dir, "segments"))
	_, err = c.file.read(&state)
	for i := range state.Segments {
		if s := &state.Segments[i]; s.SealTime.IsZero() {
			s.SizeLimit = min(s.SizeLimit, c.limit)
		}
	}
	c.state.Store(&state)
	return state, err
}

// finishRotation seals the last segment and adds a new segment if the process crashed right after filling
// the last segment. raft-wal 0.4.2 would neither append to the full segment nor create another.
func (c *segmentCatalog) finishRotation(dir string, files types.SegmentFiler) error {
	state, err := c.Load(dir)
	n := len(state.Segments)
	if err != nil || n == 0 || !state.Segments[n-1].SealTime.IsZero() {
		return err
	}
	tail := &state.Segments[n-1]
	segment, err := files.RecoverTail(*tail)
	if err != nil {
		return nil //nolint:nilerr // The segment does not exist yet, or raft-wal will report the damage.
	}
	full, indexStart, err := segment.Sealed()
	last := segment.LastIndex()
	if err = errors.Join(err, segment.Close()); err != nil || !full {
		return err
	}
	tail.SealTime, tail.MaxIndex, tail.IndexStart = time.Now(), last, indexStart
	state.Segments = append(state.Segments, types.SegmentInfo{
		ID: state.NextSegmentID, BaseIndex: last + 1, MinIndex: last + 1,
		SizeLimit: c.limit, Codec: tail.Codec, CreateTime: time.Now(),
	})
	state.NextSegmentID++
	return c.CommitState(state)
}

// CommitState implements types.MetaStore.
func (c *segmentCatalog) CommitState(state types.PersistentState) error {
	c.state.Store(&state)
	c.changed.Notify()
	return c.file.write(state)
}

var errNoStable = errors.New("the log keeps no values beside its entries")

// GetStable implements types.MetaStore.
func (*segmentCatalog) GetStable([]byte) ([]byte, error) { return nil, errNoStable }

// SetStable implements types.MetaStore.
func (*segmentCatalog) SetStable(_, _ []byte) error { return errNoStable }

// Close implements types.MetaStore.
func (*segmentCatalog) Close() error { return nil }

// size returns the size of a segment on disk.
func (c *segmentCatalog) size(s types.SegmentInfo) uint64 {
	info, err := os.Stat(filepath.Join(c.dir, segment.FileName(s)))
	if err != nil {
		return uint64(s.SizeLimit) // The segment's file does not exist yet.
	}
	return uint64(info.Size())
}

// bytes returns the size of the log on disk.
func (c *segmentCatalog) bytes() (n uint64) {
	for _, s := range c.state.Load().Segments {
		n += c.size(s)
	}
	return n
}

// excess returns the last index to delete so that the log shrinks to the given number of bytes, or 0 if
// nothing is to be deleted. Segments that hold entries after index limit are kept.
func (c *segmentCatalog) excess(bytes, limit uint64) (last uint64) {
	have := c.bytes()
	for _, s := range c.state.Load().Segments {
		if have <= bytes || s.SealTime.IsZero() || s.MaxIndex > limit {
			break
		}
		have -= min(have, c.size(s))
		last = s.MaxIndex
	}
	return last
}

// SnapshotIndexes returns the last log indexes of the newest snapshot and of the snapshot before it. An
// index is 0 if there is no such snapshot. Both are 0 if the log does not contain the newest snapshot's
// last entry (see obsoletelog.go).
func (s *Store) SnapshotIndexes() (newest, older uint64, err error) {
	snapshots, err := s.Snapshots.List()
	if err != nil || len(snapshots) == 0 {
		return 0, 0, err
	}
	var l raft.Log
	err = s.Log.GetLog(snapshots[0].Index, &l)
	if errors.Is(err, raft.ErrLogNotFound) || err == nil && l.Term != snapshots[0].Term {
		return 0, 0, nil
	}
	if len(snapshots) >= retainSnapshots {
		older = snapshots[retainSnapshots-1].Index
	} else if s.disk != nil && s.disk.trimmedTo(snapshots[0].ID) {
		older = snapshots[0].Index
	}
	return snapshots[0].Index, older, err
}

// CompactLog deletes old entries so that the log takes at most logBytes. Entries at or after the index "needed" are
// always kept. Entries at or after the index "wanted" are kept if they fit within logBytes.
//
// The last entry of the newest snapshot is kept too. To send further entries to a follower that has installed this
// snapshot, raft needs the term of that last entry. Once a later snapshot exists, raft can find the term only in
// the log.
func (s *Store) CompactLog(logBytes, needed, wanted uint64) error {
	small := SmallLog(logBytes)
	room := growthRoom(logBytes)
	if s.segments.bytes() <= small-room || s.Halt() != nil {
		return nil
	}
	newest, older, err := s.SnapshotIndexes()
	if err != nil || newest == 0 {
		return err
	}
	last := s.segments.excess(small-room, min(older, newest-1, wanted-1))
	last = max(last, s.segments.excess(logBytes-room, newest-1))
	return s.Log.compact(min(last, needed-1))
}

// LogExcess returns how many bytes CompactLog would free if no entries had to be kept.
func (s *Store) LogExcess(logBytes uint64) int64 {
	return max(int64(s.segments.bytes())-int64(logBytes-growthRoom(logBytes)), 0)
}

// growthRoom returns the space that a compaction leaves below logBytes, for the next segment and for the entries that
// are written meanwhile.
func growthRoom(logBytes uint64) uint64 { return 2 * segmentBytes(logBytes) }

// SmallLog returns the log size in bytes below which compaction keeps even the entries that no snapshot or backup
// needs. logBytes is the configured size limit of the log.
func SmallLog(logBytes uint64) uint64 { return min(logBytes, SmallLogBytes) }

// segmentBytes returns the size of each segment file for a log that is limited to logBytes. Compaction frees disk
// space only by deleting entire segments.
func segmentBytes(logBytes uint64) uint64 { return max(SmallLog(logBytes)/8, logBytes/256) }

// LogBytes returns the size of the log on disk, or 0 if the log is in memory.
func (s *Store) LogBytes() uint64 { return s.segments.bytes() }

// SegmentsChanged returns a channel that is signaled when log segments are added or removed.
func (s *Store) SegmentsChanged() <-chan struct{} { return s.segments.changed }
