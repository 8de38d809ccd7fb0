package replication

import (
	"context"
	"encoding/binary"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/replication/failpoint"
)

// TestCallerConfirmsItsOwnRead requests a read index from a leader that cannot reach any other voter. The leader
// may answer only if the caller is a voter, the caller's term is not newer than the leader's term, and the caller
// and the leader together form a majority.
func TestCallerConfirmsItsOwnRead(t *testing.T) {
	t.Parallel()
	for _, voters := range []int{3, 5} {
		c := startCluster(t, voters, func(cfg *Config) { cfg.Timeouts.Heartbeat = 10 * time.Second })
		testenv.Eventually(t, "all vote", func() bool { return len(c.leader().raft.Roster.Voters()) == voters })
		leader, asker := c.leader(), c.follower().id
		term, _ := leader.raft.Leadership.Leading()
		for _, v := range leader.raft.Roster.OtherVoters() {
			c.stop(v.ID)
		}
		for _, q := range []struct {
			from     string
			term     []byte
			answered bool
		}{
			{asker, binary.AppendUvarint(nil, term), voters == 3},
			{asker, binary.AppendUvarint(nil, term+1), false},
			{asker, nil, false},
			{"replica", binary.AppendUvarint(nil, term), false},
		} {
			if _, err := leader.index.ServeIndex(t.Context(), q.from, q.term); (err == nil) != q.answered {
				t.Errorf("%d voters in term %d, %+v: %v", voters, term, q, err)
			}
		}
	}
}

// TestReadWaitsForApply reads from a follower that has a committed entry in its log, but has not applied it.
func TestReadWaitsForApply(t *testing.T) {
	var stalled atomic.Value // the id of the node that applies nothing
	stall := func(cfg *Config) {
		cfg.Failpoint = func(p failpoint.Point) error {
			for p.Name == failpoint.BeforeApply && stalled.Load() == cfg.ID {
				time.Sleep(time.Millisecond)
			}
			return nil
		}
	}
	simulate(t, 3, stall, func(t *testing.T, c *testCluster) {
		c.found()
		reader := c.follower()
		stalled.Store(reader.id)
		propose(t, c.leader(), "1")

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if reader.ReadIndex(ctx) == nil {
			t.Error("a read was confirmed before the last write was applied")
		}
		stalled.Store("")
		if err := reader.ReadIndex(t.Context()); err != nil {
			t.Fatal(err)
		}
		if !slices.Contains(reader.tape.records(t), "1") {
			t.Error("a linearizable read misses the last write")
		}
	})
}

// valve delays incoming data in groups. Each call of hold starts a new group, and each call of release
// delivers the oldest group.
type valve struct {
	mu       sync.Mutex
	groups   int           // the number of groups started
	released int           // the number of groups released
	arrived  int           // the number of reads in the newest group
	changed  chan struct{} // closed by the next call of release
}

func newValve() *valve { return &valve{changed: make(chan struct{})} }

func (v *valve) hold() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.groups++
	v.arrived = 0
}

// held returns the number of reads that were delayed since the last call of hold.
func (v *valve) held() int {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.arrived
}

func (v *valve) release() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.released++
	close(v.changed)
	v.changed = make(chan struct{})
}

// pass blocks until the current group of reads is released.
func (v *valve) pass() {
	v.mu.Lock()
	group := v.groups
	v.arrived++
	for v.released < group {
		changed := v.changed
		v.mu.Unlock()
		<-changed
		v.mu.Lock()
	}
	v.mu.Unlock()
}

type valveConn struct {
	net.Conn
	valve *valve
}

func (c valveConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.valve.pass()
	return n, err
}

type valveListener struct {
	net.Listener
	valve *valve
}

func (l valveListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return valveConn{conn, l.valve}, nil
}

// TestOldAnswersConfirmNothing delays all messages to a leader while the other nodes elect a new leader and
// commit a write. The old leader then starts a read, and only afterwards receives the delayed answers.
// These stale answers must not confirm the read.
func TestOldAnswersConfirmNothing(t *testing.T) {
	t.Parallel()
	answers, calls := newValve(), newValve()
	var rounds atomic.Int64 // how often n1 has begun to confirm its leadership
	c := startCluster(t, 3, nil)
	c.leader()
	c.stop("n1")
	old := c.start("n1", func(cfg *Config) {
		cfg.Timeouts.Heartbeat = 10 * time.Second // Keep n1 from stepping down while it hears nothing.
		cfg.Settle = func(context.Context) { rounds.Add(1) }
		cfg.Network.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := (&net.Dialer{}).DialContext(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return valveConn{conn, answers}, nil
		}
		cfg.Network.Listen = func(network, address string) (net.Listener, error) {
			l, err := net.Listen(network, address)
			if err != nil {
				return nil, err
			}
			return valveListener{l, calls}, nil
		}
	})
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	testenv.Eventually(t, "n1 leads", func() bool {
		if _, leads := old.raft.Leadership.Leading(); leads {
			return true
		}
		_ = c.leader().Members.TransferLeadership(ctx, old.id) // Errors are retried, because n1 may not be ready to lead yet.
		return false
	})
	propose(t, old, "old")

	calls.hold()
	answers.hold()
	var next *testNode
	testenv.Eventually(t, "another leader", func() bool {
		for _, id := range []string{"n2", "n3"} {
			if _, leads := c.nodes[id].raft.Leadership.Leading(); leads {
				next = c.nodes[id]
			}
		}
		return next != nil
	})
	propose(t, next, "new")

	answers.hold() // Hold newer answers in a second group, which is released later.
	before := rounds.Load()
	var reading sync.WaitGroup
	for range 20 {
		reading.Go(func() {
			if err := old.ReadIndex(ctx); err != nil {
				t.Error(err)
			} else if !slices.Contains(old.tape.records(t), "new") {
				t.Error("the old leader confirms a read without what was written since")
			}
		})
	}
	// The questions may not reach the network yet, because a connection can still wait for an old answer to its preface.
	testenv.Eventually(t, "the reads have begun", func() bool { return rounds.Load() > before })
	asked := answers.held()
	answers.release()
	testenv.Eventually(t, "the old answers are taken, since newer ones arrive", func() bool { return answers.held() > asked })
	answers.release()
	calls.release()
	reading.Wait()
}
