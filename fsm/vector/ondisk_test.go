package vector

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// onDisk returns a configuration that evicts the vectors of all but the first rows.
func onDisk(t *testing.T) Config {
	return Config{Dir: t.TempDir(), MinGraphRows: 1 << 30, Resident: 1}
}

// awaitEvicted waits until the full chunks are evicted.
func (b *harness) awaitEvicted(name string) {
	b.t.Helper()
	b.eventually("vectors are only in the file", func() bool {
		chunks := b.reader(name).chunks
		return !slices.ContainsFunc(chunks[1:len(chunks)-1], func(c *chunk) bool { return c.vectors.Load() != nil })
	})
}

// TestViewsOfOldRows checks that a Reader keeps returning the points that it had when it was created, while
// points are overwritten and deleted, rows are vacuumed, and the store is reopened.
func TestViewsOfOldRows(t *testing.T) {
	t.Parallel()
	rnd := rand.New(rand.NewPCG(9, 1))
	cfg := onDisk(t)
	b := newHarness(t, cfg)
	b.create("c", modelDim, record.Cosine)
	expected := oracle{}
	var views sync.WaitGroup
	defer views.Wait()
	done := make(chan struct{})
	defer close(done)
	for round := range 6 {
		for range 5 {
			batch := points(rnd, rnd.IntN(700), 300, modelDim)
			for _, p := range batch {
				expected[p.ID] = p
			}
			b.put("c", batch...)
		}
		for id := range expected {
			delete(expected, id)
			b.delete("c", id)
			break
		}
		r, want := b.reader("c"), maps.Clone(expected)
		rnd := rand.New(rand.NewPCG(uint64(round), 2))
		views.Go(func() {
			err := compareView(r, want, rnd) // This runs concurrently with the changes.
			<-done
			if err = errors.Join(err, compareView(r, want, rnd)); err != nil {
				t.Errorf("view of round %d: %v", round, err)
			}
		})
		switch round % 3 {
		case 1:
			b.vacuum("c")
		case 2:
			s := b.snapshot()
			if err := b.s.Close(); err != nil {
				t.Fatal(err)
			}
			b = newHarness(t, cfg)
			if !b.restore(s) {
				t.Error("the store's own files were not enough")
			}
		}
	}
}

// compareView compares a search and some points of a view with the oracle.
func compareView(r *Reader, want oracle, rnd *rand.Rand) error {
	q := &Query{Vector: randomVector(rnd, modelDim), K: 10, Exact: true, WithVectors: true}
	got, err := r.Search(context.Background(), q)
	if err != nil {
		return err
	}
	hits := want.search(q, r.metric)
	if !slices.EqualFunc(got, hits, func(g, w Hit) bool {
		return g.ID == w.ID && near(g.Score, w.Score) && slices.Equal(g.Vector, want[w.ID].Vector)
	}) {
		return fmt.Errorf("%v, want %v", got, hits)
	}
	for p := range r.Points(nil) {
		if rnd.IntN(20) > 0 {
			continue
		}
		if err := p.Load(); err != nil || !slices.Equal(p.Vector, want[p.ID].Vector) {
			return fmt.Errorf("point %s: %v, want %v, %v", p.ID, p.Vector, want[p.ID].Vector, err)
		}
	}
	return nil
}

// TestCorruptRows corrupts evicted vectors. Every operation that needs them must fail and name
// the file.
func TestCorruptRows(t *testing.T) {
	t.Parallel()
	for what, damage := range map[string]func(path string, whole []byte) error{
		"cut short": func(path string, whole []byte) error { return os.Truncate(path, int64(len(whole)/4)) },
		"another page": func(path string, whole []byte) error {
			f, err := os.OpenFile(path, os.O_WRONLY, 0)
			if err != nil {
				return err
			}
			_, err = f.WriteAt(make([]byte, len(whole)/4), int64(len(whole)/4))
			return errors.Join(err, f.Close())
		},
	} {
		t.Run(what, func(t *testing.T) {
			cfg := onDisk(t)
			b := newHarness(t, cfg)
			b.create("c", 5, record.Cosine)
			b.put("c", points(rand.New(rand.NewPCG(3, 1)), 0, 2000, 5)...)
			b.awaitEvicted("c")
			path := filepath.Join(cfg.Dir, "c", fileName)
			whole, err := os.ReadFile(path)
			if err == nil {
				err = damage(path, whole)
			}
			if err != nil {
				t.Fatal(err)
			}
			// This point's vector is in the damaged part of the file and has been evicted from memory, so
			// reading it must fail.
			const id = "p000900"
			last := func() (p Point) {
				p, _, _ = b.s.Get("c", id, b.now)
				return p
			}
			uses := map[string]func() error{
				"exact search": func() error {
					_, err := b.reader("c").Search(context.Background(), &Query{Vector: make([]float32, 5), K: 2000, Exact: true, MinScore: new(float64)})
					if err != nil {
						return err
					}
					_, err = b.reader("c").Search(context.Background(), &Query{Vector: []float32{1, 2, 3, 4, 5}, K: 10, Exact: true})
					return err
				},
				"get": func() error { p := last(); return p.Load() },
				"digest": func() error {
					return b.s.Freeze(b.offset, false).Digest(context.Background(), func([]byte) error { return nil })
				},
				"vacuum": func() error {
					b.delete("c", "p000003")
					_, err := b.s.Vacuum(context.Background(), "c")
					return err
				},
			}
			for use, try := range uses {
				if err := try(); !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), path) {
					t.Errorf("%s: %v", use, err)
				}
			}
			b.change.Reset(b.now, b.offset)
			if _, err := b.s.Update(&b.change, &record.VectorUpdate{Collection: []byte("c"), ID: []byte(id), SetMeta: true}); !errors.Is(err, ErrCorrupt) {
				t.Errorf("update: %v", err)
			}
			b.s.Abort()
		})
	}
}

// TestMemory checks that a collection takes less memory once its rows have been quantized and their float32
// vectors evicted.
func TestMemory(t *testing.T) {
	t.Parallel()
	all := points(rand.New(rand.NewPCG(3, 1)), 0, 2048, 128)
	memory := map[int64]int64{}
	for _, resident := range []int64{1, 1 << 40} {
		cfg := onDisk(t)
		cfg.Resident = resident
		b := newHarness(t, cfg)
		b.create("c", 128, record.Cosine)
		b.put("c", all...)
		b.eventually("all rows have codes", func() bool {
			r := b.reader("c")
			last := r.chunks[len(r.chunks)-1]
			return last.codes.Load() != nil && (last.vectors.Load() == nil || resident > 1)
		})
		memory[resident] = b.info("c").Memory
	}
	if saved, want := memory[1<<40]-memory[1], int64(4*128*(2048-minChunk-100)); saved < want {
		t.Errorf("%v bytes: %d are saved, want at least %d", memory, saved, want)
	}
}
