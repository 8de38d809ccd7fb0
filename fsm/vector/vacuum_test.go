package vector

import (
	"fmt"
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
