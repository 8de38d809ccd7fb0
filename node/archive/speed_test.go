package archive

import (
	"bytes"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"testing"
)

// BenchmarkAdd measures adding a backup of text data to an empty directory. The backup arrives through a pipe,
// which simulates a node on the same machine.
func BenchmarkAdd(b *testing.B) {
	var text bytes.Buffer
	for text.Len() < 128<<20 {
		fmt.Fprintf(&text, "word%d ", int(math.Exp(rand.Float64()*9)))
	}
	b.SetBytes(int64(text.Len()))
	for b.Loop() {
		r, w := io.Pipe()
		go func() { w.CloseWithError(WriteChanges(w, Info{Offset: 1}, bytes.NewReader(text.Bytes()))) }()
		backup, err := ReadChanges(r)
		if err != nil {
			b.Fatal(err)
		}
		if err := tryAdd(b.Context(), Target{Name: b.TempDir()}, backup); err != nil {
			b.Fatal(err)
		}
	}
}
