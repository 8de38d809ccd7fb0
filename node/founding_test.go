package node

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/ports"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/replication/failpoint"
)

// TestFormatWithoutFounder checks the format of a cluster's first write when no running node has been able to poll
// one of the founders.
func TestFormatWithoutFounder(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		outdated bool
		want     uint64
	}{
		"current":  {want: record.FormatVersioned},
		"outdated": {outdated: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			configs := bootstrapWithoutLeader(t, c.outdated)
			survivors := []*Node{openFounder(t, configs[1], Hooks{}), openFounder(t, configs[2], Hooks{})}
			batch := &record.StateBatch{Atomic: true, Puts: []record.StatePut{put("a", "1"), put("b", "2")}}
			write := &proposal{operations: []Operation{batch}, encoded: record.Encode(batch)}
			for _, n := range survivors {
				if format, err := n.formats.choose(timeout(t), write, false); err != nil || format != c.want {
					t.Errorf("%s chooses format %d, %v, want %d", n.cfg.ID, format, err, c.want)
				}
				if _, err := n.State.Batch(timeout(t), *batch, nil); err != nil {
					t.Errorf("%s: %v", n.cfg.ID, err)
				}
			}
		})
	}
}

// bootstrapWithoutLeader lets three founders bootstrap, and stops them before they can elect a leader. If outdated
// is true, the first founder supports only the first record format.
func bootstrapWithoutLeader(t *testing.T, outdated bool) (configs []Config) {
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
		nodes = append(nodes, openFounder(t, cfg, Hooks{Failpoint: refuseRaft, FirstFormat: outdated && i == 0}))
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
