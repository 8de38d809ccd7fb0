package vector

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// TestAutoVacuumByBytes checks that a few large deleted rows trigger an automatic vacuum, but only if they
// take more bytes than the live rows.
func TestAutoVacuumByBytes(t *testing.T) {
	t.Parallel()
	const size = 900_000
	large := func(id string) Point {
		return Point{ID: id, Vector: []float32{1, 2}, Meta: `{"a":"` + strings.Repeat("x", size) + `"}`}
	}
	b := newHarness(t, Config{Dir: t.TempDir()})
	b.create("c", 2, record.Dot)
	for range 12 {
		b.put("c", large("replaced"))
	}
	b.eventually("a vacuum of replaced rows", func() bool { return b.info("c").Memory < autoVacuumBytes+2*size })

	b.create("d", 2, record.Dot)
	for i := range 12 {
		b.put("d", large(fmt.Sprint(i)))
	}
	b.delete("d", "0", "1", "2", "3", "4")
	if b.reader("d").wasteful() {
		t.Error("a vacuum is due although most bytes are alive")
	}
	b.delete("d", "5", "6")
	b.eventually("a vacuum of deleted rows", func() bool { return b.info("d").Deleted == 0 })
	if r := b.reader("d"); r.live != 5 || r.deadText != 0 {
		t.Errorf("%d rows are alive, and %d bytes dead", r.live, r.deadText)
	}
}

// TestLargeBatchAndVacuumReuseBuffers must not run in parallel with other tests, because it counts allocations.
func TestLargeBatchAndVacuumReuseBuffers(t *testing.T) {
	const dim, batch, batches = 1536, 256, 8
	b := newHarness(t, Config{Dir: t.TempDir()})
	b.create("c", dim, record.Dot)
	check := func(what string, most float64, f func()) {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		f()
		runtime.ReadMemStats(&after)
		if copies := float64(after.TotalAlloc-before.TotalAlloc) / (4 * dim * batch * batches); copies > most {
			t.Errorf("%s has allocated %.1f times the size of the vectors", what, copies)
		}
	}
	all := points(rand.New(rand.NewPCG(1, 2)), 0, batch*batches, dim)
	check("writing", 4, func() {
		for some := range slices.Chunk(all, batch) {
			b.put("c", some...)
		}
	})
	b.delete("c", all[0].ID)
	check("the vacuum", 2, func() {
		if _, err := b.s.Vacuum(t.Context(), "c"); err != nil {
			t.Fatal(err)
		}
	})
}
