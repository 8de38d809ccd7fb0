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

// How much of the log is kept. Entries before a snapshot are still needed by members that are
// behind, and by the older snapshot if the newest is damaged:
//
//   - entries after the older snapshot, and those that are not in the continuous backup yet,
//     are kept, up to the limit;
//   - older ones are kept while the log is small;
//   - entries after a snapshot that is being sent to a member are always kept, or the
//     member would need another snapshot afterwards.

// SmallLogBytes is the size up to which a log counts as small.
const SmallLogBytes = 512 << 20

// segmentCatalog is the types.MetaStore of raft-wal: the list of segments.
type segmentCatalog struct {
	dir     string
	limit   uint32 // of a segment's size
	file    smallFile
	state   atomic.Pointer[types.PersistentState]
	changed task.Signal // segments were added or removed
}

func newSegmentCatalog(segmentBytes uint64) *segmentCatalog {
	c := &segmentCatalog{limit: uint32(segmentBytes), changed: task.NewSignal()}
	c.state.Store(&types.PersistentState{})
	return c
}

// Load implements types.MetaStore. A segment that was created with a larger size limit
// gets the current one.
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

// finishRotation creates the next segment if a crash came after the last one was filled. raft-wal
// (0.4.2) would neither append to that one nor create another.
func (c *segmentCatalog) finishRotation(dir string, files types.SegmentFiler) error {
	state, err := c.Load(dir)
	n := len(state.Segments)
	if err != nil || n == 0 || !state.Segments[n-1].SealTime.IsZero() {
		return err
	}
	tail := &state.Segments[n-1]
	segment, err := files.RecoverTail(*tail)
	if err != nil {
		return nil //nolint:nilerr // it does not exist yet, or raft-wal finds the damage too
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
		return uint64(s.SizeLimit) // it does not exist yet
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

// excess returns up to which entry to delete, so that the log has at most that many bytes. It
// keeps segments with entries after limit. 0 = delete nothing.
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

// SnapshotIndexes returns the last entries of the newest and of the older snapshot; 0 = there
// is none, or the log does not belong to the newest one (obsoletelog.go).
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

// CompactLog deletes old entries so that the log has at most logBytes. needed is the first
// entry that must be kept; wanted is the first one that is kept if logBytes allows it. The last
// entry of the newest snapshot stays: once there is a later snapshot, raft reads from it the term
// with which a follower continues after installing this one.
func (s *Store) CompactLog(logBytes, needed, wanted uint64) error {
	small := SmallLog(logBytes)
	room := 2 * segmentBytes(logBytes) // for the next segment, and for what is written in the meantime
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

// SmallLog returns the size up to which a log with this size limit counts as small.
func SmallLog(logBytes uint64) uint64 { return min(logBytes, SmallLogBytes) }

// segmentBytes returns the size of the log's files, which are deleted as a whole.
func segmentBytes(logBytes uint64) uint64 { return max(SmallLog(logBytes)/8, logBytes/256) }

// LogBytes returns the size of the log on disk; 0 in memory.
func (s *Store) LogBytes() uint64 { return s.segments.bytes() }

// SegmentsChanged receives when segments were added or removed.
func (s *Store) SegmentsChanged() <-chan struct{} { return s.segments.changed }
