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

// Faults in which two processes run as the same node.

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

// waitSays waits until /readyz of a node contains a text.
func (p *member) waitSays(text string) error {
	what := fmt.Sprintf("%s to say %q", p.config.host(), text)
	return eventually(recoveryTimeout, what, func(ctx context.Context) error {
		if _, said := p.Ready(ctx); !strings.Contains(said, text) {
			return errors.New(said)
		}
		return nil
	})
}

// runCopy runs a copy of a node's directory at another address. Once it is refused, it must stay
// out while the original pauses or restarts, and across its own restart.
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

// replaceRunning gives the peer address of a node to a replacement with an empty volume, while the
// old process runs on with the connections that it has. Another node restarts meanwhile. All but
// the old process must become ready.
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
