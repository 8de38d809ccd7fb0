package node

import (
	"context"

	"github.com/kissvdb/kissvdb/fsm"
)

// Config returns the settings of n.
func (n *Node) Config() Config { return n.cfg }

// Store returns the state machine of n.
func (n *Node) Store() *fsm.FSM { return n.fsm }

// TakeSnapshot takes a snapshot even if none is due.
func (n *Node) TakeSnapshot(ctx context.Context) error { return n.replica.Snapshots.Take(ctx) }
