package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/kissvdb/kissvdb/e2e/check"
	"github.com/kissvdb/kissvdb/internal/task"
)

// tightenDisks leaves tightSpace on the disk of p, or on all disks. Those nodes keep only one snapshot, and compact its
// files one by one. The shortage outlasts the call, so that the following faults hit the same nodes.
func (s *simulator) tightenDisks(c *cluster, p *member, r *rand.Rand) error {
	until := time.Now().Add(between(r, 5*time.Second, 40*time.Second))
	// The disks are sized for the largest data directory, so that a node that is behind has room to catch up.
	var used uint64
	for _, one := range c.nodes {
		used = max(used, usedSpace(one.config.Dir))
	}
	for _, one := range choose(r, []*member{p}, c.nodes) {
		s.machine(one.config.ID).shortage.Store(&shortage{capacity: used + tightSpace, until: until})
	}
	linger(r)
	return nil
}

// installOnLowDisk keeps p down until it probably needs a snapshot, and starts it with so little space that it deletes
// its SQL database and its older snapshots for the install. It then kills p, which may not have caught up yet.
func installOnLowDisk(c *cluster, p *member, r *rand.Rand) error {
	defer c.unlimitSpace(p)
	err := restartAfter(p, r, p.kill, func() error {
		time.Sleep(between(r, time.Second, 4*time.Second))
		c.limitSpace(p, lowSpace)
		return nil
	})
	if err != nil {
		return err
	}
	time.Sleep(between(r, 0, 6*time.Second))
	return restartAfter(p, r, p.kill, nothing)
}

// churnTables creates and drops tables until ctx ends, so that the nodes move database pages and shrink
// their SQL files while faults are injected. The statements are not recorded in the history, because their
// events list no changed rows for the checkers to explain. Their effect is verified when the nodes'
// checksums are compared.
func (w *worker) churnTables(ctx context.Context) error {
	const create = "CREATE TABLE IF NOT EXISTS %s AS SELECT value, randomblob(20000) FROM generate_series(1, 70)"
	for n := 0; ; n++ {
		// The older table is dropped, so that the pages of the newer table have to move.
		for _, sql := range []string{
			fmt.Sprintf(create, fmt.Sprint("churn", n%2)), fmt.Sprint("DROP TABLE IF EXISTS churn", (n+1)%2),
		} {
			if _, outcome, err := w.send(ctx, "/v1/sql/exec", object{"sql": sql}, nil); outcome == check.Refused {
				return fmt.Errorf("%s: %w", sql, err)
			}
		}
		if !task.Sleep(ctx, between(w.random, time.Second, 15*time.Second)) {
			return nil
		}
	}
}
