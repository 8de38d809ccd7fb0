package text

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/cache"
)

// TestGrowth reads the index after every new row, and checks that this causes neither many blocks nor much
// repeated indexing.
func TestGrowth(t *testing.T) {
	t.Parallel()
	const rows = WindowRows + 500
	var (
		x      Index
		blocks Blocks
		splits int
	)
	for n := uint32(1); n <= rows; n++ {
		blocks = x.Blocks(nil, "", n, func(b *Builder, row uint32) {
			splits++
			b.AddText(fmt.Sprint("all w", row%7))
		})
		if blocks.End() != n || len(blocks) > 12 {
			t.Fatalf("%d blocks cover %d of %d rows", len(blocks), blocks.End(), n)
		}
	}
	if blocks[0].End != WindowRows || splits > 16*rows {
		t.Errorf("the first block has %d rows, after %d splits of %d rows", blocks[0].End, splits, rows)
	}
}

// TestSmallBlocks uses a cache so small that the index must be built in several blocks. The blocks must fit
// in the cache, and must have the right terms, frequencies and lengths for every row.
func TestSmallBlocks(t *testing.T) {
	t.Parallel()
	const rows, limit = 3000, 1 << 20
	c := cache.New()
	c.SetLimit(limit)
	var x Index
	// If x were garbage collected, its entry would leave the cache.
	defer runtime.KeepAlive(&x)
	blocks := x.Blocks(c, "", rows, func(b *Builder, row uint32) {
		b.AddText(fmt.Sprint("sameprefix", row, strings.Repeat(" often", int(row%40))))
	})
	if len(blocks) < 2 || blocks.End() != rows || c.Stats().Bytes > limit {
		t.Fatalf("%d blocks cover %d rows in %d bytes", len(blocks), blocks.End(), c.Stats().Bytes)
	}
	for _, b := range blocks {
		frequencies := map[uint32]uint32{}
		for _, p := range b.Postings(b.Search("often")) {
			frequencies[p.Row()] += p.Frequency()
		}
		for row := b.First; row < b.End; row++ {
			from, to := b.Word(fmt.Sprint("sameprefix", row), false)
			if to != from+1 || !slices.Equal(slices.Collect(b.Rows(from)), []uint32{row}) ||
				frequencies[row] != row%40 || b.Length(row) != 1+row%40 {
				t.Fatalf("row %d: terms %d to %d, frequency %d, length %d", row, from, to, frequencies[row], b.Length(row))
			}
		}
	}
}
