package node

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node/host"
)

// TestIndexKeysWithinMemory checks that a read of index ("docidx:") keys is refused only if their values do not
// fit in the request's memory budget.
func TestIndexKeysWithinMemory(t *testing.T) {
	t.Parallel()
	n, ctx := open(t, func(*settings) {}), timeout(t)
	var keys, members []string
	for i := range 100 {
		keys, members = append(keys, fmt.Sprintf("docidx:c:f%d:x", i)), append(members, fmt.Sprintf(`"f%d":"x"`, i))
	}
	var batch record.StateBatch
	for i := range 200 {
		batch.Puts = append(batch.Puts, put(fmt.Sprintf("doc:c:%080d", i), "{"+strings.Join(members, ",")+"}"))
	}
	if _, err := n.State.Batch(ctx, batch, nil); err != nil {
		t.Fatal(err)
	}
	small := &State{n, host.NewMemory(func() (uint64, uint64) { return 1 << 20, 4 << 20 }, nil)}
	small.memory.Measure(host.Held{})

	for _, fitting := range [][]string{keys[:40], slices.Repeat(keys[:1], 256)} {
		items, _, err := small.GetAll(ctx, fitting, Read{})
		if err != nil {
			t.Fatal(err)
		}
		for i, item := range items {
			if item == nil || item.Key() != fitting[i] || strings.Count(item.Value(), ",") != 199 {
				t.Fatalf("%s is wrong", fitting[i])
			}
		}
	}
	if items, _, err := small.List(ctx, "docidx:", "", 40, state.AllKeys, Read{}); err != nil || len(items) != 40 {
		t.Errorf("%d items, %v", len(items), err)
	}
	_, _, errGet := small.GetAll(ctx, keys, Read{})
	_, _, errList := small.List(ctx, "docidx:", "", 100, state.AllKeys, Read{})
	for _, err := range []error{errGet, errList} {
		if f, ok := errors.AsType[*fault.Error](err); !ok || f.Code != fault.PayloadTooLarge {
			t.Errorf("got %v, want payload_too_large", err)
		}
	}
}
