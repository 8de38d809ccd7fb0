package limits

import (
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// floodSize is the number of garbage connections to each port of a node. KISSVDB_FLOOD overrides it.
const floodSize = 1500

// garbagePrefixes are the first bytes of the connections of a flood.
var garbagePrefixes = [][]byte{
	nil, // a connection that sends nothing
	[]byte("GET /v1/state/a HT"),
	[]byte("PUT /v1/state/a HTTP/1.1\r\nHost: x\r\nContent-Length: 1000000\r\n\r\n"),
	[]byte("KISSPEER\x00\x01\x02\xff\xff"),
	{0x16, 3, 1, 0x40, 0}, // the header of a 16 KiB TLS handshake record that never arrives
	[]byte(rand.Text() + rand.Text()),
}

// TestFlood opens thousands of garbage connections to both ports of a secured node as fast as possible, and
// keeps up to maxHeld of them open. Writes through that node must continue, no election may happen, and the
// node's memory use must return to its earlier level.
func TestFlood(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	size := floodSize
	if text := os.Getenv("KISSVDB_FLOOD"); text != "" {
		var err error
		if size, err = strconv.Atoi(text); err != nil {
			t.Fatal(err)
		}
	}
	c := harness.StartProcesses(t, 3, harness.Certificates(t)...)
	node := c.Followers()[0]
	view, err := node.Cluster(harness.RequestContext(t))
	if err != nil {
		t.Fatal(err)
	}
	ports := []string{strings.TrimPrefix(node.URL, "http://")}
	for _, m := range view.Members {
		if m.ID == node.ID {
			ports = append(ports, m.Address)
		}
	}
	measure := func() (peak int64) {
		harness.InOneTerm(t, node.Client, func() error {
			peak = flood(t, node, ports, size)
			return nil
		})
		return peak
	}
	// A node grows once by about 4 MiB when it has stored its first blocks of events. The writes beside a slow flood
	// reach that point, so pass it before the memory is measured.
	for range 8 {
		if _, _, err := node.Set(harness.RequestContext(t), "k", harness.RandomText(32<<10)); err != nil {
			t.Fatal(err)
		}
	}
	// The first flood is a warm-up that grows the Go runtime's own tables to their full size, about 5 MiB.
	measure()
	// A node waits for up to ten seconds before it returns memory to the operating system.
	rest := 11 * time.Second
	if size > floodSize {
		// After a heavy load, the node waits longer.
		rest = 33 * time.Second
	}
	before := idleMemory(t, node, rest)
	slack := statusBytes(t, node, "VmRSS") / 10
	peak := measure()
	after := int64(0)
	clienttest.WaitFor(t, "the memory of before", func() error {
		if after = memoryOf(t, node); after > before+slack {
			return fmt.Errorf("%d MiB, %d MiB before", after>>20, before>>20)
		}
		return nil
	})
	t.Logf("%d MiB before, %d MiB within, %d MiB after", before>>20, peak>>20, after>>20)
}

// flood opens n connections to each port while a client writes, and then closes them. It returns the node's
// memory use while the connections were open.
func flood(t *testing.T, node *harness.Process, ports []string, n int) (peak int64) {
	t.Helper()
	writes := startWriter(t, node)
	began := time.Now()
	conns := make([][]net.Conn, len(ports))
	var wg sync.WaitGroup
	for i, address := range ports {
		wg.Go(func() { conns[i] = open(t, address, n) })
	}
	wg.Wait()
	took, peak := time.Since(began), memoryOf(t, node)
	writes.waitMore(t, 50)
	writes.stop()
	for _, conn := range slices.Concat(conns...) {
		conn.Close()
	}
	t.Logf("%d connections to each port in %v; %d writes beside, the slowest took %v", n, took.Round(time.Millisecond),
		writes.writes.Load(), time.Duration(writes.slowest.Load()).Round(time.Millisecond))
	return peak
}

// maxHeld is the maximum number of flood connections that stay open per port. It keeps the test process
// within its limit on open files.
const maxHeld = 8000

// open opens n connections to address, and sends one of garbagePrefixes on each. It returns the connections
// that it has kept open.
func open(t *testing.T, address string, n int) (conns []net.Conn) {
	for i := range n {
		conn, err := net.DialTimeout("tcp", address, harness.RequestTimeout)
		if err != nil {
			t.Errorf("connection %d to %s: %v", i, address, err)
			return conns
		}
		// The node may have closed the connection already.
		_, _ = conn.Write(garbagePrefixes[i%len(garbagePrefixes)])
		if conns = append(conns, conn); len(conns) > maxHeld {
			conns[0].Close()
			conns = conns[1:]
		}
	}
	return conns
}

// steadyWriter is a client that writes to one node without a pause.
type steadyWriter struct {
	writes  atomic.Int64
	slowest atomic.Int64 // the highest latency, in nanoseconds
	cancel  context.CancelFunc
	done    chan struct{}
}

func startWriter(t *testing.T, node *harness.Process) *steadyWriter {
	ctx, cancel := context.WithCancel(context.Background())
	w := &steadyWriter{cancel: cancel, done: make(chan struct{})}
	t.Cleanup(w.stop)
	go func() {
		defer close(w.done)
		for ctx.Err() == nil {
			began := time.Now()
			if _, _, err := node.Set(ctx, "k", fmt.Sprint(w.writes.Load())); err != nil && ctx.Err() == nil {
				t.Errorf("write %d: %v", w.writes.Load(), err)
				return
			}
			w.slowest.Store(max(w.slowest.Load(), int64(time.Since(began))))
			w.writes.Add(1)
		}
	}()
	return w
}

// stop ends the writes and returns when the last one is done.
func (w *steadyWriter) stop() {
	w.cancel()
	<-w.done
}

// waitMore waits for n more writes.
func (w *steadyWriter) waitMore(t *testing.T, n int64) {
	t.Helper()
	end := w.writes.Load() + n
	clienttest.WaitFor(t, "writes", func() error {
		if w.writes.Load() < end && !t.Failed() {
			return harness.ErrNotYet
		}
		return nil
	})
}

// idleMemory waits until the memory use of p has stopped falling for the given duration, and returns the
// memory use.
func idleMemory(t *testing.T, p *harness.Process, rest time.Duration) int64 {
	t.Helper()
	least, since := memoryOf(t, p), time.Now()
	for tick := time.Tick(100 * time.Millisecond); time.Since(since) < rest; <-tick {
		if now := memoryOf(t, p); now < least-least/100 {
			least, since = now, time.Now()
		}
	}
	return least
}

// memoryOf returns the anonymous resident memory of p. This excludes the pages of the executable, which the
// kernel may evict and reload at any time.
func memoryOf(t *testing.T, p *harness.Process) int64 {
	t.Helper()
	return statusBytes(t, p, "RssAnon")
}

// statusBytes returns a size in /proc/PID/status.
func statusBytes(t *testing.T, p *harness.Process, field string) int64 {
	t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.PID()))
	if err != nil {
		t.Skip("this machine does not report the memory of a process: ", err)
	}
	for line := range strings.Lines(string(status)) {
		if name, value, _ := strings.Cut(line, ":"); name == field {
			kib, err := strconv.ParseInt(strings.TrimSuffix(strings.TrimSpace(value), " kB"), 10, 64)
			if err != nil {
				t.Fatal(err)
			}
			return kib << 10
		}
	}
	t.Fatal("the memory of a process is not known")
	return 0
}
