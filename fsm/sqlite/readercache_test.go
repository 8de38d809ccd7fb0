package sqlite_test

import "testing"

// TestReaderCache checks that a query caches as many pages as the limit allows, that it still has memory to
// sort, and that the cache can be freed.
func TestReaderCache(t *testing.T) {
	t.Parallel()
	r := newReplica(t, t.TempDir())
	r.must(sql("CREATE TABLE t AS SELECT value a, randomblob(1000) b FROM generate_series(1, 40000)"))
	const sorted = "(SELECT count(*) FROM (SELECT a FROM t GROUP BY b))"
	for _, tt := range []struct{ limit, least, most int64 }{{1 << 40, 32 << 20, 48 << 20}, {16 << 20, 8 << 20, 16 << 20}} {
		r.Queries.SetCacheLimit(tt.limit)
		if got, err := r.query(t.Context(), "SELECT count(*) FROM t WHERE a + "+sorted+" > "+sorted); got != "40000" {
			t.Errorf("got %s, %v", got, err)
		}
		if got := r.Queries.CacheBytes(); got < tt.least || got > tt.most {
			t.Errorf("%d bytes are cached under a limit of %d", got, tt.limit)
		}
	}
	if r.Queries.SetCacheLimit(0); r.Queries.CacheBytes() != 0 {
		t.Errorf("%d bytes are kept", r.Queries.CacheBytes())
	}
}
