package sqlite_test

import (
	"fmt"
	"testing"
)

// BenchmarkExec measures a record that inserts a row, alone and in entries of a size that is
// typical under load.
func BenchmarkExec(b *testing.B) {
	for _, records := range []int{1, 64} {
		b.Run(fmt.Sprintf("%d per entry", records), func(b *testing.B) {
			r := newReplica(b, b.TempDir())
			r.must(sql("CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT, n INTEGER)"))
			entry := make([][]byte, records)
			for i := range entry {
				entry[i] = sql("INSERT INTO t(name, n) VALUES (?, ?)", fmt.Sprintf("name%d", i), i)
			}
			b.ResetTimer()
			for i := 0; i < b.N; i += records {
				r.must(entry...)
			}
		})
	}
}

// BenchmarkManyRows measures a record that inserts 100,000 rows, with and without change
// capture.
func BenchmarkManyRows(b *testing.B) {
	for _, capture := range []bool{false, true} {
		b.Run(fmt.Sprintf("capture=%v", capture), func(b *testing.B) {
			r := newReplica(b, b.TempDir())
			if !capture {
				r.format = 0
			}
			r.must(sql("CREATE TABLE t(id INTEGER PRIMARY KEY, n INTEGER)"))
			for b.Loop() {
				r.must(sql("INSERT INTO t(n) SELECT value FROM generate_series(1, 100000)"))
			}
		})
	}
}

// BenchmarkSnapshot measures a snapshot of a large database in which one page has changed.
func BenchmarkSnapshot(b *testing.B) {
	r := large(b)
	r.snapshot()
	for b.Loop() {
		r.must(sql("UPDATE t SET a = 1 WHERE id = 3000"))
		r.snapshot()
	}
}
