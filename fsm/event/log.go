package event

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/klauspost/compress/zstd"
)

const (
	// ringBytes is the highest memory limit of the ring if the events are also in files.
	ringBytes = 64 << 20
	// maxReplays is how many cursors may read files at once. This limits open files,
	// memory and load when many clients reconnect.
	maxReplays = 8
)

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
// Append, Publish, Truncate, Freeze, Stage and Staged.Commit must be called by the
// applying goroutine. All other methods are safe for concurrent use.
type Log struct {
	cfg     Config
	log     *slog.Logger
	enc     *zstd.Encoder
	dec     *zstd.Decoder
	changed *signal
	selects *dispatcher
	replays chan struct{}
	counts  counters

	view  atomic.Pointer[view]
	epoch atomic.Uint64

	ringLimit, ringSize atomic.Int64 // in bytes; see SetCacheLimit

	// Used by the applying goroutine only.
	head    uint64 // newest appended offset
	chain   uint64
	pending []*Event // appended, not yet visible
	ring    *ring
	number  uint64         // of the newest segment file
	active  *segmentWriter // nil in memory mode
	file    *os.File       // of active
	size    int64          // bytes of active, if it were not compressed
	failed  error          // of a write to it
	dropped []string       // files of removed segments that are still in the view
	rotated bool           // since the last Publish

	// files is locked while segment files are sealed or rewritten: by the background
	// for one job, by Truncate and by Commit. It is locked before mu.
	files sync.Mutex
	// filesWanted makes the background abandon its job.
	filesWanted atomic.Int32
	// closeEarly makes the active segment close before it is full, once.
	closeEarly atomic.Bool
	// saved is up to where the newest snapshot has the events.
	saved atomic.Uint64

	mu    sync.Mutex     // guards what follows, and replacing view
	segs  []*segment     // copied on write; the last one is what the file of active has
	pins  map[string]int // by path: how many Frozen need the file
	trash []string       // files to remove, once unpinned
	// intact is the compressed segments that were read whole and are right, unless Check has
	// found damage since. So a snapshot reads each only once.
	intact map[*segment]bool

	cancel context.CancelFunc
	work   chan struct{} // capacity 1: there may be something to seal or delete
	wg     sync.WaitGroup
}

// Open opens the log in cfg.Dir, or creates it, and truncates it after the last valid
// record.
func Open(cfg Config) (*Log, error) {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	l := &Log{
		cfg: cfg, log: cfg.Logger, changed: newSignal(),
		replays: make(chan struct{}, maxReplays),
		pins:    map[string]int{}, work: make(chan struct{}, 1),
	}
	l.selects = newDispatcher(l)
	l.ringLimit.Store(ringBytes)
	if err := l.openCodecs(); err != nil {
		return nil, err
	}
	if cfg.Dir != "" {
		if err := l.recover(); err != nil {
			return nil, errors.Join(fmt.Errorf("open event log: %w", err), l.closeFiles())
		}
	}
	l.ring = l.newRing()
	l.mu.Lock()
	l.show()
	l.mu.Unlock()

	ctx, cancel := context.WithCancel(context.Background())
	l.cancel = cancel
	l.wg.Go(func() { l.changed.run(ctx) })
	l.wg.Go(func() { l.selects.run(ctx) })
	if cfg.Dir != "" {
		l.wg.Go(func() { l.background(ctx) })
		l.wakeBackground()
	}
	return l, nil
}

func (l *Log) openCodecs() (err error) {
	l.enc, err = zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithAllLitEntropyCompression(true),
		zstd.WithEncoderConcurrency(1), zstd.WithEncoderCRC(false), zstd.WithWindowSize(blockSize))
	if err != nil {
		return err
	}
	l.dec, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(0), zstd.WithDecoderMaxMemory(maxBlock))
	return err
}

func (l *Log) newRing() *ring {
	if l.cfg.Dir == "" {
		return newRing(l.cfg.BufferSize, 0, l.head, l.chain)
	}
	return newRing(l.cfg.Ring, l.ringLimit.Load(), l.head, l.chain)
}

// SetCacheLimit limits the memory of events that are also in files, from the next Publish on.
func (l *Log) SetCacheLimit(bytes int64) { l.ringLimit.Store(min(max(bytes, 1), ringBytes)) }

// CacheBytes returns the approximate memory of those events, including their rendered form.
func (l *Log) CacheBytes() int64 { return l.ringSize.Load() }

// show updates the view to the state of the applying goroutine. It is called with mu
// held.
func (l *Log) show() {
	l.view.Store(&view{
		head: l.head, chain: l.chain, low: l.ring.low, segs: l.segs, ring: l.ring,
	})
}

// showSegments updates only the segments of the view. It is called with mu held, from
// any goroutine.
func (l *Log) showSegments() {
	v := *l.view.Load()
	v.segs = l.segs
	l.view.Store(&v)
}

// Close ends all cursors with ErrClosed. It must not run concurrently with methods of
// the applying goroutine.
func (l *Log) Close() error {
	l.mu.Lock()
	v := *l.view.Load()
	v.closed = true
	l.view.Store(&v)
	l.mu.Unlock()
	l.filesWanted.Add(1)
	l.cancel()
	l.wg.Wait()
	l.emptyTrash() // otherwise the next Open would load the removed segments
	return errors.Join(l.flush(), l.closeFiles())
}

func (l *Log) closeFiles() error {
	l.dec.Close()
	if l.file == nil {
		return nil
	}
	return l.file.Close()
}

// Head returns the newest visible offset; 0 = there is none.
func (l *Log) Head() uint64 { return l.view.Load().head }

// Oldest returns the oldest retained offset; Head()+1 = there is none.
func (l *Log) Oldest() uint64 { return l.view.Load().oldest() }

// Chain returns the hash chain over all events up to Head. If two logs have the same
// chain, they have had the same bytes since offset 1.
func (l *Log) Chain() uint64 { return l.view.Load().chain }

type counters struct {
	corrupt, fromRing, fromFiles atomic.Uint64
}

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
	v := l.view.Load()
	s := Stats{
		Head: v.head, Oldest: v.oldest(), Segments: len(v.segs),
		Corrupt: l.counts.corrupt.Load(), RingEvents: l.counts.fromRing.Load(), FileEvents: l.counts.fromFiles.Load(),
	}
	for _, seg := range v.segs {
		s.Bytes += seg.size
		if seg.sealed {
			s.SealedBytes += seg.size
		}
	}
	return s
}

// corrupt counts, logs and reports damage.
func (l *Log) corrupt(path string, err error) {
	l.counts.corrupt.Add(1)
	l.log.Error("event segment is damaged", "file", filepath.Base(path), "error", err)
	if l.cfg.Damaged != nil && (errors.Is(err, ErrCorrupt) || errors.Is(err, fs.ErrNotExist)) {
		l.cfg.Damaged(fmt.Errorf("%s: %w", filepath.Base(path), err))
	}
}
