package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
)

// reader reads a stream from any node that responds, and keeps the bytes. After a disconnect it resumes
// from the last event that it saw.
type reader struct {
	t     *testing.T
	nodes []*harness.Client
	next  int // the index in nodes of the next node to try
	last  uint64
	text  strings.Builder
}

// readTo reads events up to offset. It fails the test if an event is missing or duplicated, or if ctx is
// done first.
func (r *reader) readTo(ctx context.Context, offset uint64) {
	r.t.Helper()
	for r.last < offset {
		if ctx.Err() != nil {
			r.t.Fatalf("stream stands at %d, wants %d", r.last, offset)
		}
		s, err := r.nodes[r.next%len(r.nodes)].Stream(ctx, r.last)
		r.next++
		if err != nil {
			continue
		}
		r.drain(s, offset)
		s.Close()
	}
}

func (r *reader) drain(s *harness.Stream, offset uint64) {
	r.t.Helper()
	for r.last < offset {
		e, err := s.Next()
		if err != nil {
			return
		}
		if e.ID != r.last+1 {
			r.t.Fatalf("%s event with offset %d after %d", e.Type, e.ID, r.last)
		}
		r.last = e.ID
		r.text.WriteString(e.Raw)
	}
}

// writer writes one key after another through any node, and records the key and offset of each acknowledged
// write.
type writer struct {
	nodes []*harness.Client
	mu    sync.Mutex
	acked map[uint64]string
	high  uint64
}

func (w *writer) run(ctx context.Context, id int) {
	for i := 0; ctx.Err() == nil; i++ {
		key := fmt.Sprintf("w%d/%d", id, i)
		once, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
		_, offset, err := w.nodes[(id+i)%len(w.nodes)].Set(once, key, strings.Repeat("x", i%300))
		cancel()
		if err != nil {
			continue
		}
		w.mu.Lock()
		w.acked[offset] = key
		w.high = max(w.high, offset)
		w.mu.Unlock()
	}
}

func (w *writer) count() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.acked)
}

// TestStreamOverLeaderKill checks that readers resume on other nodes when the leader is killed, and see
// every offset exactly once. Every acknowledged write must be in the stream, and all nodes must send the
// same bytes.
func TestStreamOverLeaderKill(t *testing.T) {
	t.Parallel()
	c := harness.StartProcesses(t, 3, "--wal-segment-max-bytes=65536", "--wal-retention-segments=100")
	var clients []*harness.Client
	for _, p := range c.Nodes() {
		clients = append(clients, p.Client)
	}
	w := &writer{nodes: clients, acked: map[uint64]string{}}
	writing, stop := context.WithCancel(context.Background())
	defer stop()
	var writers sync.WaitGroup
	for i := range 4 {
		writers.Go(func() { w.run(writing, i) })
	}
	acked := func(n int) {
		t.Helper()
		clienttest.WaitFor(t, fmt.Sprintf("%d acknowledged writes", n), func() error {
			if got := w.count(); got < n {
				return fmt.Errorf("%d so far", got)
			}
			return nil
		})
	}
	acked(300)
	leader := c.Leader()
	r := &reader{t: t, nodes: clients, next: int(leader.ID[1] - '1')}
	// Read about half of the events from the leader.
	r.readTo(harness.RequestContext(t), 150)
	leader.Kill()
	killed := time.Now()
	acked(w.count() + 1)
	t.Logf("a write was acknowledged %s after the kill", time.Since(killed))
	acked(w.count() + 300)
	stop()
	writers.Wait()
	r.readTo(harness.RequestContext(t), w.high)
	started := time.Now()
	leader.Start()
	clienttest.WaitFor(t, "the restarted node to be readable", func() error {
		_, _, err := leader.Get(harness.RequestContext(t), "w0/0", harness.AtLeast(w.high))
		return err
	})
	t.Logf("the killed node was readable %s after its start", time.Since(started))
	c.WaitReady()

	text := r.text.String()
	for _, p := range c.Nodes() {
		same, floor, err := harness.ReadStream(harness.RequestContext(t), p.Client, w.high, harness.EventText)
		if err != nil || floor != 1 {
			t.Fatalf("%s: from %d: %v", p.ID, floor, err)
		}
		if same != text {
			t.Errorf("%s has another stream than the reader saw", p.ID)
		}
	}
	checkAcked(t, text, w.acked)
}

// checkAcked finds every acknowledged write at its offset in a stream's text.
func checkAcked(t *testing.T, text string, acked map[uint64]string) {
	t.Helper()
	found := 0
	for frame := range strings.SplitSeq(text, "\n\n") {
		_, data, ok := strings.Cut(frame, "data: ")
		if !ok {
			continue
		}
		var e struct {
			Offset uint64
			Data   struct{ Key string }
		}
		if err := json.Unmarshal([]byte(data), &e); err != nil {
			t.Fatal(err)
		}
		if key, ok := acked[e.Offset]; ok {
			found++
			if key != e.Data.Key {
				t.Errorf("offset %d was answered for %s and is %s", e.Offset, key, e.Data.Key)
			}
		}
	}
	if found != len(acked) {
		t.Errorf("%d of %d acknowledged writes are in the stream", found, len(acked))
	}
}

// TestStreamWaitsForLaggingNode opens a stream on a partitioned node, at an offset that the node has not
// reached. The stream must wait until the node catches up.
func TestStreamWaitsForLaggingNode(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3)
	leader, followers := c.Roles()
	behind := followers[0]
	c.WaitApplied(leader.MustSet("k", "0"))
	c.Partition(behind)
	var offset uint64
	for i := range 5 {
		offset = leader.MustSet("k", fmt.Sprint(i))
	}
	s, err := behind.Stream(c.Context(), offset)
	c.Must(err)
	defer s.Close()
	c.Heal(behind)
	next := leader.MustSet("k", "next")
	e, err := s.Next()
	if err != nil || e.ID != next {
		t.Errorf("the stream goes on with %+v, %v; want offset %d", e, err, next)
	}
}
