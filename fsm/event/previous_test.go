package event

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// ruledFilter returns a filter on collection "c" for a reader who may see only the documents that match
// rule.
func ruledFilter(t *testing.T, rule string) Filter {
	t.Helper()
	where, err := filter.Parse([]byte(rule))
	if err != nil {
		t.Fatal(err)
	}
	scope := &filter.Scope{Filter: func(model record.Model, _ string) *filter.Filter {
		if model == record.Vectors {
			return new(filter.Filter)
		}
		return where
	}}
	f, err := ParseFilter(Params{Collection: []string{"c"}, Scope: scope})
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// deleteDocuments publishes a transaction that deletes n documents of about size bytes each. Every 1,000th
// document is owned by "ann", and the offsets of these deletions are returned.
func deleteDocuments(t *testing.T, l *Log, n, size int) (anns []uint64) {
	t.Helper()
	first, text := l.Head()+1, strings.Repeat("x", size)
	ann, bob := `{"text":"`+text+`","owner":"ann"}`, `{"text":"`+text+`","owner":"bob"}`
	events := make([]record.Event, n)
	for i := range events {
		e := &events[i]
		e.Type, e.Reason, e.Key = record.StateDeleted, record.Explicit, fmt.Append(nil, "doc:c:", i)
		e.Offset, e.TxFirst, e.TxLast = first+uint64(i), first, first+uint64(n)-1
		e.Old = record.Old{Known: true, Found: true, JSON: bob}
		if i%1000 == 0 {
			e.Old.JSON, anns = ann, append(anns, e.Offset)
		}
	}
	if err := l.Append(events); err != nil {
		t.Fatal(err)
	}
	l.Publish()
	return anns
}

// readUpTo reads s up to head, and returns the offsets of the events and the number of gaps that it has
// received.
func readUpTo(t *testing.T, s *Subscription, head uint64) (offsets []uint64, gaps int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for pos, _ := s.Position(); pos < head; pos, _ = s.Position() {
		b, err := s.Next(ctx, 0)
		if err != nil {
			t.Fatal(err)
		}
		if b.Gap != nil {
			gaps++
		}
		for _, e := range b.Events {
			offsets = append(offsets, e.Offset)
		}
	}
	return offsets, gaps
}

// spilled reports whether any previous values are in the spill file.
func spilled(l *Log) bool {
	previous := l.readers.previous
	previous.settling.Lock()
	defer previous.settling.Unlock()
	return previous.file.file != nil
}

// TestRulesOutlastTheRing publishes a transaction that is too large to stay in memory, so that the previous
// values of its documents are moved to disk. A subscription with an access rule must still get exactly the
// events that the rule allows.
func TestRulesOutlastTheRing(t *testing.T) {
	t.Parallel()
	l := open(t, Config{Dir: t.TempDir(), SegmentBytes: 1 << 20, Retention: 8, Ring: 64})
	var subscriptions []*Subscription
	for _, rule := range []string{`{"owner":"ann"}`, `{"owner":{"$ne":"bob"}}`} {
		s := l.Subscribe(0, ruledFilter(t, rule), Unpaced{})
		defer s.Close()
		subscriptions = append(subscriptions, s)
	}
	want := append(deleteDocuments(t, l, 10000, 500), deleteDocuments(t, l, 20, 300<<10)...)
	testenv.Eventually(t, "the spill", func() bool { return l.readers.previous.memory() <= maxPreviousInMemory })
	for _, s := range subscriptions {
		if got, gaps := readUpTo(t, s, l.Head()); gaps > 0 || !slices.Equal(got, want) {
			t.Errorf("%d gaps and %v, want %v", gaps, got, want)
		}
	}
	l.readers.previous.settle()
	if spilled(l) || l.readers.previous.memory() > 0 {
		t.Error("old values are kept although everybody has read them")
	}
}

// TestSpillIsBounded checks that the spill file does not outgrow its capacity. A subscription that lags too
// far gets a gap, and never the events of other owners.
func TestSpillIsBounded(t *testing.T) {
	t.Parallel()
	l := open(t, Config{Dir: t.TempDir(), SegmentBytes: 1 << 20, Retention: 8, Ring: 4})
	s := l.Subscribe(0, ruledFilter(t, `{"owner":"ann"}`), Unpaced{})
	defer s.Close()
	deleteDocuments(t, l, 40, 1<<20)
	l.readers.previous.settle()
	late := l.Subscribe(l.Head(), ruledFilter(t, `{"owner":"ann"}`), Unpaced{})
	defer late.Close()
	want := deleteDocuments(t, l, 10, 1<<20)
	l.readers.previous.settle()
	if info, err := l.readers.previous.file.file.Stat(); err != nil || info.Size() > minSpillBytes {
		t.Errorf("the file is %+v: %v", info, err)
	}
	if got, gaps := readUpTo(t, s, l.Head()); gaps != 1 || len(got) > 0 {
		t.Errorf("%d gaps and %v", gaps, got)
	}
	if got, gaps := readUpTo(t, late, l.Head()); gaps > 0 || !slices.Equal(got, want) {
		t.Errorf("%d gaps and %v, want %v", gaps, got, want)
	}
}

// stingyPacer is a Pacer that allows a limited number of Work calls, given by the field steps, and then
// fails as if the context had ended.
type stingyPacer struct {
	Unpaced
	steps int
}

func (p *stingyPacer) Work(context.Context, time.Duration) error {
	if p.steps == 0 {
		return context.DeadlineExceeded
	}
	p.steps--
	return nil
}

// TestFiltersRunWhenPaced checks that a filter runs only when its pacer allows, and that a throttled
// subscription neither loses events nor delays other subscriptions.
func TestFiltersRunWhenPaced(t *testing.T) {
	t.Parallel()
	l := open(t, Config{BufferSize: 4096})
	f, pacer := ruledFilter(t, `{"owner":{"$ne":"bob"}}`), &stingyPacer{}
	slow, other := l.Subscribe(0, f, pacer), l.Subscribe(0, f, Unpaced{})
	defer slow.Close()
	defer other.Close()
	want := deleteDocuments(t, l, 2500, 1)
	if got, _ := readUpTo(t, other, l.Head()); !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
	if b, err := slow.Next(t.Context(), 0); err == nil {
		t.Fatalf("without a turn, the subscription returns %+v", b)
	}
	var got []uint64
	for pos := uint64(0); pos < l.Head(); {
		const steps = 400
		pacer.steps = steps
		b, err := slow.Next(t.Context(), 0)
		if err != nil || b.Last <= pos || b.Last > pos+steps || b.Partial != (b.Last < l.Head()) {
			t.Fatalf("with %d steps, the batch after offset %d is %+v: %v", steps, pos, b, err)
		}
		for _, e := range b.Events {
			got = append(got, e.Offset)
		}
		pos = b.Last
	}
	if !slices.Equal(got, want) {
		t.Errorf("the throttled subscription got %v, want %v", got, want)
	}
}

// TestBufferWaitsForSubscriptions checks that, in memory mode, events beyond BufferSize are kept for a
// limited time until the subscriptions have read them.
func TestBufferWaitsForSubscriptions(t *testing.T) {
	t.Parallel()
	l := open(t, Config{BufferSize: 100})
	ruled, all := l.Subscribe(0, ruledFilter(t, `{"owner":"ann"}`), Unpaced{}), l.Subscribe(0, Filter{}, Unpaced{})
	defer ruled.Close()
	defer all.Close()
	want := append(deleteDocuments(t, l, 10000, 1), deleteDocuments(t, l, 10000, 1)...)
	if got, gaps := readUpTo(t, ruled, l.Head()); gaps > 0 || !slices.Equal(got, want) {
		t.Errorf("%d gaps and %v, want %v", gaps, got, want)
	}
	if got, gaps := readUpTo(t, all, l.Head()); gaps > 0 || len(got) != 20000 {
		t.Errorf("%d gaps and %d events", gaps, len(got))
	}
	deleteDocuments(t, l, 200, 1)
	if l.Oldest() != 20001 {
		t.Errorf("after all have read, the oldest event is %d", l.Oldest())
	}
	late := record.Event{Type: record.SQLExecuted, Offset: l.Head() + 1, Time: maxUnreadMS + 1}
	if err := l.Append([]record.Event{late}); err != nil {
		t.Fatal(err)
	}
	if l.Publish(); l.Oldest() != late.Offset {
		t.Errorf("although nobody reads, the oldest event is %d", l.Oldest())
	}
}
