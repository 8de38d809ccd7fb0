package sqlite_test

import (
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
)

// TestRestoreOlder checks that a restore reverts later entries, and that applying them again
// has the same effect.
func TestRestoreOlder(t *testing.T) {
	t.Parallel()
	eachLocation(t, func(t *testing.T, dir string) {
		r := newReplica(t, dir)
		r.must(sql("CREATE TABLE t(a)"))
		old := r.snapshot()
		insert := sql("INSERT INTO t VALUES (random())")
		r.must(insert)
		want := r.digest()
		r.restore(old)
		r.must(insert)
		if got := r.digest(); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	})
}

// TestRestoreDuringQueries checks that a query which connects during a restore sees the new
// database.
func TestRestoreDuringQueries(t *testing.T) {
	t.Parallel()
	eachLocation(t, func(t *testing.T, dir string) {
		r, other := newReplicaWithTable(t, dir), newReplicaWithTable(t, t.TempDir())
		var (
			mu   sync.RWMutex // the lock of the state machine
			wg   sync.WaitGroup
			done atomic.Bool
			rows int // guarded by mu
		)
		count := func() error {
			q, err := r.Queries.Reader(t.Context())
			if err != nil {
				return err
			}
			defer q.Close()
			mu.RLock()
			err = q.Begin(startTime)
			want := strconv.Itoa(rows)
			mu.RUnlock()
			if err != nil {
				return err
			}
			got, err := queryRows(t.Context(), q, "SELECT count(*) FROM t")
			if err == nil && got != want {
				t.Errorf("got %s rows, want %s", got, want)
			}
			return err
		}
		for range 4 {
			wg.Go(func() {
				for !done.Load() {
					if err := count(); err != nil {
						t.Error(err)
						return
					}
				}
			})
		}
		for n := 1; n <= 12; n++ {
			other.must(sql("INSERT INTO t(v) VALUES (?)", n))
			s := other.snapshot()
			mu.Lock()
			r.restore(s)
			rows = n
			mu.Unlock()
		}
		done.Store(true)
		wg.Wait()
	})
}
