package client

import (
	"fmt"
	"math"
	"testing"
	"testing/synctest"
	"time"
)

func TestUntilClaim(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // The simulated clock stands still.
		const minute = time.Minute
		now := time.Now()
		for _, c := range []struct {
			name                    string
			due, eventTime, backoff time.Duration // due and eventTime are relative to now.
			want                    time.Duration
		}{
			{"due", -minute, 0, 0, 0},
			{"due, but not given out", -minute, 0, time.Second, time.Second},
			{"the last write was long ago", minute, -time.Hour, 0, minute},
			{"the local clock is behind", time.Hour + minute, time.Hour, 0, minute},
			{"the local clock is ahead", minute - time.Hour, -time.Hour, time.Second, time.Second},
			{"the backoff ends when the job is certainly due", minute - time.Hour, -time.Hour, 2 * minute, minute},
		} {
			job := Event{ID: "1", Time: now.Add(c.eventTime), Value: fmt.Appendf(nil, `{"due":%d}`, now.Add(c.due).UnixMilli())}
			if got := untilClaim(&head{Event: job, received: now}, c.backoff); got != c.want {
				t.Errorf("%s: %v, want %v", c.name, got, c.want)
			}
		}
		if got := untilClaim(&head{}, 0); got != math.MaxInt64 {
			t.Errorf("an empty queue: %v", got)
		}
	})
}
