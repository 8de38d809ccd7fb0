package state

import (
	"runtime"
	"runtime/metrics"
	"strings"
	"testing"
	"unsafe"
)

// TestItemLayouts checks that an Item and its copy with a new expiry time keep their key, value and
// revision, for sizes around word boundaries and around maxSmallBytes.
func TestItemLayouts(t *testing.T) {
	for _, size := range []int{0, 1, 3, 4, 5, 12, maxSmallBytes, maxSmallBytes + 1, indirect, 1 << 20} {
		for _, keyLen := range []int{0, size / 2, size} {
			key, value := strings.Repeat("k", keyLen), strings.Repeat("v", size-keyLen)
			item := newItem(key, []byte(value))
			item.Revision, item.ExpiresAt, item.Row, item.interval = 7, 8, 1<<32-1, 1<<32-1
			touched := item.withExpiry(9)
			for _, i := range []*Item{item, touched} {
				if i.Key() != key || i.Value() != value || i.Revision != 7 {
					t.Errorf("a key of %d bytes in %d has changed", keyLen, size)
				}
			}
			if item.ExpiresAt != 8 || touched.ExpiresAt != 9 {
				t.Errorf("expiries %d and %d", item.ExpiresAt, touched.ExpiresAt)
			}
			if size > maxSmallBytes && unsafe.StringData(touched.Key()) != unsafe.StringData(item.Key()) {
				t.Errorf("a touch has copied %d bytes", size)
			}
		}
	}
}

// TestCollectorSkipsSmallItems checks that the garbage collector does not scan the memory of small items.
// It is not parallel, because it measures the heap.
func TestCollectorSkipsSmallItems(t *testing.T) {
	scanned := func() int64 {
		runtime.GC()
		sample := []metrics.Sample{{Name: "/gc/scan/heap:bytes"}}
		metrics.Read(sample)
		return int64(sample[0].Value.Uint64())
	}
	items := make([]*Item, 100_000)
	before := scanned()
	for i := range items {
		items[i] = newItem("key", `"value"`)
	}
	if perItem := (scanned() - before) / int64(len(items)); perItem > 1 {
		t.Errorf("%d bytes of each item are scanned", perItem)
	}
	runtime.KeepAlive(items)
}
