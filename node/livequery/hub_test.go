package livequery

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
)

func TestCacheEvictsBySizeAndAge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 1000
		c := newCache(2 * (size + entryOverhead))
		for _, id := range []byte{1, 2, 1, 3} {
			c.put(digest{id}, make([]byte, size))
		}
		if c.get(digest{2}) != nil || c.get(digest{3}) == nil {
			t.Error("the cache has not evicted the least recently used result")
		}
		for range 5 {
			time.Sleep(cacheTime / 2)
			if c.get(digest{1}) == nil {
				t.Fatal("a result has expired while it was in use")
			}
		}
		time.Sleep(2 * cacheTime)
		synctest.Wait()
		if c.bytes != 0 || len(c.entries) != 0 || c.sweeping {
			t.Errorf("the idle cache has %d bytes in %d results, and sweeping is %v", c.bytes, len(c.entries), c.sweeping)
		}
	})
}

func TestClosedQueriesLeaveNothingBehind(t *testing.T) {
	h := NewHub(0, DefaultAuditInterval)
	call := Statement{Call: &Call{Bind: func(*record.SQLResult, error) (record.SQLStatement, error) {
		return record.SQLStatement{SQL: []byte("SELECT 1")}, nil
	}}}
	unchanged, changed := h.Open([]Statement{call, call}, Encoding{}), h.Open([]Statement{call, call}, Encoding{})
	if err := changed.bind(&changed.subscriptions[0], &lookup{}, nil); err != nil {
		t.Fatal(err)
	}
	changed.join(&h.following)
	changed.Close()
	unchanged.Close()
	if n := len(h.starting.entries) + len(h.following.entries) + len(h.topics.entries); n != 0 {
		t.Errorf("the hub has %d groups and topics", n)
	}
}
