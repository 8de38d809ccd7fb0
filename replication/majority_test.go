package replication

import (
	"context"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kissvdb/kissvdb/internal/space"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/replication/election"
	"github.com/kissvdb/kissvdb/replication/failpoint"
)

// resumeLimit is the time within which a majority must take writes.
const resumeLimit = 10 * time.Second

// expectWrites checks that each of the given nodes commits a write within resumeLimit from now.
func (c *testCluster) expectWrites(ids ...string) {
	c.t.Helper()
	began := time.Now()
	for _, id := range ids {
		c.writeEntries(id, 1)
	}
	if took := time.Since(began); took > resumeLimit {
		c.t.Errorf("writes resumed after %v, want at most %v", took, resumeLimit)
	}
}

// TestNeededVoterIsNotDemoted starts a voter without its volume while another voter is dead, before the leader's
// lease has ended. Mounting the volume again must end the outage.
func TestNeededVoterIsNotDemoted(t *testing.T) {
	simulateBrakes(t, nil, func(t *testing.T, c *testCluster, _ *brakes) {
		c.crash("n2")
		c.writeEntries("n1", 1)
		n3 := c.nodes["n3"]
		volume := n3.dir
		c.crash("n3")
		n3.dir = t.TempDir()
		c.start("n3", nil)
		time.Sleep(time.Minute)
		if s := n3.Status(); s.LastIndex > 0 || s.Confirmed {
			t.Errorf("the wiped voter takes part: %+v", s)
		}
		c.crash("n3")
		n3.dir = volume
		c.start("n3", nil)
		c.expectWrites("n1", "n3")
		c.sameTapes(3)
	})
}

// TestSilentNonVoterDelaysNoDemotion starts one of two voters without its volume shortly before the leader's lease
// ends, while a non-voter does not answer.
func TestSilentNonVoterDelaysNoDemotion(t *testing.T) {
	var silent atomic.Bool
	tune := func(cfg *Config) {
		cfg.Cluster.Info = func() []byte {
			for cfg.ID == "n3" && silent.Load() {
				time.Sleep(10 * time.Millisecond)
			}
			return nil
		}
	}
	simulateBrakes(t, tune, func(t *testing.T, c *testCluster, _ *brakes) {
		n1 := c.nodes["n1"]
		must(t, n1.Members.Add(t.Context(), "n3", c.nodes["n3"].addr, false))
		c.writeEntries("n1", 1)
		silent.Store(true)
		defer silent.Store(false)
		c.crash("n2")
		c.nodes["n2"].dir = t.TempDir()
		time.Sleep(n1.cfg.Timeouts.Heartbeat - n1.cfg.Timeouts.Probe/2)
		c.start("n2", nil)
		c.expectWrites("n1", "n2")
	})
}

// TestStalledLeaderRepeatsHandover loses the vote request of the first successor of a leader whose disk has stalled.
func TestStalledLeaderRepeatsHandover(t *testing.T) {
	var stalled atomic.Bool
	var firstRequest atomic.Pointer[time.Time]
	tune := func(cfg *Config) {
		cfg.Failpoint = func(p failpoint.Point) error {
			for p.Name == failpoint.BeforeAppend && cfg.ID == "n1" && stalled.Load() {
				time.Sleep(10 * time.Millisecond)
			}
			if p.Name == failpoint.VoteRequested && stalled.Load() {
				firstRequest.CompareAndSwap(nil, new(time.Now()))
			}
			if at := firstRequest.Load(); p.Name == failpoint.BeforeReceive && at != nil && at.Equal(time.Now()) {
				return errors.New("the message is lost")
			}
			return nil
		}
	}
	simulateBrakes(t, tune, func(_ *testing.T, c *testCluster, _ *brakes) {
		stalled.Store(true)
		defer stalled.Store(false)
		c.expectWrites("n2", "n3")
	})
}

// distantFollowers is a Config option that places n2 and n3 far from each other, although both are close to n1.
func distantFollowers(cfg *Config) {
	near := cfg.Network.Dial
	slowLinks(1000, 350*time.Millisecond)(cfg)
	far := cfg.Network.Dial
	cfg.Network.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		if cfg.ID == "n1" || address == cfg.Cluster.Peers[0].Address {
			return near(ctx, network, address)
		}
		return far(ctx, network, address)
	}
}

// TestHandoverBetweenDistantFollowers checks that a slow link between two followers does not count as broken.
func TestHandoverBetweenDistantFollowers(t *testing.T) {
	simulateBrakes(t, distantFollowers, func(t *testing.T, c *testCluster, _ *brakes) {
		time.Sleep(5 * time.Minute) // The round trips that were measured at the start expire.
		_, err := c.nodes["n1"].handover.To(t.Context(), election.Choice{Accept: election.Flawless})
		must(t, err)
		c.expectWrites("n2", "n3")
	})
}

// TestFrozenDistantFollowerDelaysNoStop checks that a leader with a successor does not wait for that successor's slow
// link to a frozen member.
func TestFrozenDistantFollowerDelaysNoStop(t *testing.T) {
	simulateBrakes(t, distantFollowers, func(t *testing.T, c *testCluster, _ *brakes) {
		time.Sleep(time.Minute)
		c.nodes["n3"].host.Pause(true)
		defer c.nodes["n3"].host.Pause(false)
		ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
		defer cancel()
		must(t, c.nodes["n1"].handover.StepDown(ctx))
		must(t, ctx.Err())
	})
}

// TestDeafLeaderHandsOver lets the leader accept no connections, while the connections that it opens work.
func TestDeafLeaderHandsOver(t *testing.T) {
	for name, links := range map[string]func(*Config){
		"local":             slowLinks(1000, 0),
		"distant":           slowLinks(1000, 150*time.Millisecond),
		"distant followers": distantFollowers,
	} {
		t.Run(name, func(t *testing.T) {
			var deaf atomic.Pointer[string] // the address at which connection attempts are lost
			tune := func(cfg *Config) {
				dial := cfg.Network.Dial
				cfg.Network.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
					if lost := deaf.Load(); lost != nil && *lost == address {
						<-ctx.Done()
						return nil, ctx.Err()
					}
					return dial(ctx, network, address)
				}
				links(cfg) // In this order, attempts that are already under way are lost too.
			}
			simulateBrakes(t, tune, func(t *testing.T, c *testCluster, _ *brakes) {
				n1 := c.nodes["n1"]
				// The leader's own writes keep the followers from finding it silent.
				go func() {
					for task.Sleep(t.Context(), 10*time.Millisecond) && n1.Status().Leads {
						_, _ = n1.Propose(t.Context(), []byte("own"))
					}
				}()
				deaf.Store(&n1.addr)
				synctest.Wait() // Let the port accept the connections that have already arrived.
				n1.port.DisconnectCallers()
				c.expectWrites("n2", "n3")
				term := c.nodes["n2"].Status().Term
				time.Sleep(time.Minute)
				if n := c.elections(term); n != 0 {
					t.Errorf("%d further elections", n)
				}
			})
		})
	}
}

// withFreeSpace gives each node a disk that always has the given free space.
func withFreeSpace(bytes uint64) func(*Config) {
	return func(cfg *Config) { cfg.Disk.Space = space.New(func() uint64 { return bytes }) }
}

// TestBacklogIsAppliedWithoutPauses checks that a follower whose disk has room for only a few entries at a time does
// not wait for the messages of an idle leader. Applying takes no simulated time.
func TestBacklogIsAppliedWithoutPauses(t *testing.T) {
	simulateBrakes(t, withFreeSpace(400<<20), func(_ *testing.T, c *testCluster, _ *brakes) {
		c.crash("n3")
		c.writeEntries("n1", 1000)
		c.catchUp("n3", time.Second)
	})
}

// TestBacklogDoesNotHideSilentLeader freezes the leader while a follower works off its backlog.
func TestBacklogDoesNotHideSilentLeader(t *testing.T) {
	simulateBrakes(t, withFreeSpace(100<<20), func(_ *testing.T, c *testCluster, b *brakes) {
		b.delays.Store("n3", 10*time.Millisecond)
		c.writeEntries("n1", 1000)
		time.Sleep(2 * time.Second)
		c.nodes["n1"].host.Pause(true)
		defer c.nodes["n1"].host.Pause(false)
		began := time.Now()
		c.writeEntries("n2", 1)
		if took := time.Since(began); took > 2*time.Second {
			c.t.Errorf("writes resumed after %v", took)
		}
	})
}

// outrun stops n3, and lets the other nodes compact their logs past it after a write of the given size.
func (c *testCluster) outrun(bytes int) {
	c.t.Helper()
	c.crash("n3")
	c.write(bytes, time.Minute)
	c.writeEntries("n2", 5)
	must(c.t, c.nodes["n1"].Snapshots.Take(c.t.Context()))
	must(c.t, c.nodes["n2"].Snapshots.Take(c.t.Context()))
}

// TestVoterThatMakesRoomVotes kills the leader while a voter is making room for its snapshot.
func TestVoterThatMakesRoomVotes(t *testing.T) {
	tune := func(cfg *Config) { cfg.Retention.TrailingLogs = 1 }
	simulateBrakes(t, tune, func(_ *testing.T, c *testCluster, _ *brakes) {
		c.outrun(1)
		preparing := task.NewSignal()
		c.start("n3", func(cfg *Config) {
			withFreeSpace(200 << 20)(cfg)
			cfg.Disk.PrepareInstall = func(ctx context.Context, leader Member, _ int64) error {
				if leader.ID == "n1" {
					preparing.Notify()
					<-ctx.Done()
				}
				return ctx.Err()
			}
		})
		<-preparing
		c.crash("n1")
		c.expectWrites("n2", "n3")
	})
}

// TestLeaderFailsDuringCopy ends the leader in the middle of a snapshot for the voter that the next leader needs.
func TestLeaderFailsDuringCopy(t *testing.T) {
	for name, fail := range map[string]func(*testCluster){
		"crash":  func(c *testCluster) { c.crash("n1") },
		"freeze": func(c *testCluster) { c.nodes["n1"].host.Pause(true) },
	} {
		t.Run(name, func(t *testing.T) {
			tune := func(cfg *Config) {
				slowLinks(20, 0)(cfg)
				cfg.Retention.TrailingLogs = 1
			}
			simulateBrakes(t, tune, func(t *testing.T, c *testCluster, _ *brakes) {
				defer c.nodes["n1"].host.Pause(false)
				c.outrun(2 << 20)
				testenv.Eventually(t, "the copy begins", c.start("n3", nil).Installing)
				fail(c)
				c.expectWrites("n2", "n3")
			})
		})
	}
}

// TestNeededVoterCopiesOnce lets the leader take a snapshot after it has lost its lease during a long copy. It must
// keep the entries that follow the copy for its next term.
func TestNeededVoterCopiesOnce(t *testing.T) {
	tune := func(cfg *Config) {
		slowLinks(2, 0)(cfg)
		cfg.Retention.TrailingLogs = 1
	}
	simulateBrakes(t, tune, func(t *testing.T, c *testCluster, _ *brakes) {
		c.outrun(2 << 20)
		c.writeEntries("n1", 5)
		var copies atomic.Int32
		n3 := c.start("n3", func(cfg *Config) {
			cfg.Failpoint = func(p failpoint.Point) error {
				if p.Name == failpoint.AfterRestore {
					copies.Add(1)
				}
				return nil
			}
		})
		testenv.Eventually(t, "the copy begins", n3.Installing)
		n1 := c.nodes["n1"]
		term := n1.Status().Term
		c.crash("n2")
		testenv.Eventually(t, "n1 stands again", func() bool { return n1.Status().Term > term })
		must(t, n1.Snapshots.Take(t.Context()))
		c.writeEntries("n3", 1)
		if n := copies.Load(); n != 1 {
			t.Errorf("n3 has copied %d snapshots", n)
		}
	})
}

// TestSurrenderPrecedesDiscard checks that a voter may discard its data only while it has no vote.
func TestSurrenderPrecedesDiscard(t *testing.T) {
	simulateBrakes(t, nil, func(t *testing.T, c *testCluster, _ *brakes) {
		n3 := c.nodes["n3"]
		votes := func() bool { return c.leader().raft.Roster.IsVoter("n3") }
		var discards int
		surrender := func(result error) error {
			return n3.Surrender(func() error {
				discards++
				if votes() {
					t.Error("a voter discards its data")
				}
				return result
			})
		}
		c.crash("n2")
		if err := surrender(nil); err == nil || discards > 0 {
			t.Fatalf("a voter that the majority needs has discarded its data %d times: %v", discards, err)
		}
		c.expectWrites("n1", "n3")

		c.catchUp("n2", resumeLimit)
		if err := surrender(io.ErrShortWrite); !errors.Is(err, io.ErrShortWrite) {
			t.Fatal(err)
		}
		testenv.Eventually(t, "a node that has kept its data regains its vote", votes)

		must(t, surrender(nil))
		time.Sleep(time.Minute)
		if s := n3.Status(); votes() || !s.Suspended {
			t.Errorf("the node is not suspended: %+v", s)
		}
	})
}

// TestVoterWithRoomAgainIsNotBackedOff frees the disk of a needed voter just after it has refused entries or a
// snapshot for the twentieth time.
func TestVoterWithRoomAgainIsNotBackedOff(t *testing.T) {
	for _, lacks := range []string{"entries", "snapshot"} {
		t.Run(lacks, func(t *testing.T) {
			tune := func(cfg *Config) { cfg.Retention.TrailingLogs = 1 }
			simulateBrakes(t, tune, func(t *testing.T, c *testCluster, _ *brakes) {
				const refusals = 20
				var attempts atomic.Int32
				refused := make(chan struct{})
				full := func() bool {
					if attempts.Add(1) > refusals {
						return false
					}
					refused <- struct{}{}
					return true
				}
				if lacks == "snapshot" {
					c.outrun(1)
					c.start("n3", refuseSnapshotsWhile(full))
				} else {
					c.crash("n3")
					c.writeEntries("n1", 1)
					c.start("n3", func(cfg *Config) { cfg.Disk.Full = full })
				}
				<-refused
				c.crash("n2")
				n1 := c.nodes["n1"]
				committed := n1.Status().CommitIndex
				go func() { _, _ = n1.Propose(t.Context(), []byte("waits")) }()
				for range refusals - 1 {
					<-refused
				}
				if now := n1.Status().CommitIndex; now != committed {
					t.Errorf("entry %d is committed, although only the leader has it", now)
				}
				c.expectWrites("n1", "n3")
			})
		})
	}
}

func refuseSnapshotsWhile(full func() bool) func(*Config) {
	return func(cfg *Config) {
		withFreeSpace(200 << 20)(cfg)
		cfg.Disk.PrepareInstall = func(context.Context, Member, int64) error {
			if full() {
				return errors.New("no room")
			}
			return nil
		}
	}
}

// TestFullVoterIsOfferedSnapshots checks that a voter that refuses all entries still gets a snapshot, which may be
// the only thing that can free its disk.
func TestFullVoterIsOfferedSnapshots(t *testing.T) {
	tune := func(cfg *Config) { cfg.Retention.TrailingLogs = 1 }
	simulateBrakes(t, tune, func(t *testing.T, c *testCluster, _ *brakes) {
		c.outrun(1)
		want, room := c.nodes["n1"].Status().AppliedIndex, time.Now().Add(time.Minute)
		c.writeEntries("n1", 1)
		n3 := c.start("n3", func(cfg *Config) {
			refuseSnapshotsWhile(func() bool { return time.Now().Before(room) })(cfg)
			cfg.Disk.Full = func() bool { return true }
		})
		ctx, cancel := context.WithDeadline(t.Context(), room.Add(resumeLimit))
		defer cancel()
		must(t, n3.machine.Applied.Wait(ctx, want))
	})
}

// TestFullVoterStoresChangeOfMembers checks that a voter that has long refused an entry is also offered later entries.
func TestFullVoterStoresChangeOfMembers(t *testing.T) {
	var full atomic.Bool
	tune := func(cfg *Config) { cfg.Disk.Full = func() bool { return cfg.ID == "n3" && full.Load() } }
	simulateBrakes(t, tune, func(t *testing.T, c *testCluster, _ *brakes) {
		full.Store(true)
		c.writeEntries("n1", 1)
		time.Sleep(time.Minute)
		c.crash("n2")
		ctx, cancel := context.WithTimeout(t.Context(), resumeLimit)
		defer cancel()
		must(t, c.nodes["n1"].Members.Remove(ctx, "n2"))
	})
}
