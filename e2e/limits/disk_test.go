package limits

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/node"
)

// disks maps each member's id to its simulated free disk space.
type disks map[string]*atomic.Uint64

func newDisks(ids ...string) disks {
	d := disks{}
	for _, id := range ids {
		d[id] = &atomic.Uint64{}
		d[id].Store(10 << 30)
	}
	return d
}

func (d disks) install(id string, h *node.Hooks) {
	free := d[id]
	h.FreeSpace = func(string) (uint64, error) { return free.Load(), nil }
}

// TestLowDisk checks that a leader without free space transfers leadership, and that no client notices.
// When no node has space, writes are refused and reads are served until space is freed.
func TestLowDisk(t *testing.T) {
	t.Parallel()
	room := newDisks("n1", "n2", "n3")
	c := harness.Start(t, 3, harness.Options{Hooks: room.install})
	offset := c.Leader().MustSet("k", "v")
	first := c.Leader()
	stop := make(chan struct{})
	var writers sync.WaitGroup
	for _, m := range c.Members() {
		writers.Go(func() {
			for i := 0; ; i++ {
				select {
				case <-stop:
					return
				default:
				}
				if _, _, err := m.Set(harness.RequestContext(t), "busy:"+m.ID, strconv.Itoa(i)); err != nil {
					t.Errorf("write %d through %s: %v", i, m.ID, err)
					return
				}
			}
		})
	}
	room[first.ID].Store(100 << 20)
	c.WaitFor("leadership to move off the full disk", func() error {
		v, err := c.Running()[0].Cluster(c.Context())
		if err != nil || v.Leader == nil || *v.Leader == first.ID {
			return harness.ErrNotYet
		}
		return nil
	})
	close(stop)
	writers.Wait()
	harness.WaitReadyz(t, first.Client, true, "below the reserve")
	offset = max(offset, first.MustSet("through", "the full node"))

	for _, free := range room {
		free.Store(100 << 20)
	}
	for _, m := range c.Members() {
		c.WaitFor("writes through "+m.ID+" to be refused", func() error {
			_, _, err := m.Set(c.Context(), "no", "room")
			return checkInsufficientStorage(err, "100 MiB free")
		})
		m.Expect("k", "v", offset)
	}
	checkDeletesAccepted(c)
	for _, free := range room {
		free.Store(10 << 30)
	}
	c.WaitApplied(c.Members()[0].MustSet("room", "again"))
}

// checkInsufficientStorage returns an error unless err is an insufficient_storage response whose message
// contains the given text.
func checkInsufficientStorage(err error, why string) error {
	var f *harness.Failure
	if !errors.As(err, &f) || f.Status != http.StatusInsufficientStorage || f.Code != "insufficient_storage" || !strings.Contains(f.Message, why) {
		return errors.Join(harness.ErrNotYet, err)
	}
	return nil
}

// checkDeletesAccepted checks that every member accepts deletes while it refuses writes.
func checkDeletesAccepted(c *harness.Cluster) {
	c.T().Helper()
	// Repeat the check if an election interrupts it. A new leader accepts writes until it has asked the
	// members how much disk space and memory they have left.
	harness.InOneTerm(c.T(), c.Members()[0].Client, func() error {
		write := func(m *harness.Member) error {
			_, _, err := m.Set(c.Context(), "no", "room")
			return checkInsufficientStorage(err, "")
		}
		c.WaitFor("writes to be refused", func() error { return write(c.Members()[0]) })
		var clients sync.WaitGroup
		accepted := make([]error, 20*len(c.Members()))
		for i := range accepted {
			m := c.Members()[i%len(c.Members())]
			clients.Go(func() {
				if err := write(m); err != nil {
					accepted[i] = fmt.Errorf("write through %s: %w", m.ID, err)
				}
			})
			clients.Go(func() {
				if _, _, err := m.Delete(c.Context(), "busy:"+strconv.Itoa(i)); err != nil {
					c.T().Errorf("delete through %s: %v", m.ID, err)
				}
			})
		}
		clients.Wait()
		return errors.Join(accepted...)
	})
}

// TestLowMemory checks that the leader refuses writes that add data as soon as one member is low on memory,
// because every member holds all data.
func TestLowMemory(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	limits := map[string]*atomic.Uint64{"n1": {}, "n2": {}, "n3": {}}
	c := harness.Start(t, 3, harness.Options{Hooks: func(id string, h *node.Hooks) {
		limit := limits[id]
		h.Memory = func() (uint64, uint64) { return 0, limit.Load() }
	}})
	c.Leader().MustSet("k", "v")
	small := c.Followers()[0]
	limits[small.ID].Store(2 << 20)
	keys := 0
	c.WaitFor("the leader to refuse writes", func() (err error) {
		keys++
		_, _, err = small.Set(c.Context(), strconv.Itoa(keys%40), strings.Repeat("x", 60_000))
		return errors.Join(checkInsufficientStorage(err, small.ID+" uses "), checkInsufficientStorage(err, "of its 2 MiB"))
	})
	checkDeletesAccepted(c)
	limits[small.ID].Store(100 << 20)
	c.WaitFor("writes to be taken again", func() error {
		_, _, err := small.Set(c.Context(), "room", "again")
		return err
	})
}

// TestFullFollower checks that a follower with a full disk accepts no entries but keeps running. It serves
// the data that it has, and catches up when space is freed.
func TestFullFollower(t *testing.T) {
	t.Parallel()
	room := newDisks("n1", "n2", "n3")
	c := harness.Start(t, 3, harness.Options{Hooks: room.install})
	before := c.Leader().MustSet("k", "before")
	full := c.Followers()[0]
	full.Expect("k", "before", before)
	room[full.ID].Store(1 << 20)
	c.WaitFor("the follower to notice", func() error {
		if _, why := full.Ready(c.Context()); !strings.Contains(why, "1 MiB free") {
			return harness.ErrNotYet
		}
		// On a busy machine the full node may have won an election. Wait until it has transferred
		// leadership.
		if c.Leader() == full {
			return harness.ErrNotYet
		}
		return nil
	})
	c.Leader().OutrunFullDisks()
	after := c.Leader().MustSet("k", "after")
	full.Expect("k", "before", before)
	room[full.ID].Store(10 << 30)
	c.WaitApplied(after)
	full.Expect("k", "after", after)
}

// TestStartOnFullDisks checks that nodes can start on completely full disks, using space that they have
// reserved, and serve their data. Writes resume when space is freed.
func TestStartOnFullDisks(t *testing.T) {
	t.Parallel()
	room := newDisks("n1", "n2", "n3")
	c := harness.Start(t, 3, harness.Options{Hooks: room.install})
	offset := c.Leader().MustSet("k", "v")
	spare := func(m *harness.Member) error {
		_, err := os.Stat(filepath.Join(m.Config.Dir, "SPARE"))
		return err
	}
	for _, m := range c.Members() {
		c.WaitFor("room to be set aside on "+m.ID, func() error { return spare(m) })
	}
	for _, m := range c.Members() {
		room[m.ID].Store(0)
		m.Kill()
	}
	for _, m := range c.Members() {
		m.Restart()
	}
	for _, m := range c.Members() {
		c.WaitFor("a read on "+m.ID, func() error {
			_, _, err := m.Get(harness.RequestContext(t), "k", "consistency=linearizable")
			return err
		})
		m.Expect("k", "v", offset)
		if spare(m) == nil {
			t.Errorf("%s has not used the room that it had set aside", m.ID)
		}
	}
	for _, free := range room {
		free.Store(10 << 30)
	}
	c.WaitFor("writes to be taken again", func() error {
		_, _, err := c.Members()[0].Set(c.Context(), "room", "again")
		return err
	})
}
