package event

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
)

// ringBytes is the highest memory limit of the ring if the events are also in files.
const ringBytes = 64 << 20

// Config holds the settings of a log. How many events are kept may differ between
// nodes; offsets and bytes never do.
type Config struct {
	Dir          string // "" = memory mode: only a ring of BufferSize events
	SegmentBytes int64  // size limit of a segment
	Retention    int    // number of segments to keep, including the active one
	Expendable   bool   // Shrink may remove segments early
	Ring         int    // number of newest events to keep in memory
	BufferSize   int    // events kept in memory mode
	Logger       *slog.Logger
	// Damaged is called for each damage that is found. It must not block. It may be
	// nil.
	Damaged func(error)
}

// Log is the ordered log of all changes.
//
// Append, Publish, Covers, Truncate, StartEpoch, Freeze, Stage and Staged.Commit must be
// called by the applying goroutine. All other methods are safe for concurrent use.
type Log struct {
	cfg      Config
	dir      *directory
	catalog  *catalog
	sealer   *sealer
	verified verifiedSet
	readers  *readers

	ringLimit, ringSize atomic.Int64  // in bytes; see SetCacheLimit
	saved               atomic.Uint64 // see Saved
	rotateEarly         atomic.Bool   // see Shrink

	// Used by the applying goroutine only.
	head    uint64 // newest appended offset
	chain   uint64
	pending []*Event // appended, not yet visible
	// skipped is the last appended event before pending, if the ring has no room for it; else 0.
	skipped, skippedChain uint64
	ring                  *ring
	active                activeSegment
	rotated               bool   // since the last Publish
	readByAll             uint64 // memory mode: every subscription has read the events up to this one

	cancel context.CancelFunc
	wg     sync.WaitGroup
}

// Open opens the log in cfg.Dir, or creates it, and truncates it after the last valid
// record.
func Open(cfg Config) (*Log, error) {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	cfg.Retention = max(cfg.Retention, 1)
	dir, err := newDirectory(cfg)
	if err != nil {
		return nil, err
	}
	c := newCatalog(cfg.Logger)
	l := &Log{cfg: cfg, dir: dir, catalog: c, sealer: newSealer(c, cfg.Logger)}
	l.ringLimit.Store(ringBytes)
	var segs []*segment
	var spill *spillFile
	if cfg.Dir == "" {
		l.ring = newBuffer(cfg.BufferSize, 0, 0)
	} else {
		if segs, err = l.openFiles(); err != nil {
			dir.close()
			return nil, errors.Join(fmt.Errorf("open event log: %w", err), l.active.close())
		}
		l.ring = newRing(cfg.Ring, ringBytes, l.head, l.chain)
		spill = &spillFile{dir: cfg.Dir, capacity: max(cfg.SegmentBytes*int64(cfg.Retention), minSpillBytes)}
	}
	c.replace(segs, l.head, l.chain, l.ring)

	ctx, cancel := context.WithCancel(context.Background())
	l.cancel = cancel
	l.readers = newReaders(c.current, dir, newOldLog(spill, cfg.Logger), ctx.Done())
	l.wg.Go(func() { l.readers.changed.run(ctx) })
	l.wg.Go(func() { l.readers.dispatcher.run(ctx) })
	if cfg.Dir != "" {
		l.wg.Go(func() { l.readers.olds.run(ctx) })
		l.wg.Go(func() { l.sealer.run(ctx) })
		l.sealer.wake()
	}
	return l, nil
}

// openFiles recovers the segments. The last one becomes the active segment; if it is sealed,
// a new one after it.
func (l *Log) openFiles() (segs []*segment, err error) {
	if segs, l.active.number, err = l.dir.recover(l.cfg.Retention); err != nil {
		return nil, err
	}
	if len(segs) > 0 {
		last := segs[len(segs)-1]
		l.head, l.chain = last.last, last.end
		if !last.sealed {
			return segs, l.active.resume(l.dir, last)
		}
	}
	if err := l.active.start(l.dir, l.head+1, l.chain); err != nil {
		return nil, err
	}
	return append(segs, new(l.active.written())), nil
}

// SetCacheLimit limits the memory of events that are also in files, from the next Publish on.
func (l *Log) SetCacheLimit(bytes int64) { l.ringLimit.Store(min(max(bytes, 1), ringBytes)) }

// CacheBytes returns the approximate memory of those events, including their rendered form and
// the old values that subscriptions may need.
func (l *Log) CacheBytes() int64 { return l.ringSize.Load() + l.readers.olds.memory() }

// Close ends all cursors with ErrClosed. It must not run concurrently with methods of
// the applying goroutine.
func (l *Log) Close() error {
	l.catalog.close()
	l.cancel()
	l.wg.Wait()
	l.catalog.emptyTrash() // otherwise the next Open would load the removed segments
	l.dir.close()
	return errors.Join(l.flush(), l.active.close())
}

// Head returns the newest visible offset; 0 = there is none.
func (l *Log) Head() uint64 { return l.catalog.current().head }

// Oldest returns the oldest retained offset; Head()+1 = there is none.
func (l *Log) Oldest() uint64 { return l.catalog.current().oldest() }

// Chain returns the hash chain over all events up to Head. If two logs have the same
// chain, they have had the same bytes since offset 1.
func (l *Log) Chain() uint64 { return l.catalog.current().chain }

// Stats are statistics of the log. The last three are counted since Open.
type Stats struct {
	Head, Oldest uint64
	Segments     int
	Bytes        int64 // of all segment files
	SealedBytes  int64 // of the full ones
	Corrupt      uint64
	RingEvents   uint64 // delivered from memory
	FileEvents   uint64 // delivered from segment files
}

// Stats returns statistics of the log.
func (l *Log) Stats() Stats {
	v := l.catalog.current()
	s := Stats{
		Head: v.head, Oldest: v.oldest(), Segments: len(v.segs),
		Corrupt: l.dir.damages.Load(), RingEvents: l.readers.fromRing.Load(), FileEvents: l.readers.fromFiles.Load(),
	}
	for _, seg := range v.segs {
		s.Bytes += seg.size
		if seg.sealed {
			s.SealedBytes += seg.size
		}
	}
	return s
}

// Saved returns the offset of the newest event that is in a snapshot.
func (l *Log) Saved() uint64 { return l.saved.Load() }

// Shrink removes the oldest segments, of about this many bytes in total, because the
// disk is nearly full. It keeps the event at Saved, those after it, and the active
// segment. That one will be rotated early, so that the next call can remove more. Space
// that a snapshot shares is only freed with the snapshot.
func (l *Log) Shrink(bytes int64) (dropped int) {
	if l.cfg.Dir == "" {
		return 0
	}
	l.readers.olds.shrink(l.cfg.SegmentBytes)
	if !l.cfg.Expendable {
		return 0
	}
	l.rotateEarly.Store(true)
	saved := l.Saved()
	resume := l.sealer.pause()
	defer resume()
	dropped = l.catalog.dropOldest(bytes, saved)
	l.catalog.emptyTrash()
	return dropped
}
