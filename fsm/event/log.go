package event

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

// ringBytes is the default and maximum memory limit of the ring buffer that caches the newest events. It
// applies only to a log that also stores its events in files.
const ringBytes = 64 << 20

// Config holds the settings of a log. The number of retained events may differ between nodes, but the
// offsets and the encoding of the events never do.
type Config struct {
	// Dir is the directory of the segment files. If it is empty, the log runs in memory mode, and keeps
	// only a ring of BufferSize events.
	Dir          string
	SegmentBytes int64 // size limit of a segment
	Retention    int   // number of segments to keep, including the active one
	Expendable   bool  // whether Shrink may remove segments that are within Retention
	Ring         int   // number of newest events to keep in memory
	BufferSize   int   // number of events to keep in memory mode
	Logger       *slog.Logger
	// Damaged, if not nil, is called whenever a segment file is found to be corrupt or missing. It must not
	// block.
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

	ringLimit, ringSize atomic.Int64  // the ring's memory limit and memory use in bytes; see SetCacheLimit
	saved               atomic.Uint64 // the offset of the newest event that is in a snapshot
	rotateEarly         atomic.Bool   // whether Shrink has asked for an early rotation of the active segment

	// The following fields are used only by the applying goroutine.
	head    uint64 // newest appended offset
	chain   uint64
	pending []*Event // events that were appended but not yet published
	// If more events are appended at once than the ring can hold, the oldest of them bypass the ring.
	// skipped is then the offset of the last such event, and skippedChain is the hash chain after it.
	// Otherwise skipped is zero.
	skipped, skippedChain uint64
	ring                  *ring
	active                activeSegment
	rotated               bool   // whether a new segment was started since the last Publish
	readByAll             uint64 // the offset up to which every subscription has read, in memory mode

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
	blocks := newBlockCache(dir.dec, l.blockLimit)
	l.readers = newReaders(c.current, dir, blocks, newPreviousValues(spill, cfg.Logger), ctx.Done())
	l.wg.Go(func() { l.readers.changed.run(ctx) })
	l.wg.Go(func() { l.readers.dispatcher.run(ctx) })
	if cfg.Dir != "" {
		l.wg.Go(func() { l.readers.previous.run(ctx) })
		l.wg.Go(func() { l.sealer.run(ctx) })
		l.sealer.wake()
	}
	return l, nil
}

// openFiles recovers the segments and makes the last segment the active segment. If the last segment is
// sealed, it starts a new active segment instead.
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

// SetCacheLimit limits the memory of the newest events, from the next Publish on, and of the blocks that were
// read from files; see Log.blockLimit. It also evicts the blocks that nobody has read for a while, so it should
// be called regularly. It has no effect in memory mode.
func (l *Log) SetCacheLimit(bytes int64) {
	l.ringLimit.Store(min(max(bytes, 1), ringBytes))
	l.readers.blocks.trim(time.Now().Add(-cacheExpiry))
}

// blockLimit returns the memory limit of the cached blocks. They get the part of the limit that the ring does not
// use, but at least half of it. The ring does not shrink in their favor, because its events have their previous
// values.
func (l *Log) blockLimit() int64 {
	limit := l.ringLimit.Load()
	return max(limit-l.ringSize.Load(), limit/2)
}

// CacheBytes returns the approximate memory use of the cached events, including their rendered form and the
// previous values that subscriptions may need.
func (l *Log) CacheBytes() int64 {
	return l.ringSize.Load() + l.readers.blocks.bytes.Load() + l.readers.previous.memory()
}

// Close ends all cursors with ErrClosed. It must not run concurrently with methods of
// the applying goroutine.
func (l *Log) Close() error {
	l.catalog.close()
	l.cancel()
	l.wg.Wait()
	l.catalog.emptyTrash() // Otherwise the next Open would load the removed segments.
	l.dir.close()
	return errors.Join(l.flush(), l.active.close())
}

// Head returns the newest visible offset, or 0 if no event was ever published.
func (l *Log) Head() uint64 { return l.catalog.current().head }

// Oldest returns the oldest retained offset, or Head()+1 if the log is empty.
func (l *Log) Oldest() uint64 { return l.catalog.current().oldest() }

// Chain returns the hash chain over all events up to Head. If two logs have the same
// chain, they have had the same bytes since offset 1.
func (l *Log) Chain() uint64 { return l.catalog.current().chain }

// Stats holds statistics of the log. Corrupt, RingEvents and FileEvents are counted since Open.
type Stats struct {
	Head, Oldest uint64
	Segments     int
	Bytes        int64 // the total size of all segment files
	SealedBytes  int64 // the total size of the sealed segment files
	Corrupt      uint64
	RingEvents   uint64 // the number of events delivered from memory
	FileEvents   uint64 // the number of events delivered from segment files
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

// Shrink frees about the given number of bytes by removing the oldest segments, and returns the number of
// removed segments. It is called when the disk is nearly full.
//
// Shrink never removes the active segment, or events at or after the offset l.Saved(). It does request an
// early switch to a new active segment, so that a later call can remove the current one. A file that is
// shared with a snapshot takes up space until the snapshot is deleted.
func (l *Log) Shrink(bytes int64) (dropped int) {
	if l.cfg.Dir == "" {
		return 0
	}
	l.readers.previous.shrink(l.cfg.SegmentBytes)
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
