package idempotency

import (
	"encoding/binary"
	"encoding/hex"
	"runtime"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// BenchmarkDo measures the time that an idempotency key adds to a put, and the memory per row. The table is
// full, so each new row evicts an old row.
func BenchmarkDo(b *testing.B) {
	before := heap()
	table := New()
	rec := record.StatePut{Key: make([]byte, 20), Value: make([]byte, 256)}
	named := record.Idempotent{Key: []byte(uuid7(storeTime, 0)), Record: rec.Append(nil)}
	n, made := uint64(0), [8]byte{}
	put := func() (record.Result, error) {
		return record.Result{Kind: record.KindStatePut, Offset: n, Revision: n % 1000, ExpiresAt: storeTime}, nil
	}
	do := func() {
		n++
		now := storeTime + int64(n/20) // Simulate 20,000 writes per second.
		binary.BigEndian.PutUint64(made[:], uint64(now)<<16)
		hex.Encode(named.Key, made[:4])
		hex.Encode(named.Key[9:], made[4:6])
		binary.BigEndian.PutUint64(made[:], n)
		hex.Encode(named.Key[24:], made[2:])
		c := record.Change{Time: now, Offset: n}
		if res, err := table.Do(&c, &named, put); err != nil || res.Fault != nil || res.Replayed {
			b.Fatal(res, err)
		}
	}
	for rows := -1; table.Stats().Rows > rows; {
		rows = table.Stats().Rows
		do()
	}
	rows := float64(table.Stats().Rows)
	bytes := float64(heap() - before)
	b.ReportAllocs()
	for b.Loop() {
		do()
	}
	b.ReportMetric(bytes/rows, "heap-B/row")
	b.ReportMetric(rows, "rows")
	runtime.KeepAlive(table)
}

func heap() uint64 {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}
