package live

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api"
	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/node"
	"github.com/kissvdb/kissvdb/node/archive"
	"github.com/kissvdb/kissvdb/node/offline"
)

const (
	// logBytes is so small that a dozen values of fillerBytes cause a snapshot. Unlike a snapshot that is due to the number
	// of entries, this snapshot is not postponed on a busy machine.
	logBytes, fillerBytes = 4 << 20, 60 << 10
	// trailingEntries is the number of entries that a snapshot leaves in the log.
	trailingEntries = 2
)

// TestResultsThroughFaults checks live queries on three nodes. Each seed has every fault once.
func TestResultsThroughFaults(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for several elections")
	}
	forSeeds(t, 1, func(t *testing.T, seed uint64) {
		r := start(t, seed, threeNodes)
		faults := []func(){r.kill, r.partition, r.installSnapshot, r.restore}
		for _, i := range r.random.Perm(len(faults)) {
			r.write() // The fault begins while results are on their way.
			faults[i]()
			r.tracef("-- the fault has ended")
			r.victim = nil
			r.settle() // The latest results must arrive without another write.
			r.awaitVoters()
			r.rounds(3)
		}
	})
}

func (r *run) options(s setup) harness.Options {
	return harness.Options{
		Node: func(cfg *node.Config) {
			if s.inMemory {
				cfg.Dir, cfg.Peers, cfg.Events.Dir = "", nil, ""
			}
			cfg.SQL.Open = true
			cfg.LogBytes = logBytes
			r.logs[cfg.ID] = &nodeLog{}
			reader := slog.NewTextHandler(r.logs[cfg.ID], &slog.HandlerOptions{Level: slog.LevelDebug})
			cfg.Logger = slog.New(slog.NewMultiHandler(cfg.Logger.Handler(), reader))
		},
		API: func(cfg *api.Config) { cfg.APIKey = apiKey },
		Hooks: func(_ string, h *node.Hooks) {
			h.TrailingLogs, h.AuditInterval = trailingEntries, r.auditInterval
			h.StaleAfter = time.Hour // A stale node would break its connections, and thereby hide a missed change.
		},
	}
}

// nodeLog reads what Raft reports about snapshots in the log output of a node.
type nodeLog struct {
	installs  atomic.Int64
	compacted atomic.Uint64 // the index of the last entry that a snapshot has made obsolete
}

var snapshotComplete = regexp.MustCompile(`"snapshot complete up to".* index=(\d+)`)

func (l *nodeLog) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("Installed remote snapshot")) {
		l.installs.Add(1)
	}
	if match := snapshotComplete.FindSubmatch(line); match != nil {
		index, err := strconv.ParseUint(string(match[1]), 10, 64)
		if err != nil {
			return 0, err
		}
		l.compacted.Store(index - min(index, trailingEntries))
	}
	return len(line), nil
}

// awaitVoters waits until all nodes are ready voters, so that the cluster survives the next fault.
func (r *run) awaitVoters() {
	for _, m := range r.nodes {
		clienttest.WaitFor(r.t, m.ID+" to be a ready voter", func() error {
			if ready, why := m.Ready(r.t.Context()); !ready {
				return errors.New(why)
			}
			view, err := m.Cluster(r.t.Context())
			for _, member := range view.Members {
				if member.ID == m.ID && member.Voter {
					return nil
				}
			}
			return errors.Join(errors.New("it has no vote"), err)
		})
	}
}

func (r *run) kill() {
	r.victim = choose(r.random, r.nodes)
	r.tracef("-- kill %s", r.victim.ID)
	r.victim.Kill()
	r.rounds(3)
	r.victim.Restart()
}

func (r *run) partition() {
	r.victim = r.cluster.Leader()
	r.tracef("-- cut off the leader %s", r.victim.ID)
	r.cluster.Partition(r.victim)
	r.rounds(3)
	r.cluster.Heal(r.victim)
}

// installSnapshot cuts off a follower until it needs a snapshot. The last entries write only keys, so if the follower
// installs the second snapshot, nothing else can wake its live queries.
func (r *run) installSnapshot() {
	r.cluster.WaitApplied(r.db.Offset()) // A leader keeps its log for a follower that is still catching up.
	r.victim = choose(r.random, r.cluster.Followers())
	r.tracef("-- leave %s behind", r.victim.ID)
	r.cluster.Partition(r.victim)
	// A message that the leader has assembled before the first compaction may still arrive when the partition heals,
	// so a second compaction follows. The follower may install either snapshot, so SQL writes precede both.
	r.rounds(3)
	r.compactLogs()
	r.rounds(3)
	r.compactLogs()
	installs := &r.logs[r.victim.ID].installs
	before := installs.Load()
	r.cluster.Heal(r.victim)
	clienttest.WaitFor(r.t, "the follower to install a snapshot", func() error {
		if installs.Load() == before {
			return errors.New("its log reports none")
		}
		return nil
	})
}

// compactLogs appends an entry, and writes keys until all nodes but the victim have deleted that entry.
func (r *run) compactLogs() {
	mark, err := r.healthy().Checksum(r.t.Context())
	r.must(err)
	clienttest.WaitFor(r.t, "the other nodes to compact their logs", func() error {
		_, err := r.healthy().Put(r.t.Context(), "filler", strings.Repeat("x", fillerBytes))
		r.must(err)
		r.history = append(r.history, state{r.db.Offset(), r.history.latest().results})
		for _, m := range r.nodes {
			if last := r.logs[m.ID].compacted.Load(); m != r.victim && last < mark.Index {
				return fmt.Errorf("%s has deleted its entries up to %d, want %d", m.ID, last, mark.Index)
			}
		}
		return nil
	})
}

// restore replaces the cluster with a backup that lacks writes whose results the subscriptions have received.
func (r *run) restore() {
	r.tracef("-- back up")
	saved := r.history.latest()
	r.cluster.WaitApplied(saved.offset)
	var backup bytes.Buffer
	_, err := r.db.Backup(r.t.Context(), &backup)
	r.must(err)
	source := archive.Target{Name: filepath.Join(r.t.TempDir(), "backup")}
	r.must(os.WriteFile(source.Name, backup.Bytes(), 0o600))
	r.rounds(3)

	r.tracef("-- restore")
	for _, m := range r.nodes {
		m.Kill()
		r.must(os.RemoveAll(m.Config.Dir))
	}
	first := choose(r.random, r.nodes).Config
	_, err = offline.Restore(r.t.Context(), offline.Config{Dir: first.Dir, Events: first.Events}, source, offline.RestorePoint{})
	r.must(err)
	for _, m := range r.nodes {
		m.Restart()
	}
	r.awaitVoters()
	r.observe()
	if restored := r.history.latest(); !slices.Equal(restored.results, saved.results) {
		r.t.Fatalf("the restored results are\n%v\nwant\n%v", restored, saved)
	}
}
