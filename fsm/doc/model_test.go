package doc_test

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/cache"
	"github.com/kissvdb/kissvdb/fsm/doc"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// world is the test fixture: a key-value store and its document index, to which random records are applied.
type world struct {
	cache  *cache.Cache
	t      *testing.T
	rng    *rand.Rand
	ids    int // the number of distinct document ids
	store  *state.Store
	index  *doc.Index
	change record.Change
	offset uint64 // the offset at the last commit
}

// collection returns a random collection name, usually "a", which therefore becomes large.
func (w *world) collection() string {
	return []string{"a", "a", "a", "a", "a", "a", "a", "a-b", "b", "a.b"}[w.rng.IntN(10)]
}

func (w *world) key() []byte {
	id := fmt.Sprintf("%04d", w.rng.IntN(w.ids))
	switch w.rng.IntN(20) {
	case 0:
		return []byte("k" + id) // This key is not a document.
	case 1:
		return []byte("doc:no document:" + id)
	case 2:
		id = "x:" + id + `"é`
	}
	return []byte(record.DocumentKey(w.collection(), id))
}

// long is a string so long that an ordered index stores only a truncated form of it.
var long = strings.Repeat("l", filter.MaxOrderKey)

func (w *world) value() []byte {
	text := func() string { return []string{"", "x", "y", "b:c", "c", `q\"`, long + "a", long + "b"}[w.rng.IntN(8)] }
	switch w.rng.IntN(12) {
	case 0:
		return []byte(`"x"`)
	case 1:
		return fmt.Appendf(nil, `{"a":{"b":"%s"},"n":null}`, text())
	case 2:
		return fmt.Appendf(nil, `{"a.b":"%s","a:b":"%s"}`, text(), text())
	}
	return fmt.Appendf(nil, `{"a":"%s","n":%d,"list":["%s","x"],"u":"%d"}`, text(), w.rng.IntN(50), text(), w.rng.IntN(5*w.ids))
}

func (w *world) put() record.StatePut {
	p := record.StatePut{Key: w.key(), Value: w.value()}
	if w.rng.IntN(4) == 0 {
		p.TTL = record.Some(uint64(w.rng.IntN(w.ids)))
	}
	if w.rng.IntN(6) == 0 {
		p.IfRevision = record.Some(uint64(w.rng.IntN(3)))
	}
	return p
}

// stage stages the given number of random records without committing them.
func (w *world) stage(records int) {
	for range records {
		switch w.rng.IntN(10) {
		case 0:
			w.store.Delete(&w.change, &record.StateDelete{Key: w.key()})
		case 2:
			w.store.Expire(&w.change, &record.StateExpire{Max: uint64(w.rng.IntN(20))})
		case 3:
			b := record.StateBatch{Atomic: w.rng.IntN(2) == 0}
			for range w.rng.IntN(8) {
				b.Puts = append(b.Puts, w.put())
			}
			w.store.Batch(&w.change, &b)
		default:
			p := w.put()
			w.store.Put(&w.change, &p)
		}
	}
}

// step applies and commits an entry of random records.
func (w *world) step() {
	w.change.Reset(w.change.Time+int64(w.rng.IntN(3)), w.change.Offset)
	w.stage(w.rng.IntN(4))
	w.store.Commit(func(old, item *state.Item) { w.index.Replace(w.change.Offset, old, item) })
	if w.offset = w.change.Offset; w.rng.IntN(8000) == 0 {
		w.restore()
	}
}

func (w *world) restore() {
	w.index = doc.New(w.store, w.cache)
	w.index.OrderAll()
}

// reader returns a reader that is prepared for q. It usually waits until the ordered index is built.
func (w *world) reader(collection string, scope *filter.Scope, q *doc.Query) *doc.Reader {
	for {
		r := w.index.Reader(collection, w.offset, w.change.Time).Within(scope)
		built := w.index.Prepare(r, q.Filter, q.Sort)
		if built == nil || w.rng.IntN(10) == 0 {
			return r
		}
		w.stage(1) // Make a change during the build, which the index must catch up with before it is used.
		<-built
	}
}

// document is a document in the reference model.
type document struct{ collection, id, value string }

// documents returns all live documents, sorted by key.
func (w *world) documents() []document {
	var all []document
	for _, item := range w.store.List("doc:", "", 1<<30, w.change.Time, state.AllKeys) {
		if collection, id, ok := record.SplitDocumentKey(item.Key()); ok {
			all = append(all, document{collection, id, item.Value()})
		}
	}
	return all
}

// probe is a query with its expected result, which later changes do not alter.
type probe struct {
	reader *doc.Reader
	query  doc.Query
	text   string
	want   string
	count  int
}

func (w *world) probe(all []document) probe {
	filters := []string{"", `{}`, `{"a":"x"}`, `{"n":{"$gte":10,"$lt":30}}`, `{"n":7}`, `{"a":{"$ne":"x"}}`, `{"a.b":{"$exists":true}}`,
		`{"list":{"$contains":"y"},"n":{"$in":[1,2,3,4]}}`, `{"$or":[{"u":"17"},{"n":null}]}`, `[]`, `{"a":{"$gt":"b"}}`, `{"$text":"Ý"}`,
		`{"$id":{"$gte":"0100","$lt":"x:01"}}`, `{"$or":[{"$id":"0017"},{"$id":{"$text":"é"}}]}`, `{"$text":"x y","n":{"$lt":40}}`,
		`{"a":"y","n":{"$gt":45}}`, `{"n":{"$lte":3}}`, `{"a":"` + long + `a"}`, `{"a":{"$gt":"` + long + `a"}}`}
	l := probe{text: filters[w.rng.IntN(len(filters))], query: doc.Query{Limit: 1 + w.rng.IntN(60)}}
	if l.text != "" {
		f, err := filter.Parse([]byte(l.text))
		if err != nil {
			w.t.Fatal(err)
		}
		l.query.Filter = f
	}
	if w.rng.IntN(2) == 0 {
		l.query.After = fmt.Sprintf("%04d", w.rng.IntN(w.ids))
	}
	collection := w.collection()
	var rule *filter.Filter
	if w.rng.IntN(4) == 0 {
		rule, _ = filter.Parse([]byte([]string{`{"a":"x"}`, `{"n":{"$gte":20}}`}[w.rng.IntN(2)]))
	}
	var matching []document
	for _, d := range all {
		if d.collection == collection && l.query.Filter.Match(d.id, d.value) && rule.Match(d.id, d.value) {
			matching = append(matching, d)
		}
	}
	l.count = len(matching)
	var ids []string
	for _, d := range w.sort(&l.query, matching) {
		ids = append(ids, d.id)
	}
	scope := &filter.Scope{Filter: func(record.Model, string) *filter.Filter { return rule }}
	l.reader = w.reader(collection, scope, &l.query)
	more := len(ids) > l.query.Limit
	l.want = fmt.Sprint(ids[:min(len(ids), l.query.Limit)], more)
	return l
}

// sort gives q a random sort order. It returns the documents that follow q.After in that order.
func (w *world) sort(q *doc.Query, all []document) []document {
	fields := [][]string{nil, nil, {"n"}, {"-n"}, {"-a", "n"}, {"a.b", "-u"}, {"-$id"}, {"a", "-$id"}}[w.rng.IntN(8)]
	if fields == nil {
		return slices.DeleteFunc(all, func(d document) bool { return d.id <= q.After })
	}
	var err error
	if q.Sort, err = filter.SortByScore(q.Filter); err != nil || w.rng.IntN(4) == 0 {
		q.Sort, err = filter.ParseSort(fields)
	}
	if err != nil {
		w.t.Fatal(err)
	}
	slices.SortStableFunc(all, func(a, b document) int {
		return q.Sort.Compare(q.Sort.AppendPlace(nil, a.id, a.value), q.Sort.AppendPlace(nil, b.id, b.value))
	})
	q.After = ""
	if len(all) == 0 || w.rng.IntN(2) == 0 {
		return all
	}
	at := w.rng.IntN(len(all))
	item, _ := w.store.Get(record.DocumentKey(all[at].collection, all[at].id), w.change.Time)
	q.After = q.Next(item)
	return all[at+1:]
}

func (l *probe) check(t *testing.T) {
	t.Helper()
	items, more, err := l.reader.Find(t.Context(), &l.query)
	if err != nil {
		t.Fatal(err)
	}
	var ids []string
	for _, item := range items {
		_, id, _ := record.SplitDocumentKey(item.Key())
		ids = append(ids, id)
	}
	if got := fmt.Sprint(ids, more); got != l.want {
		t.Fatalf("%s %+v finds\n%s, want\n%s", l.text, l.query, got, l.want)
	}
	if n, err := l.reader.Count(t.Context(), l.query.Filter); err != nil || n != l.count {
		t.Fatalf("%s counts %d, want %d: %v", l.text, n, l.count, err)
	}
}

// collections checks that the index reports the expected number of documents for each collection.
func (w *world) collections(all []document) {
	w.t.Helper()
	want, got := map[string]int{}, map[string]int{}
	for _, d := range all {
		want[d.collection]++
	}
	var names []string
	for _, r := range w.index.Readers(w.offset, w.change.Time) {
		n, err := r.Count(w.t.Context(), nil)
		if err != nil {
			w.t.Fatal(err)
		}
		if names = append(names, r.Name()); n > 0 {
			got[r.Name()] = n
		}
	}
	if !maps.Equal(got, want) || !slices.IsSorted(names) {
		w.t.Fatalf("collections %q have %v, want %v", names, got, want)
	}
}

// keys computes the expected "docidx:" keys, with their ids, directly from the documents.
func keys(t *testing.T, all []document) map[string][]string {
	t.Helper()
	want := map[string][]string{}
	for _, d := range all {
		var fields map[string]any
		if json.Unmarshal([]byte(d.value), &fields) != nil {
			continue
		}
		had := map[string]bool{}
		for field, value := range fields {
			if text, ok := value.(string); ok {
				if key := doc.KeyPrefix + d.collection + ":" + field + ":" + text; !had[key] {
					want[key] = append(want[key], d.id)
					had[key] = true
				}
			}
		}
	}
	return want
}

// span is a range of "docidx:" keys, together with the result expected from listing it.
type span struct {
	keys  *doc.Keys
	limit int
	want  []string // each key with its ids
}

func (w *world) span(all []document) span {
	w.t.Helper()
	ids := keys(w.t, all)
	sorted := slices.Sorted(maps.Keys(ids))
	for _, key := range sorted {
		slices.Sort(ids[key])
	}
	w.checkKey("docidx:a:a:b:c", ids["docidx:a:a:b:c"])
	w.checkKey("docidx:a:a:b", ids["docidx:a:a:b"])
	prefix := []string{"", "doc", "docidx:a", "docidx:a:", "docidx:a:a", "docidx:a-b:a:b", "docidx:b:u:1", "docidx:c"}[w.rng.IntN(8)]
	after := ""
	if len(sorted) > 0 && w.rng.IntN(2) == 0 {
		after = sorted[w.rng.IntN(len(sorted))]
	}
	s := span{limit: 1 + w.rng.IntN(50)}
	for _, key := range sorted {
		if strings.HasPrefix(key, prefix) && key > after && len(s.want) < s.limit {
			s.want = append(s.want, fmt.Sprintf("%s %q", key, ids[key]))
		}
	}
	// Let Index.Keys cover from one to all four of the test's collections. With fewer than four, Keys.List
	// must report when its result may be incomplete.
	for few := range 4 {
		s.keys = w.index.Keys(prefix, after, few+1, w.offset, w.change.Time, state.AllKeys)
		s.check(w.t, few == 3)
	}
	return s
}

func (s *span) check(t *testing.T, whole bool) {
	t.Helper()
	if s.keys == nil {
		if len(s.want) > 0 {
			t.Fatalf("no keys, want %s", s.want)
		}
		return
	}
	items, ok, err := s.keys.List(t.Context(), s.limit, nil)
	if err != nil || whole && !ok {
		t.Fatal(ok, err)
	}
	var got []string
	for _, item := range items {
		var value struct{ IDs []string }
		if err := json.Unmarshal([]byte(item.Value()), &value); err != nil || item.Revision != 1 || item.ExpiresAt != 0 {
			t.Fatalf("%+v: %v", item, err)
		}
		got = append(got, fmt.Sprintf("%s %q", item.Key(), value.IDs))
	}
	if ok && !slices.Equal(got, s.want) {
		t.Fatalf("%d keys\n%s, want\n%s", len(got), got, s.want)
	}
}

func (w *world) checkKey(key string, ids []string) {
	w.t.Helper()
	item, err := indexKey(w.t.Context(), w.index.Reader("a", w.offset, w.change.Time), key)
	if err != nil || (item != nil) != (len(ids) > 0) {
		w.t.Fatalf("%s is %v, %v; its ids are %q", key, item, err, ids)
	}
	if value, _ := json.Marshal(map[string]any{"ids": ids}); item != nil && (item.Key() != key || item.Value() != string(value)) {
		w.t.Fatalf("%s is %s, want %s", item.Key(), item.Value(), value)
	}
}

// TestModel compares the results of the index with a scan of all documents. It checks readers when they are
// new, and again after many more changes. Uncommitted changes are pending during the checks. The test runs
// with ample, little and no memory for indexes.
func TestModel(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ ids, steps, every, memory int }{
		{30, 7000, 40, math.MaxInt}, {12000, 16000, 1500, math.MaxInt}, {12000, 16000, 3000, 200 << 10}, {12000, 16000, 5000, 0},
	} {
		if testenv.Short() {
			c.steps /= 4
		}
		t.Run(fmt.Sprint(c.ids, "/", c.memory), func(t *testing.T) {
			w := &world{t: t, rng: rand.New(rand.NewPCG(uint64(c.ids), 2)), ids: c.ids, store: state.New(), cache: cache.New()}
			w.cache.SetLimit(int64(c.memory))
			w.restore()
			var (
				kept  []probe
				spans []span
			)
			for i := range c.steps {
				w.step()
				if i%c.every != 0 {
					continue
				}
				all := w.documents()
				w.collections(all)
				if n := w.index.Len(); n < len(all) {
					t.Fatalf("%d documents, want %d", n, len(all))
				}
				w.stage(w.rng.IntN(20)) // Readers must not see these uncommitted changes.
				if w.rng.IntN(3) == 0 {
					w.store.DropIndexes() // Make room for the indexes of other sort orders.
				}
				for range 12 {
					l := w.probe(all)
					l.check(t)
					kept = append(kept, l)
				}
				kept[w.rng.IntN(len(kept))].check(t)
				spans = append(spans, w.span(all))
			}
			for _, l := range kept {
				l.check(t)
			}
			for _, s := range spans {
				s.check(t, true)
			}
			w.step()
			var last record.Change
			last.Reset(1<<40, w.change.Offset)
			for _, item := range slices.SortedFunc(w.store.All(""), func(a, b *state.Item) int { return cmp.Compare(a.Key(), b.Key()) }) {
				w.store.Delete(&last, &record.StateDelete{Key: []byte(item.Key())})
			}
			w.store.Commit(func(old, item *state.Item) { w.index.Replace(last.Offset, old, item) })
			if w.index.Len() != 0 || w.index.Keys("", "", 1, last.Offset, last.Time, state.AllKeys) != nil {
				t.Errorf("%d documents are left", w.index.Len())
			}
		})
	}
}

// indexKey returns the item of the given "docidx:" key, or nil if the key does not exist.
func indexKey(ctx context.Context, r *doc.Reader, key string) (*state.Item, error) {
	items, err := r.Lookup(ctx, []string{key}, nil)
	return items[key], err
}
