package consensus

import (
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/replication/peer"
	"github.com/kissvdb/kissvdb/replication/storage"
)

// Raft sends a lagging member a fixed number of entries at a time, whatever their size. If the entries are small,
// such a message leaves a high-latency link mostly idle. If the entries are large, the message takes too long on a
// low-bandwidth link. The transport therefore keeps a send window in bytes for each member, and adds entries to a
// message or splits it to fit.

const (
	// ReadEntries is how many entries raft reads into memory at a time for one member.
	ReadEntries = 128

	// maxMessageBytes and maxMessageEntries limit one AppendEntries message. The receiver stores the
	// message with a single write, and handles no other message in the meantime.
	maxMessageBytes   = 16 << 20
	maxMessageEntries = 4096

	// The send window is sized so that a message takes messageTime plus messageTrips round trips. The link
	// is then rarely idle, and little must be resent if the connection breaks.
	messageTime  = time.Second
	messageTrips = 8
)

// sendAll sends args.Entries to the member with the given id, in as many messages as its send window
// requires. On success, args.Entries holds exactly the entries that the member has stored.
func (t *transport) sendAll(
	id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	window := t.followers.beginSending(id, args.Term)
	t.extend(args, window.Bytes())
	rest := *args
	stored := 0
	for {
		var answer raft.AppendEntriesResponse
		sent, err := t.sendWindow(id, target, rest, &answer, window)
		if err != nil || !answer.Success {
			if stored > 0 {
				// Report success for the entries that the member has stored. If the failure persists, raft will see
				// it when it sends the remaining entries.
				break
			}
			*resp = answer
			return err
		}
		*resp = answer
		stored += sent
		if stored == len(args.Entries) || t.term() != args.Term {
			break
		}
		last := args.Entries[stored-1]
		rest.PrevLogEntry, rest.PrevLogTerm, rest.Entries = last.Index, last.Term, args.Entries[stored:]
	}
	args.Entries = args.Entries[:stored]
	return nil
}

// sendWindow sends as many of message.Entries as fit into window, and returns how many it sent.
func (t *transport) sendWindow(
	id raft.ServerID, target raft.ServerAddress,
	message raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse, window *peer.Window,
) (sent int, err error) {
	sent, bytes := fitting(message.Entries, window.Bytes())
	message.Entries = message.Entries[:sent]
	began := time.Now()
	if err := t.sendEntries(id, target, &message, resp); err != nil {
		window.Reset()
		return 0, err
	}
	window.Adapt(bytes, time.Since(began), messageTime+messageTrips*t.port.RoundTrip(string(id)), maxMessageBytes)
	return sent, nil
}

// fitting returns the length and byte size of the longest prefix of entries that fits into limit bytes. The
// first entry is always included.
func fitting(entries []*raft.Log, limit int) (n, bytes int) {
	for _, e := range entries {
		if n > 0 && bytes+len(e.Data) > limit {
			break
		}
		n++
		bytes += len(e.Data)
	}
	return n, bytes
}

// extend appends further log entries to args if raft has cut the message off at ReadEntries, as long as the
// total size stays within limit bytes.
func (t *transport) extend(args *raft.AppendEntriesRequest, limit int) {
	n, bytes := fitting(args.Entries, limit)
	if n < ReadEntries {
		return
	}
	entries := args.Entries
	for next := entries[n-1].Index + 1; len(entries) < maxMessageEntries; next++ {
		e := t.read(next)
		if e == nil || storage.IsPlaceholder(e) || bytes+len(e.Data) > limit {
			break
		}
		entries = append(entries, e)
		bytes += len(e.Data)
	}
	// If the term is unchanged, no other leader can have overwritten the entries that were just read.
	if t.term() == args.Term {
		args.Entries = entries
	}
}

// readEntry returns the log entry at index, or nil if it is not available.
func (r *Raft) readEntry(index uint64) *raft.Log {
	var e raft.Log
	if index > r.LastIndex() || r.cfg.Storage.Log.GetLog(index, &e) != nil {
		return nil
	}
	return &e
}

// beginSending records that entries are in flight to the member with the given id, and returns its send
// window.
func (f *followers) beginSending(id raft.ServerID, term uint64) *peer.Window {
	f.mu.Lock()
	defer f.mu.Unlock()
	m := f.of(id, term)
	m.sending = !m.unreachable
	return &m.window
}
