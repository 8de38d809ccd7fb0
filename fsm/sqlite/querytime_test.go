package sqlite

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
)

func TestWaitsCountOnlyAgainstTheStatementTimeout(t *testing.T) {
	const step = 100 * time.Millisecond
	for _, limits := range []record.SQLLimits{{TimeoutMS: 300}, {TimeoutMS: 14_000}, {TimeoutMS: 60_000, Trusted: true}} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			left := queryBudget(WithQueryLimits(t.Context(), limits))
			defer left.unpin()
			for left.Err() == nil {
				time.Sleep(step)
			}
			if took, err := time.Since(began), left.errLate(); took != limits.Timeout()+step || err != ErrTimeout {
				t.Errorf("with %+v, a query that only waits has ended after %v with %v", limits, took, err)
			}
		})
	}
}

// The thread's clock is real in this test, and only the waits are simulated.
func TestOnlyWorkUsesUpTheQueryTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		left := queryBudget(t.Context())
		defer left.unpin()
		for row := range 2 {
			for range 3 {
				time.Sleep(time.Minute)
				if left.isLate() {
					t.Fatalf("row %d is late although the query has only waited", row)
				}
			}
			left.threadEnd -= QueryTime - unpinnedTime - 20*time.Millisecond // Skip most of the work.
			for checks := 0; !left.isLate(); checks++ {
				if checks == 1_000_000 {
					t.Fatalf("the work for row %d does not use up its time", row)
				}
				time.Sleep(time.Second)
			}
			left.renew(time.Now())
		}
	})
}
