package consensus

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/replication/peer"
)

// Raft doubles its pause after each failed call to a member, to more than ten seconds, and only a success resets it.
// A majority that needs the member would wait that long. So a call to a member that is down waits here instead of
// failing. If a member keeps refusing entries for lack of room, or its snapshots keep failing, the transport pauses for
// refusalPause itself, and gives raft a success that commits nothing:
//
//   - Refused entries are followed by a message without entries.
//   - A refused snapshot is reported as installed. All of its entries are committed already, so it does not matter
//     that raft counts the member among those that have them. The member rejects the next entries, upon which raft
//     sends the newest snapshot.

const (
	quickRetries = 8 // the number of refusals that are left to raft's backoff, which has then reached about a second
	refusalPause = 4 * time.Second
)

// refused records that the member has refused entries or a snapshot, and reports whether to reset raft's backoff.
// Every other refusal remains an error, because raft looks for newer entries only after an error.
func (f *followers) refused(id raft.ServerID, term uint64) (reset bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	m := f.of(id, term)
	m.refusals++
	m.pause = m.refusals > quickRetries && m.refusals%2 == 0
	return m.pause
}

// takePause reports whether raft's backoff was reset since the previous call.
func (f *followers) takePause(id raft.ServerID, term uint64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	m := f.of(id, term)
	pause := m.pause
	m.pause = false
	return pause
}

// waitReachable returns immediately unless the last message to the peer with the given id has failed. In that case
// it waits until the peer answers a handshake, or until the given term has ended. target is the peer's configured
// address. waitReachable alternates between that address and the address at which the peer was last reached.
func (t *transport) waitReachable(id raft.ServerID, target raft.ServerAddress, term uint64) error {
	for try := 0; t.followers.isUnreachable(id, term) && t.term() == term; try++ {
		address := string(target)
		if try%2 == 0 {
			address = t.addresses.of(raft.Server{ID: id, Address: target})
		}
		ctx, cancel := t.port.WithTimeout(t.ctx, 2*peer.DialTimeout, peer.CallTrips)
		err := t.port.WaitReachable(ctx, address, string(id))
		cancel()
		if err == nil {
			t.addresses.seen.Store(id, raft.ServerAddress(address))
			return nil
		}
		if t.ctx.Err() != nil {
			return raft.ErrTransportShutdown
		}
	}
	return nil
}

// pastDeadConnections repeats a failed call that is safe to repeat, until it has used a new connection. The pooled
// connections to a member are all dead after that member has restarted. A call that has timed out is not repeated.
func pastDeadConnections(call func() error) (err error) {
	for range maxPool + 1 {
		if err = call(); err == nil || errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, context.DeadlineExceeded) {
			break
		}
	}
	return err
}
