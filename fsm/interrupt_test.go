package fsm_test

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/space"
)

const fillBig = "CREATE TABLE big AS SELECT zeroblob(1000000) FROM generate_series(1, 80)"

// applyLast applies the entries of l to f, and the last one in the background. The channel receives its error.
func (l *sqlLog) applyLast(f *fsm.FSM) <-chan error {
	l.t.Helper()
	last := len(l.entries)
	for i, e := range l.entries[:last-1] {
		if _, err := f.Apply(uint64(i+1), 1, e); err != nil {
			l.t.Fatal(err)
		}
	}
	done, e := make(chan error, 1), l.entries[last-1]
	go func() {
		_, err := f.Apply(uint64(last), 1, e)
		done <- err
	}()
	return done
}

// withFree returns the configuration of a node whose disk has as much space as free says.
func withFree(t *testing.T, free *atomic.Uint64) fsm.Config {
	cfg := onDisk(t.TempDir())
	cfg.Space = space.New(free.Load)
	return cfg
}

// TestInterruptedEntryGivesWayToSnapshot interrupts each kind of wait within Apply. The node must deliver no result of
// that entry, apply nothing more, and work as usual after a restore.
func TestInterruptedEntryGivesWayToSnapshot(t *testing.T) {
	t.Parallel()
	for _, wait := range []string{"statement", "commit", "volume"} {
		t.Run(wait, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var free atomic.Uint64
				l, cfg := newSQLLog(t), withFree(t, &free)
				l.limits = anHour
				switch wait {
				case "statement":
					l.limited(anHour, fillBig)
				case "commit":
					id := l.do(&record.SQLBegin{TimeoutMS: 1000}).done().Transaction
					l.do(sqlStep(id, record.StepExec, fillBig))
					l.do(sqlStep(id, record.StepCommit, ""))
				case "volume":
					l.do(sqlExec("CREATE TABLE big(a)"))
					cfg.Space, cfg.SQL.CopyDir = nil, t.TempDir()
					cfg.SQL.Volume = func() space.Volume { return space.Volume{Total: 1 << 40, Free: int64(free.Load())} }
				}
				follower := opened(t, cfg)
				result, _ := follower.SQLWaiters().Expect(l.waiters)
				l.expectInterruption(follower)
				free.Store(1 << 40)
				l.limited(anHour, "DROP TABLE big")
				restore(t, follower, snapshot(t, l.f))
				if encoded, delivered := <-result; delivered {
					t.Errorf("the interrupted entry has the result %x", encoded)
				}
				at := len(l.entries)
				l.limited(anHour, insertAfter(1, 4*slowCount))
				l.wantRows(follower, at, "1")
			})
		})
	}
}

// expectInterruption applies the entries of l to f, and interrupts the last entry, which must wait.
func (l *sqlLog) expectInterruption(f *fsm.FSM) {
	l.t.Helper()
	done := l.applyLast(f)
	select {
	case err := <-done:
		l.t.Fatalf("the entry does not wait, and returns %v", err)
	case <-time.After(2 * time.Second):
	}
	resume := f.Interrupt()
	err := <-done
	resume()
	_, later := f.Apply(uint64(len(l.entries)+1), 1, entry(l.now, record.Noop{}))
	if !errors.Is(err, fsm.ErrDropped) || !errors.Is(later, fsm.ErrDropped) {
		l.t.Fatalf("the interrupted entry returns %v, and the next entry %v", err, later)
	}
}

// TestEnlargedDiskEndsTheWait checks that a committed statement runs again as soon as the disk has grown, however long
// its pause has become.
func TestEnlargedDiskEndsTheWait(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var free atomic.Uint64
		l := newSQLLog(t)
		l.limited(anHour, fillBig)
		done := l.applyLast(opened(t, withFree(t, &free)))
		select {
		case err := <-done:
			t.Fatalf("the entry does not wait, and returns %v", err)
		case <-time.After(5 * time.Second): // The third pause lasts from the fourth to the eleventh second.
		}
		free.Store(1 << 40)
		enlarged := time.Now()
		if err := <-done; err != nil || time.Since(enlarged) > time.Second {
			t.Errorf("the entry returns %v after %s", err, time.Since(enlarged))
		}
	})
}
