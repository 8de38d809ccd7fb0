package fsm_test

import (
	"bytes"
	"testing"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/event"
)

// TestEpoch checks that writes after the restore of a backup reuse no revision or offset of the writes that
// the restore has undone. A stream that resumes at an older offset must be told that it has missed events.
func TestEpoch(t *testing.T) {
	t.Parallel()
	const epoch = 1_800_000_000_000_000
	f := open(t, onDisk(t.TempDir()))
	applyAll(t, f, 1, sampleEntries(100))
	before := f.Offset()
	if err := f.StartEpoch(before); err == nil {
		t.Error("an epoch began at an offset that was taken")
	}
	if err := f.StartEpoch(epoch); err != nil {
		t.Fatal(err)
	}
	if f.Offset() != epoch {
		t.Errorf("offset %d", f.Offset())
	}
	next := entry(storeTime+1000, put("key40", "1"), put("fresh", "2"), put("fresh", "3"))
	apply(t, f, 101, next)

	other := open(t, onDisk(t.TempDir()))
	waiting := make(chan event.Batch, 1)
	go func() {
		b, _ := other.Events().Cursor(0).Next(t.Context(), 1)
		waiting <- b
	}()
	restore(t, other, snapshot(t, f))
	if b := <-waiting; b.Gap == nil || !b.Gap.Restored {
		t.Errorf("a stream that waited while the store was replaced got %+v", b.Gap)
	}
	apply(t, f, 102, next)
	apply(t, other, 102, next)
	sameFSM(t, other, f, 103)

	for _, g := range []*fsm.FSM{f, other} {
		for key, want := range map[string]uint64{"key40": epoch + 2, "fresh": epoch + 4} {
			g.View(func(v *fsm.View) {
				if item, ok := v.State.Get(key, v.Time); !ok || item.Revision != want {
					t.Errorf("%s: %+v, want revision %d", key, item, want)
				}
			})
		}
		for _, after := range []uint64{0, before, epoch - 1} {
			b, err := g.Events().Cursor(after).Next(t.Context(), 1)
			if err != nil || b.Gap == nil || !b.Gap.Restored || b.Gap.To != epoch || !bytes.Contains(b.Gap.SSE(), []byte(`"reason":"restored"`)) {
				t.Errorf("after %d: %+v, %v", after, b, err)
			}
		}
		if b, err := g.Events().Cursor(epoch).Next(t.Context(), 1); err != nil || b.Gap != nil || b.Events[0].Offset != epoch+1 {
			t.Errorf("after the epoch: %+v, %v", b, err)
		}
	}
}
