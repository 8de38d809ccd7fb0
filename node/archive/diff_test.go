package archive

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"
)

// TestDiff changes chunks in place, and makes them longer and shorter.
func TestDiff(t *testing.T) {
	const blocks = 40 * diffBlock
	for size := blocks - diffBlock - 1; size < blocks+diffBlock+1; size++ {
		old := noise(size)
		for _, now := range []int{size, size - 1, size + 1, size + diffBlock/2, size - diffBlock} {
			data := append(bytes.Clone(old), noise(diffBlock)...)[:now]
			data[rand.IntN(now)]++
			d := diff(old, data)
			if got, err := patch(old, d, nil); err != nil || !bytes.Equal(got, data) {
				t.Fatalf("from %d to %d bytes: %v", size, now, err)
			}
		}
	}
	if diff(noise(maxChunk), noise(maxChunk)) != nil {
		t.Error("all is different")
	}
}

// FuzzPatch checks that no delta makes patch panic or exceed its size limit.
func FuzzPatch(f *testing.F) {
	old := slices.Repeat([]byte("an old chunk"), 100)
	data := bytes.Clone(old)
	data[700]++
	f.Add(diff(old, data))
	f.Fuzz(func(t *testing.T, d []byte) {
		if data, err := patch(old, d, nil); err == nil && len(data) > maxChunk {
			t.Errorf("%d bytes", len(data))
		}
	})
}
