package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// This file contains the faults in which two processes run with the same node id.

// twinOf returns the settings of a second process for a node, on another machine.
func (c *cluster) twinOf(p *member) (nodeConfig, error) {
	addresses, err := c.platform.addresses(2)
	if err != nil {
		return nodeConfig{}, err
	}
	config := p.config
	config.Host, config.Foreign = "twin-"+config.ID, true
	config.Dir, config.Address, config.Listen = filepath.Join(c.dir, config.Host), addresses[0], addresses[1]
	return config, nil
}

// waitSays waits until the node's /readyz response contains text.
func (p *member) waitSays(text string) error {
	what := fmt.Sprintf("%s to say %q", p.config.host(), text)
	return eventually(recoveryTimeout, what, func(ctx context.Context) error {
		if _, said := p.Ready(ctx); !strings.Contains(said, text) {
			return errors.New(said)
		}
		return nil
	})
}

// runCopy starts a second process, at another address, on a copy of p's data directory. Once the cluster
// has rejected the copy, it must keep doing so, even if p pauses or restarts, or the copy restarts.
func runCopy(c *cluster, p *member, r *rand.Rand) error {
	config, err := c.twinOf(p)
	if err != nil {
		return err
	}
	if err := inOrder(func() error { return takeCopy(c, p, r, config.Dir) }, c.waitReady); err != nil {
		return err
	}
	twin, err := c.add(config)
	if err != nil {
		return err
	}
	defer twin.release()
	defer twin.wipe()
	defer twin.killIfUp()
	if err := twin.waitSays("another process"); err != nil {
		return err
	}
	restartBoth := func() error {
		return restartAfter(p, r, p.kill, func() error { return restartAfter(twin, r, twin.kill, nothing) })
	}
	return inOrder(
		choose(r,
			func() error { return pauseNode(c, p, r) },
			func() error { return restartAfter(p, r, p.stop, nothing) },
			restartBoth,
		),
		func() error {
			time.Sleep(3 * time.Second)
			if twin.ready(context.Background()) == nil {
				return errors.New("a copy that was refused has become the member")
			}
			return nil
		},
		c.waitReady,
	)
}

// replaceRunning gives the peer address of p to a replacement with an empty volume, while the old process
// keeps running with its existing connections. Another node restarts meanwhile. All nodes except the old
// process must become ready.
func replaceRunning(c *cluster, p *member, r *rand.Rand) error {
	config, err := c.twinOf(p)
	if err != nil {
		return err
	}
	config.Address = p.config.Address
	p.instance.(*simNode).host.Unlisten(config.Address)
	twin, err := c.add(config)
	if err != nil {
		return err
	}
	defer twin.release()
	defer os.RemoveAll(config.Dir)
	defer twin.killIfUp()
	other := choose(r, c.others(p)...)
	return inOrder(
		func() error { return restartAfter(other, r, other.kill, nothing) },
		func() error { return eventually(recoveryTimeout, "the replacement to be ready", twin.healthy) },
		func() error { return eventually(recoveryTimeout, other.config.ID+" to be ready", other.healthy) },
		twin.kill,
		func() error {
			return restartAfter(p, r, p.kill, func() error { return replaceDir(p.config.Dir, config.Dir) })
		},
	)
}
