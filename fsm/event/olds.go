package event

import (
	"context"
	"log/slog"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
)

const (
	// runBytes is the size at which a run is full.
	runBytes = 128 << 10
	// oldOverhead is the memory of a record.Old without its JSON.
	oldOverhead = 24
	// maxOldsInMemory is how many bytes of runs stay in memory. The others are dropped or spilled.
	maxOldsInMemory = 2 << 20
	// maxOldsGrowth is how many bytes of new values may be written before the writer waits for the
	// spill. Deletions do not count: what they leave in memory was there before.
	maxOldsGrowth = 16 << 20
	// oldsInterval is how often the runs that nobody needs are dropped while nothing is written.
	oldsInterval = time.Second
)

// oldLog keeps the old versions of items for the subscriptions that have not read their events yet,
// because the ring may be too small for one transaction, and segments do not have them. It is
// safe for concurrent use.
type oldLog struct {
	horizon func() uint64 // see dispatcher.horizon
	log     *slog.Logger
	raised  chan struct{} // capacity 1: too much is in memory

	// settling is held while runs are dropped or spilled. It is locked before mu.
	settling sync.Mutex
	file     *spillFile // nil = memory mode, where the ring has all events

	mu     sync.Mutex // guards the following fields, and the runs
	runs   []*run     // by offset; the spilled ones come first
	bytes  int        // of the runs in memory
	growth int        // bytes of new values since those were last within maxOldsInMemory
}

// run is the old versions for consecutive events.
type run struct {
	span
	olds    []record.Old // only appended to; nil = spilled
	bytes   int
	sealed  bool // nothing more is appended
	spilled extent
}

func newOldLog(file *spillFile, log *slog.Logger) *oldLog {
	return &oldLog{file: file, log: log, raised: make(chan struct{}, 1)}
}

// add adds the old versions of the next events, before those are published.
func (l *oldLog) add(events []record.Event) {
	if l.file == nil {
		return
	}
	if l.outgrown() {
		l.settle()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.bytes <= maxOldsInMemory {
		l.growth = 0
	}
	for i := range events {
		e := &events[i]
		r, size := l.openRun(e.Offset), oldOverhead+len(e.Old.JSON)
		r.olds = append(r.olds, e.Old)
		r.last = e.Offset
		r.bytes += size
		l.bytes += size
		l.growth += payload(e)
	}
}

// outgrown reports whether the writer is ahead of the goroutine that settles the runs.
func (l *oldLog) outgrown() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.bytes > maxOldsInMemory && l.growth > maxOldsGrowth
}

// openRun returns the run that takes the event at offset. It is called with mu held.
func (l *oldLog) openRun(offset uint64) *run {
	if n := len(l.runs); n > 0 {
		if r := l.runs[n-1]; !r.sealed && r.bytes < runBytes && r.last+1 == offset {
			return r
		}
	}
	r := &run{span: span{first: offset}}
	l.runs = append(l.runs, r)
	return r
}

// published is called when the added events are visible. It never blocks.
func (l *oldLog) published() {
	if l.memory() > maxOldsInMemory {
		wake(l.raised)
	}
}

// memory returns the bytes of the runs in memory. The ring may have the same values.
func (l *oldLog) memory() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return int64(l.bytes)
}

func (l *oldLog) run(ctx context.Context) {
	tick := time.NewTicker(oldsInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			l.clear()
			return
		case <-l.raised:
		case <-tick.C:
		}
		l.settle()
	}
}

// settle drops the runs that no subscription needs, and spills others until the rest fits into memory.
func (l *oldLog) settle() {
	l.settling.Lock()
	defer l.settling.Unlock()
	for {
		horizon := l.horizon()
		l.dropWhile(func(r *run) bool { return r.last <= horizon })
		runs := l.nextToSpill()
		if len(runs) == 0 {
			return
		}
		for _, r := range runs {
			l.spill(r)
		}
	}
}

// nextToSpill seals and returns some of the oldest runs in memory, if there is too much in it.
func (l *oldLog) nextToSpill() (runs []*run) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.bytes <= maxOldsInMemory {
		return nil
	}
	i := sort.Search(len(l.runs), func(i int) bool { return l.runs[i].olds != nil })
	for bytes := 0; bytes < maxOldsInMemory/2; i++ {
		l.runs[i].sealed = true
		runs = append(runs, l.runs[i])
		bytes += l.runs[i].bytes
	}
	return runs
}

// spill moves the oldest run in memory to the file. If that fails, the subscriptions that need it get
// a gap. It is called with settling held.
func (l *oldLog) spill(r *run) {
	at, err := l.file.write(r.olds)
	if err != nil {
		l.log.Warn("cannot keep the old values for streams that lag", "error", err)
		l.dropWhile(func(other *run) bool { return other.last <= r.last })
		return
	}
	l.mu.Lock()
	r.olds, r.spilled = nil, at
	l.bytes -= r.bytes
	l.mu.Unlock()
	l.dropWhile(func(r *run) bool { return r.olds == nil && l.file.overwritten(r.spilled) })
}

// dropWhile drops the oldest runs, and the file with the last one in it. It is called with settling
// held.
func (l *oldLog) dropWhile(obsolete func(*run) bool) {
	l.mu.Lock()
	n := 0
	for ; n < len(l.runs) && obsolete(l.runs[n]); n++ {
		if l.runs[n].olds != nil {
			l.bytes -= l.runs[n].bytes
		}
	}
	l.runs = slices.Delete(l.runs, 0, n)
	usesFile := len(l.runs) > 0 && l.runs[0].olds == nil
	l.mu.Unlock()
	if !usesFile {
		l.file.remove()
	}
}

// clear drops all runs.
func (l *oldLog) clear() {
	if l.file == nil {
		return
	}
	l.settling.Lock()
	defer l.settling.Unlock()
	l.dropWhile(func(*run) bool { return true })
}

// shrink drops the spilled runs if their file is larger than a segment, because the disk is nearly full.
func (l *oldLog) shrink(segmentBytes int64) {
	l.settling.Lock()
	defer l.settling.Unlock()
	if l.file.written > segmentBytes {
		l.dropWhile(func(r *run) bool { return r.olds == nil })
	}
}

// find returns a copy of the run that has an offset.
func (l *oldLog) find(offset uint64) (_ run, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	i := sort.Search(len(l.runs), func(i int) bool { return l.runs[i].last >= offset })
	if i == len(l.runs) || l.runs[i].first > offset {
		return run{}, false
	}
	return *l.runs[i], true
}

// oldReader looks up old versions. It keeps the last run, so that consecutive events are cheap.
type oldReader struct {
	log *oldLog
	run run
}

// of returns what e has replaced, as far as that is known.
func (r *oldReader) of(e *Event) record.Old {
	if e.Old.Known {
		return e.Old
	}
	if e.Offset < r.run.first || e.Offset > r.run.last {
		var found bool
		if r.run, found = r.log.find(e.Offset); found && r.run.olds == nil {
			r.run.olds = r.run.spilled.read()
		}
	}
	if r.run.olds == nil {
		return record.Old{}
	}
	return r.run.olds[e.Offset-r.run.first]
}

// release frees the memory of the last run.
func (r *oldReader) release() { r.run = run{} }
