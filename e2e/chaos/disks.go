package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/kissvdb/kissvdb/e2e/disk"
)

// diskFaults need a disk that can lose data.
var diskFaults = []fault{
	{name: "power", inject: cutPower},
	{name: "blackout", exclusive: true, inject: func(c *cluster, _ *member, r *rand.Rand) error {
		return killAll(c, r, func(p *member) error { return c.disks[p.config.ID].Cut(r) })
	}},
	{name: "sync", inject: failSyncs},
	{name: "stall", inject: stallDisk},
	{name: "disk", inject: fillRealDisk},
}

// processFaults returns the faults that this machine supports, and prints which are missing.
func processFaults(out io.Writer) []fault {
	if err := disk.Available(); err != nil {
		fmt.Fprintf(out, "without power cuts and failing disks: %v\n", err)
		return faults
	}
	fmt.Fprintln(out, "the nodes' data is on disks that can lose what was not synced")
	all := slices.DeleteFunc(slices.Clone(faults), func(f fault) bool {
		return f.name == "disk" || f.name == "full-start"
	})
	for i, f := range all {
		if f.exclusive && f.name != "all" {
			all[i].inject = synced(f.inject)
		}
	}
	return append(all, diskFaults...)
}

// synced syncs what a fault has done to the files of the nodes.
func synced(inject func(*cluster, *member, *rand.Rand) error) func(*cluster, *member, *rand.Rand) error {
	return func(c *cluster, p *member, r *rand.Rand) error {
		return errors.Join(inject(c, p, r), each(c.nodes, func(p *member) error { return c.disks[p.config.ID].Sync() }))
	}
}

// mount gives a node its disk, if the platform has disks, and returns its data directory.
func (c *cluster) mount(id string) (dir string, err error) {
	dir = filepath.Join(c.dir, id)
	d, err := c.platform.mount(dir)
	if errors.Is(err, disk.ErrUnavailable) {
		return dir, nil
	}
	if err != nil {
		return "", err
	}
	c.disks[id] = d
	return filepath.Join(d.Path(), "data"), nil
}

// unmount leaves the data in folders.
func (c *cluster) unmount() (err error) {
	for id, d := range c.disks {
		err = errors.Join(err, d.Close())
		delete(c.disks, id)
	}
	return err
}

// cutPower simulates a power failure of one machine.
func cutPower(c *cluster, p *member, r *rand.Rand) error {
	return restartAfter(p, r, p.kill, func() error { return c.disks[p.config.ID].Cut(r) })
}

// failSyncs makes the syncs of a node slow, or fail. If they fail, the node may exit.
// Data that was not synced is lost when it starts again, or when a later fault cuts the
// power.
func failSyncs(c *cluster, p *member, r *rand.Rand) error {
	d := c.disks[p.config.ID]
	if r.IntN(2) == 0 {
		d.SlowSync(time.Duration(r.IntN(1000)) * time.Millisecond)
		linger(r)
		d.SlowSync(0)
		return nil
	}
	d.FailSync(1 + r.IntN(20))
	linger(r)
	p.killIfUp()
	d.FailSync(0)
	if r.IntN(2) == 0 {
		if err := d.Cut(r); err != nil {
			return err
		}
	}
	return p.start()
}

// stallDisk holds the syncs of a node back twice. During the first stall it falls behind. The
// second may outlast raft's timeout, so that the leader misses answers and sends a snapshot of
// what the node already has. Or the node is killed before that sync, confirms after its start
// what it finds in the system's cache, and loses its power.
func stallDisk(c *cluster, p *member, r *rand.Rand) error {
	d := c.disks[p.config.ID]
	stall := func(longest time.Duration) (end func(drop bool)) {
		end = d.Stall()
		time.Sleep(time.Duration(r.Int64N(int64(longest))))
		return end
	}
	stall(2 * time.Second)(false)
	time.Sleep(time.Duration(r.IntN(10)) * time.Millisecond)
	end := stall(8 * time.Second)
	if r.IntN(4) > 0 {
		end(false)
		return nil
	}
	err := p.signal(syscall.SIGKILL)
	end(true)
	if <-p.done; err != nil {
		return err
	}
	if err := p.start(); err != nil {
		return err
	}
	linger(r)
	return cutPower(c, p, r)
}

// fillRealDisk leaves so little space on a node's disk that it must refuse writes, or
// suddenly none at all; it may exit then.
func fillRealDisk(c *cluster, p *member, r *rand.Rand) error {
	d := c.disks[p.config.ID]
	defer d.Unlimit()
	if r.IntN(2) == 0 {
		d.Limit(lowSpace)
		linger(r)
		d.Unlimit()
		return eventually(recoveryTimeout, p.config.ID+" to answer", func(ctx context.Context) error {
			if !p.up() { // it was starting, which needs free space
				return errors.Join(p.start(), errors.New("it was started again"))
			}
			_, err := p.Cluster(ctx)
			return err
		})
	}
	d.Limit(r.Int64N(1 << 20))
	linger(r)
	p.killIfUp()
	d.Unlimit()
	return p.start()
}
