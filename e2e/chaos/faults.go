package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/kissvdb/kissvdb/e2e"
	"github.com/kissvdb/kissvdb/internal/ports"
)

// fault is a kind of fault, which begins, lasts for some time and ends.
type fault struct {
	name string
	// alone: there must be no other fault at the same time. If a node loses votes or
	// data, the cluster must be healthy before and after.
	alone  bool
	strike func(c *cluster, victim *process, r *rand.Rand) error
}

// faults are the faults that need no special machine. See possible.
var faults = []fault{
	{name: "kill", strike: func(_ *cluster, p *process, r *rand.Rand) error {
		return restartAfter(p, r, p.kill, func() error { return nil })
	}},
	{name: "stop", strike: func(_ *cluster, p *process, r *rand.Rand) error {
		return restartAfter(p, r, p.stop, func() error { return nil })
	}},
	{name: "pause", strike: pauseProcess},
	{name: "cut", strike: network(func(l *link, _ *rand.Rand) { l.Cut = true }, func(l *link) { l.Cut = false })},
	{name: "slow", strike: network(func(l *link, r *rand.Rand) {
		l.Delay, l.Rate = time.Duration(r.IntN(200))*time.Millisecond, 50_000<<r.IntN(8)
	}, func(l *link) { l.Delay, l.Rate = 0, 0 })},
	{name: "halfopen", strike: network(func(l *link, r *rand.Rand) { l.Age++; l.Twice = r.IntN(2) == 0 }, func(l *link) { l.Twice = false })},
	{name: "disk", strike: fillDisk},
	{name: "clock", strike: setClock},
	{name: "leader", strike: moveLeader},
	{name: "clocks", alone: true, strike: setMostClocks},
	{name: "all", alone: true, strike: func(c *cluster, _ *process, r *rand.Rand) error {
		return endAll(c, r, func(*process) error { return nil })
	}},
	{name: "wipe", alone: true, strike: func(_ *cluster, p *process, r *rand.Rand) error {
		return restartAfter(p, r, p.kill, func() error { return os.RemoveAll(p.config.Dir) })
	}},
	{name: "copy", alone: true, strike: oldCopy},
	{name: "flip", alone: true, strike: damage(func(content []byte, r *rand.Rand) []byte {
		content[r.IntN(len(content))] ^= 1 << r.IntN(8)
		return content
	})},
	{name: "tear", alone: true, strike: damage(func(content []byte, r *rand.Rand) []byte {
		return content[:len(content)-1-r.IntN(min(len(content), 5000))]
	})},
	{name: "member", alone: true, strike: joinAndLeave},
	{name: "full", alone: true, strike: fillAll},
	{name: "lost-majority", alone: true, strike: loseMajority},
	{name: "restore", alone: true, strike: loseAll},
}

// pauseFor waits while a fault lasts: usually for a moment, sometimes longer than any
// lease.
func pauseFor(r *rand.Rand) {
	longest := 500
	if r.IntN(3) == 0 {
		longest = 4000
	}
	time.Sleep(time.Duration(r.IntN(longest)) * time.Millisecond)
}

// restartAfter ends a node, calls meanwhile, and starts it again.
func restartAfter(p *process, r *rand.Rand, end, meanwhile func() error) error {
	if err := end(); err != nil {
		return err
	}
	pauseFor(r)
	if err := meanwhile(); err != nil {
		return err
	}
	return p.start()
}

// pauseProcess stops a node with SIGSTOP for some time.
func pauseProcess(_ *cluster, p *process, r *rand.Rand) error {
	if err := p.signal(syscall.SIGSTOP); err != nil {
		return err
	}
	pauseFor(r)
	return p.signal(syscall.SIGCONT)
}

// network returns a fault of the links between a node and the others. Sometimes it only
// affects connections that the node has opened.
func network(worsen func(l *link, r *rand.Rand), mend func(*link)) func(*cluster, *process, *rand.Rand) error {
	return func(c *cluster, p *process, r *rand.Rand) error {
		half := r.IntN(3) == 0
		change := func(how func(*link)) {
			for _, other := range c.nodes {
				if other == p {
					continue
				}
				p.link(other, how)
				if !half {
					other.link(p, how)
				}
			}
		}
		change(func(l *link) { worsen(l, r) })
		pauseFor(r)
		change(mend)
		return nil
	}
}

// fillDisk leaves so little space for a node that it must refuse writes.
func fillDisk(_ *cluster, p *process, r *rand.Rand) error {
	p.tell(func(o *environment) { o.Room = little })
	pauseFor(r)
	p.tell(func(o *environment) { o.Room = plenty })
	return nil
}

// fillAll leaves all nodes little room. What makes the store bigger must be
// refused then, and what frees room be taken. Neither request changes anything.
func fillAll(c *cluster, p *process, r *rand.Rand) error {
	for _, one := range c.nodes {
		if d := c.disks[one.config.ID]; d != nil {
			d.Limit(little)
			defer d.Unlimit()
			continue
		}
		one.tell(func(o *environment) { o.Room = little })
		defer one.tell(func(o *environment) { o.Room = plenty })
	}
	never := uint64(1 << 40)
	err := eventually(patience, "a write to be refused on full disks", func(ctx context.Context) error {
		_, _, err := p.Put(ctx, "absent", e2e.Put{Value: json.RawMessage("1"), IfRevision: &never})
		var f *e2e.Failure
		if !errors.As(err, &f) || f.Status != http.StatusInsufficientStorage {
			return fmt.Errorf("it answers %w", err)
		}
		return nil
	})
	if err != nil {
		return err
	}
	pauseFor(r)
	return eventually(patience, "a delete on full disks", func(ctx context.Context) error {
		_, _, err := p.Delete(ctx, "absent")
		return err
	})
}

// setClock starts a node with a clock that is an hour off, and later with a
// right one.
func setClock(_ *cluster, p *process, r *rand.Rand) error {
	p.config.Skew = time.Hour
	if r.IntN(2) == 0 {
		p.config.Skew = -time.Hour
	}
	if err := restartAfter(p, r, p.kill, func() error { return nil }); err != nil {
		return err
	}
	pauseFor(r)
	p.config.Skew = 0
	return restartAfter(p, r, p.kill, func() error { return nil })
}

// setMostClocks starts all nodes but one with clocks that are an hour off, one after
// the other, and later with right ones. Nobody can outvote them. It does nothing for ten
// minutes after a restore, while the store believes most clocks (decision 8).
func setMostClocks(c *cluster, p *process, r *rand.Rand) error {
	if time.Since(c.refounded) < 10*time.Minute {
		return nil
	}
	skew := time.Hour
	if r.IntN(2) == 0 {
		skew = -time.Hour
	}
	for _, skew := range []time.Duration{skew, 0} {
		for _, wrong := range c.nodes {
			if wrong == p {
				continue
			}
			wrong.config.Skew = skew
			if err := restartAfter(wrong, r, wrong.kill, func() error { return nil }); err != nil {
				return err
			}
		}
		if err := moveLeader(c, p, r); err != nil {
			return err
		}
		pauseFor(r)
	}
	return nil
}

// moveLeader asks for another leader.
func moveLeader(_ *cluster, p *process, _ *rand.Rand) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	_, _ = p.Do(ctx, http.MethodPost, "/v1/cluster/leader", map[string]any{}, nil) // it may be refused
	return nil
}

// endAll ends all nodes at once, does something to what they leave behind, and
// starts them.
func endAll(c *cluster, r *rand.Rand, meanwhile func(*process) error) error {
	for _, p := range c.nodes {
		if err := p.signal(syscall.SIGKILL); err != nil {
			return err
		}
	}
	for _, p := range c.nodes {
		<-p.done
		if err := meanwhile(p); err != nil {
			return err
		}
	}
	for _, i := range r.Perm(len(c.nodes)) {
		pauseFor(r)
		if err := c.nodes[i].start(); err != nil {
			return err
		}
	}
	return nil
}

// oldCopy starts a node on what its folder was some time ago.
func oldCopy(_ *cluster, p *process, r *rand.Rand) error {
	old := p.config.Dir + ".old"
	defer os.RemoveAll(old)
	err := restartAfter(p, r, p.kill, func() error { return os.CopyFS(old, os.DirFS(p.config.Dir)) })
	if err != nil {
		return err
	}
	pauseFor(r)
	return restartAfter(p, r, p.kill, func() error {
		if err := os.RemoveAll(p.config.Dir); err != nil {
			return err
		}
		return os.Rename(old, p.config.Dir)
	})
}

// damage starts a node with something wrong in one of its files. It has to find
// that before it tells anybody something wrong, which its clients would notice,
// and to come back by itself. What it has not met after a while is gone with all of
// the node's files: met later, while another node loses its own, it would be one
// loss too many.
func damage(harm func(content []byte, r *rand.Rand) []byte) func(*cluster, *process, *rand.Rand) error {
	return func(_ *cluster, p *process, r *rand.Rand) error {
		before := p.setAside()
		err := restartAfter(p, r, p.kill, func() error {
			path, err := harmFile(p.config.Dir, harm, r)
			fmt.Fprintf(p.log, "something is wrong in %s\n", path)
			return err
		})
		if err == nil {
			err = eventually(patience, p.config.ID+" to be ready", p.settled)
		}
		if err != nil || p.setAside() > before {
			return err
		}
		return restartAfter(p, r, p.kill, func() error { return os.RemoveAll(p.config.Dir) })
	}
}

// setAside returns how often the node has found its data damaged.
func (p *process) setAside() int {
	folders, _ := filepath.Glob(filepath.Join(p.config.Dir, "damaged-*")) // the pattern is good
	return len(folders)
}

// harmFile changes some file below dir and returns which.
func harmFile(dir string, harm func([]byte, *rand.Rand) []byte, r *rand.Rand) (path string, err error) {
	var paths []string
	err = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			paths = append(paths, path)
		}
		return err
	})
	if err != nil || len(paths) == 0 {
		return "", err
	}
	path = paths[r.IntN(len(paths))]
	content, err := os.ReadFile(path)
	if err != nil || len(content) == 0 {
		return path, err
	}
	return path, os.WriteFile(path, harm(content, r), 0o600)
}

// joinAndLeave adds a node, waits until it is a voter, and removes it.
func joinAndLeave(c *cluster, p *process, r *rand.Rand) error {
	first, release, err := ports.Claim(2)
	if err != nil {
		return err
	}
	defer release()
	// The last guest may have had the same address: it stays out until it is asked in.
	invitation := map[string]any{"id": "guest", "address": ports.Address(first), "voter": false}
	err = eventually(patience, "the guest to be asked in", func(ctx context.Context) error {
		_, err := p.Do(ctx, http.MethodPost, "/v1/cluster/members", invitation, nil)
		return err
	})
	if err != nil {
		return err
	}
	guest, err := c.add(nodeConfig{
		ID: "guest", Dir: filepath.Join(c.dir, "guest"), Address: ports.Address(first), Listen: ports.Address(first + 1), SnapshotEntries: 100,
		Join: []string{p.config.Address},
	})
	if err != nil {
		return err
	}
	defer guest.log.Close()
	defer guest.Client.Close()
	if err := eventually(patience, "the guest to be a voter", guest.settled); err != nil {
		return err
	}
	pauseFor(r)
	err = eventually(patience, "the guest to be removed", func(ctx context.Context) error {
		_, err := p.Do(ctx, http.MethodDelete, "/v1/cluster/members/guest", nil, nil)
		if failure := (*e2e.Failure)(nil); errors.As(err, &failure) && failure.Status == http.StatusNotFound {
			return nil // an earlier request did it
		}
		return err
	})
	if err != nil || !guest.up() {
		return errors.Join(err, os.RemoveAll(guest.config.Dir))
	}
	return errors.Join(guest.kill(), os.RemoveAll(guest.config.Dir))
}

// pick returns those of these names, all for none.
func pick(faults []fault, names []string) ([]fault, error) {
	if len(names) == 0 {
		return faults, nil
	}
	var picked []fault
	for _, name := range names {
		found := false
		for _, f := range faults {
			if f.name == name {
				picked, found = append(picked, f), true
			}
		}
		if !found {
			return nil, fmt.Errorf("there is no fault %q here", name)
		}
	}
	return picked, nil
}
