package archive

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/iotest"
)

func cutAll(t *testing.T, data []byte) (sizes []int, boundaries []uint64) {
	t.Helper()
	s := newSplitter(nil)
	s.begin(iotest.HalfReader(bytes.NewReader(data)))
	for at := 0; ; {
		p, err := s.next(nil)
		chunk, boundary := p.data, p.boundary
		if errors.Is(err, io.EOF) && at == len(data) {
			return sizes, boundaries
		}
		if err != nil || !bytes.HasPrefix(data[at:], chunk) {
			t.Fatalf("at %d: %v, or other bytes", at, err)
		}
		at += len(chunk)
		sizes, boundaries = append(sizes, len(chunk)), append(boundaries, boundary)
	}
}

// TestCut checks that chunk boundaries depend only on nearby content and never change between versions.
// Otherwise the next backup would store everything again.
func TestCut(t *testing.T) {
	data := make([]byte, 8<<20)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(data)
	sizes, boundaries := cutAll(t, data)
	if want := []int{632537, 525181, 526334, 1319251, 844785, 813260, 1008226, 1304206, 662718, 752110}; !slices.Equal(sizes, want) {
		t.Errorf("chunks of %d bytes, want %d", sizes, want)
	}
	_, changed := cutAll(t, slices.Insert(data, 3<<20, []byte("something else")...))
	same := 0
	for _, boundary := range changed {
		if slices.Contains(boundaries, boundary) {
			same++
		}
	}
	if same < len(boundaries)-1 {
		t.Errorf("%d of %d borders are still there", same, len(boundaries))
	}
	for _, n := range []int{0, 1, windowBytes, minChunk, minChunk + 1, maxChunk, maxChunk + 1, 3 * maxChunk} {
		cutAll(t, make([]byte, n))
	}
}

// TestCutByteByByte compares the chunk boundaries with a reference implementation. If they changed, new
// backups would share no chunks with backups from older versions.
func TestCutByteByByte(t *testing.T) {
	c, data := newChunker(), make([]byte, 32<<20+1)
	if testing.Short() {
		data = data[:4<<20+1]
	}
	_, _ = rand.NewChaCha8([32]byte{}).Read(data) // Read never fails.
	for len(data) > 0 {
		ahead, size, boundary := data[:min(len(data), maxChunk)], 0, uint64(0)
		for ; size < len(ahead) && (size < minChunk || boundary>>(64-boundaryBits) != 0); size++ {
			boundary = boundary<<1 + c.gear[ahead[size]]
		}
		if gotSize, gotBorder := c.cut(ahead); gotSize != size || gotBorder != boundary {
			t.Fatalf("%d bytes and %x, want %d and %x", gotSize, gotBorder, size, boundary)
		}
		data = data[size:]
	}
}
