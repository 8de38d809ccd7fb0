package node

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/replication"
)

// Check is one fact about the node's health. It is good if Err is nil.
type Check struct {
	Name    string
	Err     error
	Warning string // what an operator should look at although the node works
	Detail  string
}

// Live reports whether this process can still work. If not, only a restart helps.
func (n *Node) Live() []Check { return []Check{n.checkStore()} }

// readyWait is how long Ready waits for the leader.
const readyWait = time.Second

// Ready reports whether this node should receive requests. Like a linearizable read, it
// asks the leader: what this node knows about the leader and the commit index may be
// out of date, especially after a start.
func (n *Node) Ready(ctx context.Context) []Check {
	ctx, cancel := context.WithTimeout(ctx, readyWait)
	defer cancel()
	err := n.replica.ReadIndex(ctx)
	if err == nil {
		select {
		case <-n.replica.Recovered(): // closes shortly after the first read index
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	status := n.replica.Status()
	applied := Check{Name: "applied", Detail: fmt.Sprintf("entry %d of %d", status.AppliedIndex, status.CommitIndex)}
	if err != nil {
		applied.Err = fmt.Errorf("this node has not applied what is committed: it is at %s (%w)", applied.Detail, err)
	}
	store := n.checkStore()
	if r := n.rebuilding.Load(); r != nil && store.Err == nil {
		store.Err = fmt.Errorf("the data is being replaced with a copy from the other members: %s", r.Reason)
	}
	return append([]Check{n.checkLeader(status), applied, store}, n.LocalChecks()...)
}

func (n *Node) checkLeader(status replication.Status) Check {
	c := Check{Name: "leader", Detail: status.Leader.ID}
	if status.Leader.ID == "" {
		why := append([]string{"no leader is known"}, n.replica.Refusals()...)
		if status.Waits != "" {
			why = append(why, status.Waits)
		}
		c.Err = errors.New(strings.Join(why, "; "))
	}
	return c
}

func (n *Node) checkStore() Check {
	c := Check{Name: "store", Detail: fmt.Sprintf("offset %d", n.fsm.Offset())}
	if failure := n.failure.Load(); failure != nil {
		c.Err = *failure
	}
	return c
}

// checkMember reports whether this node is a member of the cluster it belongs to.
func (n *Node) checkMember() Check {
	c := Check{Name: "member", Warning: n.replica.Trouble()}
	var removed *fault.Error
	if errors.As(n.replica.Self.Removed(), &removed) {
		c.Err = errors.New(removed.Message)
	} else if contested := n.contested(); contested != nil {
		c.Err = errors.New(contested.Message)
	}
	return c
}

// contested returns an error if this cluster was restored, and the peers in its settings may
// still serve another one. Both would take writes from the same clients, so this one yields.
func (n *Node) contested() *fault.Error {
	replica := n.openReplica.Load()
	if replica == nil {
		return nil
	}
	rivals := replica.Gossip.Contested()
	if rivals == "" {
		return nil
	}
	var restored bool
	n.fsm.View(func(v *fsm.View) { restored = v.Epoch != 0 })
	if !restored {
		return nil
	}
	return fault.New(fault.NoLeader, "this restored node takes no writes: %s", rivals)
}

// admit is called on the leader before each entry. If it returns an error, nothing is written.
func (n *Node) admit(frees bool) error {
	if err := n.contested(); err != nil {
		return err
	}
	return n.refusals.admit(frees)
}
