package api

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kissvdb/kissvdb/api/access"
)

func TestCrowdLimitsAnUnexpectedWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := crowd{account: access.NewVisitors("site", access.Rate{Requests: 1}).Crowd(), limiter: access.NewLimiter()}
		time.Sleep(time.Minute)
		c.limiter.ChargeTime(c.account, access.Requests, time.Minute)
		began := time.Now()
		if _, ok := c.enter(t.Context()); ok || time.Since(began) != maxCrowdWait {
			t.Errorf("after %v, the query has a turn: %v", time.Since(began), ok)
		}
	})
}
