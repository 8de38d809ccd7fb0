package event

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// documents is a collection that changes at random. It keeps a copy of its content after each event.
type documents struct {
	rng     *rand.Rand
	head    uint64
	items   map[string]string
	history []map[string]string
}

// events returns the events of one entry, which change a few documents and sometimes form a transaction.
func (d *documents) events() []record.Event {
	first, n := d.head+1, 1+d.rng.Uint64N(5)
	events := make([]record.Event, n)
	for i := range events {
		d.head++
		id := fmt.Sprint("doc:c:", d.rng.IntN(30))
		e := record.Event{Type: record.StateUpdated, Offset: d.head, Key: []byte(id), Reason: record.Explicit, Old: record.Old{Known: true}}
		e.Old.JSON, e.Old.Found = d.items[id]
		if e.Old.Found && d.rng.IntN(4) == 0 {
			e.Type = record.StateDeleted
			delete(d.items, id)
		} else {
			d.items[id] = fmt.Sprintf(`{"a":%d,"b":%d}`, d.rng.IntN(3), d.rng.IntN(100))
			e.Value = []byte(d.items[id])
		}
		if n == 5 {
			e.TxFirst, e.TxLast = first, first+n-1
		}
		events[i] = e
		d.history = append(d.history, maps.Clone(d.items))
	}
	return events
}

var contents = []string{`{"a":1}`, `{"a":{"$in":[0,2]},"b":{"$lt":50}}`, `{"b":{"$gte":50}}`, `{"a":{"$ne":1}}`, `{}`,
	`{"$id":{"$in":["1","17"]},"a":{"$ne":1}}`}

// matching returns the documents that a filter selects.
func matching(f *Filter, items map[string]string) map[string]string {
	found := maps.Clone(items)
	maps.DeleteFunc(found, func(key, value string) bool { return !f.Content().Match(key[len("doc:c:"):], value) })
	return found
}

// clientView applies events like a client.
type clientView struct {
	items   map[string]string
	useless int // the number of deletions received for items that the view did not have
}

// TestSubscriptionsAreViews runs many subscriptions that start at random offsets and read at different
// speeds. A client that applies the events of its subscription must end up with exactly the documents that
// match its filter.
func TestSubscriptionsAreViews(t *testing.T) {
	t.Parallel()
	for seed := range uint64(4) {
		rng := rand.New(rand.NewPCG(seed, 1))
		ring := 4096
		if seed%2 == 0 {
			ring = 1 + rng.IntN(40) // With so few events in memory, most subscriptions have to read from the files.
		}
		l := open(t, Config{Dir: t.TempDir(), SegmentBytes: 20000, Retention: 1000, Ring: ring})
		d := &documents{rng: rng, items: map[string]string{}}
		d.history = append(d.history, map[string]string{})
		const entries = 240
		var reading sync.WaitGroup
		for i := range entries {
			events := d.events()
			if err := l.Append(events); err != nil {
				t.Fatal(err)
			}
			l.Publish()
			if i%8 != 0 {
				continue
			}
			content := contents[rng.IntN(len(contents))]
			f, err := ParseFilter(Params{Collection: []string{"c"}, Content: []byte(content)})
			if err != nil {
				t.Fatal(err)
			}
			after, pace := d.head, rng.IntN(3)
			if rng.IntN(3) == 0 {
				after = events[0].Offset - 1 // A client may start at any entry boundary.
			}
			v := &clientView{items: matching(&f, d.history[after])}
			reading.Go(func() {
				s := l.Subscribe(after, f, Unpaced{})
				defer s.Close()
				if err := v.follow(t.Context(), s, pace); err != nil {
					t.Error(err)
				}
				if want := matching(&f, d.items); !maps.Equal(v.items, want) {
					t.Errorf("seed %d, filter %s after %d: %v, want %v", seed, content, after, v.items, want)
				}
				if ring == 4096 && v.useless > 0 {
					t.Errorf("seed %d, filter %s after %d: %d events that are not about the view", seed, content, after, v.useless)
				}
			})
		}
		end := record.Event{Type: record.VectorCollectionDeleted, Offset: d.head + 1, Collection: []byte("c")}
		if err := l.Append([]record.Event{end}); err != nil {
			t.Fatal(err)
		}
		l.Publish()
		reading.Wait()
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// follow applies the events of s to the view until the collection is deleted.
func (v *clientView) follow(ctx context.Context, s *Subscription, pace int) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	for before := uint64(0); ; {
		b, err := s.Next(ctx, pace)
		if err != nil {
			return err
		}
		for i, e := range b.Events {
			switch {
			case e.Offset <= before:
				return fmt.Errorf("offset %d after %d", e.Offset, before)
			case i == len(b.Events)-1 && b.Last < e.TxLast && !b.Partial:
				return fmt.Errorf("a batch ends at %d, inside the transaction up to %d", b.Last, e.TxLast)
			}
			before = e.Offset
			switch e.Type {
			case record.StateUpdated:
				v.items[string(e.Key)] = string(e.Value)
			case record.StateDeleted:
				if _, had := v.items[string(e.Key)]; !had {
					v.useless++
				}
				delete(v.items, string(e.Key))
			default:
				return nil
			}
		}
	}
}

// TestInterests checks that the interests index finds every subscription whose filter selects an event, and
// that removing the subscriptions leaves the index empty.
func TestInterests(t *testing.T) {
	t.Parallel()
	l := open(t, Config{Ring: 16, BufferSize: 16})
	x, filters := newInterests(), map[*inbox]*Filter{}
	for _, p := range []Params{
		{Types: []string{"state_updated"}},
		{KeyPrefix: []string{""}}, {KeyPrefix: []string{"doc:"}}, {KeyPrefix: []string{"doc:c:1"}}, {KeyPrefix: []string{"x"}},
		{Collection: []string{"c"}}, {Collection: []string{"d"}},
		{Collection: []string{"c"}, Content: []byte(`{"a":1}`)}, {Collection: []string{"c"}, Content: []byte(`{"a":{"$in":[1,2]}}`)},
		{Collection: []string{"c"}, Content: []byte(`{"a":{"$gt":0}}`)}, {Collection: []string{"c"}, Content: []byte(`{"a":{"$in":[]}}`)},
		{Collection: []string{"c"}, Content: []byte(`{"a.b.c":"x"}`)}, {Collection: []string{"c"}, Content: []byte(`{"a.b":{"c":"x"}}`)},
		{Collection: []string{"c"}, Content: []byte(`{"$id":{"$in":["1","1"]}}`)}, {Tables: []string{"t"}},
	} {
		f, err := ParseFilter(p)
		if err != nil {
			t.Fatal(err)
		}
		in := &inbox{}
		filters[in] = &f
		x.add(&f, in)
	}
	old := func(json string) record.Old { return record.Old{Known: true, Found: json != "", JSON: json} }
	for _, e := range []record.Event{
		{Type: record.StateUpdated, Key: []byte("doc:c:1"), Value: []byte(`{"a":1}`), Old: old("")},
		{Type: record.StateUpdated, Key: []byte("doc:c:12"), Value: []byte(`{"a":3}`), Old: old(`{"a":2}`)},
		{Type: record.StateUpdated, Key: []byte("doc:c:1"), Value: []byte(`{}`), Old: old(`{"a":1.0}`)},
		{Type: record.StateUpdated, Key: []byte("doc:c:1"), Value: []byte(`{}`)},
		{Type: record.StateDeleted, Key: []byte("doc:c:2"), Old: old(`{"a":2}`)},
		{Type: record.StateUpdated, Key: []byte("doc:c:3"), Value: []byte(`{"z":[{}],"a":{"b":{"c":"\u0078"}}}`), Old: old("")},
		{Type: record.StateUpdated, Key: []byte("doc:c:3"), Value: []byte(`{"a":{"b":1,"b.c":"x"}}`), Old: old("")},
		{Type: record.StateDeleted, Key: []byte("doc:c:3"), Old: old(`{"a":{},"a.b.c":"x"}`)},
		{Type: record.StateDeleted, Key: []byte("x")},
		{Type: record.VectorUpserted, Collection: []byte("c"), Meta: []byte(`{"a":1}`), Old: old("")},
		{Type: record.VectorCollectionDeleted, Collection: []byte("c")},
		{Type: record.SQLExecuted},
	} {
		found := map[*inbox]struct{}{}
		x.each(&Event{Event: e}, &previousReader{source: l.readers.previous}, func(t *topic) {
			if t != nil {
				maps.Copy(found, t.subscribers)
			}
		})
		for in, f := range filters {
			if _, reached := found[in]; !reached && f.Select(&Event{Event: e}) != nil {
				t.Errorf("%s %s %s does not reach filter %+v", e.Type, e.Key, e.Value, f)
			}
		}
	}
	for in, f := range filters {
		x.remove(f, in)
	}
	if x.all != nil || x.tables != nil || len(x.types)+len(x.prefixes)+len(x.collections) > 0 {
		t.Errorf("left behind: %+v", x)
	}
}
