package doc_test

import (
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/doc"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/state"
)

// FuzzKeys lists the "docidx:" keys with an arbitrary prefix and start position, and checks that the result
// equals the corresponding part of the full list.
func FuzzKeys(f *testing.F) {
	store := state.New()
	var change record.Change
	for key, value := range map[string]string{
		"doc:a:1":   `{"x":"1","x:y":"z","":""}`,
		"doc:a:2":   `{"x":"y:z","é":"\u0000"}`,
		"doc:a:3":   `{"x:y":"z","x":"y:z"}`,
		"doc:a-b:1": `{"x":"1"}`,
		"doc:a.b:1": `{"n":1}`,
		"doc:ab:1":  `{"x":"1","y":"1"}`,
		"doc:b:1":   `{"x":"` + strings.Repeat("long", 200) + `","y":"short"}`,
	} {
		store.Put(&change, &record.StatePut{Key: []byte(key), Value: []byte(value)})
	}
	store.Commit(nil)
	index := doc.New(store, nil)
	list := func(t testing.TB, prefix, after string) (keys []string) {
		t.Helper()
		span := index.Keys(prefix, after, 10, change.Offset, 0, state.AllKeys)
		if span == nil {
			return nil
		}
		items, whole, err := span.List(t.Context(), 100, nil)
		if err != nil || !whole {
			t.Fatal(whole, err)
		}
		for _, item := range items {
			if item.Key() == "docidx:a:x:y:z" && item.Value() != `{"ids":["1","2","3"]}` {
				t.Fatalf("%s is %s", item.Key(), item.Value())
			}
			keys = append(keys, item.Key())
		}
		return keys
	}
	all := list(f, "", "")
	const want = "docidx:a-b:x:1 docidx:a:: docidx:a:x:1 docidx:a:x:y:z docidx:a:é:\x00 docidx:ab:x:1 docidx:ab:y:1 docidx:b:y:short"
	if got := strings.Join(all, " "); got != want {
		f.Fatalf("all keys are %q, want %q", got, want)
	}
	for _, key := range append([]string{"", "d", "docidx", "docidx:", "docidx;", "docidx:a", "docidx:a:", "docidx:a:x", "docidx:zz", "e"}, all...) {
		f.Add(key, "")
		f.Add("", key)
		f.Add("docidx:a", key)
		f.Add(key, "docidx:a:x:1")
	}
	f.Fuzz(func(t *testing.T, prefix, after string) {
		var want []string
		for _, key := range all {
			if strings.HasPrefix(key, prefix) && key > after {
				want = append(want, key)
			}
		}
		if got := list(t, prefix, after); strings.Join(got, " ") != strings.Join(want, " ") {
			t.Fatalf("prefix %q after %q: %q, want %q", prefix, after, got, want)
		}
	})
}
