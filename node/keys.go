package node

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/kissvdb/kissvdb/internal/fault"
)

// A node that was started without the API key would give everybody access to data that
// the other members protect. So members report whether they require a key, and a node
// without one serves only while no majority of the others requires one. This way a key
// can be introduced or removed one node at a time, while most nodes serve.

// keyedFile exists in the data directory of a node that requires a key, or knows that
// the others do. It protects the data if the node restarts without the key and cannot
// reach the others.
const keyedFile = "KEYED"

const (
	keyCheckInterval = 2 * time.Second        // how often the others are asked
	keyCheckSoon     = 100 * time.Millisecond // while this node is blocked, or nobody has answered
	keyCheckFirst    = 20 * time.Millisecond  // while this node is not a member yet
)

var errNoKey = fault.New(fault.NoLeader,
	"this node was started without an API key, but the other members of its cluster require one: set RUSTKISS_API_KEY and start it again")

// MissingKey returns an error if this node has no API key and the other members do.
func (n *Node) MissingKey() error {
	if n.missingKey.Load() {
		return errNoKey
	}
	return nil
}

// loadKeyState restores what was known when the node last ran.
func (n *Node) loadKeyState() {
	if n.cfg.Keyed {
		n.saveKeyState(true)
		return
	}
	_, err := os.Stat(filepath.Join(n.cfg.Dir, keyedFile))
	n.missingKey.Store(!errors.Is(err, fs.ErrNotExist))
}

// watchKeys checks until ctx ends whether the other members require a key.
func (n *Node) watchKeys(ctx context.Context) {
	told := map[string]bool{}
	for sleep(ctx, n.checkOtherKeys(ctx, told)) {
	}
}

// checkOtherKeys asks the other members whether they require a key, and decides whether
// this node may serve. told holds the last answer of each. It returns when to ask
// again.
func (n *Node) checkOtherKeys(ctx context.Context, told map[string]bool) time.Duration {
	members := n.members(ctx)
	if len(members) == 0 {
		return keyCheckFirst
	}
	keyed, known := 0, 0
	for _, m := range members {
		if m.ID == n.cfg.ID {
			continue
		}
		if m.Reachable {
			told[m.ID] = decodeInfo(m.Info).Keyed
		}
		if asks, ok := told[m.ID]; ok {
			known++
			if asks {
				keyed++
			}
		}
	}
	if known == 0 && len(members) > 1 {
		return keyCheckSoon
	}
	missing := keyed > known-keyed
	if n.missingKey.Swap(missing) != missing {
		n.saveKeyState(missing)
	}
	if missing {
		return keyCheckSoon
	}
	return keyCheckInterval
}

// saveKeyState saves whether the cluster requires a key, for the next start.
func (n *Node) saveKeyState(keyed bool) {
	path := filepath.Join(n.cfg.Dir, keyedFile)
	var err error
	if keyed {
		err = os.WriteFile(path, nil, 0o644)
	} else {
		err = os.Remove(path)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		n.log.Warn("cannot save whether the cluster requires an API key", "error", err)
	}
}
