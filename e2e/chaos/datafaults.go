package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"github.com/kissvdb/kissvdb/node/offline"
)

// oldCopy starts a node on an older copy of its directory.
func oldCopy(c *cluster, p *member, r *rand.Rand) error {
	old := p.config.Dir + ".old"
	defer os.RemoveAll(old)
	if err := takeCopy(c, p, r, old); err != nil {
		return err
	}
	linger(r)
	return restartAfter(p, r, p.kill, func() error { return replaceDir(p.config.Dir, old) })
}

// damage returns a fault that corrupts one file of a node. The node must detect the damage before it gives
// a wrong response, and recover by itself. If the node becomes ready without having read the corrupt bytes,
// the fault deletes the node's data. Left in place, the damage could surface later, while another fault is
// destroying the data of a second node.
func damage(corrupt func(content []byte, r *rand.Rand) []byte) func(*cluster, *member, *rand.Rand) error {
	return func(_ *cluster, p *member, r *rand.Rand) error {
		before := p.rebuilds()
		err := restartAfter(p, r, p.kill, func() error {
			path, err := corruptFile(p.config.Dir, corrupt, r)
			fmt.Fprintf(p.log, "corrupted %s\n", path)
			return err
		})
		if err == nil {
			err = eventually(recoveryTimeout, p.config.ID+" to be ready", p.healthy)
		}
		if err != nil || p.rebuilds() > before {
			return err
		}
		return restartAfter(p, r, p.kill, p.wipe)
	}
}

// rebuilds returns how often the node has found its data damaged.
func (p *member) rebuilds() int {
	// Glob fails only for a malformed pattern.
	folders, _ := filepath.Glob(filepath.Join(p.config.Dir, "damaged-*"))
	return len(folders)
}

// corruptFile changes a random file below dir and returns its path. Each kind of file is equally likely,
// regardless of how many files of that kind exist.
func corruptFile(dir string, corrupt func([]byte, *rand.Rand) []byte, r *rand.Rand) (path string, err error) {
	numbers := regexp.MustCompile(`[0-9][0-9a-f]*`)
	// kinds groups the paths by file name, ignoring the numbers in the name.
	kinds := map[string][]string{}
	err = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			kind := numbers.ReplaceAllString(entry.Name(), "")
			kinds[kind] = append(kinds[kind], path)
		}
		return err
	})
	if err != nil || len(kinds) == 0 {
		return "", err
	}
	path = choose(r, kinds[choose(r, slices.Sorted(maps.Keys(kinds))...)]...)
	content, err := os.ReadFile(path)
	if err != nil || len(content) == 0 {
		return path, err
	}
	return path, os.WriteFile(path, corrupt(content, r), 0o600)
}

// amnesia makes p lose acknowledged writes, by wiping its data directory or by replacing it with an old
// copy.
func amnesia(c *cluster, p *member, r *rand.Rand) error {
	old := p.config.Dir + ".old"
	defer os.RemoveAll(old)
	if err := takeCopy(c, p, r, old); err != nil {
		return err
	}
	return loseWrites(c, p, r, p.kill, choose(r, p.wipe, func() error { return replaceDir(p.config.Dir, old) }))
}

// truncateLog makes p lose acknowledged writes by erasing the end of its log. To detect the loss, p must
// have recorded the length of its log, which a node does only at shutdown and every few seconds. So p is
// stopped gracefully rather than killed.
func truncateLog(c *cluster, p *member, r *rand.Rand) error {
	return loseWrites(c, p, r, p.stop, p.tearLog)
}

// loseWrites makes the node p lose committed writes. First it kills a minority of the nodes, so that the next
// writes reach only a bare majority that includes p. Then it takes that majority down too: it calls end() to
// stop p, and forget() to erase the writes from p. Next it starts only p and the minority, none of which has
// the writes. p must refuse to vote, because these nodes could otherwise elect a leader that lacks committed
// writes.
func loseWrites(c *cluster, p *member, r *rand.Rand, end, forget func() error) error {
	others := c.others(p)
	r.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	lagging, current := others[:(len(c.nodes)-1)/2], others[(len(c.nodes)-1)/2:]
	return inOrder(
		c.waitReady,
		func() error { return each(lagging, (*member).kill) },
		func() error { return c.waitWrite(recoveryTimeout, time.Now()) },
		func() error { linger(r); return each(current, (*member).kill) },
		end,
		forget,
		func() error { return each(append(slices.Clip(lagging), p), (*member).start) },
		func() error { time.Sleep(time.Second); linger(r); return each(current, (*member).start) },
	)
}

// inOrder calls the functions until one fails.
func inOrder(steps ...func() error) error {
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// tearLog erases the end of the log of a node that is down.
func (p *member) tearLog() error {
	segments, err := filepath.Glob(filepath.Join(p.config.Dir, "raft", "log", "*.wal"))
	if err != nil || len(segments) == 0 {
		return err
	}
	last := segments[len(segments)-1]
	content, err := os.ReadFile(last)
	if err != nil {
		return err
	}
	fmt.Fprintf(p.log, "erased the end of %s\n", last)
	const header = 32 // the size of a segment's header in bytes
	clear(content[min(len(content), max(header, len(bytes.TrimRight(content, "\x00"))/4)):])
	return os.WriteFile(last, content, 0o600)
}

// unmountMajority starts a majority of the nodes with empty data directories, as if their volumes were not
// mounted, while the remaining nodes are down. The empty nodes must not form a new cluster.
func unmountMajority(c *cluster, p *member, r *rand.Rand) error {
	others := c.others(p)
	empty, down := append(others[:len(c.nodes)/2:len(c.nodes)/2], p), others[len(c.nodes)/2:]
	return inOrder(
		func() error { return each(c.nodes, (*member).kill) },
		func() error {
			return each(empty, func(p *member) error {
				return errors.Join(os.Rename(p.config.Dir, p.config.Dir+".old"), p.start())
			})
		},
		func() error {
			time.Sleep(time.Second)
			linger(r)
			if ready, _ := p.Ready(context.Background()); ready && len(down) > 0 {
				return errors.New("empty nodes have founded a second cluster")
			}
			return each(empty, (*member).kill)
		},
		func() error {
			return each(empty, func(p *member) error { return replaceDir(p.config.Dir, p.config.Dir+".old") })
		},
		func() error { return each(c.nodes, (*member).start) },
	)
}

// vacuumOffline rewrites the vectors of a node while it is down.
func vacuumOffline(c *cluster, p *member, r *rand.Rand) error {
	return restartAfter(p, r, p.stop, func() error {
		config := offline.Config{Dir: p.config.Dir, Events: c.tuning.events()}
		_, err := offline.Vacuum(context.Background(), config, points)
		// An offline vacuum works on the node's newest snapshot, which may not contain the collection yet. An
		// error is therefore only logged.
		fmt.Fprintf(p.log, "vacuum: %v\n", err)
		return nil
	})
}
