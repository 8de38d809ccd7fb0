package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

const (
	// staleAfter is how old a response without Kiss-Stale may be.
	staleAfter = 10 * time.Second
	// samplePeriod is how often each node is asked for its offset.
	samplePeriod = 500 * time.Millisecond
)

// A sample is the response of a node to a local read.
type sample struct {
	cluster        string
	offset         uint64
	stale          time.Duration // the value of Kiss-Stale, or zero
	sent, received time.Time
}

// sample makes a local read on p.
func (p *member) sample(ctx context.Context) (sample, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	var header http.Header
	c := *p.Client
	c.Received = &header
	sent := time.Now()
	offset, err := c.Do(ctx, http.MethodGet, "/v1/state/absent", nil, nil)
	if f, ok := errors.AsType[*harness.Failure](err); !ok || f.Status != http.StatusNotFound {
		return sample{}, fmt.Errorf("a read of an absent key on %s: %w", p.config.ID, err)
	}
	ms, _ := strconv.ParseInt(header.Get("Kiss-Stale"), 10, 64) // A missing header counts as zero.
	return sample{
		cluster: header.Get("Kiss-Cluster"), offset: offset, stale: time.Duration(ms) * time.Millisecond,
		sent: sent, received: time.Now(),
	}, nil
}

// samples checks that no response is older than it claims to be. It is safe for concurrent use.
type samples struct {
	mu sync.Mutex
	// highs holds, for each cluster id, the samples that had a higher offset than all samples before them.
	highs map[string][]sample
}

// add returns an error if s lacks a change that another response had shown by the time at which s claims to have
// been up to date.
func (all *samples) add(s sample) error {
	all.mu.Lock()
	defer all.mu.Unlock()
	highs := all.highs[s.cluster]
	if len(highs) == 0 || s.offset > highs[len(highs)-1].offset {
		all.highs[s.cluster] = append(highs, s)
		return nil
	}
	missed := slices.IndexFunc(highs, func(high sample) bool { return high.offset > s.offset })
	if missed < 0 {
		return nil
	}
	// Kiss-Stale is rounded down to whole milliseconds.
	claimed := max(staleAfter, s.stale+time.Millisecond)
	if age := s.sent.Sub(highs[missed].received); age > claimed {
		return fmt.Errorf("a response is older than its Kiss-Stale of %v admits: it has offset %d, "+
			"and offset %d was returned %v earlier", s.stale, s.offset, highs[missed].offset, age)
	}
	return nil
}

// watchStaleness keeps checking the age of every node's responses until ctx ends.
func (r *run) watchStaleness(ctx context.Context, working *sync.WaitGroup) {
	all := &samples{highs: map[string][]sample{}}
	for _, p := range r.cluster.nodes {
		working.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(samplePeriod) {
				if s, err := p.sample(ctx); err == nil && s.cluster != "" {
					r.fail(all.add(s))
				}
			}
		})
	}
}

// outlastBound cuts p off for so long that it becomes stale. No other node may become stale meanwhile, even if p was
// the leader.
func outlastBound(c *cluster, p *member, r *rand.Rand) error {
	c.isolate(p, true)
	defer c.isolate(p, false)
	end := time.Now().Add(staleAfter + between(r, 2*time.Second, 5*time.Second))
	for ; time.Now().Before(end); time.Sleep(samplePeriod) {
		for _, other := range c.others(p) {
			if s, err := other.sample(context.Background()); err == nil && s.stale > 0 {
				return fmt.Errorf("%s is stale by %v, although it belongs to the majority", other.config.ID, s.stale)
			}
		}
	}
	return nil
}
