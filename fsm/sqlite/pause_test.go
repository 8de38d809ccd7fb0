package sqlite

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// pausingContext pauses for a second in each call of Err.
type pausingContext struct {
	context.Context
	paused time.Duration
}

func (c *pausingContext) Paused() time.Duration { return c.paused }

func (c *pausingContext) Err() error {
	time.Sleep(time.Second)
	c.paused += time.Second
	return nil
}

func TestPausesCountOnlyAgainstTheStatementTimeout(t *testing.T) {
	for limits, want := range map[record.SQLLimits]time.Duration{
		{}:                                 2 * queryTime,
		{TimeoutMS: 14_000}:                14 * time.Second,
		{TimeoutMS: 60_000, Trusted: true}: time.Minute,
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			left := queryBudget(&pausingContext{Context: WithQueryLimits(t.Context(), limits)})
			for left.Err() == nil {
				time.Sleep(time.Second)
			}
			if took := time.Since(began); took < want || took > want+3*time.Second {
				t.Errorf("with %+v, a query that pauses half of the time has ended after %v, want %v", limits, took, want)
			}
		})
	}
}
