package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/node"
)

// checkExpired reads c's stream from the beginning until every key in want has expired. It checks that each
// key was deleted once, with the reason "ttl", and not before its deadline in want.
func checkExpired(t *testing.T, c *harness.Client, want map[string]int64) {
	t.Helper()
	s, err := c.Stream(harness.RequestContext(t), 0)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	gone := map[string]bool{}
	for len(gone) < len(want) {
		e, err := s.Next()
		if err != nil {
			t.Fatalf("%d of %d keys have expired: %v", len(gone), len(want), err)
		}
		if e.Type != "state_deleted" {
			continue
		}
		var record struct {
			TS   int64 `json:"ts_ms"`
			Data struct{ Key, Reason string }
		}
		if err := json.Unmarshal(e.Data, &record); err != nil {
			t.Fatal(err)
		}
		deadline, ours := want[record.Data.Key]
		switch late := record.TS - deadline; {
		case !ours:
			t.Errorf("%s was deleted", record.Data.Key)
		case gone[record.Data.Key]:
			t.Errorf("%s expired twice", record.Data.Key)
		case record.Data.Reason != "ttl":
			t.Errorf("%s went for reason %q", record.Data.Key, record.Data.Reason)
		case late < 0:
			t.Errorf("%s expired %d ms before its time", record.Data.Key, -late)
		}
		gone[record.Data.Key] = true
	}
}

func TestExpireOnce(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3)
	want := map[string]int64{}
	for i := range 100 {
		m := c.Members()[i%3]
		ttl := uint64(i%5) * 100
		item, _, err := m.Put(c.Context(), fmt.Sprintf("k%d", i), harness.Put{Value: []byte("1"), TTL: &ttl})
		c.Must(err)
		want[item.Key] = *item.ExpiresAt
	}
	kept := c.Leader().MustSet("kept", "v")
	for _, m := range c.Members() {
		checkExpired(t, m.Client, want)
	}
	for _, m := range c.Members() {
		_, _, err := m.Get(c.Context(), "k4", harness.AtLeast(kept))
		var f *harness.Failure
		if !errors.As(err, &f) || f.Status != http.StatusNotFound {
			t.Errorf("%s still answers an expired key: %v", m.ID, err)
		}
		m.Expect("kept", "v", kept)
	}
}

// TestExpireOverLeaderKill checks that keys that fall due around the time when the leader is killed expire
// exactly once.
func TestExpireOverLeaderKill(t *testing.T) {
	t.Parallel()
	c := harness.StartProcesses(t, 3)
	leader := c.Leader()
	want := map[string]int64{}
	for i := range 60 {
		ttl := 500 + uint64(i)*30
		item, _, err := leader.Put(harness.RequestContext(t), fmt.Sprintf("k%d", i), harness.Put{Value: []byte("1"), TTL: &ttl})
		if err != nil {
			t.Fatal(err)
		}
		want[item.Key] = *item.ExpiresAt
	}
	clienttest.WaitFor(t, "the first key to expire", func() error {
		_, _, err := leader.Get(harness.RequestContext(t), "k0", "")
		var f *harness.Failure
		if errors.As(err, &f) && f.Status == http.StatusNotFound {
			return nil
		}
		return harness.ErrNotYet
	})
	leader.Kill()
	for _, p := range c.Up() {
		checkExpired(t, p.Client, want)
	}
	leader.Start()
	c.WaitReady()
	checkExpired(t, leader.Client, want)
}

// TestExpireWithWrongClock sets the leader's wall clock an hour ahead of the other members. Keys must keep
// their time to live, and their deadlines must be reported in the time that most members agree on.
func TestExpireWithWrongClock(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3, harness.Options{Hooks: func(id string, h *node.Hooks) {
		if id == "n1" {
			h.Wall = func() time.Time { return time.Now().Add(time.Hour) }
		}
	}})
	for _, id := range []string{"n1", "n2", "n1"} {
		transferLeadership(c, id)
		began := time.Now()
		short, long := uint64(300), uint64(10*60_000)
		kept, _, err := c.Members()[2].Put(c.Context(), "long", harness.Put{Value: []byte("1"), TTL: &long})
		c.Must(err)
		put := time.UnixMilli(*kept.ExpiresAt - int64(long))
		if put.Before(began.Add(-10*time.Second)) || time.Until(put) > 10*time.Second {
			t.Errorf("with %s leading, the deadline counts from %s", id, put)
		}
		item, offset, err := c.Members()[2].Put(c.Context(), "short", harness.Put{Value: []byte("1"), TTL: &short})
		c.Must(err)
		// The next event is the expiry of the short-lived key.
		c.WaitApplied(offset + 1)
		if early := time.Until(time.UnixMilli(*item.ExpiresAt)); early > 10*time.Second {
			t.Errorf("with %s leading, a key went %s early", id, early)
		}
		expectExists(c.Members()[2], "long", offset+1)
	}
}

// TestExpireAfterClockJump sets a node's clock an hour ahead just as the node becomes the leader. No key
// may expire early.
func TestExpireAfterClockJump(t *testing.T) {
	t.Parallel()
	var jump atomic.Int64
	c := harness.Start(t, 3, harness.Options{Hooks: func(id string, h *node.Hooks) {
		if id == "n1" {
			h.Wall = func() time.Time { return time.Now().Add(time.Duration(jump.Load())) }
		}
	}})
	transferLeadership(c, "n2")
	ttl := uint64(10 * 60_000)
	_, _, err := c.Members()[2].Put(c.Context(), "k", harness.Put{Value: []byte("1"), TTL: &ttl})
	c.Must(err)
	jump.Store(int64(time.Hour))
	transferLeadership(c, "n1")
	expectExists(c.Members()[2], "k", c.Members()[2].MustSet("other", "v"))
}

// TestExpireWithMostClocksWrong sets two of three clocks an hour ahead, either from the start or later.
// Under any leader, and after a restart of all nodes, no key may expire early, and a key with a short TTL
// must expire.
func TestExpireWithMostClocksWrong(t *testing.T) {
	t.Parallel()
	for _, fromStart := range []bool{true, false} {
		t.Run(fmt.Sprintf("from the start: %t", fromStart), func(t *testing.T) {
			var jump atomic.Int64
			if fromStart {
				jump.Store(int64(time.Hour))
			}
			c := harness.Start(t, 3, harness.Options{Hooks: func(id string, h *node.Hooks) {
				if id != "n3" {
					h.Wall = func() time.Time { return time.Now().Add(time.Duration(jump.Load())) }
				}
			}})
			ten := uint64(10 * 60_000)
			_, _, err := c.Members()[2].Put(c.Context(), "ten minutes", harness.Put{Value: []byte("1"), TTL: &ten})
			c.Must(err)
			jump.Store(int64(time.Hour))
			check := func() {
				t.Helper()
				short := uint64(300)
				_, offset, err := c.Members()[2].Put(c.Context(), "short", harness.Put{Value: []byte("1"), TTL: &short})
				c.Must(err)
				// The next event is the expiry of the key.
				c.WaitApplied(offset + 1)
				expectExists(c.Members()[2], "ten minutes", offset+1)
			}
			for _, id := range []string{"n1", "n2", "n3", "n1"} {
				transferLeadership(c, id)
				check()
			}
			for _, m := range c.Members() {
				m.Stop()
			}
			for _, m := range c.Members() {
				m.Restart()
			}
			c.WaitReady()
			check()
		})
	}
}

// TestExpireAfterDowntime simulates a day during which all machines were off. Exactly the keys that fell
// due during that day must expire at once, even though no client writes.
func TestExpireAfterDowntime(t *testing.T) {
	t.Parallel()
	var off atomic.Int64
	began := time.Now()
	c := harness.Start(t, 3, harness.Options{Hooks: func(_ string, h *node.Hooks) {
		since := time.Duration(off.Load())
		h.Wall = func() time.Time { return time.Now().Add(since) }
		h.Boot, h.Steady = since.String(), func() time.Duration { return time.Since(began) }
	}})
	for key, hours := range map[string]uint64{"an hour": 1, "two days": 48} {
		ttl := hours * 3600_000
		_, _, err := c.Members()[0].Put(c.Context(), key, harness.Put{Value: []byte("1"), TTL: &ttl})
		c.Must(err)
	}
	for _, m := range c.Members() {
		m.Stop()
	}
	off.Store(int64(24 * time.Hour))
	for _, m := range c.Members() {
		m.Restart()
	}
	c.WaitApplied(3)
	expectExists(c.Members()[0], "two days", 3)
	if _, _, err := c.Members()[0].Get(c.Context(), "an hour", ""); err == nil {
		t.Error("a key of an hour is there after a day")
	}
}

// TestWrongClockIsReported checks that a node whose clock is wrong stays ready and warns until the clock is
// corrected. The other nodes must not warn.
func TestWrongClockIsReported(t *testing.T) {
	t.Parallel()
	var jump atomic.Int64
	c := harness.Start(t, 3, harness.Options{Hooks: func(id string, h *node.Hooks) {
		if id == "n1" {
			h.Wall = func() time.Time { return time.Now().Add(time.Duration(jump.Load())) }
		}
	}})
	for _, wrong := range []time.Duration{-time.Hour, 0} {
		jump.Store(int64(wrong))
		for _, m := range c.Members() {
			c.WaitFor(m.ID+" to judge its clock", func() error {
				ready, text := m.Ready(c.Context())
				if told := strings.Contains(text, "clock ok, warning: the clock of this machine is 1h0m0s behind"); !ready || told != (wrong != 0 && m.ID == "n1") {
					return errors.New(text)
				}
				return nil
			})
		}
	}
}
