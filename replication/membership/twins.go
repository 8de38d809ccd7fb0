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

// A member is the process that answers a new connection to the member's address. Any other process
// with its id is a twin: a copy of its directory that runs elsewhere, or a process whose address was
// given to its replacement.

// moveDelay is how long the address of a member must be silent before a process at another one may
// take its place. An address that refuses connections is given up at once.
const moveDelay = 5 * time.Second

// errTwin refuses a process whose id belongs to another one.
func errTwin(id string) error {
	return fault.New(fault.AlreadyExists, "another process runs as node %s: this one joins the cluster once the other "+
		"has ended. To run both, give one a NODE_ID of its own and an empty DATA_DIR", id)
}

// errCopy refuses a directory for good. recorded is the address of its member.
func errCopy(id, recorded string) error {
	return fault.New(fault.AlreadyExists, "another process runs as node %s at %s, or did when this data directory was "+
		"refused as its copy. To use the copy all the same, make a new cluster of it (kissvdb restore) with addresses "+
		"of its own, or stop the other process and start this one at that address. Otherwise start it with an empty "+
		"DATA_DIR", id, recorded)
}

// twins remembers the processes that have called in the name of each member. It is safe for
// concurrent use.
type twins struct {
	mu      sync.Mutex
	callers map[string]*callers // by the id of a member
}

// callers are the processes of one member, known by their nonces.
type callers struct {
	latest, previous uint64 // at the member's address

	mover       uint64    // at another address
	silentSince time.Time // the member's address has not answered since, while mover waits

	copyAddress string // of a copy that was refused
	copyHeard   time.Time
}

// with calls f with the callers of a member.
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

// superseded notes a call from a member's address, and reports whether another process has called
// from there since the last call of this one.
func (t *twins) superseded(id string, nonce uint64) (yes bool) {
	t.with(id, func(c *callers) {
		yes = nonce == c.previous
		if !yes && nonce != c.latest {
			c.previous, c.latest = c.latest, nonce
		}
	})
	return yes
}

// answered notes which process answers at a member's address.
func (t *twins) answered(id string, nonce uint64) {
	t.with(id, func(c *callers) {
		c.mover = 0
		if nonce != c.latest {
			c.previous, c.latest = c.latest, nonce
		}
	})
}

// silence returns for how long a member's address has not answered while a process at another one waits.
func (t *twins) silence(id string, mover uint64) (d time.Duration) {
	t.with(id, func(c *callers) {
		if c.mover != mover {
			c.mover, c.silentSince = mover, time.Now()
		}
		d = time.Since(c.silentSince)
	})
	return d
}

// noteCopy notes that a refused copy of a member runs at an address.
func (t *twins) noteCopy(id, address string) {
	t.with(id, func(c *callers) { c.copyAddress, c.copyHeard = address, time.Now() })
}

// copies returns the addresses of the refused copies that run, by member.
func (t *twins) copies() map[string]string {
	t.mu.Lock()
	defer t.mu.Unlock()
	found := map[string]string{}
	for id, c := range t.callers {
		if c.copyAddress != "" && time.Since(c.copyHeard) <= memory {
			found[id] = c.copyAddress
		}
	}
	return found
}

// isTwin reports whether a caller is a twin, or an error if that is not known yet. The member's
// address is asked only if there is a doubt, or if the caller wants to replace the member's data.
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
	ctx, cancel := g.cfg.Port.WithTimeout(ctx, g.cfg.Timeouts.Probe*3/4, peer.CallTrips) // the caller waits longer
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
	case errors.As(err, &starting): // which the caller is not
		return true, nil
	case moved && errors.As(err, &network) && network.Timeout() && g.twins.silence(caller.ID, s.Nonce) < moveDelay:
		return false, fault.New(fault.Timeout, "node %s may still run at %s", member.ID, member.Address)
	}
	return false, nil
}

// yield is called when a peer has found this process to be a twin. recorded is the member's address
// in the configuration of that peer; empty before release 0.4.
func (g *Gossip) yield(recorded string) error {
	g.cfg.Port.DisconnectCallers() // they are to call whoever has the address
	own := g.cfg.Identity.State().Members[g.cfg.ID]
	switch {
	case own == "":
		return nil // it has no data of the member
	case g.cfg.Address == own || g.cfg.Address == recorded:
		return g.cfg.Self.markLost()
	case recorded == "":
		recorded = own
	}
	return g.cfg.Self.markCopy(recorded)
}

// reportCopy tells the voters that this refused copy runs, and returns the refusal.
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

// Copies returns a description of the refused copies that run; empty if there are none.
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
