package spill

import (
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/tree"
)

func create(t *testing.T) *File {
	f, err := Create(filepath.Join(t.TempDir(), "a b?.db"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	return f
}

// text is a key and a value.
type text [2]string

func newTexts(f *File) tree.Set[text] {
	return NewSet(f, func(a, b text) bool { return a[0] < b[0] }, Codec[text]{
		AppendKey: func(dst []byte, t text) []byte { return append(dst, t[0]...) },
		Value:     func(t text) []byte { return []byte(t[1]) },
		Decode:    func(key, value []byte) (text, bool) { return text{string(key), string(value)}, true },
	})
}

// TestFileEqualsMemory checks that two sets in one file behave like sets in memory, even with keys that are
// empty or are prefixes of other keys.
func TestFileEqualsMemory(t *testing.T) {
	f, rng := create(t), rand.New(rand.NewPCG(1, 2))
	random := func() (s string) {
		for range rng.IntN(4) {
			s += []string{"\x00", "a", "\xff"}[rng.IntN(3)]
		}
		return s
	}
	list := func(m tree.Set[text], from string) (all []text) {
		m.Ascend(text{from}, func(t text) bool {
			all = append(all, t)
			return true
		})
		return all
	}
	pairs := [][2]tree.Set[text]{{newTexts(f), newTexts(nil)}, {newTexts(f), newTexts(nil)}}
	for range 2000 {
		pair, key, value, from, remove := pairs[rng.IntN(2)], random(), random(), random(), rng.IntN(3) == 0
		var old [2]text
		var found [2]bool
		for i, m := range pair {
			if remove {
				old[i], found[i] = m.Delete(text{key})
			} else {
				old[i], found[i] = m.Set(text{key, value})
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
	m.Set(text{"small", "1"})
	m.Set(text{"large", strings.Repeat("x", 1<<20)})
	if _, ok := m.Get(text{"small"}); ok || f.Err() == nil || !strings.Contains(f.Err().Error(), "full") {
		t.Errorf("found: %v, %v", ok, f.Err())
	}
}
