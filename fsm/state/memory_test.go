package state

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
)

func heap() int64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// TestMemoryFollowsTheHeap checks that Store.Memory stays close to the measured heap size when keys are
// written in random order, and when most of them are then replaced or deleted. It is not parallel, because
// it measures the heap.
func TestMemoryFollowsTheHeap(t *testing.T) {
	for _, c := range []struct {
		name        string
		keys, bytes int
		ttl         record.Optional
		deletes     bool
	}{
		{"small values", 50_000, 10, record.Optional{}, false},
		{"tombstones", 50_000, 10, record.Optional{}, true},
		{"large values", 3000, 20_000, record.Optional{}, false},
		{"large values with a ttl", 3000, 20_000, record.Some(1000), false},
		{"large values that are deleted", 3000, 20_000, record.Some(1000), true},
	} {
		order, value := rand.New(rand.NewPCG(1, 1)).Perm(c.keys), make([]byte, c.bytes)
		before, s := heap(), New()
		repacker := NewRepacker(s)
		each := func(keys []int, stage func(change *record.Change, key []byte)) {
			for _, i := range keys {
				stage(&record.Change{Time: 1}, fmt.Appendf(nil, "key:%08d", i))
				s.Commit(nil)
				repacker.Step()
			}
			const slack = 1 << 20
			counted, used := s.Memory()+s.Size().Deleted, heap()-before
			if used > counted*5/4+slack || used < counted*3/4 {
				t.Errorf("%s: %d KiB are counted, and %d used", c.name, counted>>10, used>>10)
			}
		}
		each(order, func(change *record.Change, key []byte) {
			s.Put(change, &record.StatePut{Key: key, Value: value, TTL: c.ttl})
		})
		each(order[:c.keys/100*99], func(change *record.Change, key []byte) {
			if c.deletes {
				s.Delete(change, &record.StateDelete{Key: key})
			} else {
				s.Put(change, &record.StatePut{Key: key, Value: []byte("1"), TTL: c.ttl})
			}
		})
		runtime.KeepAlive(s)
		runtime.KeepAlive(order)
	}
}
