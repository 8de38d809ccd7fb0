package node

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/node/cluster"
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
	keyPollInterval  = 2 * time.Second        // how often the others are asked
	keyRetryInterval = 100 * time.Millisecond // while this node is blocked, or no member has answered
)

var errNoKey = fault.New(fault.NoLeader,
	"this node was started without an API key, but the other members of its cluster require one: "+
		"set RUSTKISS_API_KEY and start it again")

// apiKeyGuard decides whether a node without an API key may serve.
type apiKeyGuard struct {
	dir     string
	log     *slog.Logger
	keyed   map[string]bool // the last answer of each other member
	missing atomic.Bool     // the other members require a key, and this node has none
}

// load restores the state of the last run. hasKey is whether this node requires a key.
func (g *apiKeyGuard) load(hasKey bool) {
	if hasKey {
		g.save(true)
		return
	}
	_, err := os.Stat(filepath.Join(g.dir, keyedFile))
	g.missing.Store(!errors.Is(err, fs.ErrNotExist))
}

// run checks until ctx ends whether the other members require a key.
func (g *apiKeyGuard) run(ctx context.Context, ms *cluster.Members) {
	for task.Sleep(ctx, g.poll(ctx, ms)) {
	}
}

// poll asks the other members whether they require a key, and decides whether
// this node may serve. It returns the delay until the next poll.
func (g *apiKeyGuard) poll(ctx context.Context, ms *cluster.Members) time.Duration {
	members := ms.Poll(ctx)
	if len(members) == 0 {
		return cluster.StartPollInterval
	}
	keyed, known := 0, 0
	for _, m := range members {
		if m.ID == ms.Self() {
			continue
		}
		if m.Reachable {
			g.keyed[m.ID] = cluster.DecodeInfo(m.Info).Keyed
		}
		if requires, ok := g.keyed[m.ID]; ok {
			known++
			if requires {
				keyed++
			}
		}
	}
	if known == 0 && len(members) > 1 {
		return keyRetryInterval
	}
	missing := keyed > known-keyed
	if g.missing.Swap(missing) != missing {
		g.save(missing)
	}
	if missing {
		return keyRetryInterval
	}
	return keyPollInterval
}

// save saves whether the cluster requires a key, for the next start.
func (g *apiKeyGuard) save(keyed bool) {
	path := filepath.Join(g.dir, keyedFile)
	var err error
	if keyed {
		err = os.WriteFile(path, nil, 0o644)
	} else {
		err = os.Remove(path)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		g.log.Warn("cannot save whether the cluster requires an API key", "error", err)
	}
}
