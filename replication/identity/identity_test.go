package identity

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/kissvdb/kissvdb/replication/peer"
)

func TestIdentitySurvivesRestart(t *testing.T) {
	dir := t.TempDir()
	cluster := peer.NewClusterID()
	for boot := uint64(1); boot <= 3; boot++ {
		store := openTestStable(t, dir)
		id, err := Open(store, "n1")
		if err != nil {
			t.Fatal(err)
		}
		if got := id.Start().Boot; got != boot {
			t.Fatalf("boot number %d, want %d", got, boot)
		}
		if boot == 1 {
			if err := id.SetCluster(cluster); err != nil {
				t.Fatal(err)
			}
			if _, err := id.Observe("n2", Start{Boot: 7, Nonce: 1}, nil); err != nil {
				t.Fatal(err)
			}
		}
		if id.Cluster() != cluster || id.State().Peers["n2"].Boot != 7 {
			t.Fatalf("cluster %s, n2 at boot %d", id.Cluster(), id.State().Peers["n2"].Boot)
		}
		must(t, store.Close())
	}
}

// slowStable is a stable store whose writes block until the test releases them.
type slowStable struct {
	raft.StableStore
	writing, written chan struct{}
}

func (s *slowStable) Set(key, value []byte) error {
	s.writing <- struct{}{}
	<-s.written
	return s.StableStore.Set(key, value)
}

// TestStartIsReadableWhileTheDiskWrites checks that the identity can be read during a write, so that a
// handshake never waits for the disk.
func TestStartIsReadableWhileTheDiskWrites(t *testing.T) {
	id, err := Open(openTestStable(t, t.TempDir()), "n1")
	must(t, err)
	before := id.Start()
	slow := &slowStable{StableStore: id.stable, writing: make(chan struct{}), written: make(chan struct{})}
	id.stable = slow
	done := make(chan error, 1)
	go func() { done <- id.NextBoot(func() uint64 { return 1 }) }()
	<-slow.writing
	if now := id.Start(); now != before || id.Cluster().Known() {
		t.Errorf("%+v, %+v before", now, before)
	}
	close(slow.written)
	must(t, <-done)
	if now := id.Start(); now.Boot <= before.Boot {
		t.Errorf("%+v, %+v before", now, before)
	}
}

func TestIdentityRefusesAnotherNodeAndCluster(t *testing.T) {
	dir := t.TempDir()
	store := openTestStable(t, dir)
	id, err := Open(store, "n1")
	if err != nil {
		t.Fatal(err)
	}
	if err := id.SetCluster(peer.NewClusterID()); err != nil {
		t.Fatal(err)
	}
	if err := id.SetCluster(peer.NewClusterID()); err == nil {
		t.Fatal("the directory changed clusters")
	}
	if _, err := Open(store, "n2"); err == nil {
		t.Fatal("n2 opened the directory of n1")
	}
}

// TestObserve checks which boot numbers and nonces are accepted from a returning peer.
func TestObserve(t *testing.T) {
	store := openTestStable(t, t.TempDir())
	id, err := Open(store, "n1")
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		name string
		s    Start
		ok   bool
	}{
		{"first start", Start{1, 10}, true},
		{"the same start again", Start{1, 10}, true},
		{"wiped: the same number, another start", Start{1, 11}, false},
		{"restart", Start{2, 12}, true},
		{"another restart", Start{3, 13}, true},
		{"an older copy that comes to the same number", Start{3, 14}, false},
		{"an older copy", Start{2, 15}, false},
		{"raised above what was seen", Start{4, 15}, true},
	} {
		ok, err := id.Observe("n2", step.s, nil)
		if err != nil || ok != step.ok {
			t.Fatalf("%s: ok = %v, err = %v, want %v", step.name, ok, err, step.ok)
		}
	}
	if err := id.Renew(9, 0, 0); err != nil || id.Start().Boot <= 9 {
		t.Fatalf("boot %d after beginning anew above 9 (%v)", id.Start().Boot, err)
	}
}

// TestIdentityIsBounded checks that the number of remembered peers is limited, and that made-up ids do not
// evict known peers.
func TestIdentityIsBounded(t *testing.T) {
	id, err := Open(openTestStable(t, t.TempDir()), "n1")
	must(t, err)
	_, err = id.Observe("n2", Start{Boot: 1, Nonce: 1}, nil)
	must(t, err)
	made := map[string]Start{}
	for i := range 2 * maxPeers {
		made[fmt.Sprint("made up ", i)] = Start{Boot: 1}
	}
	_, err = id.Observe("n2", Start{Boot: 2, Nonce: 2}, made)
	must(t, err)
	if n := len(id.State().Peers); n != maxPeers || id.State().Peers["n2"].Boot != 2 {
		t.Errorf("%d peers, n2 at %+v", n, id.State().Peers["n2"])
	}
}

// openTestStable opens a plain bbolt stable store in dir, without the checksummed copy that package storage
// adds.
func openTestStable(t *testing.T, dir string) *raftboltdb.BoltStore {
	t.Helper()
	s, err := raftboltdb.NewBoltStore(filepath.Join(dir, "stable.db"))
	must(t, err)
	t.Cleanup(func() { s.Close() })
	return s
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
