package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

// The faults in this file never overlap with other faults. Each checks that the cluster makes progress
// about as fast as the simulated network allows.

// largestWrite is the size of the largest value that the nodes accept.
const largestWrite = 8 << 20

func (s *simulator) progressFaults() []fault {
	return []fault{
		{name: "large", exclusive: true, alone: true, inject: s.writeLarge},
		{name: "backlog", exclusive: true, alone: true, inject: s.catchUp},
		{name: "handover", exclusive: true, alone: true, inject: s.handOver},
		{name: "failover", exclusive: true, alone: true, inject: s.failOver},
		{name: "strand", exclusive: true, alone: true, needs: static, inject: s.strandTransactions},
		{name: "stale", exclusive: true, alone: true, needs: static, inject: outlastBound},
	}
}

// load returns a data size in bytes for testing slow links. Sending that much over the slowest link takes
// longer than any fixed timeout for messages between nodes, but not longer than the request timeout.
func (g geography) load() int {
	if bytes := 6 * slices.Min(g.Mbit[:]) * 1e6 / 8; 0 < bytes && bytes < largestWrite {
		return bytes
	}
	return 1 << 20
}

// needs returns how long the given numbers of bytes and round trips take on the slowest links.
func (g geography) needs(bytes, roundTrips int) time.Duration {
	d := time.Duration(roundTrips) * slices.Max(g.RoundTrips[:])
	if !g.local() {
		d += time.Duration(bytes*8/slices.Min(g.Mbit[:])) * time.Microsecond
	}
	return d
}

// limit returns the time that a healthy cluster is allowed for a task that needs the given numbers of bytes
// and round trips.
func (s *simulator) limit(bytes, roundTrips int) time.Duration {
	return 5*time.Second + 3*s.delays.Snapshot + s.geography.needs(bytes*3/2, roundTrips)
}

// writeRefused sends a put of the given size whose if_revision condition fails when the entry is applied.
// The value is replicated in the Raft log like any other, but is never stored, so it appears in neither the
// checked history nor the snapshots.
func writeRefused(p *member, bytes int, timeout time.Duration) error {
	body := map[string]any{"value": strings.Repeat("x", bytes), "if_revision": 1}
	return eventually(timeout, fmt.Sprintf("a write of %d bytes", bytes), func(ctx context.Context) error {
		_, err := p.Do(ctx, http.MethodPut, "/v1/state/absent", body, nil)
		if f, ok := errors.AsType[*harness.Failure](err); ok && f.Status == http.StatusConflict {
			return nil
		}
		return errors.Join(errors.New("the write was not applied"), err)
	})
}

// awaitLeader returns the leader as soon as there is one.
func (c *cluster) awaitLeader() (leader *member, err error) {
	err = eventually(recoveryTimeout, "a leader", func(context.Context) error {
		if leader = c.leader(); leader == nil {
			return errors.New("no node reports a leader")
		}
		return nil
	})
	return leader, err
}

// writeLarge checks that a large write is committed in time.
func (s *simulator) writeLarge(c *cluster, _ *member, _ *rand.Rand) error {
	leader, err := c.awaitLeader()
	if err != nil {
		return err
	}
	bytes := s.geography.load()
	return writeRefused(leader, bytes, s.limit(bytes, 8))
}

// catchUp checks that a follower catches up in time on a large amount of data that was written while it was
// down.
func (s *simulator) catchUp(c *cluster, _ *member, r *rand.Rand) error {
	leader, err := c.awaitLeader()
	if err != nil {
		return err
	}
	follower := choose(r, c.others(leader)...)
	if err := follower.kill(); err != nil {
		return err
	}
	const writes = 8
	bytes := s.geography.load()
	for range writes {
		err = errors.Join(err, writeRefused(leader, bytes/writes, recoveryTimeout))
	}
	if err := errors.Join(err, follower.start()); err != nil {
		return err
	}
	return eventually(s.limit(2*bytes, 60), follower.config.ID+" to catch up", follower.ready)
}

// handOver checks that leadership can be transferred to p in time.
func (s *simulator) handOver(c *cluster, p *member, _ *rand.Rand) error {
	return eventually(s.limit(0, 30), p.config.ID+" to lead", func(ctx context.Context) error {
		_, err := p.Do(ctx, http.MethodPost, leaderPath, map[string]string{"id": p.config.ID}, nil)
		if err == nil && c.leader() != p {
			return errors.New("another node leads")
		}
		return err
	})
}

// failOver checks that a write is committed soon after the leader was killed.
func (s *simulator) failOver(c *cluster, _ *member, r *rand.Rand) error {
	leader, err := c.awaitLeader()
	if err != nil {
		return err
	}
	if err := leader.kill(); err != nil {
		return err
	}
	err = writeRefused(choose(r, c.others(leader)...), 1, s.limit(0, 30))
	return errors.Join(err, leader.start())
}
