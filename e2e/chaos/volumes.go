package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"time"

	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/node/archive"
	"github.com/kissvdb/kissvdb/node/offline"
	"github.com/kissvdb/kissvdb/replication/failpoint"
)

// This file contains the faults that an orchestrator can cause with the nodes' volumes. None of them may
// result in a second cluster.

// detach moves the data directory of a stopped node aside, so that the node starts on an empty volume.
func (p *member) detach() error { return os.Rename(p.config.Dir, p.detached()) }

// attach returns the detached volume to a node that is down.
func (p *member) attach() error { return replaceDir(p.config.Dir, p.detached()) }

func (p *member) detached() string { return p.config.Dir + ".detached" }

// watchForSecondCluster probes nodes for the duration d, and returns an error if any of them processes a
// write as a member of a different cluster. The probe is a conditional write that has no effect.
func (c *cluster) watchForSecondCluster(d time.Duration, nodes ...*member) error {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(500 * time.Millisecond) {
		if err := each(nodes, c.checkWriter); err != nil {
			return err
		}
	}
	return nil
}

func (c *cluster) checkWriter(p *member) error {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	view, err := p.Cluster(ctx)
	if err != nil || view.Cluster == "" || view.Cluster == c.id || view.Leader == nil {
		// The node is unreachable, has no leader, or is not in a different cluster.
		return nil
	}
	_, _, err = p.Put(ctx, "absent", harness.Put{Value: json.RawMessage("1"), IfRevision: new(uint64(1 << 62))})
	if failure := (*harness.Failure)(nil); errors.As(err, &failure) && failure.Status == http.StatusConflict {
		return fmt.Errorf("%s takes writes in a second cluster, %s", p.config.ID, view.Cluster)
	}
	return nil
}

// splitTime is how long a fault watches the nodes to make sure that they do not form a second cluster.
const splitTime = 15 * time.Second

// loseFounders restarts all founders (the nodes in CLUSTER_PEERS) of an elastic cluster on empty volumes.
// Later the founders get their old volumes back. If the other nodes form a majority without the founders,
// loseFounders sometimes deletes the old volumes instead.
func loseFounders(c *cluster, _ *member, r *rand.Rand) error {
	listed := c.nodes[:founders]
	err := inOrder(
		func() error { return each(listed, (*member).kill) },
		func() error { return each(listed, (*member).detach) },
		func() error { return each(listed, (*member).start) },
		func() error { return c.watchForSecondCluster(splitTime, listed...) },
	)
	if err != nil {
		return err
	}
	if len(c.nodes) > 2*founders && r.IntN(2) == 0 {
		return each(listed, func(p *member) error { return os.RemoveAll(p.detached()) })
	}
	return each(listed, func(p *member) error { return restartAfter(p, r, p.kill, p.attach) })
}

// restoreAtStart simulates an init container that restores a backup after the first node has lost its volume.
// The restored node must not serve writes as a second cluster. It starts in one of two situations:
//
//   - All other nodes are down, and start later.
//   - The second node has lost its volume too, and starts at the same time.
//
// Finally restoreAtStart wipes the restored node, as an operator would, so that the node rejoins the cluster.
func restoreAtStart(c *cluster, _ *member, r *rand.Rand) error {
	first := c.nodes[0]
	var early, late []*member
	if len(c.nodes) < 5 || r.IntN(2) == 0 {
		late = c.others(first)
	} else {
		early = c.nodes[1:2]
	}
	first.config.Foreign = true
	return inOrder(
		func() error { return each(slices.Concat(early, late), (*member).kill) },
		first.kill,
		func() error { return each(early, (*member).wipe) },
		func() error { return c.restoreInPlace(first) },
		first.start,
		func() error { return each(early, (*member).start) },
		func() error { return c.watchForSecondCluster(splitTime, first) },
		func() error { return each(late, (*member).start) },
		func() error { return c.watchForSecondCluster(splitTime/3, c.nodes...) },
		func() error {
			first.config.Foreign = false
			return restartAfter(first, r, first.kill, first.wipe)
		},
	)
}

// restoreInPlace restores a new cluster from the data directory of the stopped node p, and replaces that
// directory with the result.
func (c *cluster) restoreInPlace(p *member) error {
	if err := p.detach(); err != nil {
		return err
	}
	config := offline.Config{
		Dir:    p.config.Dir,
		Events: c.tuning.events(),
		Logger: slog.New(slog.NewTextHandler(p.log, nil)),
	}
	_, err := offline.Restore(context.Background(), config, archive.Target{Name: p.detached()}, offline.RestorePoint{})
	return errors.Join(err, os.RemoveAll(p.detached()))
}

// missVolume starts p once on an empty volume, kills it while it is copying the data, and restarts it on
// its original volume.
func (s *simulator) missVolume(c *cluster, p *member, r *rand.Rand) error {
	if err := inOrder(p.kill, p.detach); err != nil {
		return err
	}
	traps, stall := &s.machine(p.config.ID).traps, block(recoveryTimeout)
	resumeLog, resumeSnapshot := traps.add(failpoint.BeforeAppend, stall), traps.add(failpoint.BeforeRestore, stall)
	witness := choose(r, c.others(p)...)
	err := inOrder(p.start, func() error {
		return eventually(recoveryTimeout, p.config.ID+" to lose its vote", func(ctx context.Context) error {
			view, err := witness.Cluster(ctx)
			if err == nil && votes(view, p) {
				return errors.New("it is a voter")
			}
			return err
		})
	})
	resumeLog()
	resumeSnapshot()
	if err != nil {
		return err
	}
	return restartAfter(p, r, p.kill, p.attach)
}
