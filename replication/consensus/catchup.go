package consensus

import (
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/replication/peer"
	"github.com/kissvdb/kissvdb/replication/storage"
)

// raft reads a fixed number of entries for a member that is behind, whatever their size. That is too little for a
// long link if the entries are small, and too much for a thin link if they are large. The transport therefore adds
// entries, or sends them in several messages, according to a window of bytes for each member.

const (
	// ReadEntries is how many entries raft reads into memory at a time for one member.
	ReadEntries = 128

	// Limits of one message. The member stores it with one write, during which it handles no other message.
	maxMessageBytes   = 16 << 20
	maxMessageEntries = 4096

	// A message should take messageTime plus messageTrips round trips. The link is then idle for a small part of
	// the time, and a broken connection loses little.
	messageTime  = time.Second
	messageTrips = 8
)

// sendAll sends the entries of args to a member, and changes args.Entries to those that resp answers.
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
				break // raft must learn of the progress; its next message meets the failure again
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

// sendWindow sends the entries of a message that fit the window, and returns their number.
func (t *transport) sendWindow(
	id raft.ServerID, target raft.ServerAddress,
	message raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse, window *peer.Window,
) (sent int, err error) {
	sent, bytes := fitting(message.Entries, window.Bytes())
	message.Entries = message.Entries[:sent]
	began := time.Now()
	if err := t.NetworkTransport.AppendEntries(id, target, &message, resp); err != nil {
		window.Reset()
		return 0, err
	}
	window.Adapt(bytes, time.Since(began), messageTime+messageTrips*t.port.RoundTrip(string(id)), maxMessageBytes)
	return sent, nil
}

// fitting returns the number and the size of the first entries that fit a limit. The first entry always fits.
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

// extend adds the following entries to a message that raft has cut off, while they fit a limit of bytes.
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
	// A node enters a later term before it stores another leader's entries.
	if t.term() == args.Term {
		args.Entries = entries
	}
}

// readEntry returns an entry that raft has stored, or nil.
func (r *Raft) readEntry(index uint64) *raft.Log {
	var e raft.Log
	if index > r.LastIndex() || r.cfg.Storage.Log.GetLog(index, &e) != nil {
		return nil
	}
	return &e
}

// beginSending records that entries are on their way to a member, and returns the size of its messages.
func (f *followers) beginSending(id raft.ServerID, term uint64) *peer.Window {
	f.mu.Lock()
	defer f.mu.Unlock()
	m := f.of(id, term)
	m.sending = !m.unreachable
	return &m.window
}
