package speed

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

var writesNodes = flag.Int("nodes", 1, "how many nodes BenchmarkDiskWrites starts")

// BenchmarkDiskWrites fills a cluster with -megabytes of keys, documents, vectors or rows, and
// then writes three times as much, most of it over existing values. It reports how many
// bytes a node writes to its disk for each byte of data that clients wrote, and how long single
// puts take while a node writes a snapshot, and while none does:
//
//	go test ./e2e/benchmarks/speed -run '^$' -bench DiskWrites/keys -benchtime 1x -timeout 2h -megabytes 1000 -nodes 3
func BenchmarkDiskWrites(b *testing.B) {
	for _, kind := range []string{"keys", "documents", "vectors", "rows"} {
		b.Run(kind, func(b *testing.B) {
			for range b.N {
				benchmarkDiskWrites(b, kind)
			}
		})
	}
}

const (
	writesValue = 1000 // the size of a value in bytes
	writesBatch = 200  // the number of values per request
	writesRate  = 20e6 // the maximum rate in bytes per second
)

func benchmarkDiskWrites(b *testing.B, kind string) {
	c := harness.StartProcesses(b, *writesNodes, "--sqlite-enabled")
	leader := c.Leader()
	w := &diskWriter{b: b, node: leader, kind: kind, pool: harness.RandomText(64 << 20)}
	switch kind {
	case "rows":
		w.do("POST", "/v1/sql/exec", map[string]any{"sql": "CREATE TABLE t (id INTEGER PRIMARY KEY, text TEXT)"})
	case "vectors":
		w.do("POST", "/v1/vector/faces", map[string]any{"dim": writesValue / 4, "metric": "dot"})
	}
	values := *megabytes * 1e6 / writesValue
	watch := watchDisk(c)
	for _, phase := range []struct {
		name string
		n    int
		id   func(i int) int
	}{
		{"fill", values, func(i int) int { return i }},
		{"steady", 3 * values, func(i int) int {
			if i%10 == 0 {
				return values + i/10
			}
			return rand.IntN(values)
		}},
	} {
		before, began := watch.written(), time.Now()
		stop := make(chan struct{})
		var probing sync.WaitGroup
		var quiet, beside []time.Duration
		probing.Go(func() { quiet, beside = w.probe(watch, stop) })
		w.write(phase.n, phase.id)
		took := time.Since(began)
		close(stop)
		probing.Wait()
		sent := float64(phase.n * writesValue)
		report := func(value float64, unit string) {
			b.ReportMetric(value, phase.name+"-"+unit)
			b.Logf("%s: %.2f %s", phase.name, value, unit)
		}
		for part, bytes := range watch.written() {
			report((bytes-before[part])/sent, part+"/B")
		}
		report(sent/1e6/took.Seconds(), "MB/s")
		report(p99(quiet), "p99-ms")
		report(p99(beside), "p99-beside-ms")
	}
	for _, p := range c.Up() {
		// The benchmark's cleanup compares the data of all running nodes, which is slow. Kill the nodes to
		// skip that.
		p.Kill()
	}
}

// diskWriter writes data of one kind to a node.
type diskWriter struct {
	b    *testing.B
	node *harness.Process
	kind string
	pool string
}

func (w *diskWriter) value() string {
	at := rand.IntN(len(w.pool) - writesValue)
	return w.pool[at : at+writesValue]
}

func (w *diskWriter) do(method, path string, body any) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	defer cancel()
	if _, err := w.node.Do(ctx, method, path, body, nil); err != nil {
		w.b.Error(err)
	}
}

// write writes n values. The i-th value is stored under id(i).
func (w *diskWriter) write(n int, id func(i int) int) {
	const clients = 4
	tick := time.NewTicker(writesBatch * writesValue * time.Second / writesRate)
	defer tick.Stop()
	var wg sync.WaitGroup
	for first := range clients {
		wg.Go(func() {
			for at := first * writesBatch; at < n && !w.b.Failed(); at += clients * writesBatch {
				ids := make([]int, min(writesBatch, n-at))
				for i := range ids {
					ids[i] = id(at + i)
				}
				<-tick.C
				w.batch(ids)
			}
		})
	}
	wg.Wait()
}

// batch writes a value for each id.
func (w *diskWriter) batch(ids []int) {
	items := make([]map[string]any, len(ids))
	switch w.kind {
	case "keys":
		for i, id := range ids {
			items[i] = map[string]any{"key": "k" + strconv.Itoa(id*7919), "value": w.value()}
		}
		w.do("POST", "/v1/state/batch_put", map[string]any{"operations": items})
	case "documents":
		for i, id := range ids {
			items[i] = map[string]any{"op": "doc.put", "collection": "notes", "id": "k" + strconv.Itoa(id*7919), "doc": map[string]any{"text": w.value()}}
		}
		w.do("POST", "/v1/tx", map[string]any{"operations": items})
	case "vectors":
		for i, id := range ids {
			vector := make([]float32, writesValue/4)
			for j := range vector {
				vector[j] = rand.Float32()
			}
			items[i] = map[string]any{"id": "k" + strconv.Itoa(id*7919), "vector": vector}
		}
		w.do("POST", "/v1/vector/faces/upsert_batch", map[string]any{"items": items})
	case "rows":
		var args []any
		for _, id := range ids {
			args = append(args, id, w.value())
		}
		w.do("POST", "/v1/sql/exec", map[string]any{"sql": "INSERT OR REPLACE INTO t VALUES (?,?)" + strings.Repeat(",(?,?)", len(ids)-1), "params": args})
	}
}

// probe puts a key 100 times per second until stop is closed. It returns the latencies in two groups: while
// no node was writing a snapshot, and while a node was.
func (w *diskWriter) probe(watch *diskWatch, stop chan struct{}) (quiet, beside []time.Duration) {
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-stop:
			return quiet, beside
		case <-tick.C:
		}
		during, began := watch.snapshot(), time.Now()
		w.do("PUT", "/v1/state/probe", map[string]any{"value": 1})
		took := time.Since(began)
		if during || watch.snapshot() {
			beside = append(beside, took)
		} else {
			quiet = append(quiet, took)
		}
	}
}

func p99(all []time.Duration) float64 {
	if len(all) == 0 {
		return 0
	}
	slices.Sort(all)
	return all[len(all)*99/100].Seconds() * 1e3
}

// diskWatch counts the bytes that the nodes write to disk.
type diskWatch struct {
	c *harness.Processes

	mu    sync.Mutex
	files map[uint64]watchedFile // the known files, by inode number
	parts map[string]float64
}

type watchedFile struct {
	size int64
	// part is the directory in which the file was first seen. A snapshot may later hold a hard link to the
	// same file.
	part string
}

// watchDisk tracks the growth of the nodes' files until the benchmark ends.
func watchDisk(c *harness.Processes) *diskWatch {
	w := &diskWatch{c: c, parts: map[string]float64{}}
	stop, done := make(chan struct{}), make(chan struct{})
	c.T().Cleanup(func() { close(stop); <-done })
	go func() {
		defer close(done)
		tick := time.NewTicker(100 * time.Millisecond)
		defer tick.Stop()
		for {
			w.look()
			select {
			case <-stop:
				return
			case <-tick.C:
			}
		}
	}()
	return w
}

// look scans the data directories, and adds the growth of each file to its entry in w.parts.
func (w *diskWatch) look() {
	w.mu.Lock()
	defer w.mu.Unlock()
	found := map[uint64]watchedFile{}
	for _, p := range w.c.Nodes() {
		_ = filepath.WalkDir(p.Dir, func(path string, entry os.DirEntry, err error) error {
			if err != nil || entry.IsDir() {
				return nil //nolint:nilerr // The node may have deleted the file.
			}
			info, err := entry.Info()
			if err != nil {
				return nil //nolint:nilerr // The node may have deleted the file.
			}
			inode := info.Sys().(*syscall.Stat_t).Ino
			if _, linked := found[inode]; linked {
				return nil
			}
			file, known := w.files[inode]
			if !known {
				file.part = partOf(p.Dir, path)
			}
			w.parts[file.part] += max(0, float64(info.Size()-file.size)) / float64(len(w.c.Nodes()))
			found[inode] = watchedFile{size: info.Size(), part: file.part}
			return nil
		})
	}
	w.files = found
}

// partOf returns the part of the data directory dir to which the file at path belongs.
func partOf(dir, path string) string {
	// Rel cannot fail, because path is inside dir.
	path, _ = filepath.Rel(dir, path)
	part, _, inFolder := strings.Cut(path, string(filepath.Separator))
	switch {
	case !inFolder:
		return "other"
	case strings.HasPrefix(path, "raft/snapshots/"):
		return "snapshots"
	}
	return part
}

// snapshot reports whether any node is writing a snapshot.
func (w *diskWatch) snapshot() bool {
	for _, p := range w.c.Nodes() {
		if found, _ := filepath.Glob(filepath.Join(p.Dir, "raft/snapshots/*.tmp")); len(found) > 0 {
			return true
		}
	}
	return false
}

// written returns how many bytes a node has written since it started, both for each part of the data
// directory and in total.
func (w *diskWatch) written() map[string]float64 {
	w.look()
	w.mu.Lock()
	defer w.mu.Unlock()
	parts := map[string]float64{"total": 0}
	for part, bytes := range w.parts {
		parts[part] = bytes
	}
	for _, p := range w.c.Up() {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", p.PID()))
		if err != nil {
			w.c.T().Fatal(err)
		}
		for _, name := range []string{"write_bytes", "cancelled_write_bytes"} {
			found := regexp.MustCompile(`(?m)^` + name + `: (\d+)$`).FindSubmatch(text)
			bytes, err := strconv.ParseFloat(string(found[1]), 64)
			if err != nil {
				w.c.T().Fatal(err)
			}
			if name != "write_bytes" {
				bytes = -bytes
			}
			parts["total"] += bytes / float64(len(w.c.Nodes()))
		}
	}
	return parts
}
