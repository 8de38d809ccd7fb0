package sqlite_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
)

// TestSlowQueries checks that many slow queries block neither writes nor fast queries, and can
// be canceled.
func TestSlowQueries(t *testing.T) {
	r := newReplicaWithTable(t, t.TempDir())
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var wg sync.WaitGroup
	for range 16 {
		wg.Go(func() {
			_, err := r.query(ctx, "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c) SELECT count(*) FROM c")
			// The query may have been canceled before it started.
			if err == nil || !strings.Contains(err.Error(), "too long") && !errors.Is(err, context.Canceled) {
				t.Errorf("got %v", err)
			}
		})
	}
	for range 50 {
		r.must(sql("INSERT INTO t(v) VALUES (1)"))
		if _, err := r.query(t.Context(), "SELECT count(*) FROM t"); err != nil {
			t.Error(err)
		}
	}
	cancel()
	wg.Wait()
}

// TestQueryMemory checks that a query which exceeds the memory limit is refused, and that the
// next one succeeds.
func TestQueryMemory(t *testing.T) {
	t.Parallel()
	r := newReplicaWithTable(t, t.TempDir())
	large := "SELECT max(" + strings.Repeat("randomblob(2000000)||'x', ", 60) + "0)"
	if _, err := r.query(t.Context(), large); err == nil || !strings.Contains(err.Error(), "memory") {
		t.Errorf("got %v", err)
	}
	if got, err := r.query(t.Context(), "SELECT 1"); got != "1" || err != nil {
		t.Errorf("got %s, %v", got, err)
	}
}
