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

	"github.com/kissvdb/kissvdb/e2e/harness"
)

// moveLeader requests a leadership transfer, either to p or to any node.
func moveLeader(_ *cluster, p *member, r *rand.Rand) error {
	ctx, cancel := context.WithTimeout(context.Background(), recoveryTimeout)
	defer cancel()
	body := choose(r, map[string]any{}, map[string]any{"id": p.config.ID})
	// The cluster is allowed to refuse the transfer.
	_, _ = p.Do(ctx, http.MethodPost, leaderPath, body, nil)
	return nil
}

// addMember asks p to add the node c as a member. If the node is already a member, it is promoted or
// demoted.
func (p *member) addMember(c nodeConfig, voter bool) error {
	return p.request(http.MethodPost, membersPath, map[string]any{"id": c.ID, "address": c.Address, "voter": voter})
}

// remove asks p to remove the member with the given id.
func (p *member) remove(id string) error {
	return eventually(recoveryTimeout, id+" to be removed", func(ctx context.Context) error {
		_, err := p.Do(ctx, http.MethodDelete, membersPath+"/"+id, nil, nil)
		if failure := (*harness.Failure)(nil); errors.As(err, &failure) && failure.Status == http.StatusNotFound {
			return nil // an earlier attempt has succeeded
		}
		return err
	})
}

// removeMember asks p to remove a running member, and checks that the member does not rejoin, even after a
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
	// Add the node "guest" explicitly. An earlier run of this fault might have removed a node with the same
	// id, and a removed node stays out until it is added again.
	if err := p.addMember(config, false); err != nil {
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

// returnByJoin kills p and removes it from the cluster. It then restarts p with the Join setting, which makes
// p a member again. The links of p delay some messages, so a message saying that p was removed can arrive
// after a message saying that p has rejoined.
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

// scale concurrently stops some nodes of an elastic cluster that are not founders. Once the cluster has
// removed them, it starts them again, with or without their data.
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

// demote makes p a non-voter for a while.
func demote(c *cluster, p *member, r *rand.Rand) error {
	through := choose(r, c.nodes...)
	if err := through.addMember(p.config, false); err != nil {
		return err
	}
	linger(r)
	return through.addMember(p.config, true)
}

// moveAddress restarts p with a new peer address, and later with its original address.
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

// refuses sends q to the node, and returns an error if the node accepts it.
func (p *member) refuses(q adminRequest) error {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	if _, err := p.Do(ctx, q.method, q.path, q.body, nil); err == nil {
		return fmt.Errorf("%+v is accepted", q)
	}
	return nil
}

// makeMistake requests an invalid change of the members or the leader, which must be refused.
func makeMistake(_ *cluster, p *member, r *rand.Rand) error {
	return p.refuses(choose(r,
		adminRequest{http.MethodPost, membersPath, map[string]any{"id": "x", "address": "no port"}},
		adminRequest{http.MethodPost, membersPath,
			map[string]any{"id": strings.Repeat("x", 100), "address": "127.0.0.1:1"}},
		adminRequest{http.MethodPost, leaderPath, map[string]any{"id": "x"}},
		adminRequest{http.MethodDelete, membersPath + "/x", nil},
	))
}

// keepsSoleVoter checks that a cluster whose only node is p keeps p as a voter. The cluster must refuse to
// remove p, to demote p, or to give p's address to another member. A request to add p again must be harmless.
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

// startStranger runs a node that does not belong to the cluster. The node either keeps its data only in
// memory, or founds its own cluster and is then told to join c.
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
		// Make the two ports collide. A single node must work even if it cannot open its peer port.
		config.Address = config.Listen
	}
	stranger, err := c.add(config)
	if err != nil {
		return err
	}
	defer stranger.release()
	defer stranger.wipe()
	if err := stranger.request(http.MethodPut, "/v1/state/k0", harness.Put{Value: []byte("0")}); err != nil {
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
