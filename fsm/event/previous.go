package event

import (
	"context"
	"log/slog"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/task"
)

const (
	// groupBytes is the size at which a valueGroup is full.
	groupBytes = 128 << 10
	// oldOverhead is the memory of a record.Old without its JSON.
	oldOverhead = 24
	// maxPreviousInMemory is how many bytes of previous values stay in memory. Any excess is dropped or
	// spilled to a file.
	maxPreviousInMemory = 2 << 20
	// maxPreviousGrowth limits how far the writer can run ahead of the goroutine that moves previous values
	// to disk. Once maxPreviousInMemory is exceeded, the writer can append this many bytes of new events
	// before it has to wait. The previous values themselves do not count, because the store already held
	// them in memory.
	maxPreviousGrowth = 16 << 20
	// settleInterval is how often previous values that no subscription needs are dropped, even if nothing
	// is written.
	settleInterval = time.Second
)

// previousValues keeps the values that events have replaced, until the subscriptions have read these
// events. It is needed because segment files do not store previous values, and the ring may be too small
// even for one transaction. It is safe for concurrent use.
type previousValues struct {
	horizon func() uint64 // returns the offset up to which no subscription needs previous values
	log     *slog.Logger
	raised  task.Signal // signals that maxPreviousInMemory is exceeded

	// settling is held while groups are dropped or spilled. It is locked before mu.
	settling sync.Mutex
	file     *spillFile // nil in memory mode, where the ring holds all events

	mu     sync.Mutex    // guards the following fields and the content of the groups
	groups []*valueGroup // the groups in offset order; spilled groups come first
	bytes  int           // the total size of the groups that are in memory
	growth int           // the payload size of the events added since maxPreviousInMemory was exceeded
}

// valueGroup holds the previous values for a range of consecutive events. It is spilled or dropped as a
// unit.
type valueGroup struct {
	span
	values  []record.Old // an append-only list with one value per event; nil once the group is spilled
	bytes   int
	sealed  bool // whether the group accepts no more values
	spilled extent
}

func newPreviousValues(file *spillFile, log *slog.Logger) *previousValues {
	return &previousValues{file: file, log: log, raised: task.NewSignal()}
}

// add stores the previous values of events. It is called before the events are published.
func (p *previousValues) add(events []record.Event) {
	if p.file == nil {
		return
	}
	if p.outgrown() {
		p.settle()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.bytes <= maxPreviousInMemory {
		p.growth = 0
	}
	for i := range events {
		e := &events[i]
		g, size := p.openGroup(e.Offset), oldOverhead+len(e.Old.JSON)
		g.values = append(g.values, e.Old)
		g.last = e.Offset
		g.bytes += size
		p.bytes += size
		p.growth += payload(e)
	}
}

// outgrown reports whether the background goroutine has fallen so far behind in moving values to disk that
// the writer must do that work itself, by calling settle.
func (p *previousValues) outgrown() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.bytes > maxPreviousInMemory && p.growth > maxPreviousGrowth
}

// openGroup returns the group to which the event at offset is added, and starts a new group if necessary.
// The caller holds mu.
func (p *previousValues) openGroup(offset uint64) *valueGroup {
	if n := len(p.groups); n > 0 {
		if g := p.groups[n-1]; !g.sealed && g.bytes < groupBytes && g.last+1 == offset {
			return g
		}
	}
	g := &valueGroup{span: span{first: offset}}
	p.groups = append(p.groups, g)
	return g
}

// published wakes the background goroutine if too many values are in memory. It is called once the added
// events are visible, and never blocks.
func (p *previousValues) published() {
	if p.memory() > maxPreviousInMemory {
		p.raised.Notify()
	}
}

// memory returns the size in bytes of the groups in memory. The ring may share some of this memory.
func (p *previousValues) memory() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return int64(p.bytes)
}

func (p *previousValues) run(ctx context.Context) {
	tick := time.NewTicker(settleInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			p.clear()
			return
		case <-p.raised:
		case <-tick.C:
		}
		p.settle()
	}
}

// settle drops the groups that no subscription needs, and then spills groups to the file until the rest fit
// in maxPreviousInMemory.
func (p *previousValues) settle() {
	p.settling.Lock()
	defer p.settling.Unlock()
	for {
		horizon := p.horizon()
		p.dropWhile(func(g *valueGroup) bool { return g.last <= horizon })
		groups := p.nextToSpill()
		if len(groups) == 0 {
			return
		}
		for _, g := range groups {
			p.spill(g)
		}
	}
}

// nextToSpill seals and returns the oldest groups in memory, about maxPreviousInMemory/2 bytes in total. It
// returns nil unless maxPreviousInMemory is exceeded.
func (p *previousValues) nextToSpill() (groups []*valueGroup) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.bytes <= maxPreviousInMemory {
		return nil
	}
	i := sort.Search(len(p.groups), func(i int) bool { return p.groups[i].values != nil })
	for bytes := 0; bytes < maxPreviousInMemory/2; i++ {
		p.groups[i].sealed = true
		groups = append(groups, p.groups[i])
		bytes += p.groups[i].bytes
	}
	return groups
}

// spill moves g, the oldest group in memory, to the file. If the write fails, g and all older groups are
// dropped, and subscriptions that need them might report a Gap. The caller holds p.settling.
func (p *previousValues) spill(g *valueGroup) {
	at, err := p.file.write(g.values)
	if err != nil {
		p.log.Warn("cannot keep the old values for streams that lag", "error", err)
		p.dropWhile(func(other *valueGroup) bool { return other.last <= g.last })
		return
	}
	p.mu.Lock()
	g.values, g.spilled = nil, at
	p.bytes -= g.bytes
	p.mu.Unlock()
	p.dropWhile(func(g *valueGroup) bool { return g.values == nil && p.file.overwritten(g.spilled) })
}

// dropWhile drops the oldest groups for as long as the callback obsolete returns true. It removes the spill
// file if no spilled group remains. The caller holds p.settling.
func (p *previousValues) dropWhile(obsolete func(*valueGroup) bool) {
	p.mu.Lock()
	n := 0
	for ; n < len(p.groups) && obsolete(p.groups[n]); n++ {
		if p.groups[n].values != nil {
			p.bytes -= p.groups[n].bytes
		}
	}
	p.groups = slices.Delete(p.groups, 0, n)
	usesFile := len(p.groups) > 0 && p.groups[0].values == nil
	p.mu.Unlock()
	if !usesFile {
		p.file.remove()
	}
}

// clear drops all previous values.
func (p *previousValues) clear() {
	if p.file == nil {
		return
	}
	p.settling.Lock()
	defer p.settling.Unlock()
	p.dropWhile(func(*valueGroup) bool { return true })
}

// shrink drops the spilled groups if more than segmentBytes were written to their file. It is called when
// the disk is nearly full.
func (p *previousValues) shrink(segmentBytes int64) {
	p.settling.Lock()
	defer p.settling.Unlock()
	if p.file.written > segmentBytes {
		p.dropWhile(func(g *valueGroup) bool { return g.values == nil })
	}
}

// find returns a copy of the group that contains offset.
func (p *previousValues) find(offset uint64) (_ valueGroup, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	i := sort.Search(len(p.groups), func(i int) bool { return p.groups[i].last >= offset })
	if i == len(p.groups) || p.groups[i].first > offset {
		return valueGroup{}, false
	}
	return *p.groups[i], true
}

// previousReader looks up the previous values of events. It caches the last group that it has read, so that
// lookups for consecutive events are cheap.
type previousReader struct {
	source *previousValues
	group  valueGroup
}

// lookUp returns the value that e has replaced. If the value is no longer available, the result's Known
// field is false.
func (r *previousReader) lookUp(e *Event) record.Old {
	if e.Old.Known {
		return e.Old
	}
	if e.Offset < r.group.first || e.Offset > r.group.last {
		var found bool
		if r.group, found = r.source.find(e.Offset); found && r.group.values == nil {
			r.group.values = r.group.spilled.read()
		}
	}
	if r.group.values == nil {
		return record.Old{}
	}
	return r.group.values[e.Offset-r.group.first]
}

// release drops the cached group, so that its memory can be freed.
func (r *previousReader) release() { r.group = valueGroup{} }
