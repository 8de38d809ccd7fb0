package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/kissvdb/kissvdb/e2e"
)

// moveLeader asks for a leadership transfer, to the victim or to any node.
func moveLeader(_ *cluster, p *member, r *rand.Rand) error {
	ctx, cancel := context.WithTimeout(context.Background(), recoveryTimeout)
	defer cancel()
	body := choose(r, map[string]any{}, map[string]any{"id": p.config.ID})
	_, _ = p.Do(ctx, http.MethodPost, leaderPath, body, nil) // it may be refused
	return nil
}

// addMember adds a member through p, or changes its vote.
func (p *member) addMember(c nodeConfig, voter bool) error {
	return p.request(http.MethodPost, membersPath, map[string]any{"id": c.ID, "address": c.Address, "voter": voter})
}

// remove removes a member through p.
func (p *member) remove(id string) error {
	return eventually(recoveryTimeout, id+" to be removed", func(ctx context.Context) error {
		_, err := p.Do(ctx, http.MethodDelete, membersPath+"/"+id, nil, nil)
		if failure := (*e2e.Failure)(nil); errors.As(err, &failure) && failure.Status == http.StatusNotFound {
			return nil // an earlier attempt has succeeded
		}
		return err
	})
}

// removeMember removes a running member through p, and checks that it stays out, also after a
// restart.
func (p *member) removeMember(removed *member, r *rand.Rand) error {
	id := removed.config.ID
	err := p.remove(id)
	if err == nil && r.IntN(2) == 0 {
		err = restartAfter(removed, r, removed.kill, choose(r, nothing, removed.wipe))
	}
	if err != nil {
		return err
	}
	time.Sleep(time.Second)
	linger(r)
	return eventually(recoveryTimeout, id+" to stay out", func(ctx context.Context) error {
		view, err := p.Cluster(ctx)
		for _, m := range view.Members {
			if m.ID == id {
				return fmt.Errorf("%s is a member again", id)
			}
		}
		return err
	})
}

// joinAndLeave adds a voter or a read replica, waits until it is ready, and removes it.
func joinAndLeave(c *cluster, p *member, r *rand.Rand) error {
	addresses, err := c.platform.addresses(2)
	if err != nil {
		return err
	}
	config := nodeConfig{
		ID: "guest", Dir: filepath.Join(c.dir, "guest"), Address: addresses[0], Listen: addresses[1],
		Join: []string{p.config.Address}, NonVoter: r.IntN(4) == 0, Tuning: c.tuning,
	}
	if err := p.addMember(config, false); err != nil { // the previous guest was removed
		return err
	}
	guest, err := c.add(config)
	if err != nil {
		return err
	}
	defer guest.release()
	defer guest.wipe()
	defer guest.killIfUp()
	err = eventually(recoveryTimeout, "the guest to be ready", func(ctx context.Context) error {
		if !config.NonVoter {
			return guest.healthy(ctx)
		}
		if ok, why := guest.Ready(ctx); !ok {
			return errors.New(why)
		}
		return nil
	})
	if err != nil {
		return err
	}
	linger(r)
	return p.removeMember(guest, r)
}

// leaveAndReturn removes a member, which may be the leader, and adds it again.
func leaveAndReturn(c *cluster, p *member, r *rand.Rand) error {
	through := choose(r, c.others(p)...)
	if err := through.removeMember(p, r); err != nil {
		return err
	}
	return through.addMember(p.config, true)
}

// returnByJoin removes a node that is down, and starts it with a setting to join, which brings it
// back. Its messages are late, so that news of the removal arrives after that of the return.
func returnByJoin(c *cluster, p *member, r *rand.Rand) error {
	through := choose(r, c.others(p)...)
	delay := func(late time.Duration) {
		for _, other := range c.others(p) {
			p.link(other, func(l *link) { l.Late = late })
		}
	}
	if err := inOrder(p.kill, func() error { return through.remove(p.config.ID) }); err != nil {
		return err
	}
	p.config.Join = []string{through.config.Address}
	delay(choose(r, 300*time.Millisecond, 900*time.Millisecond))
	err := p.start()
	time.Sleep(5 * time.Second)
	delay(0)
	p.config.Join = nil
	if err != nil {
		return err
	}
	return inOrder(c.waitReady, func() error { return restartAfter(p, r, p.stop, nothing) })
}

// scale stops some of the nodes that an elastic cluster does not list, all at once. When they are
// removed, they start again, with their data or without.
func scale(c *cluster, _ *member, r *rand.Rand) error {
	leaving := c.nodes[founders+r.IntN(len(c.nodes)-founders):]
	var stopping errgroup.Group
	for _, p := range leaving {
		stopping.Go(p.stop)
	}
	if err := stopping.Wait(); err != nil {
		return err
	}
	err := eventually(recoveryTimeout, "the stopped nodes to be removed", c.nodes[0].healthy)
	if err != nil {
		return err
	}
	return each(leaving, func(p *member) error { return restartAfter(p, r, nothing, choose(r, nothing, p.wipe)) })
}

// demote takes the vote of a member for a while.
func demote(c *cluster, p *member, r *rand.Rand) error {
	through := choose(r, c.nodes...)
	if err := through.addMember(p.config, false); err != nil {
		return err
	}
	linger(r)
	return through.addMember(p.config, true)
}

// moveAddress restarts a node with another peer address, and later with its own.
func moveAddress(c *cluster, p *member, r *rand.Rand) error {
	other, err := c.platform.addresses(1)
	if err != nil {
		return err
	}
	for _, address := range []string{other[0], p.config.Address} {
		err := restartAfter(p, r, p.kill, func() error {
			p.config.Address = address
			return nil
		})
		if err == nil {
			err = c.waitReady()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// swapAddresses restarts two nodes with each other's peer addresses, and later with their own.
func swapAddresses(c *cluster, p *member, r *rand.Rand) error {
	q := choose(r, c.others(p)...)
	swap := func() error {
		p.config.Address, q.config.Address = q.config.Address, p.config.Address
		return nil
	}
	once := func() error { return inOrder(p.kill, q.kill, swap, p.start, q.start, c.waitReady) }
	return inOrder(once, once)
}

// adminRequest is a request to change the members or the leader.
type adminRequest struct {
	method, path string
	body         map[string]any
}

const membersPath, leaderPath = "/v1/cluster/members", "/v1/cluster/leader"

// refuses returns an error if the node accepts a request.
func (p *member) refuses(q adminRequest) error {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	if _, err := p.Do(ctx, q.method, q.path, q.body, nil); err == nil {
		return fmt.Errorf("%+v is accepted", q)
	}
	return nil
}

// makeMistake requests a change of the members that must be refused.
func makeMistake(_ *cluster, p *member, r *rand.Rand) error {
	return p.refuses(choose(r,
		adminRequest{http.MethodPost, membersPath, map[string]any{"id": "x", "address": "no port"}},
		adminRequest{http.MethodPost, membersPath,
			map[string]any{"id": strings.Repeat("x", 100), "address": "127.0.0.1:1"}},
		adminRequest{http.MethodPost, leaderPath, map[string]any{"id": "x"}},
		adminRequest{http.MethodDelete, membersPath + "/x", nil},
	))
}

// keepsSoleVoter checks that a single node gives up neither its membership, its vote nor its
// address, and that adding it again is harmless.
func (p *member) keepsSoleVoter() error {
	id, address := p.config.ID, p.config.Address
	return errors.Join(
		p.refuses(adminRequest{http.MethodDelete, membersPath + "/" + id, nil}),
		p.refuses(adminRequest{http.MethodPost, membersPath,
			map[string]any{"id": id, "address": address, "voter": false}}),
		p.refuses(adminRequest{http.MethodPost, membersPath, map[string]any{"id": "x", "address": address}}),
		p.refuses(adminRequest{http.MethodPost, leaderPath, map[string]any{}}),
		p.addMember(p.config, true),
	)
}

// startStranger runs a node that has nothing to do with the cluster: one in memory, or the founder
// of another cluster that is then told to join this one.
func startStranger(c *cluster, p *member, r *rand.Rand) error {
	addresses, err := c.platform.addresses(2)
	if err != nil {
		return err
	}
	config := nodeConfig{
		ID:      "stranger-" + p.config.ID,
		Address: addresses[0], Listen: addresses[1],
		Tuning: c.tuning, Foreign: true,
	}
	config.Tuning.BackupInterval = 0
	if r.IntN(2) == 0 {
		config.Dir = filepath.Join(c.dir, config.ID)
	} else if r.IntN(2) == 0 {
		config.Address = config.Listen // a single node must work without its peer port
	}
	stranger, err := c.add(config)
	if err != nil {
		return err
	}
	defer stranger.release()
	defer stranger.wipe()
	if err := stranger.request(http.MethodPut, "/v1/state/k0", e2e.Put{Value: []byte("0")}); err != nil {
		return errors.Join(err, stranger.stop())
	}
	stranger.downloadBackup()
	if config.Dir != "" {
		if err := stranger.keepsSoleVoter(); err != nil {
			return errors.Join(err, stranger.stop())
		}
		stranger.config.Join = []string{p.config.Address}
		if err := restartAfter(stranger, r, stranger.stop, nothing); err != nil {
			return err
		}
		linger(r)
	}
	return stranger.stop()
}
