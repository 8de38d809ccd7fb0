package spill

import (
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func create(t *testing.T) *File {
	f, err := Create(filepath.Join(t.TempDir(), "a b?.db"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	return f
}

func newTexts(f *File) Map[string, string] {
	return NewMap(f, MapCodec[string, string]{
		Encode: func(value string) []byte { return []byte(value) },
		Decode: func(_ string, encoded []byte) string { return string(encoded) },
	})
}

// TestFileEqualsMemory changes two maps of one file, with keys that are empty or prefixes of others.
func TestFileEqualsMemory(t *testing.T) {
	f, rng := create(t), rand.New(rand.NewPCG(1, 2))
	text := func() (s string) {
		for range rng.IntN(4) {
			s += []string{"\x00", "a", "\xff"}[rng.IntN(3)]
		}
		return s
	}
	list := func(m Map[string, string], from string) (all []string) {
		m.Ascend(from, func(key, value string) bool {
			all = append(all, key, value)
			return true
		})
		return all
	}
	pairs := [][2]Map[string, string]{{newTexts(f), newTexts(nil)}, {newTexts(f), newTexts(nil)}}
	for range 2000 {
		pair, key, value, from, remove := pairs[rng.IntN(2)], text(), text(), text(), rng.IntN(3) == 0
		var old [2]string
		var found [2]bool
		for i, m := range pair {
			if remove {
				old[i], found[i] = m.Delete(key)
			} else {
				old[i], found[i] = m.Set(key, value)
			}
		}
		got, want := list(pair[0], from), list(pair[1], from)
		if old[0] != old[1] || found[0] != found[1] || pair[0].Len() != pair[1].Len() || !slices.Equal(got, want) {
			t.Fatalf("key %q: old %q, %v; entries %q, want %q; %v", key, old, found, got, want, f.Err())
		}
	}
}

func TestFullDisk(t *testing.T) {
	f := create(t)
	if err := f.conn.Exec("PRAGMA max_page_count=8"); err != nil {
		t.Fatal(err)
	}
	m := newTexts(f)
	m.Set("small", "1")
	m.Set("large", strings.Repeat("x", 1<<20))
	if _, ok := m.Get("small"); ok || f.Err() == nil || !strings.Contains(f.Err().Error(), "full") {
		t.Errorf("found: %v, %v", ok, f.Err())
	}
}
