package sqlite_test

import (
	"os"
	"path/filepath"
	"runtime/debug"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/sqlite"
)

// TestIdleReadersAreClosed checks that few connections stay open after a burst of queries,
// without help from the garbage collector.
func TestIdleReadersAreClosed(t *testing.T) {
	const fds = "/proc/self/fd"
	if _, err := os.Stat(fds); err != nil {
		t.Skip("this machine does not list open files")
	}
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	r := newReplicaWithTable(t, t.TempDir())
	open := func() (n int) {
		links, err := filepath.Glob(fds + "/*")
		if err != nil {
			t.Fatal(err)
		}
		for _, link := range links {
			if to, err := os.Readlink(link); err == nil && to == r.path {
				n++
			}
		}
		return n
	}
	var queries []*sqlite.Reader
	for range 40 {
		q, err := r.Queries.Reader(t.Context())
		if err == nil {
			err = q.Begin(startTime)
		}
		if err == nil {
			_, err = queryRows(t.Context(), q, "SELECT count(*) FROM t")
		}
		if err != nil {
			t.Fatal(err)
		}
		queries = append(queries, q)
	}
	most := open()
	for _, q := range queries {
		q.Close()
	}
	if left := open(); most < 40 || left > 20 {
		t.Errorf("of %d open files %d are left", most, left)
	}
	limit, before := r.Queries.CacheBytes()/4, open()
	r.Queries.SetCacheLimit(limit)
	if got := r.Queries.CacheBytes(); got == 0 || got > limit || open() >= before {
		t.Errorf("idle connections take %d bytes and %d of %d files, with a limit of %d", got, open(), before, limit)
	}
}
