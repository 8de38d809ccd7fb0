package state

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// TestTombstoneSavepoints checks that nested savepoints restore the exact earlier state after tombstones
// have been added, removed and evicted.
func TestTombstoneSavepoints(t *testing.T) {
	t.Parallel()
	r, pad := newTombstones(nil), strings.Repeat("x", MaxTombstoneBytes/16)
	recreate := func(from, to int) {
		for i := from; i < to; i++ {
			key := fmt.Sprint(i, pad)
			r.add(key, r.take(key)+1)
		}
	}
	state := func() []any {
		return []any{slices.Collect(r.byKey.Scan), slices.Collect(r.order.Scan), r.tail, r.bytes, r.floor, r.evicted}
	}
	recreate(0, 10)
	outer, undoOuter := state(), r.savepoint()
	recreate(8, 17)
	inner, undoInner := state(), r.savepoint()
	recreate(15, 20)
	if undoInner(); r.evicted == 0 || !reflect.DeepEqual(state(), inner) {
		t.Error("the inner savepoint is not restored, or nothing was evicted")
	}
	recreate(3, 5)
	if undoOuter(); !reflect.DeepEqual(state(), outer) {
		t.Error("the outer savepoint is not restored")
	}
}
