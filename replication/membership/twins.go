package membership

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/replication/identity"
	"github.com/kissvdb/kissvdb/replication/peer"
)

// Several processes may claim the same node id. The real member is the process that answers a new
// connection to the member's address. Any other process with that id is called a twin. A twin either runs
// elsewhere on a copy of the member's data directory, or is an old process whose address was given to its
// replacement.

// moveDelay is how long a member's address must be unresponsive before a process at a different address may
// take the member's place. There is no delay if the old address refuses connections.
const moveDelay = 5 * time.Second

// errTwin returns the error for a process whose node id is in use by another process.
func errTwin(id string) error {
	return fault.New(fault.AlreadyExists, "another process runs as node %s: this one joins the cluster once the other "+
		"has ended. To run both, give one a NODE_ID of its own and an empty DATA_DIR", id)
}

// errCopy returns the error for a data directory that is permanently refused as a copy. recorded is the
// address of the real member.
func errCopy(id, recorded string) error {
	return fault.New(fault.AlreadyExists, "another process runs as node %s at %s, or did when this data directory was "+
		"refused as its copy. To use the copy anyway, make a new cluster of it (kissvdb restore) with addresses "+
		"of its own, or stop the other process and start this one at that address. Otherwise start it with an empty "+
		"DATA_DIR", id, recorded)
}

// twins remembers the processes that have called this node with each member's id. It is safe for concurrent use.
type twins struct {
	mu      sync.Mutex
	callers map[string]*callers // keyed by member id
}

// callers tracks the processes that have claimed one member's id. Each process is identified by the random
// nonce that it chose at startup.
type callers struct {
	// latest and previous are the nonces of the last two processes that were seen at the member's address.
	latest, previous uint64

	// mover is the nonce of a process at a different address that is waiting to take the member's place, or
	// 0.
	mover uint64
	// silentSince is when the member's address first failed to answer while mover was waiting.
	silentSince time.Time

	// copyAddress is the address of a process that was refused because it runs on a copy of the member's data
	// directory. copyHeard is when that process was last reported.
	copyAddress string
	copyHeard   time.Time
}

// with calls f with t.callers[id], which it creates if necessary. It holds t.mu during the call.
func (t *twins) with(id string, f func(*callers)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.callers == nil {
		t.callers = map[string]*callers{}
	}
	if t.callers[id] == nil {
		t.callers[id] = &callers{}
	}
	f(t.callers[id])
}

// superseded records that the process with the given nonce has called from the address of member id. It
// reports whether a newer process has been seen at that address since this process first called.
func (t *twins) superseded(id string, nonce uint64) (yes bool) {
	t.with(id, func(c *callers) {
		yes = nonce == c.previous
		if !yes && nonce != c.latest {
			c.previous, c.latest = c.latest, nonce
		}
	})
	return yes
}

// answered records that the process with the given nonce answers at the address of member id.
func (t *twins) answered(id string, nonce uint64) {
	t.with(id, func(c *callers) {
		c.mover = 0
		if nonce != c.latest {
			c.previous, c.latest = c.latest, nonce
		}
	})
}

// silence returns how long the address of member id has been unresponsive. mover is the nonce of a process that
// wants to take the member's place from a different address. The time starts again from zero when mover changes.
func (t *twins) silence(id string, mover uint64) (d time.Duration) {
	t.with(id, func(c *callers) {
		if c.mover != mover {
			c.mover, c.silentSince = mover, time.Now()
		}
		d = time.Since(c.silentSince)
	})
	return d
}

// noteCopy records that the process at address was refused because it runs on a copy of the data directory of
// member id.
func (t *twins) noteCopy(id, address string) {
	t.with(id, func(c *callers) { c.copyAddress, c.copyHeard = address, time.Now() })
}

// copies returns, by member id, the address of each recently reported process that was refused because it runs on a
// copy of that member's data directory.
func (t *twins) copies() map[string]string {
	t.mu.Lock()
	defer t.mu.Unlock()
	found := map[string]string{}
	for id, c := range t.callers {
		if c.copyAddress != "" && time.Since(c.copyHeard) <= sightingTTL {
			found[id] = c.copyAddress
		}
	}
	return found
}

// isTwin reports whether caller uses the id of a member that is running as a different process. It returns
// an error if that cannot be decided yet. The member's address is probed only if the caller's nonce is
// unexpected, or if replaces is true, which means that the caller wants to replace the member's data.
func (g *Gossip) isTwin(ctx context.Context, caller peer.Member, s identity.Start, replaces bool) (bool, error) {
	server, ok := g.cfg.Roster.Lookup(caller.ID)
	if !ok || caller.ID == g.cfg.ID {
		return false, nil
	}
	member := g.cfg.Roster.Member(server)
	moved := member.Address != caller.Address
	doubt := s.Nonce != g.cfg.Identity.State().Peers[caller.ID].Nonce
	if !moved {
		doubt = g.twins.superseded(caller.ID, s.Nonce)
	}
	if !doubt && !replaces {
		return false, nil
	}
	// Use a shorter timeout than the caller does, so that the caller still gets the answer.
	ctx, cancel := g.cfg.Port.WithTimeout(ctx, g.cfg.Timeouts.Probe*3/4, peer.CallTrips)
	defer cancel()
	probe := g.hello()
	probe.Probe = true
	reply, err := peer.CallJSONOnce[helloReply](ctx, g.cfg.Port, member, peer.MethodHello, probe)
	var starting *fault.Error
	var network net.Error
	switch {
	case err == nil:
		g.twins.answered(caller.ID, reply.Start.Nonce)
		return reply.Start.Nonce != s.Nonce, nil
	case errors.As(err, &starting): // An error reply comes from a process that is still starting, not the caller.
		return true, nil
	case moved && errors.As(err, &network) && network.Timeout() && g.twins.silence(caller.ID, s.Nonce) < moveDelay:
		return false, fault.New(fault.Timeout, "node %s may still run at %s", member.ID, member.Address)
	}
	return false, nil
}

// yield gives up this process's claim to its node id after a peer has found that another process is the
// real member. recorded is the member's address in that peer's configuration. Releases before 0.4 leave it
// empty.
func (g *Gossip) yield(recorded string) error {
	g.cfg.Port.DisconnectCallers() // Make the peers reconnect to whichever process has the address now.
	own := g.cfg.Identity.State().Members[g.cfg.ID]
	switch {
	case own == "":
		return nil // This process has none of the member's data, so there is nothing to mark.
	case g.cfg.Address == own || g.cfg.Address == recorded:
		return g.cfg.Self.markLost()
	case recorded == "":
		recorded = own
	}
	return g.cfg.Self.markCopy(recorded)
}

// reportCopy tells the voters that this process was refused because it runs on a copy of a member's data directory,
// so that the voters can warn the operator. It always returns the error that explains the refusal.
func (g *Gossip) reportCopy() error {
	helloAll(g.cfg.Roster.OtherVoters(), func(v peer.Member) (helloReply, error) {
		ctx, cancel := g.cfg.Port.WithTimeout(g.cfg.Tasks, g.cfg.Timeouts.Probe, peer.CallTrips)
		defer cancel()
		return peer.CallJSON[helloReply](ctx, g.cfg.Port, v, peer.MethodCopy, g.cfg.Address)
	})
	return shortError(errCopy(g.cfg.ID, g.cfg.Identity.State().CopyOf))
}

// ServeCopy serves peer.MethodCopy, which only members may call.
func (g *Gossip) ServeCopy(_ context.Context, from, address string) (struct{}, error) {
	g.twins.noteCopy(from, address)
	return struct{}{}, nil
}

// Copies returns a warning about the processes that were refused because they run on a copy of a member's data
// directory, or "" if there are none.
func (g *Gossip) Copies() string {
	copies := g.twins.copies()
	if len(copies) == 0 {
		return ""
	}
	var all []string
	for _, id := range slices.Sorted(maps.Keys(copies)) {
		all = append(all, fmt.Sprintf("a copy of the data directory of %s runs at %s", id, copies[id]))
	}
	return strings.Join(all, ", ") + ", and is refused: stop that process"
}
