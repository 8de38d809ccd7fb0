package event

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
	"weak"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// createDocuments publishes n new documents of about size bytes, in transactions of the given length. The field
// "room" of each document is its offset modulo 100.
func createDocuments(t *testing.T, l *Log, n, size int, length uint64) {
	t.Helper()
	text := strings.Repeat("x", size)
	for end := l.Head() + uint64(n); l.Head() < end; l.Publish() {
		first, events := l.Head()+1, make([]record.Event, length)
		for i := range events {
			offset := first + uint64(i)
			events[i] = record.Event{
				Type: record.StateUpdated, Offset: offset, TxFirst: first, TxLast: first + length - 1,
				Key: fmt.Append(nil, "doc:c:", offset), Revision: 1, Old: record.Old{Known: true},
				Value: fmt.Appendf(nil, `{"text":%q,"room":%d}`, text, offset%100),
			}
		}
		if err := l.Append(events); err != nil {
			t.Fatal(err)
		}
	}
}

func contentFilter(t *testing.T, content string) Filter {
	t.Helper()
	f, err := ParseFilter(Params{Collection: []string{"c"}, Content: []byte(content)})
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// TestCatchingUpIsShared resumes many filtered subscriptions at scattered offsets. Each block must be decoded once,
// and each subscription must get exactly its documents, without deletions for the documents of others.
func TestCatchingUpIsShared(t *testing.T) {
	t.Parallel()
	l := open(t, Config{Dir: t.TempDir(), SegmentBytes: 300 << 10, Retention: 100, Ring: 1000})
	createDocuments(t, l, 5000, 200, 10)
	var reading sync.WaitGroup
	for room := range uint64(100) {
		f, after := contentFilter(t, fmt.Sprintf(`{"room":%d}`, room)), room*37%1000
		reading.Go(func() {
			s := l.Subscribe(after, f, Unpaced{})
			defer s.Close()
			var want []uint64
			for offset := after + 1; offset <= 5000; offset++ {
				if offset%100 == room {
					want = append(want, offset)
				}
			}
			if got, gaps := readUpTo(t, s, 5000); gaps > 0 || !slices.Equal(got, want) {
				t.Errorf("room %d got %d events and %d gaps, want its %d documents", room, len(got), gaps, len(want))
			}
		})
	}
	reading.Wait()
	blocks := 0
	for _, seg := range l.catalog.current().segs {
		blocks += len(seg.blocks)
	}
	if decodes := l.readers.blocks.decodes.Load(); decodes > uint64(blocks) {
		t.Errorf("the subscriptions have decoded %d blocks, but the log has only %d", decodes, blocks)
	}
}

// countingPacer adds up the estimates of the work, and counts the turns for catching up.
type countingPacer struct {
	Unpaced
	work     time.Duration
	catchUps int
}

func (p *countingPacer) Work(_ context.Context, estimate time.Duration) error {
	p.work += estimate
	return nil
}

func (p *countingPacer) CatchUp(context.Context) error {
	p.catchUps++
	return nil
}

// TestFiltersShareTheirScans checks that only the first subscription that catches up scans the documents, in files
// and in the ring, and that only subscriptions that are behind wait for a turn.
func TestFiltersShareTheirScans(t *testing.T) {
	t.Parallel()
	for _, ring := range []int{1, 10000} {
		l := open(t, Config{Dir: t.TempDir(), SegmentBytes: 64 << 20, Retention: 2, Ring: ring})
		createDocuments(t, l, 6000, 1000, 10)
		follow := func(after uint64, content string) (p countingPacer) {
			s := l.Subscribe(after, contentFilter(t, content), &p)
			defer s.Close()
			readUpTo(t, s, 5000)
			return p
		}
		first, second := follow(0, `{"room":{"$lt":1}}`), follow(0, `{"room":{"$gt":98}}`)
		if second.work > first.work/10 {
			t.Errorf("ring of %d: the second filter needs %v of work after the first needed %v", ring, second.work, first.work)
		}
		if second.catchUps == 0 {
			t.Errorf("ring of %d: a subscription has caught up without a turn", ring)
		}
	}
}

// TestBlockCacheIsBounded checks that cached blocks count as cached events, obey the limit and expire.
func TestBlockCacheIsBounded(t *testing.T) {
	t.Parallel()
	const limit = 2 << 20
	l := open(t, Config{Dir: t.TempDir(), SegmentBytes: 64 << 20, Retention: 2, Ring: 1})
	l.SetCacheLimit(limit)
	createDocuments(t, l, 10000, 500, 10)
	l.readers.previous.settle()
	for c := l.Cursor(0); c.Position() < l.Head(); {
		if _, err := c.Next(t.Context(), 0); err != nil {
			t.Fatal(err)
		}
		if bytes := l.CacheBytes(); bytes == 0 || bytes > limit {
			t.Fatalf("the cache reports %d bytes at offset %d, with a limit of %d", bytes, c.Position(), limit)
		}
	}
	if l.SetCacheLimit(limit / 2); l.CacheBytes() > limit/2 {
		t.Errorf("the cache keeps %d bytes after the limit was lowered to %d", l.CacheBytes(), limit/2)
	}
	if l.readers.blocks.trim(time.Now()); l.CacheBytes() != 0 {
		t.Errorf("the cache keeps %d bytes that nobody uses", l.CacheBytes())
	}
}

// TestCachedBlocksFollowTheHistory fills the cache, and then replaces the cached events by others with the same
// offsets, in each way in which a log can change its history.
func TestCachedBlocksFollowTheHistory(t *testing.T) {
	t.Parallel()
	old, other := generator{seed: 1, value: 100}, generator{seed: 2, value: 100}
	for name, replace := range map[string]func(*Log) error{
		"truncation in place":   func(l *Log) error { return l.Truncate(100, old.chain(100)) },
		"truncation in a block": func(l *Log) error { return l.Truncate(99, old.chain(99)) },
		"reset":                 func(l *Log) error { return l.Truncate(100, 1) },
		"snapshot": func(l *Log) error {
			source := open(t, testConfig(t.TempDir()))
			fill(t, source, other, 200, 10)
			frozen := source.Freeze()
			defer frozen.Release()
			return restore(l, strings.NewReader(string(snapshot(t, frozen))))
		},
	} {
		l := open(t, Config{Dir: t.TempDir(), SegmentBytes: 1 << 20, Retention: 8, Ring: 1})
		fill(t, l, old, 100, 10)
		if err := l.flushAndPublish(); err != nil {
			t.Fatal(err)
		}
		fill(t, l, old, 300, 10)
		wantHistory(t, l, old, 1, 300)
		if err := replace(l); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		fill(t, l, other, 300, 10)
		if _, n, err := drain(t, l, other, 100, 7); err != nil || n != 200 {
			t.Errorf("after a %s, the log serves %d of 200 events: %v", name, n, err)
		}
	}
}

// TestBatchesAreSmall checks that a subscription returns a large transaction in parts, from files and from the
// ring, and does not split the transactions that fit into a batch.
func TestBatchesAreSmall(t *testing.T) {
	t.Parallel()
	for _, ring := range []int{1, 10000} {
		l := open(t, Config{Dir: t.TempDir(), SegmentBytes: 64 << 20, Retention: 2, Ring: ring})
		createDocuments(t, l, 2000, 300, 2000)
		createDocuments(t, l, 1400, 300, 7)
		s := l.Subscribe(0, Filter{}, Unpaced{})
		defer s.Close()
		for pos := uint64(0); pos < l.Head(); {
			b, err := s.Next(t.Context(), 0)
			if err != nil || b.Events[0].Offset != pos+1 || b.Last != pos+uint64(len(b.Events)) {
				t.Fatalf("the batch after offset %d has %d events up to %d: %v", pos, len(b.Events), b.Last, err)
			}
			size := 0
			for _, e := range b.Events {
				size += len(e.SSE())
			}
			if size > MaxSelected {
				t.Fatalf("ring of %d: the batch after offset %d has %d bytes", ring, pos, size)
			}
			if b.Partial && b.Events[len(b.Events)-1].TxFirst > pos+1 {
				t.Fatalf("ring of %d: the batch after offset %d ends inside a transaction without need", ring, pos)
			}
			pos = b.Last
		}
	}
}

// waitingPacer has no turn left, and calls wait whenever a subscription is willing to wait for one.
type waitingPacer struct {
	Unpaced
	wait func()
}

func (p waitingPacer) Work(ctx context.Context, _ time.Duration) error {
	if ctx.Err() == nil {
		p.wait()
	}
	return ctx.Err()
}

// TestWaitingHoldsNoBlock checks that a subscription keeps no block in memory while it waits for a turn to
// evaluate its filter, or between two batches.
func TestWaitingHoldsNoBlock(t *testing.T) {
	t.Parallel()
	l := open(t, Config{Dir: t.TempDir(), SegmentBytes: 64 << 20, Retention: 2, Ring: 1})
	createDocuments(t, l, 100, 100, 100)
	b, err := l.Cursor(0).Next(t.Context(), 0)
	if err != nil {
		t.Fatal(err)
	}
	last, waits := weak.Make(b.Events[99]), 0
	check := func() {
		waits++
		l.readers.blocks.trim(time.Now())
		if runtime.GC(); last.Value() != nil {
			t.Error("the subscription keeps an evicted block in memory")
		}
	}
	s := l.Subscribe(0, contentFilter(t, `{"room":1}`), waitingPacer{wait: check})
	defer s.Close()
	if b, err := s.Next(t.Context(), 0); err != nil || b.Last != 1 || waits != 1 {
		t.Errorf("after %d waits, the batch is %+v: %v", waits, b, err)
	}
}
