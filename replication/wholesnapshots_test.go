package replication

import (
	"errors"
	"io"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/replication/replay"
)

// sharing is a state machine like cell, but by default it takes private snapshots, which only the node that took
// them can restore.
type sharing struct {
	cell
	id string
}

func (s *sharing) SnapshotCost() (int64, bool) { return 0, false }

func (s *sharing) Snapshot(whole bool) (func(io.Writer, func(*os.File, int64) error) error, func(), error) {
	persist, release, err := s.cell.Snapshot(whole)
	return func(w io.Writer, attach func(*os.File, int64) error) error {
		reader := s.id
		if whole {
			reader = "anybody"
		}
		if _, err := io.WriteString(w, reader+":"); err != nil {
			return err
		}
		return persist(w, attach)
	}, release, err
}

func (s *sharing) Restore(r io.Reader) error {
	b, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	reader, last, _ := strings.Cut(string(b), ":")
	if reader != s.id && reader != "anybody" {
		return errors.New("a snapshot of " + reader)
	}
	return s.cell.Restore(strings.NewReader(last))
}

// TestOthersGetWholeSnapshots checks that a node can restart from its own private snapshot, but that
// lagging members and backups get a whole snapshot, which all versions can read.
func TestOthersGetWholeSnapshots(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	machines := map[string]*sharing{}
	tune := func(cfg *Config) {
		mu.Lock()
		defer mu.Unlock()
		machines[cfg.ID] = &sharing{id: cfg.ID}
		cfg.Machine, cfg.Retention.LogBytes = machines[cfg.ID], testLogBytes
	}
	c := startCluster(t, 3, tune)
	leader, away := c.leader(), c.follower()
	c.stop(away.id)
	last := fill(t, leader, 3*testLogBytes)
	if err := leader.Snapshots.Take(t.Context()); err != nil || !leader.storage.NewestIsPrivate() {
		t.Fatalf("the leader has no snapshot of its own: %v", err)
	}
	c.start(away.id, nil)
	testenv.Eventually(t, "the follower has caught up", func() bool { got, _ := machines[away.id].get(); return got == last })

	if err := leader.Snapshots.Take(t.Context()); err != nil {
		t.Fatal(err)
	}
	backup, err := leader.Backups.Create(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer backup.Close()
	other := &sharing{id: "other"}
	if err := replay.New(other).Backup(backup); err != nil || other.last != last {
		t.Errorf("restored from a backup: %.6q, %v", other.last, err)
	}

	c.stop(leader.id)
	c.start(leader.id, nil)
	testenv.Eventually(t, "the leader has started again", func() bool { got, _ := machines[leader.id].get(); return got == last })
}
