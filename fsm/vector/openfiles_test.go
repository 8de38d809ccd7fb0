package vector

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// TestFewOpenFiles writes to many more collections than Config.OpenFiles. Their content must be intact
// after a restart and after a snapshot is installed.
func TestFewOpenFiles(t *testing.T) {
	t.Parallel()
	const collections = 60
	rnd := rand.New(rand.NewPCG(1, 1))
	cfg := Config{Dir: t.TempDir(), OpenFiles: 3}
	b := newHarness(t, cfg)
	for i := range collections {
		b.create(fmt.Sprint(i), 4, record.Cosine)
	}
	for from := range 5 {
		b.entry(func(c *record.Change) {
			for i := range collections {
				for _, p := range points(rnd, from*10, 10, 4) {
					b.s.Put(c, &record.VectorPut{Collection: fmt.Append(nil, i), ID: []byte(p.ID), Vector: record.AppendVector(nil, p.Vector)})
				}
			}
		})
	}
	s, want := b.snapshot(), b.digest()
	checkOpenFiles(t, b)
	if err := b.s.Close(); err != nil {
		t.Fatal(err)
	}
	restarted, installed := newHarness(t, cfg), newHarness(t, Config{Dir: t.TempDir(), OpenFiles: 3})
	if !restarted.restore(s) {
		t.Error("the store's own files were not enough")
	}
	installed.create("other", 4, record.Cosine)
	installed.restore(s)
	for what, b := range map[string]*harness{"restart": restarted, "install": installed} {
		if b.digest() != want {
			t.Errorf("%s: other points", what)
		}
		checkOpenFiles(t, b)
		for i := range collections {
			b.put(fmt.Sprint(i), points(rnd, 100, 1, 4)...)
		}
		again, after := b.snapshot(), b.digest()
		if third := newHarness(t, Config{Dir: t.TempDir(), OpenFiles: 3}); third.restore(again) || third.digest() != after {
			t.Errorf("%s: other points after further writes", what)
		}
	}
}

func checkOpenFiles(t *testing.T, b *harness) {
	t.Helper()
	b.s.files.mu.Lock()
	defer b.s.files.mu.Unlock()
	if n := b.s.files.files.Len(); n > b.s.cfg.OpenFiles {
		t.Errorf("%d files are open", n)
	}
}

// TestSnapshotKeepsItsFiles checks that a snapshot can still be written after its collection has been
// vacuumed, dropped or replaced, even if the files were closed.
func TestSnapshotKeepsItsFiles(t *testing.T) {
	t.Parallel()
	for what, meanwhile := range map[string]func(b *harness){
		"a vacuum":            func(b *harness) { b.vacuum("c") },
		"a drop":              func(b *harness) { b.drop("c"); b.create("c", 5, record.Dot) },
		"a vacuum and a drop": func(b *harness) { b.vacuum("c"); b.drop("c") },
		"two vacuums": func(b *harness) {
			b.vacuum("c")
			b.delete("c", "p000101")
			b.vacuum("c")
		},
		"a new graph": func(b *harness) {
			b.put("c", points(rand.New(rand.NewPCG(2, 1)), 300, 300, 5)...)
			b.build("c")
		},
		"a restore": func(b *harness) {
			other := newHarness(b.t, Config{Dir: b.t.TempDir()})
			other.create("c", 2, record.Dot)
			b.restore(other.snapshot())
		},
	} {
		t.Run(what, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			b := newHarness(t, Config{Dir: dir, MinGraphRows: 100, Workers: 1, OpenFiles: 1})
			b.create("c", 5, record.Cosine)
			b.put("c", points(rand.New(rand.NewPCG(1, 1)), 0, 300, 5)...)
			b.build("c")
			b.delete("c", "p000100")
			want, whole := b.digest(), b.snapshot()
			z := b.s.Freeze(b.offset, true)
			if err := z.Encode(func([]byte) error { return nil }); err != nil {
				t.Fatal(err)
			}
			meanwhile(b)
			b.create("other", 2, record.Dot) // The limit on open files makes this close the file of the first collection.
			var attached bytes.Buffer
			if err := z.Attach(func(f *os.File, size int64) error {
				_, err := io.Copy(&attached, io.NewSectionReader(f, 0, size))
				return err
			}); err != nil {
				t.Fatal(err)
			}
			if !bytes.Equal(attached.Bytes(), whole.attached.Bytes()) {
				t.Error("other bytes were attached")
			}
			if err := z.Release(); err != nil {
				t.Fatal(err)
			}
			whole.attached = attached
			if fresh := newHarness(t, Config{Dir: t.TempDir()}); fresh.restore(whole) || fresh.digest() != want {
				t.Error("other points")
			}
			b.eventually("nothing is left behind", func() bool {
				old, err := filepath.Glob(filepath.Join(dir, "*", oldFilePrefix+"*"))
				dropped, err2 := filepath.Glob(filepath.Join(dir, droppedPrefix+"*"))
				graphs, err3 := filepath.Glob(filepath.Join(dir, "c", graphPrefix+"*"))
				return err == nil && err2 == nil && err3 == nil && len(old)+len(dropped) == 0 && len(graphs) <= 1
			})
		})
	}
}

func (b *harness) drop(name string) {
	b.t.Helper()
	b.entry(func(c *record.Change) {
		if res, err := b.s.Drop(c, &record.VectorDrop{Collection: []byte(name)}); err != nil || res.Fault != nil {
			b.t.Fatalf("drop %s: %v, %v", name, err, res.Fault)
		}
	})
}

func (b *harness) vacuum(name string) {
	b.t.Helper()
	if _, err := b.s.Vacuum(b.t.Context(), name); err != nil {
		b.t.Fatal(err)
	}
}
