package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/ports"
	"github.com/kissvdb/kissvdb/internal/space"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/node/archive"
)

// roomNode is a member whose free disk space the test sets.
type roomNode struct {
	*Node
	free   atomic.Uint64
	probes atomic.Int64
}

// openRoomCluster starts three members with the table t.
func openRoomCluster(t *testing.T, options ...func(*Config)) (leader *roomNode, followers []*roomNode) {
	var peers []Peer
	for i, address := range ports.Addresses(t, 3) {
		peers = append(peers, Peer{ID: fmt.Sprint("n", i), Address: address})
	}
	for _, p := range peers {
		cfg := Config{
			ID: p.ID, URL: "http://" + p.ID, Version: "test", Dir: t.TempDir(), PeerAddress: p.Address, Peers: peers,
			Events: event.Config{SegmentBytes: 1 << 20, Retention: 4, Ring: 64, BufferSize: 64},
		}
		cfg.SQL.Open = true
		for _, option := range options {
			option(&cfg)
		}
		n := &roomNode{}
		n.free.Store(1 << 40)
		opened, err := OpenWithHooks(cfg, Hooks{FreeSpace: func(string) (uint64, error) {
			n.probes.Add(1)
			return n.free.Load(), nil
		}})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { opened.Close(context.Background()) })
		n.Node = opened
		followers = append(followers, n)
	}
	testenv.Eventually(t, "the current format", func() bool { return followers[0].formats.used() == record.FormatVersioned })
	if err := followers[0].exec(t, "CREATE TABLE t(b)"); err != nil {
		t.Fatal(err)
	}
	i := slices.IndexFunc(followers, func(n *roomNode) bool { return n.Members.Leads() })
	leader = followers[i]
	return leader, slices.Delete(followers, i, i+1)
}

func (n *roomNode) exec(t *testing.T, sql string) error {
	_, err := n.SQL.Exec(timeout(t), record.NewSQLExec(record.SQLStatement{SQL: []byte(sql)}), nil)
	return err
}

// fillDuringBackup leaves little more than the reserve free. A running backup keeps the cleaner from giving up.
func (n *roomNode) fillDuringBackup(t *testing.T) (endBackup func() error) {
	if err := n.replica.ReadIndex(timeout(t)); err != nil {
		t.Fatal(err)
	}
	backup, err := n.replica.Backups.Create(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	n.free.Store(space.Reserve + 4<<20)
	return backup.Close
}

const largeInsert = "INSERT INTO t SELECT zeroblob(1000) FROM generate_series(1, 40000)"

// TestMajorityThatAwaitsRoomIsAwaited checks that a statement is not committed while it is open whether a majority has
// room for it.
func TestMajorityThatAwaitsRoomIsAwaited(t *testing.T) {
	if testing.Short() {
		t.Skip("runs a large statement on three nodes")
	}
	t.Parallel()
	leader, followers := openRoomCluster(t)
	endFirst, endSecond := followers[0].fillDuringBackup(t), followers[1].fillDuringBackup(t)
	result := make(chan error, 1)
	go func() { result <- leader.exec(t, largeInsert) }()
	testenv.Eventually(t, "the leader has asked many times", func() bool { return len(result) > 0 || followers[0].probes.Load() > 800 })
	if err := errors.Join(endFirst(), endSecond()); err != nil {
		t.Fatal(err)
	}
	if err := <-result; !fault.Is(err, fault.InsufficientStorage) {
		t.Errorf("a statement that fits on one of three disks returned %v", err)
	}
}

// TestCommitEndsTheWaitForRoom checks that apply does not wait for a cleaner that would have to wait for apply.
func TestCommitEndsTheWaitForRoom(t *testing.T) {
	if testing.Short() {
		t.Skip("runs a large statement on three nodes")
	}
	t.Parallel()
	leader, followers := openRoomCluster(t)
	defer followers[0].fillDuringBackup(t)()
	if err := leader.exec(t, largeInsert); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 12*time.Second) // The statement itself would wait for 20 s.
	defer cancel()
	if err := followers[0].fsm.WaitOffset(ctx, leader.Offset()); err != nil {
		t.Errorf("the follower has not applied the statement: %v", err)
	}
}

// TestLeaderThatDelaysWritesHandsOver lets the disk of each leader in turn fall below its reserve, while a backup keeps
// the cleaner from giving up. The leadership must move, but not back to a node whose disk has just been short.
func TestLeaderThatDelaysWritesHandsOver(t *testing.T) {
	t.Parallel()
	leader, others := openRoomCluster(t)
	for len(others) > 0 {
		defer leader.fillDuringBackup(t)()
		leader.free.Store(200 << 20)
		var next int
		testenv.Eventually(t, "a node that has not led yet takes over", func() bool {
			next = slices.IndexFunc(others, func(n *roomNode) bool { return n.Members.Leads() })
			return next >= 0
		})
		if warning := leader.Reserves.DiskHealth().Warning; strings.Contains(warning, "only writes that free space") {
			t.Fatalf("the leader has stayed until its disk refused writes: %s", warning)
		}
		leader.free.Store(1 << 40)
		leader = others[next]
		others = slices.Delete(others, next, next+1)
	}
}

// lockedTarget returns a target in which full backups wait until unlock is called, as they do while it is being pruned.
func lockedTarget(t *testing.T) (target archive.Target, unlock func()) {
	target.Name = t.TempDir()
	repository, err := archive.Create(t.Context(), target)
	if err != nil {
		t.Fatal(err)
	}
	repository.Close()
	marker, err := os.Open(filepath.Join(target.Name, "KISSVDB-BACKUPS"))
	if err != nil {
		t.Fatal(err)
	}
	unlock = func() { marker.Close() }
	t.Cleanup(unlock)
	if err := syscall.Flock(int(marker.Fd()), syscall.LOCK_EX); err != nil {
		t.Fatal(err)
	}
	return target, unlock
}

// TestDelayedWritesCancelNoFullBackup checks that a leader whose disk delays writes hands over only after its full
// backup.
func TestDelayedWritesCancelNoFullBackup(t *testing.T) {
	t.Parallel()
	target, unlock := lockedTarget(t)
	leader, _ := openRoomCluster(t, func(cfg *Config) {
		cfg.Backup.To, cfg.Backup.Interval = target, time.Hour
	})
	testenv.Eventually(t, "a full backup begins", leader.Backups.NeedsLeadership)
	defer leader.fillDuringBackup(t)()
	leader.free.Store(200 << 20)
	testenv.Eventually(t, "the disk is measured", leader.Reserves.DiskIsTight)
	for range 2 { // Each write is delayed for as long as the leader takes to reconsider a handover.
		if err := leader.exec(t, "INSERT INTO t VALUES (1)"); err != nil {
			t.Fatal(err)
		}
	}
	if !leader.Members.Leads() {
		t.Fatal("the leader has abandoned its full backup")
	}
	unlock()
	testenv.Eventually(t, "the handover", func() bool { return !leader.Members.Leads() })
}

// TestHandoverFailsFullBackup checks that the next leader reports an interrupted backup, pauses, and counts on.
func TestHandoverFailsFullBackup(t *testing.T) {
	t.Parallel()
	target, unlock := lockedTarget(t)
	leader, successors := openRoomCluster(t, func(cfg *Config) {
		cfg.Backup.To, cfg.Backup.Interval = target, time.Hour
	})
	testenv.Eventually(t, "a full backup begins", leader.Backups.NeedsLeadership)
	if err := leader.Members.TransferLeadership(timeout(t), successors[0].Members.Self()); err != nil {
		t.Fatal(err)
	}
	next := successors[0].Backups
	warning := func() string { return next.Checks()[1].Warning }
	testenv.Eventually(t, "the backup has failed", func() bool { return strings.Contains(warning(), "interrupted") })
	failed := next.Progress().Attempts
	testenv.Eventually(t, "the next attempt", next.NeedsLeadership)
	began := next.Progress().Attempts
	if began.Count != failed.Count+1 || began.Changed.Sub(failed.Changed) < max(failed.Pause, time.Second) {
		t.Errorf("the attempt %+v follows %+v", began, failed)
	}
	unlock()
	testenv.Eventually(t, "the warning ends", func() bool { return warning() == "" })
}

// TestVacatedNodeReopens gives an entry to a follower that has made room for a snapshot, as a new leader with a longer
// log does.
func TestVacatedNodeReopens(t *testing.T) {
	t.Parallel()
	leader, followers := openRoomCluster(t)
	if err := errors.Join(followers[0].fsm.Vacate(), leader.exec(t, "INSERT INTO t VALUES(1)")); err != nil {
		t.Fatal(err)
	}
	if err := <-followers[0].Fatal(); !followers[0].CanReopenAfter(err) {
		t.Errorf("the process would exit: %v", err)
	}
}
