package replication

import (
	"context"
	"encoding/json"
	"fmt"
	"net"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/replication/peer"
	"github.com/kissvdb/kissvdb/replication/session"
)

// The methods of the peer port.
const (
	methodForward    = 1 // sends the leader a batch of records
	methodReadIndex  = 2 // asks the leader for a read index
	methodTerm       = 3 // asks a voter for its term
	methodHello      = 5 // exchanges boot numbers, addresses and clocks
	methodJoin       = 6 // asks to become a member
	methodAdmin      = 7 // asks the leader to change the membership
	methodInfo       = 8 // asks a member for its status
	methodLeaderView = 9 // asks a member whether it sees a leader

	// Version 0.1 does not know these.
	methodForwardTraced    = 10 // is methodForward with the ids of spans
	methodForwardUndecided = 11 // is methodForward for a batch that may have been written
)

// maxNodeID is the longest id of a node, in bytes.
const maxNodeID = 64

// self returns the preface that this node begins connections with.
func (r *Replica) self() peer.Preface {
	return peer.Preface{
		Cluster:  r.identity.cluster(),
		Founding: foundingHash(r.cfg.Cluster.Peers),
		Machine:  shortHash(r.cfg.MachineVersion),
		Boot:     r.identity.start().Boot,
		Node:     r.cfg.ID,
	}
}

// admit decides whether to speak with a node whose cluster id does not contradict
// ours. Raft's messages are accepted from members only, and from fellow founders
// only while one side does not know the cluster's id yet. Calls are accepted from
// every node, because new ones must be able to join; each method checks the caller.
func (r *Replica) admit(p peer.Preface) peer.Status {
	if len(p.Node) > maxNodeID {
		return peer.StatusUnknownMember
	}
	if p.Kind != peer.KindRaft {
		return peer.StatusOK
	}
	self := r.self()
	if !p.Cluster.Known() || !self.Cluster.Known() {
		if self.Founding == ([8]byte{}) || p.Founding != self.Founding {
			return peer.StatusWrongCluster
		}
	}
	select {
	case <-r.started:
		// Only a node that has a leader is sure to know all members.
		if _, led := r.leader(); led && !r.isMember(p.Node) {
			return peer.StatusUnknownMember
		}
		return peer.StatusOK
	default:
		return peer.StatusStarting
	}
}

// openPort listens on the peer port.
func (r *Replica) openPort() (err error) {
	cfg := peer.Config{
		Bind: r.cfg.Network.Bind, Address: advertised(r.cfg.Network.Address),
		Self: r.self, Admit: r.admit, NodeAt: r.nodeAt,
		Dial: r.cfg.Network.Dial, Listen: r.cfg.Network.Listen, ConnectionEnded: r.connectionEnded,
		Logger: r.log, MaxConns: r.cfg.Network.MaxConns, Credentials: r.cfg.Network.Credentials,
	}
	r.peers, err = peer.Open(cfg)
	if err != nil && r.cfg.Alone() {
		// A single node needs its peer port only for nodes that join.
		r.log.Warn("no node can join: the peer port cannot be opened", "error", err)
		cfg.Listen = func(string, string) (net.Listener, error) { return closedListener{}, nil }
		r.peers, err = peer.Open(cfg)
	}
	if err != nil {
		return err
	}
	r.cfg.Network.Address = r.peers.Address()
	members := func(h peer.Handler) peer.Handler { return r.membersOnly(h) }
	r.peers.Handle(methodForward, members(r.serveForward))
	r.peers.Handle(methodForwardTraced, members(r.serveForwardTraced))
	r.peers.Handle(methodForwardUndecided, members(r.serveForwardUndecided))
	r.peers.Handle(methodReadIndex, members(r.serveReadIndex))
	r.peers.Handle(methodTerm, members(r.serveTerm))
	r.peers.Handle(methodAdmin, members(serveJSON(r.serveAdmin)))
	r.peers.Handle(methodInfo, members(serveJSON(r.serveInfo)))
	r.peers.Handle(methodLeaderView, members(serveJSON(r.serveLeaderView)))
	r.peers.Handle(methodHello, r.ready(serveJSON(r.serveHello)))
	r.peers.Handle(methodJoin, r.ready(serveJSON(r.serveJoin)))
	r.peers.Serve()
	return nil
}

// advertised returns the address to tell others; empty = the one that is bound.
func advertised(addr string) string {
	if _, port, err := net.SplitHostPort(addr); err == nil && port == "0" {
		return ""
	}
	return addr
}

// nodeAt returns the id of the member at an address, because raft dials addresses.
func (r *Replica) nodeAt(addr string) string {
	select {
	case <-r.started:
	default:
		return ""
	}
	for _, s := range r.servers() {
		if r.addresses.of(s) == addr {
			return string(s.ID)
		}
	}
	return ""
}

// membersOnly refuses calls from nodes that are not members.
func (r *Replica) membersOnly(h peer.Handler) peer.Handler {
	return r.ready(func(ctx context.Context, from string, req []byte) ([]byte, error) {
		if !r.isMember(from) {
			return nil, errNotMember
		}
		return h(ctx, from, req)
	})
}

// ready refuses calls that arrive before raft is started.
func (r *Replica) ready(h peer.Handler) peer.Handler {
	return func(ctx context.Context, from string, req []byte) ([]byte, error) {
		select {
		case <-r.started:
			return h(ctx, from, req)
		default:
			return nil, fault.New(fault.NoLeader, "this node is starting")
		}
	}
}

// serveJSON and callJSON are the two ends of a rare, small call.
func serveJSON[Req, Resp any](h func(context.Context, string, Req) (Resp, error)) peer.Handler {
	return func(ctx context.Context, from string, b []byte) ([]byte, error) {
		var req Req
		if err := json.Unmarshal(b, &req); err != nil {
			return nil, fmt.Errorf("%w: %w", session.ErrMalformed, err)
		}
		resp, err := h(ctx, from, req)
		if err != nil {
			return nil, err
		}
		return json.Marshal(resp)
	}
}

func callJSON[Resp any](ctx context.Context, p *peer.Port, to Member, method byte, req any) (resp Resp, err error) {
	b, err := json.Marshal(req)
	if err != nil {
		return resp, err
	}
	reply, err := p.Call(ctx, to.Address, to.ID, peer.Control, method, b)
	if err != nil {
		return resp, err
	}
	if err := json.Unmarshal(reply, &resp); err != nil {
		return resp, fmt.Errorf("%w: %w", session.ErrMalformed, err)
	}
	return resp, nil
}

// closedListener accepts no connections.
type closedListener struct{}

// Accept implements net.Listener.
func (closedListener) Accept() (net.Conn, error) { return nil, net.ErrClosed }

// Close implements net.Listener.
func (closedListener) Close() error { return nil }

// Addr implements net.Listener.
func (closedListener) Addr() net.Addr { return &net.TCPAddr{} }
