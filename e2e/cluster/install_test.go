package cluster

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/node"
	"github.com/kissvdb/kissvdb/replication"
	"github.com/kissvdb/kissvdb/replication/failpoint"
)

// stalledInstall is a state machine whose first snapshot install blocks after it has dropped the old data,
// and then fails.
type stalledInstall struct {
	*fsm.FSM
	once            *sync.Once
	stalled, resume chan struct{}
}

func (s stalledInstall) Restore(r io.Reader) error {
	return s.FSM.Restore(readerFunc(func(b []byte) (n int, err error) {
		var dropped bool
		s.View(func(v *fsm.View) { dropped = v.Dropped != nil })
		if !dropped {
			return r.Read(b[:1])
		}
		s.once.Do(func() {
			close(s.stalled)
			<-s.resume
			err = errors.New("the disk fails once")
		})
		if err != nil {
			return 0, err
		}
		return r.Read(b)
	}))
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(b []byte) (int, error) { return f(b) }

// TestReadsDuringInstall checks that no read sees the empty stores while a node installs a snapshot.
// Streams must continue after the install, which succeeds at the second attempt.
func TestReadsDuringInstall(t *testing.T) {
	t.Parallel()
	install := stalledInstall{once: new(sync.Once), stalled: make(chan struct{}), resume: make(chan struct{})}
	var truncated atomic.Uint64 // the last index that the leader has deleted from its log
	// The stream history must retain all events that the follower misses.
	options := harness.SmallLogs(func(cfg *node.Config) { cfg.Events.SegmentBytes = 1 << 20 })
	shorten := options.Hooks
	options.Hooks = func(id string, h *node.Hooks) {
		shorten(id, h)
		switch id {
		case "n1":
			h.Failpoint = func(p failpoint.Point) error {
				if p.Name == failpoint.AfterTruncate {
					truncated.Store(p.Index)
				}
				return nil
			}
		case "n3":
			h.StaleAfter = time.Hour // On a slow machine, the stream would otherwise break off before the install.
			h.Machine = func(store *fsm.FSM) replication.StateMachine {
				install.FSM = store
				return install
			}
		}
	}
	c := harness.Start(t, 3, options)
	resume := sync.OnceFunc(func() { close(install.resume) })
	defer resume()
	transferLeadership(c, "n1")
	leader, away := c.Running()[0], c.Running()[2]
	createCollection(leader, "v")
	offset := leader.MustSet("doc:c:1", "{}")
	c.WaitApplied(offset)
	stream, err := away.Stream(t.Context(), offset)
	c.Must(err)

	c.Partition(away)
	// A message that the leader has assembled before the first truncation may still arrive when the partition heals.
	// The second truncation deletes an entry that this message cannot contain, so the follower needs a snapshot.
	var last uint64
	for range 2 {
		next := leader.Node.Progress().LastIndex + 1
		for range 2 * harness.SnapshotEntries {
			last = leader.MustSet("k", "v")
		}
		c.WaitFor("the leader to truncate its log", func() error {
			if truncated.Load() >= next {
				return nil
			}
			// An attempt to send a snapshot can hold back a truncation, which only the next snapshot repeats.
			last = leader.MustSet("k", "v")
			return harness.ErrNotYet
		})
	}
	c.Heal(away)
	select {
	case <-install.stalled:
	case <-c.Context().Done():
		t.Fatal("no snapshot is installed")
	}

	for _, path := range []string{"state/k", "state", "state/docidx:c:a:1", "doc", "doc/c/1", "vector", "vector/v", "vector/v/list"} {
		_, err := away.Do(c.Context(), http.MethodGet, "/v1/"+path+"?wait_ms=1", nil, nil)
		if err == nil || !strings.Contains(err.Error(), "503 stale_read") {
			t.Errorf("%s: got %v, want 503 stale_read", path, err)
		}
	}
	if _, err := away.Do(c.Context(), http.MethodGet, "/v1/stream?snapshot=1&collection=c&limit=1", nil, nil); err == nil || !strings.Contains(err.Error(), "503") {
		t.Errorf("a live view: %v", err)
	}
	if ready, why := away.Ready(c.Context()); ready || !strings.Contains(why, "replacing its data with a snapshot") {
		t.Errorf("ready: %v, %s", ready, why)
	}
	waiting := make(chan error)
	go func() {
		_, _, err := away.Get(t.Context(), "k", "wait_ms=30000")
		waiting <- err
	}()
	resume()
	c.Must(<-waiting)
	for want := offset + 1; want <= last; want++ {
		if e, err := stream.Next(); err != nil || e.ID != want || e.Type == "gap" {
			t.Fatalf("the stream continues with %+v, %v, want event %d", e, err, want)
		}
	}
}
