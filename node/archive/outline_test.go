package archive

import (
	"bytes"
	"encoding/json"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
)

// withoutBoundaries returns n incompressible bytes that have no content-defined boundary.
func withoutBoundaries(seed uint64, n int) []byte {
	c, data := newChunker(), noiseOf(seed, n)
	var hash uint64
	for i := range data {
		for (hash<<1+c.gear[data[i]])>>(64-boundaryBits) == 0 {
			data[i]++
		}
		hash = hash<<1 + c.gear[data[i]]
	}
	return data
}

// boundaryBytes returns bytes after which there is a content-defined boundary.
func boundaryBytes() []byte {
	data := noiseOf(1, maxChunk)
	size, _ := newChunker().cut(data)
	return data[size-windowBytes : size]
}

// withBoundaries returns incompressible bytes whose content-defined chunks have the given sizes.
func withBoundaries(t *testing.T, sizes ...int) (data []byte) {
	c := newChunker()
	for i, size := range sizes {
		end := noiseOf(uint64(100+i), 3*maxChunk)
		at, _ := c.cut(end)
		data = append(data, withoutBoundaries(uint64(i), size-windowBytes)...)
		data = append(data, end[at-windowBytes:at]...)
	}
	if got, _ := cutAll(t, data); !slices.Equal(got, sizes) {
		t.Fatalf("the chunks have %d bytes, want %d", got, sizes)
	}
	return data
}

// TestChangesThatMoveBoundaries checks that a backup stores little more than the changed bytes, even if the change
// moves the content-defined boundaries.
func TestChangesThatMoveBoundaries(t *testing.T) {
	t.Parallel()
	const size = 600 << 10
	even := withBoundaries(t, size, size, size, size)
	// Every page of paged ends alike, and padded has one run of zeros besides the run at its end.
	paged, padded := withoutBoundaries(1, 2*maxChunk+size), bytes.Clone(even)
	for end := 4096; end <= len(paged); end += 4096 {
		copy(paged[end-200:end], paged[:200])
	}
	clear(padded[2*size+size/2:][:100])
	clear(padded[len(padded)-100:])
	for name, c := range map[string]struct {
		data   []byte
		change func(data []byte, round int) []byte
	}{
		"insertions before cuts at the maximum": {withoutBoundaries(1, 2*maxChunk+size), func(data []byte, _ int) []byte {
			return slices.Insert(data, 1000, noise(100)...)
		}},
		"deletions before cuts at the maximum": {withoutBoundaries(1, 2*maxChunk+size), func(data []byte, _ int) []byte {
			return slices.Delete(data, 1000, 1100)
		}},
		"new boundaries": {withBoundaries(t, 2*size, size, 2*size), func(data []byte, round int) []byte {
			copy(data[(3*round+1)*size+size/2:], boundaryBytes())
			return data
		}},
		"lost boundaries": {even, func(data []byte, round int) []byte {
			data[(round+1)*size-1]++
			return data
		}},
		"lost boundaries at the end": {even, func(data []byte, _ int) []byte {
			data[3*size-1]++
			data[4*size-1]++
			return data
		}},
		"chunks below the minimum": {even, func(data []byte, round int) []byte {
			return slices.Delete(data, round*size+1000, round*size+101_000)
		}},
		"a boundary in padding": {padded, func(data []byte, _ int) []byte {
			data[3*size-1]++
			return data
		}},
		"boundaries in the trailers of pages": {paged, func(data []byte, round int) []byte {
			data[(round+1)*maxChunk-1]++
			return data
		}},
	} {
		t.Run(name, func(t *testing.T) {
			to, data := Target{Name: t.TempDir() + "/"}, c.data
			add(t, to, backup(1, data))
			want := [][]byte{data}
			for round := range 2 {
				data = c.change(bytes.Clone(data), round)
				if stored := add(t, to, backup(uint64(2+round), data)); stored > 20_000 {
					t.Errorf("the backup after change %d stores %d bytes", round+1, stored)
				}
				want = append(want, data)
			}
			if !slices.EqualFunc(contents(t, to), want, bytes.Equal) {
				t.Error("the backups have other contents")
			}
		})
	}
}

// TestDifferenceIsNotStoredForever changes a third of a chunk once, and then one byte for each backup.
func TestDifferenceIsNotStoredForever(t *testing.T) {
	t.Parallel()
	to, data := Target{Name: t.TempDir() + "/"}, noiseOf(1, 90_000)
	add(t, to, backup(1, data))
	copy(data, noiseOf(2, len(data)/3))
	var stored []int64
	for i := range 5 {
		data[len(data)/2+i]++
		stored = append(stored, add(t, to, backup(uint64(2+i), data)))
	}
	if stored[0] > int64(len(data)/2) || stored[4] > 1000 {
		t.Errorf("the backups store %d bytes", stored)
	}
}

// TestClustersShareATarget checks that the backups of another cluster do not move the boundaries of a cluster's chunks.
func TestClustersShareATarget(t *testing.T) {
	t.Parallel()
	to, data := Target{Name: t.TempDir() + "/"}, noiseOf(1, 2*maxChunk)
	add(t, to, backup(1, data))
	other := backup(1, noiseOf(2, 2*maxChunk))
	other.Cluster = "fedcba9876543210"
	add(t, to, other)
	if stored := add(t, to, backup(2, data)); stored != 0 {
		t.Errorf("%d bytes are stored again", stored)
	}
}

// TestPreviousBackupWithoutSizes adds a backup after one whose description lacks the sizes of the chunks, as in the
// backups of version 0.9, or has impossible sizes.
func TestPreviousBackupWithoutSizes(t *testing.T) {
	t.Parallel()
	for _, sizes := range [][]int{nil, {1}, {-1, maxChunk + 1, 0}} {
		to, data := Target{Name: t.TempDir() + "/"}, withoutBoundaries(1, 2*maxChunk+minChunk)
		add(t, to, backup(1, data))
		path := directory(to.Name).path((&Entry{Info: backup(1).Info}).name())
		var e Entry
		text, err := os.ReadFile(path)
		if err == nil {
			err = json.Unmarshal(text, &e)
		}
		if e.Sizes = sizes; err == nil {
			text, err = json.Marshal(e)
		}
		if err == nil {
			err = os.WriteFile(path, text, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		data = slices.Delete(data, 1000, 1100)
		if stored := add(t, to, backup(2, data)); stored > 20_000 || !bytes.Equal(contentsOf(t, to, 2), data) {
			t.Errorf("after the sizes %d, the backup stores %d bytes, or has other content", sizes, stored)
		}
	}
}

// TestSplitterAfterAnyChange checks that the chunks make up the content and stay within maxChunk, whatever has happened
// to the content since the previous backup.
func TestSplitterAfterAnyChange(t *testing.T) {
	t.Parallel()
	random, data := rand.New(rand.NewPCG(1, 2)), noiseOf(1, 4*maxChunk)
	var previous []oldChunk
	for round := range 30 {
		at, size := random.IntN(len(data)), random.IntN(3*maxChunk>>random.IntN(6))
		inserted := [][]byte{nil, noiseOf(random.Uint64(), size), make([]byte, size), data[:min(size, at)]}[round%4]
		removed := min(random.IntN(len(data)/3), len(data)-at)
		data = slices.Concat(data[:at], inserted, data[at+removed:], []byte{1, 2, 3})
		s := newSplitter(previous)
		s.begin(bytes.NewReader(data))
		previous = nil
		for rest := data; len(rest) > 0; {
			p, err := s.next(nil)
			if err != nil || len(p.data) == 0 || len(p.data) > maxChunk || !bytes.HasPrefix(rest, p.data) {
				t.Fatalf("round %d: %v, or a wrong chunk of %d bytes", round, err, len(p.data))
			}
			if rest = rest[len(p.data):]; len(rest) > 0 && len(p.data) < minKept {
				t.Fatalf("round %d: a chunk before the last has %d bytes", round, len(p.data))
			}
			previous = append(previous, oldChunk{sum: "sum", boundary: p.boundary, size: len(p.data)})
		}
	}
}
