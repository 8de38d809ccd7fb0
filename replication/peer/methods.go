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

	MethodForwardTraced    = 10 // like MethodForward, but includes the ids of trace spans
	MethodForwardUndecided = 11 // like MethodForward, for a retried batch that may already be in the log

	MethodCopy     = 12 // reports that the caller was refused for running on a copy of a member's data directory
	MethodHalted   = 13 // reports that the caller has halted
	MethodRebuild  = 14 // asks a member that has halted or is stuck to replace its data
	MethodQuorum   = 15 // asks a member to confirm that its cluster has a leader with a majority
	MethodCopyInfo = 16 // like MethodInfo, for a node that is still receiving its first snapshot
	MethodLinks    = 17 // asks a member which other members it cannot reach
	MethodAwaited  = 18 // asks a member which of some results it waits for
)

var errMalformed = errors.New("replication: malformed message")

// ServeJSON adapts h to a Handler whose request and reply are JSON. It is meant for methods whose messages
// are rare and small.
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

// CallJSONOnce is like CallJSON, but dials a new connection, so that it reaches whichever process listens
// at the address now.
func CallJSONOnce[Resp any](ctx context.Context, p *Port, to Member, method byte, req any) (Resp, error) {
	return callJSON[Resp](req, func(b []byte) ([]byte, error) {
		conn, _, err := p.dialPeer(ctx, kindRPC, to.Address, to.ID)
		if err != nil {
			return nil, err
		}
		c := newClientConn(conn, p.cfg.stall)
		defer c.fail(errClosed)
		if !p.spawn(func() { _ = c.run() }) { // c.call below returns any error of the connection.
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

// FoundingHash returns the hash of founders for Preface.Founding, regardless of their order, or zero if the
// list is empty. Founders recognize each other by this hash until the cluster has an id.
func FoundingHash(founders []Member) [8]byte {
	lines := make([]string, len(founders))
	for i, m := range founders {
		lines[i] = m.ID + "=" + m.Address
	}
	slices.Sort(lines)
	return ShortHash(strings.Join(lines, "\n"))
}

// ShortHash returns the first 8 bytes of the SHA-256 hash of text, or zero if text is empty.
func ShortHash(text string) (h [8]byte) {
	if text != "" {
		sum := sha256.Sum256([]byte(text))
		copy(h[:], sum[:])
	}
	return h
}
