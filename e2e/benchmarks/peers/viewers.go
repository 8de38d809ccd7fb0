package main

import (
	"context"
	"fmt"
	"time"
)

const (
	viewedWriteRate = 10 // the writes per second in the trials of measureViewers
	aggregateCost   = 100 * time.Millisecond
)

// measureViewers compares live queries that share their runs with live queries that cannot.
func measureViewers(ctx context.Context, dir string) error {
	return runLiveTrials(ctx, dir, "Viewers", []liveLoad{
		{name: "one-aggregate", viewers: 50, writeRate: viewedWriteRate, queries: oneAggregate},
		{name: "one-join", viewers: 2000, writeRate: viewedWriteRate, queries: oneJoin},
		{name: "different-joins", viewers: 2000, writeRate: viewedWriteRate, queries: differentJoins},
	})
}

func oneAggregate(n *node) (func(int) string, error) {
	steps, err := n.stepsOfCost(aggregateCost)
	return func(int) string { return liveTable.aggregate(steps) }, err
}

func oneJoin(*node) (func(int) string, error) {
	return func(int) string { return liveTable.join(0) }, nil
}

func differentJoins(*node) (func(int) string, error) { return liveTable.join, nil }

// aggregate returns the body of a query that sums up so many numbers. Every write changes its result.
func (t versionTable) aggregate(steps int) string {
	return fmt.Sprintf(`{"sql":"SELECT version, (%s) total FROM %s WHERE id = 0","params":[%d]}`, sumOfSteps, t, steps)
}
