package peer

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Member is a node's id and its peer address, host:port.
type Member struct{ ID, Address string }

// MaxNodeID is the longest id of a node, in bytes.
const MaxNodeID = 64

// The methods of the peer port.
const (
	MethodForward    = 1 // sends the leader a batch of records
	MethodReadIndex  = 2 // asks the leader for a read index
	MethodTerm       = 3 // asks a voter for its term
	MethodHello      = 5 // exchanges boot numbers, addresses and clocks
	MethodJoin       = 6 // asks to become a member
	MethodAdmin      = 7 // asks the leader to change the membership
	MethodInfo       = 8 // asks a member for its status
	MethodLeaderView = 9 // asks a member whether it sees a leader

	MethodForwardTraced    = 10 // is MethodForward with the ids of spans
	MethodForwardUndecided = 11 // is MethodForward for a batch that may have been written

	// Version 0.3 lacks this one.
	MethodCopy = 12 // reports that a refused copy of a member's directory runs

	// Version 0.4 lacks these.
	MethodHalted   = 13 // reports that the caller has halted
	MethodRebuild  = 14 // asks a member that has halted to replace its data
	MethodQuorum   = 15 // asks a member to confirm that its cluster has a leader with a majority
	MethodCopyInfo = 16 // is MethodInfo for a node that learns the members from the snapshot that it receives
)

var errMalformed = errors.New("replication: malformed message")

// ServeJSON returns the Handler of a method whose messages are rare and small.
func ServeJSON[Req, Resp any](h func(context.Context, string, Req) (Resp, error)) Handler {
	return func(ctx context.Context, from string, b []byte) ([]byte, error) {
		var req Req
		if err := json.Unmarshal(b, &req); err != nil {
			return nil, fmt.Errorf("%w: %w", errMalformed, err)
		}
		resp, err := h(ctx, from, req)
		if err != nil {
			return nil, err
		}
		return json.Marshal(resp)
	}
}

// CallJSON calls a method that is served by ServeJSON.
func CallJSON[Resp any](ctx context.Context, p *Port, to Member, method byte, req any) (Resp, error) {
	return callJSON[Resp](req, func(b []byte) ([]byte, error) {
		return p.Call(ctx, to.Address, to.ID, Control, method, b)
	})
}

// CallJSONOnce is like CallJSON over a connection of its own, so it reaches the process that has the
// address now.
func CallJSONOnce[Resp any](ctx context.Context, p *Port, to Member, method byte, req any) (Resp, error) {
	return callJSON[Resp](req, func(b []byte) ([]byte, error) {
		conn, _, err := p.dialPeer(ctx, kindRPC, to.Address, to.ID)
		if err != nil {
			return nil, err
		}
		c := newClientConn(conn, p.cfg.stall)
		defer c.fail(errClosed)
		if !p.spawn(func() { _ = c.run() }) { // the call gets its error
			return nil, errClosed
		}
		return c.call(ctx, method, b)
	})
}

func callJSON[Resp any](req any, call func([]byte) ([]byte, error)) (resp Resp, err error) {
	b, err := json.Marshal(req)
	if err != nil {
		return resp, err
	}
	reply, err := call(b)
	if err != nil {
		return resp, err
	}
	if err := json.Unmarshal(reply, &resp); err != nil {
		return resp, fmt.Errorf("%w: %w", errMalformed, err)
	}
	return resp, nil
}

// FoundingHash returns Preface.Founding for a list of founders in any order; zero without a
// list. It identifies fellow founders until the cluster has an id.
func FoundingHash(founders []Member) [8]byte {
	lines := make([]string, len(founders))
	for i, m := range founders {
		lines[i] = m.ID + "=" + m.Address
	}
	slices.Sort(lines)
	return ShortHash(strings.Join(lines, "\n"))
}

// ShortHash returns 8 bytes of a hash; zero for an empty text.
func ShortHash(text string) (h [8]byte) {
	if text != "" {
		sum := sha256.Sum256([]byte(text))
		copy(h[:], sum[:])
	}
	return h
}
