package vector

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/space"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// tryRestore reads a snapshot and discards the restore.
func tryRestore(t *testing.T, s *Store, blocks [][]byte, attached []byte) error {
	t.Helper()
	x := s.NewRestore()
	defer func() {
		if err := x.Discard(); err != nil {
			t.Error(err)
		}
	}()
	for _, block := range blocks {
		if err := x.Add(block); err != nil {
			return err
		}
	}
	if x.Local() {
		return nil
	}
	return x.Read(bytes.NewReader(attached))
}

// TestGraphsAreReused checks that a restart, an installed snapshot and a replay of the whole
// log reuse a saved graph.
func TestGraphsAreReused(t *testing.T) {
	t.Parallel()
	rnd := rand.New(rand.NewPCG(4, 1))
	dir := t.TempDir()
	cfg := Config{Dir: dir, MinGraphRows: 500, Workers: 2}
	b := newHarness(t, cfg)
	b.create("c", 8, record.Cosine)
	batch := points(rnd, 0, 2000, 8)
	b.put("c", batch...)
	b.eventually("a graph", func() bool { return b.info("c").Unindexed == 0 })
	b.eventually("a graph on disk", func() bool { return len(b.snapshotGraphs("c")) == 1 })
	s := b.snapshot()
	if err := b.s.Close(); err != nil {
		t.Fatal(err)
	}

	restarted := newHarness(t, cfg)
	if !restarted.restore(s) {
		t.Error("a restart read the snapshot")
	}
	installed := newHarness(t, Config{Dir: t.TempDir(), MinGraphRows: 500})
	installed.restore(s)
	for what, b := range map[string]*harness{"restart": restarted, "install": installed} {
		if info := b.info("c"); info.Unindexed != 0 || info.Builds != 0 || info.Segments != 1 {
			t.Errorf("%s: %+v", what, info)
		}
	}
	if err := restarted.s.Close(); err != nil {
		t.Fatal(err)
	}
	replayed := newHarness(t, cfg)
	replayed.create("c", 8, record.Cosine)
	replayed.put("c", batch[:1000]...)
	if info := replayed.info("c"); info.Unindexed != 1000 {
		t.Errorf("half way: %+v", info)
	}
	replayed.put("c", batch[1000:]...)
	if info := replayed.info("c"); info.Unindexed != 0 || info.Builds != 0 {
		t.Errorf("applied again: %+v", info)
	}
}

// snapshotGraphs returns the graphs that the manifest names.
func (b *harness) snapshotGraphs(name string) []graphFile {
	b.s.mu.Lock()
	defer b.s.mu.Unlock()
	c := b.collection(name)
	m, err := c.directory.manifest(c.data.Load().file.header)
	if err != nil {
		return nil
	}
	return m.Graphs
}

// TestManifestIsChecked checks that a manifest with a wrong checksum is rejected. If a damaged manifest
// overstated the number of rows in the graphs, searches would skip the extra rows.
func TestManifestIsChecked(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	h := header{incarnation: 1, id: 2}
	write := func(text []byte) {
		if err := os.WriteFile(filepath.Join(dir, manifestName), text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var text bytes.Buffer
	if err := (manifest{Collection: "c", Incarnation: 1, File: 2, Covered: 4096, Graphs: []graphFile{}}).write(&text); err != nil {
		t.Fatal(err)
	}
	write(text.Bytes())
	if m, err := (&directory{path: dir}).manifest(h); err != nil || m.Covered != 4096 {
		t.Fatalf("%+v, %v", m, err)
	}
	write(bytes.Replace(text.Bytes(), []byte("4096"), []byte("5096"), 1))
	if m, err := (&directory{path: dir}).manifest(h); !errors.Is(err, ErrCorrupt) {
		t.Errorf("%+v, %v", m, err)
	}
}

// TestVacuumDuringWrites vacuums repeatedly while points are written and deleted. The store must end up
// with the same content as a reference store that received only the writes.
func TestVacuumDuringWrites(t *testing.T) {
	t.Parallel()
	for _, dir := range []string{"", t.TempDir()} {
		t.Run(fmt.Sprintf("disk=%v", dir != ""), func(t *testing.T) { testVacuumDuringWrites(t, dir) })
	}
}

func testVacuumDuringWrites(t *testing.T, dir string) {
	rnd := rand.New(rand.NewPCG(5, 1))
	b, oracle := newHarness(t, Config{Dir: dir, MinGraphRows: 300, Workers: 1}), newHarness(t, Config{})
	for _, b := range []*harness{b, oracle} {
		b.create("c", 4, record.Cosine)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	vacuums := 0
	wg.Go(func() {
		for ctx.Err() == nil {
			if _, err := b.s.Vacuum(context.Background(), "c"); err != nil {
				t.Error(err)
			}
			vacuums++
		}
	})
	for round := 0; round < 200 || fewerVacuums(b, 5); round++ {
		batch := points(rnd, rnd.IntN(3000), 40, 4)
		gone := batch[0].ID
		for _, b := range []*harness{b, oracle} {
			b.put("c", batch...)
			b.delete("c", gone)
		}
	}
	cancel()
	wg.Wait()
	if b.digest() != oracle.digest() {
		t.Error("the vacuum lost or made points")
	}
	// Wait until no automatic vacuum is due, because it would replace the file that the snapshot refers to.
	b.eventually("no vacuum to be due", func() bool { return b.info("c").Deleted < autoVacuum })
	s, want := b.snapshot(), b.digest()
	if dir == "" {
		return
	}
	if err := b.s.Close(); err != nil {
		t.Fatal(err)
	}
	again := newHarness(t, Config{Dir: dir})
	if !again.restore(s) || again.digest() != want {
		t.Error("the vacuumed file is not what it should be")
	}
}

// fewerVacuums reports whether fewer than n vacuums are done.
func fewerVacuums(b *harness, n uint64) bool {
	u := &b.collection("c").maintenance
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.done < n
}

// TestAutoVacuum checks that a vacuum starts when dead rows outnumber live ones.
func TestAutoVacuum(t *testing.T) {
	t.Parallel()
	rnd := rand.New(rand.NewPCG(6, 1))
	b := newHarness(t, Config{Dir: t.TempDir(), MinGraphRows: 1 << 20})
	b.create("c", 2, record.Dot)
	batch := points(rnd, 0, 1000, 2)
	for range 12 {
		b.put("c", batch...)
	}
	b.eventually("a vacuum", func() bool { return b.info("c").Deleted < autoVacuum })
	if info := b.info("c"); info.Live != 1000 {
		t.Errorf("%+v", info)
	}
}

// TestDrop checks that a drop removes the directory and frees the name.
func TestDrop(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b := newHarness(t, Config{Dir: dir})
	for i := range 3 {
		b.create("c", 2+i, record.Dot)
		b.put("c", Point{ID: "a", Vector: make([]float32, 2+i)})
		b.entry(func(c *record.Change) {
			if res, err := b.s.Drop(c, &record.VectorDrop{Collection: []byte("c")}); err != nil || res.Fault != nil {
				t.Fatal(err, res.Fault)
			}
		})
	}
	b.eventually("an empty directory", func() bool {
		entries, err := os.ReadDir(dir)
		return err == nil && len(entries) == 0
	})
	if _, ok := b.s.Reader("c", b.offset, b.now); ok {
		t.Error("it is still there")
	}
	if _, err := b.s.Vacuum(context.Background(), "c"); err == nil {
		t.Error("a vacuum of a dropped collection")
	}
	if _, err := os.Stat(filepath.Join(dir, "c")); err == nil {
		t.Error("its directory still exists")
	}
}

// TestDiskFull checks that when Config.Space reports a full disk, vacuums fail and graphs are not
// saved, but points can still be written and indexed in memory.
func TestDiskFull(t *testing.T) {
	t.Parallel()
	rnd := rand.New(rand.NewPCG(7, 1))
	full := space.New(func() uint64 { return 0 })
	b := newHarness(t, Config{Dir: t.TempDir(), MinGraphRows: 100, Space: full})
	b.create("c", 4, record.Cosine)
	batch := points(rnd, 0, 300, 4)
	b.put("c", batch...)
	b.put("c", batch...)
	b.eventually("a graph in memory", func() bool { return b.info("c").Unindexed == 0 })
	if _, err := b.s.Vacuum(context.Background(), "c"); !fault.Is(err, fault.InsufficientStorage) {
		t.Errorf("got %v", err)
	}
	if info := b.info("c"); info.Live != 300 || info.Deleted != 300 {
		t.Errorf("%+v", info)
	}
	if graphs := b.snapshotGraphs("c"); len(graphs) != 0 {
		t.Errorf("it wrote %v", graphs)
	}
}

// TestGraphsAreSavedWhenGrown checks that a graph is saved again only after it has grown enough. It also checks
// that a restart does not lose the points that were added since the graph was last saved.
func TestGraphsAreSavedWhenGrown(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	rnd := rand.New(rand.NewPCG(4, 2))
	cfg := Config{Dir: t.TempDir(), MinGraphRows: 500, Workers: 2}
	b := newHarness(t, cfg)
	b.create("c", 8, record.Cosine)
	saved := func() string {
		d := b.collection("c").data.Load()
		job := &b.collection("c").maintenance.job
		job.Lock()
		defer job.Unlock()
		if len(d.graphs) == 0 {
			return ""
		}
		return fmt.Sprint(d.graphs[0].Name, " of ", d.saved)
	}
	add := func(from, count int) {
		b.put("c", points(rnd, from, count, 8)...)
		b.eventually("a graph of all points", func() bool { return b.info("c").Unindexed == 0 })
	}
	add(0, 5000)
	b.eventually("a graph on disk", func() bool { return saved() != "" })
	first := saved()
	add(5000, idleRows)
	if now := saved(); now != first {
		t.Errorf("%s was replaced by %s for a few points", first, now)
	}
	s := b.snapshot()
	if err := b.s.Close(); err != nil {
		t.Fatal(err)
	}
	b = newHarness(t, cfg)
	if !b.restore(s) {
		t.Error("a restart read the snapshot")
	}
	b.eventually("a graph of all points again", func() bool { return b.info("c").Unindexed == 0 })
	add(5000+idleRows, 500)
	b.eventually("a new file", func() bool { return saved() != first })
}
