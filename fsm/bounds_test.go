package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
)

// TestBoundsOfTombstones lowers the tombstone limit in steps. A restored node must behave like the
// original, and no revision may be reused.
func TestBoundsOfTombstones(t *testing.T) {
	t.Parallel()
	f, index := opened(t, inMemory()), uint64(0)
	next := func() uint64 { index++; return index }
	key := func(i int) string { return fmt.Sprint(i, strings.Repeat("x", 10_000)) }
	for i := range 300 {
		apply(t, f, next(), entry(storeTime, put(key(i), "1"), put(key(i), "2"), del(key(i))))
	}
	bounds := &record.Bounds{Tombstones: 100 << 10, Keys: 1 << 20, Answers: 2 << 20}
	steps := 1
	for apply(t, f, next(), entry(storeTime, bounds))[0].More {
		steps++
	}
	if steps != 3 {
		t.Errorf("3 MB were given up in %d steps", steps)
	}
	apply(t, f, next(), entry(storeTime, named("k", put("a", "1"))))
	restored := opened(t, inMemory())
	restore(t, restored, snapshot(t, f))
	for i := range 20 {
		e, at := entry(storeTime, put(key(i), "3"), del(key(i))), next()
		got, want := apply(t, restored, at, e)[0], apply(t, f, at, e)[0]
		if got.Revision != want.Revision || got.Revision <= 2 {
			t.Fatalf("revisions %d and %d after 2", got.Revision, want.Revision)
		}
	}
	restored.View(func(v *fsm.View) {
		if v.Bounds != *bounds || uint64(v.State.Size().Deleted) > bounds.Tombstones {
			t.Errorf("%+v with %d bytes of tombstones", v.Bounds, v.State.Size().Deleted)
		}
	})
	sameFSM(t, restored, f, next())
}
