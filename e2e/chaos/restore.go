package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/kissvdb/kissvdb/e2e/check"
	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/node/archive"
	"github.com/kissvdb/kissvdb/node/offline"
	"github.com/kissvdb/kissvdb/replication/replay"
)

// epoch is a part of the event stream. It begins when the cluster is founded or restored, and ends at the
// next restore.
type epoch struct {
	begin  uint64 // the offset just before the epoch's first event
	stream string
}

// loseMajority destroys all nodes except survivor, and restores the cluster from the survivor's data.
func loseMajority(c *cluster, survivor *member, r *rand.Rand) error {
	for _, p := range c.nodes {
		if p == survivor {
			continue
		}
		if err := errors.Join(p.kill(), p.wipe()); err != nil {
			return err
		}
	}
	linger(r)
	ctx, cancel := context.WithTimeout(context.Background(), recoveryTimeout)
	defer cancel()
	had, err := survivor.Do(ctx, http.MethodGet, "/v1/state?limit=1", nil, nil)
	if err != nil {
		return fmt.Errorf("the survivor does not serve what it has: %w", err)
	}
	if err := survivor.kill(); err != nil {
		return err
	}
	return c.restore(survivor, archive.Target{}, had, r)
}

// backupDelay is how far the continuous backup may be behind.
const backupDelay = 5 * time.Second

// loseAll destroys all nodes, and restores the cluster from the continuous backup.
func loseAll(c *cluster, p *member, r *rand.Rand) error {
	var now uint64
	err := eventually(recoveryTimeout, "the continuous backup to work", func(ctx context.Context) (err error) {
		if now == 0 {
			if now, err = p.Do(ctx, http.MethodGet, "/v1/state?limit=1", nil, nil); err != nil {
				return err
			}
		}
		return c.backedUp(ctx, now)
	})
	if err != nil {
		return err
	}
	linger(r)
	before := c.history.Now() - backupDelay
	for _, one := range c.nodes {
		if err := one.kill(); err != nil {
			return err
		}
	}
	least := now
	for _, op := range c.history.Ops() {
		if op.End < before {
			least = max(least, op.Offset)
		}
	}
	return c.restore(p, archive.Target{Name: c.backup()}, least, r)
}

// backup returns the directory of the continuous backup.
func (c *cluster) backup() string { return filepath.Join(c.dir, "backup") + "/" }

// backedUp returns an error unless the leader reports that the continuous backup has reached offset.
func (c *cluster) backedUp(ctx context.Context, offset uint64) error {
	leader := c.leader()
	if leader == nil {
		return errors.New("there is no leader")
	}
	has, err := leader.metric(ctx, "kissvdb_backup_offset")
	if err == nil && uint64(has) < offset {
		return fmt.Errorf("the backup is at offset %.0f, want %d", has, offset)
	}
	return err
}

// restore creates a new cluster from the backup at source. If source is empty, it restores from the data
// directory first.config.Dir instead. The restored data must contain all events up to minOffset. All nodes
// must be down, and restore starts them.
//
// restore also reads the old cluster's stream from a data directory. At least one node must therefore still
// have all the restored events in its directory.
//
// The work is done in a scratch directory, because this process serves the nodes' simulated disks and would
// hang if it memory-mapped a file on them.
func (c *cluster) restore(first *member, source archive.Target, minOffset uint64, r *rand.Rand) (err error) {
	began := time.Now()
	defer func() {
		c.rebooted.Store(new(time.Now()))
		c.slowestRestore = max(c.slowestRestore, time.Since(began))
	}()
	aside := filepath.Join(c.dir, "aside")
	defer func() { err = errors.Join(err, os.RemoveAll(aside)) }()
	var left []string
	for _, p := range c.nodes {
		if _, err := os.Stat(p.config.Dir); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		left = append(left, filepath.Join(aside, p.config.ID))
		if err := errors.Join(os.CopyFS(left[len(left)-1], os.DirFS(p.config.Dir)), p.wipe()); err != nil {
			return err
		}
	}
	// Select the current cluster explicitly. Each restore creates a new cluster, and the backup holds the
	// earlier clusters too. If an earlier restore used a surviving node's data, the old cluster's backup can
	// extend beyond the point from which the current cluster continued.
	point := offline.RestorePoint{Cluster: c.id}
	if source.Name == "" {
		source.Name, point = filepath.Join(aside, first.config.ID), offline.RestorePoint{}
	}
	log, made := slog.New(slog.NewTextHandler(first.log, nil)), filepath.Join(aside, "made")
	config := offline.Config{Dir: made, Events: c.tuning.events(), IncrementalBytes: c.tuning.ManyKeys, Logger: log}
	restored, err := offline.Restore(context.Background(), config, source, point)
	if err != nil {
		return fmt.Errorf("restore: %w", err)
	}
	fmt.Fprintf(first.log, "restored: %+v\n", *restored)
	if restored.Offset < minOffset {
		return fmt.Errorf("restored up to offset %d, want at least %d", restored.Offset, minOffset)
	}
	stream, err := "", errors.New("no node has a data directory")
	for i := 0; i < len(left) && err != nil; i++ {
		stream, err = readFolder(left[i], restored.Offset, log)
	}
	if err != nil {
		return fmt.Errorf("read the stream up to the restore: %w", err)
	}
	c.epochs = append(c.epochs, epoch{c.origin, stream})
	c.id, c.origin = restored.Cluster, restored.Next
	c.restores.Add(1)
	c.platform.restored()
	if err := os.CopyFS(first.config.Dir, os.DirFS(made)); err != nil {
		return err
	}
	for _, i := range r.Perm(len(c.nodes)) {
		if d := c.disks[c.nodes[i].config.ID]; d != nil {
			if err := d.Sync(); err != nil { // a later power cut must not bring the old data back
				return err
			}
		}
		if err := c.nodes[i].start(); err != nil {
			return err
		}
	}
	return nil
}

// readFolder reads the event stream from dir, the data directory of a stopped node, up to and including the
// given offset.
func readFolder(dir string, last uint64, log *slog.Logger) (stream string, err error) {
	work, err := os.MkdirTemp(filepath.Dir(dir), "replay-")
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(work)) }()
	store, err := fsm.Open(fsm.Config{Dir: filepath.Join(work, "store"), Events: processTuning.events(), Logger: log})
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	if err := replay.New(store).Folder(filepath.Join(dir, "raft"), filepath.Join(work, "raft"), log); err != nil {
		return "", err
	}
	if store.Offset() < last {
		return "", fmt.Errorf("the data ends at offset %d, before %d", store.Offset(), last)
	}
	ctx, cancel := context.WithTimeout(context.Background(), recoveryTimeout)
	defer cancel()
	var text strings.Builder
	for cursor := store.Events().Cursor(0); cursor.Position() < last; {
		batch, err := cursor.Next(ctx, 0)
		if err != nil {
			return "", err
		}
		for _, e := range batch.Events {
			if e.Offset <= last {
				text.Write(e.SSE())
			}
		}
	}
	return text.String(), nil
}

// joined returns the clients' operations and all events from before and after the restores, with offsets
// renumbered as if there had been no restore. The argument is the stream since the last restore.
func (r *run) joined(stream string) ([]check.Op, []check.Event, error) {
	var epochs []check.Epoch
	current := epoch{r.cluster.origin, stream}
	for _, e := range append(r.cluster.epochs[:len(r.cluster.epochs):len(r.cluster.epochs)], current) {
		events, err := check.Parse(e.stream)
		if err != nil {
			return nil, nil, err
		}
		epochs = append(epochs, check.Epoch{Begin: e.begin, Events: events})
	}
	ops, events := check.Join(r.history.Ops(), epochs)
	return ops, events, nil
}
