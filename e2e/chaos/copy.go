package main

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"

	"github.com/kissvdb/kissvdb/replication/identity"
)

// takeCopy restarts p, and copies its data directory to dir while it is down. Each start increments a
// node's boot number, by which its peers recognize an outdated copy of its data. takeCopy therefore waits
// until all other nodes have seen p's new boot number. See docs/decisions/0009-boot-numbers.md.
func takeCopy(c *cluster, p *member, r *rand.Rand, dir string) error {
	if err := restartAfter(p, r, p.kill, func() error { return os.CopyFS(dir, os.DirFS(p.config.Dir)) }); err != nil {
		return err
	}
	copied, err := readIdentity(dir)
	if err != nil {
		return err
	}
	return each(c.others(p), func(other *member) error {
		what := other.config.ID + " to see the start of " + p.config.ID
		return eventually(recoveryTimeout, what, func(context.Context) error {
			state, err := readIdentity(other.config.Dir)
			if seen := state.Peers[p.config.ID].Boot; err == nil && seen <= copied.Boot {
				err = fmt.Errorf("it knows boot number %d, and the copy has %d", seen, copied.Boot)
			}
			return err
		})
	})
}

// readIdentity reads the identity state from the data directory dir. The node may be running.
func readIdentity(dir string) (state identity.State, _ error) {
	file, err := os.Open(filepath.Join(dir, "raft", "stable.copy"))
	if err != nil {
		return state, err
	}
	defer file.Close()
	var stable struct{ Values map[string][]byte }
	if err := json.NewDecoder(file).Decode(&stable); err != nil {
		return state, err
	}
	err = json.Unmarshal(stable.Values["kissvdb.identity"], &state)
	return state, err
}
