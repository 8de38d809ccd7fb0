package node

import (
	"context"

	"github.com/kissvdb/kissvdb/fsm/event"
)

// Events returns the ordered log of all changes that this node has applied.
func (n *Node) Events() *event.Log { return n.fsm.Events() }

// LeaderHead returns an offset that is at least as high as every offset that the cluster returned before
// the call. The error is fault.NoLeader if no leader confirms the offset.
func (n *Node) LeaderHead(ctx context.Context) (uint64, error) {
	if err := n.replica.ReadIndex(ctx); err != nil {
		return 0, n.readFault(err)
	}
	return n.fsm.Offset(), nil
}
