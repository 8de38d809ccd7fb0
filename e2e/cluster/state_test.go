package cluster

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

// expectExists checks that key exists on m, once m has applied offset.
func expectExists(m *harness.Member, key string, offset uint64) {
	m.T().Helper()
	if _, _, err := m.Get(m.Context(), key, harness.AtLeast(offset)); err != nil {
		m.T().Errorf("%s: get %s: %v", m.ID, key, err)
	}
}

func TestWriteOnFollowerReadOnAll(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3)
	leader, followers := c.Roles()
	for i, m := range append(followers, leader) {
		key := fmt.Sprintf("key/%d/ñ", i)
		item, offset, err := m.Set(c.Context(), key, m.ID)
		if err != nil {
			t.Fatal(err)
		}
		if offset != uint64(i+1) || item.Revision != 1 {
			t.Errorf("write %d through %s: offset %d, revision %d", i, m.ID, offset, item.Revision)
		}
		// The node that acknowledged the write has already applied it.
		m.Expect(key, m.ID, 0)
		for _, other := range c.Running() {
			other.Expect(key, m.ID, offset)
			if _, _, err := other.Get(c.Context(), key, "consistency=linearizable"); err != nil {
				t.Errorf("linearizable read on %s: %v", other.ID, err)
			}
		}
	}
	for _, m := range c.Running() {
		items, _, err := m.List(c.Context(), url.Values{"prefix": {"key/"}, "after": {"key/0/ñ"}, "min_offset": {"3"}})
		if err != nil || len(items) != 2 || items[0].Key != "key/1/ñ" {
			t.Errorf("list on %s: %v, %v", m.ID, items, err)
		}
	}
}

// TestStaleReadIsRefused checks that a read whose min_offset no node has reached fails in bounded time, and
// reports the node's current offset. A follower also names the leader.
func TestStaleReadIsRefused(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3)
	offset := c.Leader().MustSet("k", "v")
	for _, m := range c.Running() {
		m.Expect("k", "v", offset)
		c.WaitFor("the others to send "+m.ID+" their URLs", func() error {
			want := ""
			if leader := c.Leader(); leader != m {
				want = leader.URL
			}
			_, at, err := m.Get(c.Context(), "k", fmt.Sprintf("min_offset=%d&wait_ms=20", offset+1))
			var f *harness.Failure
			if !errors.As(err, &f) || f.Status != http.StatusServiceUnavailable || f.Code != "stale_read" || at != offset {
				t.Fatalf("%s: read ahead: %v at offset %d", m.ID, err, at)
			}
			if f.Leader != want {
				return fmt.Errorf("the leader is %q, want %q", f.Leader, want)
			}
			return nil
		})
	}
}

// TestRefusalsAreEqualEverywhere checks that a refused write gets the same response from the leader and
// from a follower, and causes no event.
func TestRefusalsAreEqualEverywhere(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3)
	offset := c.Leader().MustSet("k", "v")
	seven := uint64(7)
	for _, m := range c.Running() {
		_, at, err := m.Put(c.Context(), "k", harness.Put{Value: []byte("1"), IfRevision: &seven})
		var f *harness.Failure
		if !errors.As(err, &f) || f.Status != http.StatusConflict || f.Code != "revision_mismatch" {
			t.Errorf("%s: lost compare-and-set answers %v", m.ID, err)
		}
		if at != offset {
			t.Errorf("%s: refusal reflects offset %d, want %d", m.ID, at, offset)
		}
		if deleted, at, err := m.Delete(c.Context(), "absent"); err != nil || deleted || at != offset {
			t.Errorf("%s: delete of an absent key: %v, offset %d, %v", m.ID, deleted, at, err)
		}
	}
}
