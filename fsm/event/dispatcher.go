package event

import (
	"context"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"
)

// maxHits is how many offsets a group keeps. A stream that lags further reads the log
// itself.
const maxHits = 1024

// dispatcher matches each event once for all streams with the same filter, and wakes only
// those that select it. It runs on its own goroutine and does not delay the writer.
type dispatcher struct {
	view   func() *view  // returns the newest one
	active atomic.Bool   // there are groups
	raised chan struct{} // capacity 1: there are new events

	mu        sync.Mutex // guards what follows
	pos       uint64     // the last event that was dispatched
	groups    map[string]*group
	interests interests
}

// group is the streams with the same filter.
type group struct {
	filter   Filter
	streams  int
	from     uint64 // hits has all selected events after this offset
	hits     []hit  // only appended to, so that streams can read a slice of it
	compared uint64 // the last event that was compared with the filter
	waiting  int64
	changed  chan struct{} // closed at the next hit
}

// hit is an event that a group selects.
type hit struct {
	offset   uint64
	replaced bool // Filter.Select returns another event for it
}

func newDispatcher(current func() *view) *dispatcher {
	return &dispatcher{view: current, raised: make(chan struct{}, 1), groups: map[string]*group{}, interests: newInterests()}
}

// raise is called after the view was replaced. It never blocks.
func (d *dispatcher) raise() {
	if !d.active.Load() {
		return
	}
	select {
	case d.raised <- struct{}{}:
	default:
	}
}

func (d *dispatcher) run(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			d.mu.Lock()
			defer d.mu.Unlock()
			d.wakeAll()
			return
		case <-d.raised:
		}
		for more := true; more; {
			var woken int64
			woken, more = d.dispatch()
			pause(ctx, timer, woken)
		}
	}
}

// join adds a stream to the group with its filter.
func (d *dispatcher) join(f Filter) *group {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.groups) == 0 {
		d.active.Store(true) // before the head is read, so that no later event is missed
		d.pos = d.view().head
	}
	g := d.groups[f.id]
	if g == nil {
		g = &group{filter: f, from: d.pos, changed: make(chan struct{})}
		d.groups[f.id] = g
		d.interests.add(g)
	}
	g.streams++
	return g
}

// leave undoes join.
func (d *dispatcher) leave(g *group) {
	d.mu.Lock()
	defer d.mu.Unlock()
	g.streams--
	if g.streams > 0 {
		return
	}
	delete(d.groups, g.filter.id)
	d.interests.remove(g)
	d.active.Store(len(d.groups) > 0)
}

// dispatch compares the next events with the filters. It returns how many streams it
// woke, and whether there are more events.
func (d *dispatcher) dispatch() (woken int64, more bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	v := d.view()
	if len(d.groups) == 0 || v.head == d.pos {
		return 0, false
	}
	var events []*Event
	if v.head > d.pos {
		events = readRing(v, d.pos+1, defaultBatch)
	}
	if len(events) == 0 { // they are not in memory, or the log was replaced
		d.pos = v.head
		for _, g := range d.groups {
			g.from, g.hits = v.head, nil
		}
		return d.wakeAll(), false
	}
	for _, e := range events {
		d.interests.each(e, func(groups []*group) {
			for _, g := range groups {
				woken += g.compare(e)
			}
		})
	}
	d.pos = events[len(events)-1].Offset
	return woken, d.pos < v.head
}

// compare adds e to the hits if the group selects it. It returns how many streams it
// woke.
func (g *group) compare(e *Event) (woken int64) {
	if g.compared == e.Offset {
		return 0
	}
	g.compared = e.Offset
	selected := g.filter.Select(e)
	if selected == nil {
		return 0
	}
	if len(g.hits) == maxHits {
		g.from = g.hits[maxHits/2-1].offset
		g.hits = slices.Clone(g.hits[maxHits/2:])
	}
	g.hits = append(g.hits, hit{offset: e.Offset, replaced: selected != e})
	return g.wake()
}

func (g *group) wake() (woken int64) {
	if g.waiting == 0 {
		return 0
	}
	woken, g.waiting = g.waiting, 0
	close(g.changed)
	g.changed = make(chan struct{})
	return woken
}

// wakeAll wakes all streams. It is called with mu held.
func (d *dispatcher) wakeAll() (woken int64) {
	for _, g := range d.groups {
		woken += g.wake()
	}
	return woken
}

// selected returns the hits of a group after pos, and the offset up to which they are
// complete. ok is false if the group no longer has them. If there are none and willWait
// is set, changed is closed at the next hit.
func (d *dispatcher) selected(g *group, pos uint64, willWait bool) (hits []hit, upTo uint64, changed <-chan struct{}, ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if pos < g.from {
		return nil, pos, nil, false
	}
	i := sort.Search(len(g.hits), func(i int) bool { return g.hits[i].offset > pos })
	if hits = g.hits[i:]; len(hits) == 0 && willWait {
		g.waiting++
	}
	return hits, max(pos, d.pos), g.changed, true
}
