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

	"github.com/kissvdb/kissvdb/e2e/harness/disk"
)

// diskFaults lists the faults that need a simulated disk.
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

// synced wraps a fault so that all disks are synced after it, which makes the fault's own changes to the
// nodes' files durable.
func synced(inject func(*cluster, *member, *rand.Rand) error) func(*cluster, *member, *rand.Rand) error {
	return func(c *cluster, p *member, r *rand.Rand) error {
		return errors.Join(inject(c, p, r), c.syncDisks())
	}
}

// syncDisks makes the content of all simulated disks durable.
func (c *cluster) syncDisks() (err error) {
	for _, d := range c.disks {
		err = errors.Join(err, d.Sync())
	}
	return err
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

// unmount closes the simulated disks. Their data remains in ordinary directories.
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

// stallDisk blocks the fsyncs of p twice. During the first stall, p falls behind. The second stall may
// outlast Raft's timeout, so that the leader misses responses and sends a snapshot of entries that p
// already has. Sometimes p is killed during the second stall. It then restarts, acknowledges the entries
// that it finds in the page cache, and loses power.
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

// fillRealDisk limits the space on the simulated disk of p. Either so little remains that p must refuse
// writes, or the disk is suddenly full, in which case p may exit.
func fillRealDisk(c *cluster, p *member, r *rand.Rand) error {
	d := c.disks[p.config.ID]
	defer d.Unlimit()
	if r.IntN(2) == 0 {
		d.Limit(lowSpace)
		linger(r)
		d.Unlimit()
		return eventually(recoveryTimeout, p.config.ID+" to answer", func(ctx context.Context) error {
			// A node that was just starting may have exited, because starting needs free space.
			if !p.up() {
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
