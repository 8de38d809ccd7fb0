package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/e2e/check"
	"github.com/kissvdb/kissvdb/e2e/harness"
)

// This file checks the promise of the liveness phase: a majority of the voters that can reach each other, and that have
// intact data and room, takes writes through each of its nodes.

const (
	// majorityTimeout is how long that may take beyond the time to copy and apply what one of the nodes lacks.
	majorityTimeout = 10 * time.Second
	// probePeriod is the time between two attempts to write through a node.
	probePeriod = 500 * time.Millisecond
)

// A backlog is an upper bound of what a node lacks.
type backlog struct {
	bytes int
	// age is the time in which the other nodes have applied the missing entries.
	age time.Duration
}

// catchUpTime counts only the simulated delays, because computing takes no simulated time.
func (s *simulator) catchUpTime(b backlog) time.Duration {
	// A leader needs several round trips to connect, to find the end of the node's log, and to send a snapshot and the
	// entries that follow it.
	const roundTrips = 10
	messages := time.Duration(2*roundTrips + b.bytes/largestChunk)
	copying := s.geography.needs(b.bytes, roundTrips) + messages*(s.delays.Link+s.delays.Step)
	// A node whose log is full must write a snapshot before it stores more entries.
	return copying + s.delays.Snapshot
}

// catchUpTime assumes that a node applies entries no faster than the others did, and that the machine is busy.
func (processes) catchUpTime(b backlog) time.Duration {
	const bytesPerSecond = 2 << 20
	return b.age + time.Duration(b.bytes)*time.Second/bytesPerSecond
}

// replicaBytes returns the most that p could have to send to another node, which is a snapshot and its log.
func (p *member) replicaBytes() int {
	// Glob fails only for a malformed pattern.
	snapshots, _ := filepath.Glob(filepath.Join(p.config.Dir, "raft", "snapshots", "*"))
	var largest uint64
	for _, dir := range snapshots {
		largest = max(largest, usedSpace(dir))
	}
	return int(largest + usedSpace(filepath.Join(p.config.Dir, "raft", "log")))
}

// bound returns how soon the majority must take writes.
func (ph *phase) bound() time.Duration {
	b := backlog{age: ph.healed.Sub(ph.began)}
	for _, p := range ph.majority {
		b.bytes = max(b.bytes, p.replicaBytes())
	}
	bound := ph.run.Majority + ph.cluster.platform.catchUpTime(b)
	if ph.thin {
		bound += time.Duration(b.bytes) * time.Second / thinRate
	}
	return bound.Round(time.Millisecond)
}

// requireWrites returns an error unless each node of the majority acknowledges a write in time.
func (ph *phase) requireWrites() error {
	bound := ph.bound()
	began := time.Now()
	ctx, cancel := context.WithTimeout(context.Background(), bound)
	defer cancel()
	errs := make([]error, len(ph.majority))
	var written atomic.Int64
	var writers sync.WaitGroup
	for i, p := range ph.majority {
		attempt := func(ctx context.Context) error {
			othersWrote := int(written.Load()) == len(ph.majority)-1
			if othersWrote && ph.aloneMissesLeader(ctx, p) {
				ph.run.logf("liveness: %v alone cannot reach the leader, and need not write", p)
				return nil
			}
			return ph.probe(ctx, p)
		}
		writers.Go(func() {
			if err := untilSuccess(ctx, attempt); err != nil {
				_, health := p.Ready(context.Background())
				errs[i] = fmt.Errorf("%v: %w; its health:\n%s", p, err, health)
				return
			}
			written.Add(1)
		})
	}
	writers.Wait()
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("waited %s for a bare majority to write:\n%w", bound, err)
	}
	took := time.Since(began)
	ph.run.logf("liveness: the majority wrote after %s, and %s were allowed", took.Round(time.Millisecond), bound)
	ph.run.report.Majority = max(ph.run.report.Majority, took)
	return nil
}

// untilSuccess calls try once per probePeriod until a call succeeds. If ctx ends first, it returns the last error. The
// calls overlap, because a write that was forwarded to a failed leader may hang while a new write would succeed.
func untilSuccess(ctx context.Context, try func(context.Context) error) error {
	var attempts sync.WaitGroup
	defer attempts.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan error)
	attempt := func() {
		err := try(ctx)
		select {
		case results <- err:
		case <-ctx.Done():
		}
	}
	attempts.Go(attempt)
	tick := time.NewTicker(probePeriod)
	defer tick.Stop()
	last := errors.New("no response")
	for last != nil {
		select {
		case <-tick.C:
			attempts.Go(attempt)
		case last = <-results:
		case <-ctx.Done():
			return last
		}
	}
	return nil
}

// probe puts a key through p. On a short disk, the files can grow into the reserve. The majority then has no room for
// the put and may say so, but it must still take a delete.
func (ph *phase) probe(ctx context.Context, p *member) error {
	id := firstFaultClient + int(ph.cluster.faultClients.Add(1))
	w := ph.cluster.newWorker(id, ph.run.Seed, ph.run.Workload)
	w.api = &httpClient{nodes: []*member{p}}
	key := fmt.Sprintf("k%d", w.random.IntN(keys))
	err := ph.write(ctx, w, check.Write{Name: key, Value: w.value()})
	if f, ok := errors.AsType[*harness.Failure](err); ok && f.Status == http.StatusInsufficientStorage && ph.short {
		return ph.write(ctx, w, check.Write{Name: key})
	}
	return err
}

// write sends one change, and adds it to the history whatever its outcome. It returns nil if the change is acknowledged.
func (ph *phase) write(ctx context.Context, w *worker, change check.Write) error {
	op := check.Op{Client: w.id, Call: w.history.Now(), Outcome: check.Done, Writes: []check.Write{change}}
	offset, found, err := w.api.write(ctx, op.Writes)
	if err == nil && !found {
		op.Outcome = check.Refused
	}
	ph.run.fail(w.record(&op, offset, err))
	return err
}

// aloneMissesLeader reports whether p is the only node of the majority that the network keeps from reaching the leader.
// If that leader works, p may refuse writes.
func (ph *phase) aloneMissesLeader(ctx context.Context, p *member) bool {
	others := without(ph.majority, p)
	for _, suspect := range ph.minority {
		misses := func(follower *member) bool { return !follower.reaches(suspect) }
		if misses(p) && !slices.ContainsFunc(others, misses) && ph.cluster.leaderAccordingTo(ctx, others) == suspect {
			return true
		}
	}
	return false
}
