package main

import (
	"context"
	"fmt"
	"io"
	"time"
)

// followedTable is the table of the bystanders' live queries. The loads use liveTable.
const followedTable versionTable = "followed"

// openLiveQueries opens one live query after another. Each call lasts until the first result.
func openLiveQueries(ctx context.Context, s *scene) calls {
	if s.liveErr != nil {
		return nil
	}
	limited, cancel := context.WithDeadline(ctx, s.cutoff)
	defer cancel()
	readFirst := func(events io.Reader) error { return readVersions(events, func(int) bool { return false }) }
	c := s.callers()
	c.schedule(ctx, bystanderRate, time.Now(), s.end, func(due time.Time) {
		c.record(due, func() (int, error) { return subscribe(limited, s.target, followedTable.join(0), readFirst) })
	})
	return c.wait().sentSince(s.start)
}

// followLiveQuery writes to a table that a live query reads. Each call lasts from a write until the first result that
// includes it.
func followLiveQuery(ctx context.Context, s *scene) calls {
	limited, cancel := context.WithDeadline(ctx, s.cutoff)
	defer cancel()
	follower := newSubscription(limited, s.target, followedTable.join(0))
	// A program without live queries receives the writes too, so that the other bystanders can be compared.
	increment := func(int) string { return followedTable.increment() }
	writes := writeSteadily(limited, s.target, increment, bystanderRate, time.Now(), s.end)
	if s.liveErr != nil {
		return nil
	}
	deliveries := series(len(writes), func(i int) call { return follower.await(writes[i]) })
	return calls(deliveries).sentSince(s.start)
}

func quickSubscriptions(_ context.Context, s *scene) (starter, error) {
	const subscribers = 1000
	return s.subscriptions(subscribers, liveTable.join, s.countResults)
}

func slowSubscriptions(_ context.Context, s *scene) (starter, error) {
	const subscribers, cost = 50, 100 * time.Millisecond
	steps, err := s.target.stepsOfCost(cost)
	if err != nil {
		return nil, err
	}
	query := func(i int) string { return liveTable.aggregate(steps + i) }
	return s.subscriptions(subscribers, query, s.countResults)
}

// stalledSubscribers never read their results, a few of which fill the buffers of a socket.
func stalledSubscribers(_ context.Context, s *scene) (starter, error) {
	const subscribers = 100
	query := func(int) string {
		return fmt.Sprintf(`{"sql":"SELECT version, hex(zeroblob(%d)) filler FROM %s WHERE id = 0"}`, megabyte/2, liveTable)
	}
	return s.subscriptions(subscribers, query, func(io.Reader) error {
		time.Sleep(time.Until(s.cutoff))
		return nil
	})
}

// subscriptions returns a load that opens n live queries at once, and writes to liveTable.
func (s *scene) subscriptions(n int, query func(int) string, read func(io.Reader) error) (starter, error) {
	if s.liveErr != nil {
		return nil, s.liveErr
	}
	err := sendEach(s.target, liveTable.create())
	return func(ctx context.Context, c *callers) {
		c.requests = []request{newRequest("POST", "/v1/sql/exec", liveTable.increment())}
		c.arrive(ctx, liveWriteRate, s.start, s.cutoff)
		for i := range n {
			c.once(1, func() (int, error) { return subscribe(ctx, s.target, query(i), read) })
		}
	}, err
}

// countResults reads the events of a live query. It returns an error if they end before the cutoff.
func (s *scene) countResults(events io.Reader) error {
	err := readVersions(events, func(int) bool {
		s.results.Add(1)
		return true
	})
	if time.Now().Before(s.cutoff) {
		return err
	}
	return nil
}
