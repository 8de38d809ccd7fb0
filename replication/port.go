package replication

import (
	"context"
	"net"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/replication/peer"
)

// openPort binds the peer port.
func (r *Replica) openPort() (err error) {
	network := r.cfg.Network
	cfg := peer.Config{
		Bind: network.Bind, Address: advertised(network.Address), MaxConns: network.MaxConns,
		Credentials: network.Credentials, Dial: network.Dial, Listen: network.Listen, Logger: r.cfg.Logger,
		Self: r.preface, Admit: r.admit, NodeAt: r.nodeAt, Hidden: r.Self.IsCopy,
		Met:             func(p peer.Preface) { r.Gossip.Met(p) },
		ConnectionEnded: func(node string) { r.monitor.ConnectionEnded(node) },
	}
	r.port, err = peer.Open(cfg)
	if err != nil && r.cfg.Alone() {
		// A single node needs its peer port only to let other nodes join, so it can run without the port.
		r.cfg.Logger.Warn("no node can join: the peer port cannot be opened", "error", err)
		cfg.Listen = func(string, string) (net.Listener, error) { return closedListener{}, nil }
		r.port, err = peer.Open(cfg)
	}
	return err
}

// serve registers the RPC handlers on the peer port and starts accepting connections.
func (r *Replica) serve() {
	for method, handler := range map[byte]peer.Handler{
		peer.MethodForward:          r.membersOnly(r.writer.ServeForward),
		peer.MethodForwardTraced:    r.membersOnly(r.writer.ServeForwardTraced),
		peer.MethodForwardUndecided: r.membersOnly(r.writer.ServeForwardUndecided),
		peer.MethodReadIndex:        r.membersOnly(r.index.ServeIndex),
		peer.MethodTerm:             r.membersOnly(r.serveTerm),
		peer.MethodAdmin:            r.membersOnly(peer.ServeJSON(r.Members.ServeAdmin)),
		peer.MethodInfo:             r.membersOnly(peer.ServeJSON(r.Members.ServeInfo)),
		peer.MethodLeaderView:       r.membersOnly(peer.ServeJSON(r.monitor.ServeView)),
		peer.MethodLinks:            r.membersOnly(peer.ServeJSON(r.handover.ServeLinks)),
		peer.MethodAwaited:          r.membersOnly(peer.ServeJSON(r.serveAwaited)),
		peer.MethodCopy:             r.membersOnly(peer.ServeJSON(r.Gossip.ServeCopy)),
		peer.MethodHalted:           r.membersOnly(peer.ServeJSON(r.Halter.serveHalted)),
		peer.MethodRebuild:          r.membersOnly(peer.ServeJSON(r.Halter.serveRebuild)),
		peer.MethodQuorum:           peer.ServeJSON(r.Halter.serveQuorum),
		peer.MethodCopyInfo:         peer.ServeJSON(r.Members.ServeCopyInfo),
		peer.MethodHello:            peer.ServeJSON(r.Gossip.ServeHello),
		peer.MethodJoin:             peer.ServeJSON(r.Members.ServeJoin),
	} {
		r.port.Handle(method, func(ctx context.Context, from string, req []byte) ([]byte, error) {
			// The leader checks with a hello that a request for a demotion comes from the real member.
			if !r.raft.Started() || r.Stranded() != nil && method != peer.MethodHello {
				return nil, fault.New(fault.NoLeader, "this node is starting")
			}
			if err := r.Halter.Err(); err != nil && method != peer.MethodInfo && method != peer.MethodRebuild {
				return nil, err
			}
			return handler(ctx, from, req)
		})
	}
	r.port.Serve()
}

// serveTerm serves peer.MethodTerm, which followers also use to ping their leader.
func (r *Replica) serveTerm(ctx context.Context, from string, req []byte) ([]byte, error) {
	r.handover.Pinged(from)
	return r.index.ServeTerm(ctx, from, req)
}

// membersOnly wraps h so that it refuses calls from nodes that are not members. A halted node does not
// learn of new members, so it accepts every caller that has passed the handshake.
func (r *Replica) membersOnly(h peer.Handler) peer.Handler {
	return func(ctx context.Context, from string, req []byte) ([]byte, error) {
		if !r.raft.Roster.IsMember(from) && r.Halter.Err() == nil {
			return nil, fault.New(fault.Unauthorized, "not a member of this cluster")
		}
		return h(ctx, from, req)
	}
}

// preface returns how this node introduces itself in a handshake.
func (r *Replica) preface() peer.Preface {
	return peer.Preface{
		Cluster:  r.identity.Cluster(),
		Founding: peer.FoundingHash(r.cfg.Cluster.Peers),
		Machine:  peer.ShortHash(r.cfg.MachineVersion),
		Boot:     r.identity.Start().Boot,
		Node:     r.cfg.ID,
	}
}

// admit decides whether to accept a connection with the node that p describes. The port has already refused
// nodes of other clusters.
//
// Raft connections are accepted only from members. While either side does not know its cluster id yet, both
// must have the same list of founders. RPC connections are accepted from every node, because new nodes must
// be able to join; each method checks its caller.
func (r *Replica) admit(p peer.Preface) peer.Status {
	if len(p.Node) > peer.MaxNodeID {
		return peer.StatusUnknownMember
	}
	if p.Kind != peer.KindRaft {
		return peer.StatusOK
	}
	self := r.preface()
	if !p.Cluster.Known() || !self.Cluster.Known() {
		if self.Founding == ([8]byte{}) || p.Founding != self.Founding {
			return peer.StatusWrongCluster
		}
	}
	if r.Halter.Err() != nil {
		return peer.StatusHalted
	}
	if !r.raft.Started() || r.Stranded() != nil {
		return peer.StatusStarting
	}
	if r.Gossip.AwaitsAdmission(p) {
		return peer.StatusStarting
	}
	// Refuse a node that is missing from the local configuration only while a leader is known, because without a
	// leader that configuration may be stale. The leader itself is always accepted, since the configuration that
	// lists the leader may not have reached this node yet.
	if leader, led := r.raft.Leadership.Leader(); led && leader.ID != p.Node && !r.raft.Roster.IsMember(p.Node) {
		return peer.StatusUnknownMember
	}
	return peer.StatusOK
}

// nodeAt returns the id of the member at addr, or "" if there is none. Raft dials by address alone, but the
// handshake checks the id.
func (r *Replica) nodeAt(addr string) string {
	if !r.raft.Started() {
		return ""
	}
	for _, s := range r.raft.Roster.Servers() {
		if m := r.raft.Roster.Member(s); m.Address == addr {
			return m.ID
		}
	}
	return ""
}

// advertised returns the address to advertise to other nodes, which is normally addr. If addr has port 0, the
// operating system chooses the port. The result is then "", which makes the peer port advertise its listener's
// address.
func advertised(addr string) string {
	if _, port, err := net.SplitHostPort(addr); err == nil && port == "0" {
		return ""
	}
	return addr
}

// closedListener accepts no connections.
type closedListener struct{}

// Accept implements net.Listener.
func (closedListener) Accept() (net.Conn, error) { return nil, net.ErrClosed }

// Close implements net.Listener.
func (closedListener) Close() error { return nil }

// Addr implements net.Listener.
func (closedListener) Addr() net.Addr { return &net.TCPAddr{} }
