package storage

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/types"

	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/replication/failpoint"
)

// monotonicLog is a log store that allows no gaps between indexes. Raft empties such a store when it installs a
// snapshot, because the first entry after the snapshot may not directly follow the last stored entry; see
// Log.Installed.
type monotonicLog interface {
	raft.LogStore
	raft.MonotonicLogStore
}

// Log is the raft.LogStore. It ends the process after a failed write, because the entries may or may not be on disk.
type Log struct {
	monotonicLog
	recent  recent
	writing sync.Mutex // held while entries are stored or deleted
	// installed is the index of a snapshot that was just installed, if the log has entries after that index.
	// Otherwise it is 0. Raft tries to empty the log after it installs a snapshot, and this field makes DeleteRange
	// ignore that attempt; see Installed. The field is guarded by Log.writing.
	installed  uint64
	fatal      func(error)
	end        atomic.Uint64 // index of the last entry
	lastAtOpen uint64        // index of the last entry when the log was opened
	// BeforeTruncate is called with the new last index before entries at the end are
	// deleted; may be nil.
	BeforeTruncate func(last uint64) error
	stopped        atomic.Pointer[error] // the error that has stopped all writes, or nil
	Stored         task.Signal           // notified after entries were stored
	since          atomic.Int64          // when the pending write began, in Unix nanoseconds; 0 if no write is pending
	times          syncTimes
	failpoint      failpoint.Hook
}

// PendingWrite returns how long the current write has been running, or 0 if no write is in progress.
func (s *Log) PendingWrite() time.Duration {
	since := s.since.Load()
	if since == 0 {
		return 0
	}
	return time.Since(time.Unix(0, since))
}

func newLog(l monotonicLog, fatal func(error)) *Log {
	s := &Log{monotonicLog: l, fatal: fatal, Stored: task.NewSignal()}
	if last, err := l.LastIndex(); err == nil {
		s.end.Store(last)
		s.lastAtOpen = last
	}
	return s
}

// fail ends the process because of err. Nothing more is written.
func (s *Log) fail(err error) {
	s.stopped.CompareAndSwap(nil, &err)
	s.fatal(err)
}

// StoreLog implements raft.LogStore.
func (s *Log) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore.
func (s *Log) StoreLogs(logs []*raft.Log) error {
	began := time.Now()
	s.since.Store(began.UnixNano())
	defer s.since.Store(0)
	s.failpoint.Pass(failpoint.Point{Name: failpoint.BeforeAppend, Entries: logs})
	if err := s.append(logs, began); err != nil {
		return err
	}
	s.failpoint.Pass(failpoint.Point{Name: failpoint.AfterAppend, Entries: logs})
	return nil
}

// append stores and syncs entries whose write began at the given time.
func (s *Log) append(logs []*raft.Log, began time.Time) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	if err := s.stopped.Load(); err != nil {
		return *err
	}
	s.installed = 0
	logs = withChecksums(logs)
	if err := s.monotonicLog.StoreLogs(logs); err != nil {
		s.fail(fmt.Errorf("append to the log: %w", err))
		return err
	}
	s.recent.add(logs)
	s.times.add(began)
	if n := len(logs); n > 0 {
		s.end.Store(logs[n-1].Index)
	}
	s.Stored.Notify()
	return nil
}

// GetLog implements raft.LogStore. A damaged entry is a fatal error for the process. Raft then gets a
// placeholder entry, which is neither applied nor sent.
func (s *Log) GetLog(index uint64, log *raft.Log) error {
	s.failpoint.Pass(failpoint.Point{Name: failpoint.BeforeRead, Index: index})
	if s.recent.get(index, log) && verifyChecksum(log) == nil {
		return nil
	}
	err := s.read(index, log)
	if err == nil || errors.Is(err, raft.ErrLogNotFound) || errors.Is(err, types.ErrClosed) {
		return err
	}
	s.fail(asDamage(fmt.Sprintf("entry %d of the log", index), err))
	*log = placeholder(index)
	return nil
}

// read reads the entry at index from the disk and verifies it. The caller must not hold s.writing.
//
// raft-wal 0.4.2 can delete a segment that a slow reader still uses. A failed read is therefore repeated while
// nothing can be deleted, and only a second failure indicates damage.
func (s *Log) read(index uint64, log *raft.Log) error {
	err := s.readOnce(index, log)
	if err == nil || errors.Is(err, raft.ErrLogNotFound) {
		return err
	}
	s.writing.Lock()
	defer s.writing.Unlock()
	return s.readOnce(index, log)
}

// readOnce makes one attempt of read. It does not return deleted entries, which raft-wal 0.4.2 still finds in its
// active segment.
func (s *Log) readOnce(index uint64, log *raft.Log) (err error) {
	defer func() {
		if p := recover(); p != nil { // raft-wal can panic on damaged data, because it does not validate its input.
			err = fmt.Errorf("%w: %v", ErrDamaged, p)
		}
	}()
	first, err := s.monotonicLog.FirstIndex()
	if err != nil {
		return err
	}
	if index < first {
		return raft.ErrLogNotFound
	}
	if err := s.monotonicLog.GetLog(index, log); err != nil {
		return err
	}
	if log.Index != index {
		return fmt.Errorf("%w: the log returned entry %d instead of the requested one", ErrDamaged, log.Index)
	}
	return verifyChecksum(log)
}

// Compacted reports whether the log is empty or begins after the given index.
func (s *Log) Compacted(index uint64) bool {
	first, err := s.FirstIndex()
	return err == nil && (first == 0 || index < first)
}

// Installed is called after a snapshot from another member was installed at index. It deletes the entries up to
// index, which the snapshot replaces and which may never have been committed.
//
// Raft 1.7.3 empties the whole log next, but still believes that it has the entries after the snapshot, and
// could become the leader without them. If there are such entries, Installed therefore makes that
// DeleteRange call do nothing.
func (s *Log) Installed(index uint64) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	last := s.Last()
	if last > index {
		s.installed = index
	}
	if s.Compacted(index) {
		return nil
	}
	return s.deleteRange(1, min(index, last))
}

// compact deletes the entries up to index last. It always keeps the newest entry, which raft needs for the
// consistency check of the next append.
func (s *Log) compact(last uint64) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	if last = min(last, max(s.Last(), 1)-1); last == 0 {
		return nil
	}
	return s.deleteRange(1, last)
}

// DeleteRange implements raft.LogStore.
func (s *Log) DeleteRange(first, last uint64) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	if s.installed > 0 && last > s.installed {
		s.installed = 0
		return nil
	}
	return s.deleteRange(first, last)
}

// deleteRange deletes the entries from first to last, inclusive. The caller must hold s.writing.
func (s *Log) deleteRange(first, last uint64) error {
	if err := s.stopped.Load(); err != nil {
		return *err
	}
	s.recent.remove(first, last)
	cut := last >= s.end.Load()
	if cut {
		s.end.Store(first - 1)
		if s.BeforeTruncate != nil {
			if err := s.BeforeTruncate(first - 1); err != nil {
				return err
			}
		}
	}
	if err := s.monotonicLog.DeleteRange(first, last); err != nil {
		s.fail(fmt.Errorf("truncate the log: %w", err))
		return err
	}
	if n, err := s.monotonicLog.LastIndex(); err == nil && cut {
		s.end.Store(n)
	}
	s.failpoint.Pass(failpoint.Point{Name: failpoint.AfterTruncate, Index: last})
	return nil
}

// Last returns the index of the last entry, without a lock.
func (s *Log) Last() uint64 { return s.end.Load() }
