package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/fsm/idempotency"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/ports"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/replication/failpoint"
)

// TestFormatWithoutFounder checks the formats of a cluster's first writes when no running node has been able to poll
// one of the founders. The writes arrive before the first election.
func TestFormatWithoutFounder(t *testing.T) {
	t.Parallel()
	n := foundWithoutFounder(t, record.Format)
	single := put("a", "1")
	group := proposalOf(&single)
	group.operations = slices.Repeat(group.operations, idempotency.MinGroup)
	var writes sync.WaitGroup
	for name, c := range map[string]struct {
		write   *proposal
		guarded bool
		want    uint64
	}{
		"an atomic batch":    {proposalOf(atomicBatch()), false, record.FormatVersioned},
		"a write with rules": {proposalOf(&single), true, record.FormatVersioned},
		"a group of puts":    {group, false, record.FormatGroups},
	} {
		writes.Go(func() {
			if format, err := n.formats.choose(timeout(t), c.write, c.guarded); err != nil || format != c.want {
				t.Errorf("%s gets format %d, %v, want %d", name, format, err, c.want)
			}
		})
	}
	writes.Wait()
}

// TestFormatWithoutOutdatedFounder checks that an outdated founder that is down counts as having the floor, and no
// newer format.
func TestFormatWithoutOutdatedFounder(t *testing.T) {
	t.Parallel()
	for _, format := range []uint64{record.FormatFloor - 1, record.FormatFloor} {
		n := foundWithoutFounder(t, format)
		if _, err := n.State.Batch(timeout(t), *atomicBatch(), nil); err != nil {
			t.Fatal(err)
		}
		if used := n.formats.used(); used != record.FormatFloor {
			t.Errorf("with a founder of format %d, the log has format %d", format, used)
		}
	}
}

func atomicBatch() *record.StateBatch {
	return &record.StateBatch{Atomic: true, Puts: []record.StatePut{put("a", "1"), put("b", "2")}}
}

func proposalOf(op Operation) *proposal {
	return &proposal{operations: []Operation{op}, encoded: record.Encode(op)}
}

// foundWithoutFounder restarts all but the first node of bootstrapWithoutLeader, and returns one of them.
func foundWithoutFounder(t *testing.T, format uint64) *Node {
	configs := bootstrapWithoutLeader(t, format)
	openFounder(t, configs[1], Hooks{})
	return openFounder(t, configs[2], Hooks{})
}

// bootstrapWithoutLeader lets three founders bootstrap, and stops them before they can elect a leader. The first
// founder reports the given record format.
func bootstrapWithoutLeader(t *testing.T, format uint64) (configs []Config) {
	var peers []Peer
	for i, address := range ports.Addresses(t, 3) {
		peers = append(peers, Peer{ID: fmt.Sprint("n", i), Address: address})
	}
	refuseRaft := func(p failpoint.Point) error {
		if p.Name == failpoint.BeforeReceive {
			return errors.New("the test allows no election")
		}
		return nil
	}
	var nodes []*Node
	for i, p := range peers {
		cfg := Config{
			ID: p.ID, URL: "http://" + p.ID, Version: "test", Dir: t.TempDir(), PeerAddress: p.Address, Peers: peers,
			Events: event.Config{SegmentBytes: 1 << 20, Retention: 4, Ring: 64, BufferSize: 64},
		}
		configs = append(configs, cfg)
		hooks := Hooks{Failpoint: refuseRaft}
		if i == 0 {
			hooks.Format = format
		}
		nodes = append(nodes, openFounder(t, cfg, hooks))
	}
	for _, n := range nodes {
		testenv.Eventually(t, "the bootstrap", func() bool { return len(n.replica.MemberIDs()) == len(peers) })
	}
	for _, n := range nodes {
		if err := n.Close(timeout(t)); err != nil {
			t.Fatal(err)
		}
	}
	return configs
}

func openFounder(t *testing.T, cfg Config, hooks Hooks) *Node {
	n, err := OpenWithHooks(cfg, hooks)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.Close(context.Background()) })
	return n
}
