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

// A node that was started without the API key would give everybody access to data that the other members
// protect. Members therefore report whether they require a key, and a node without a key refuses to serve
// while most of the other members require one. This way a key can be introduced or removed one node at a
// time, while most nodes keep serving.

// keyedFile exists in the data directory if this node requires an API key, or knows that the other members
// do. It protects the data if the node restarts without the key and cannot reach the other members.
const keyedFile = "KEYED"

const (
	// keyPollInterval is how often the other members are asked whether they require an API key.
	keyPollInterval = 2 * time.Second
	// keyRetryInterval is used instead of keyPollInterval until another member has answered, and while this node
	// refuses to serve because it lacks the API key.
	keyRetryInterval = 100 * time.Millisecond
)

var errNoKey = fault.New(fault.NoLeader,
	"this node was started without an API key, but the other members of its cluster require one: "+
		"set RUSTKISS_API_KEY and start it again")

// apiKeyGuard decides whether a node without an API key may serve.
type apiKeyGuard struct {
	dir string
	log *slog.Logger
	// keyed maps the id of each other member to whether it required an API key when it last answered.
	keyed map[string]bool
	// missing is true if the other members require an API key and this node has none.
	missing atomic.Bool
}

// load initializes g.missing from keyedFile, which records whether the cluster required an API key before this
// node restarted. hasKey is true if this node requires an API key.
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

// save records on disk whether the cluster requires an API key, so that the next start knows it.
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
