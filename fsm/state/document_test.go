package state_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// patch applies p to the reference model. It returns the expected events as text, or the expected error
// code.
func (w *twin) patch(p *record.DocPatch, now int64) (events []string, refused fault.Code) {
	key := string(p.Key)
	if !w.live(key, now) {
		return nil, fault.NotFound
	}
	if w.refused(key, p.IfRevision, now) {
		return nil, fault.RevisionMismatch
	}
	item := w.items[key]
	item.value = string(filter.Merge(nil, item.value, string(p.Patch)))
	if len(item.value) > int(p.MaxBytes) {
		return nil, fault.PayloadTooLarge
	}
	w.last[key]++
	item.revision = w.last[key]
	w.items[key] = item
	return []string{fmt.Sprintf("put %s=%s rev %d exp %d", key, item.value, item.revision, item.expiresAt)}, fault.Internal
}

func (m *model) patch() {
	p := record.DocPatch{Key: m.key(), Patch: m.value(), MaxBytes: 15, IfRevision: m.revision()}
	if m.rng.IntN(2) == 0 {
		p.Patch = fmt.Appendf(nil, `{"n":null,"x":%d}`, m.rng.IntN(9))
	}
	res := m.store.Patch(&m.c, &p)
	events, refused := m.twin.patch(&p, m.now)
	m.want = append(m.want, events...)
	m.fault(res, events == nil)
	if events == nil && res.Fault.Code != refused {
		m.t.Fatalf("fault %v, want %v", res.Fault, refused)
	}
	if item := m.twin.items[string(p.Key)]; events != nil && (string(res.Value) != item.value || res.Revision != item.revision || res.ExpiresAt != item.expiresAt) {
		m.t.Fatalf("result %+v, twin %+v", res, item)
	}
}

func (m *model) deleteMatching() {
	n := m.rng.IntN(4)
	d := record.DocDelete{Collection: []byte("c"), All: m.rng.IntN(2) == 0}
	var ids []string
	for id, doc := range m.store.Documents("c", m.c.Time).All {
		if strings.HasPrefix(doc, fmt.Sprintf(`{"n":%d,`, n)) {
			ids = append(ids, id)
		}
	}
	res := m.store.DeleteMatching(&m.c, &d, ids)
	deleted := 0
	for _, key := range m.twin.list("doc:c:", "", 100, m.now) {
		if strings.HasPrefix(m.twin.items[key].value, fmt.Sprintf(`{"n":%d,`, n)) {
			m.want = append(m.want, "explicit "+key)
			delete(m.twin.items, key)
			deleted++
		}
	}
	m.fault(res, false)
	if res.Count != uint64(deleted) || res.More {
		m.t.Fatalf("deleted %+v, twin %d", res, deleted)
	}
}

// TestDeleteMany deletes by a filter that matches more than MaxDocDelete documents. The record must delete
// the first documents and report that there are more, or be refused if it has All set.
func TestDeleteMany(t *testing.T) {
	t.Parallel()
	const documents = record.MaxDocDelete + 5
	var (
		store = state.New()
		c     record.Change
	)
	put := func(key string) {
		store.Put(&c, &record.StatePut{Key: []byte(key), Value: []byte("1")})
	}
	c.Reset(1, 0)
	for i := range documents {
		put(fmt.Sprintf("doc:c:%05d", i))
		if i == documents/2 {
			store.Commit(nil) // Commit half of the documents, and leave the rest staged.
		}
	}
	put("doc:c:") // These two keys are not documents of the collection "c".
	put("doc:c-:1")
	all := func() (ids []string) {
		for id := range store.Documents("c", c.Time).All {
			ids = append(ids, id)
		}
		return ids
	}
	d := record.DocDelete{Collection: []byte("c"), All: true}
	if res := store.DeleteMatching(&c, &d, all()); !fault.Is(res.Fault, fault.InvalidArgument) || res.Count != 0 {
		t.Errorf("%+v", res)
	}
	d.All = false
	for _, want := range []record.Result{{Count: record.MaxDocDelete, More: true}, {Count: 5}, {}} {
		if res := store.DeleteMatching(&c, &d, all()); res.Count != want.Count || res.More != want.More || res.Fault != nil {
			t.Errorf("%+v, want %+v", res, want)
		}
	}
	store.Commit(nil)
	var left []string
	for item := range store.All("") {
		left = append(left, item.Key())
	}
	if !slices.Equal(left, []string{"doc:c-:1", "doc:c:"}) {
		t.Errorf("%d keys are left, such as %q", len(left), left[:1])
	}
}

// TestPatchesOfLargeDocuments checks that many small patches of large documents cannot exhaust the memory.
// A record that is refused because of other records in its entry gets a retryable error; a transaction that
// exceeds the limit by itself does not.
func TestPatchesOfLargeDocuments(t *testing.T) {
	t.Parallel()
	var (
		store = state.New()
		c     record.Change
	)
	large := fmt.Appendf(nil, `{"a":"%s"}`, strings.Repeat("x", 1<<20))
	store.Put(&c, &record.StatePut{Key: []byte("doc:c:1"), Value: large})
	patch := record.DocPatch{Key: []byte("doc:c:1"), Patch: []byte(`{"b":1}`), MaxBytes: 2 << 20}
	for _, c := range []struct {
		records int // the number of records over which the patches are spread
		want    fault.Code
	}{{100, fault.Overloaded}, {1, fault.PayloadTooLarge}} {
		var done int
		var refused *fault.Error
		var change record.Change
		for i := range 100 {
			if i < c.records {
				change.BeginRecord(0)
			}
			change.Undo(0) // Drop the events, so that their documents can be freed.
			if res := store.Patch(&change, &patch); res.Fault != nil {
				refused = res.Fault
			} else {
				done++
			}
		}
		if !fault.Is(refused, c.want) || done < 60 || done > 64 {
			t.Errorf("%d patches are done, then %v, want %v", done, refused, c.want)
		}
		store.Commit(nil)
	}
}
