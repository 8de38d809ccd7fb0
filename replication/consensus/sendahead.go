package consensus

import (
	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/replication/peer"
	"github.com/kissvdb/kissvdb/replication/session"
	"github.com/kissvdb/kissvdb/replication/storage"
)

// raft sends an entry only after the leader has stored it, so a write would wait for two disks,
// one after the other. Instead, the message that raft is going to send leaves when the leader
// begins to write. When raft comes to send it, the transport returns the answer to that one.
//
// raft thus counts no copy before it is on a disk, its own included. If the leader's write
// fails, its process ends, so no other entry gets the same index and term.

// raftLog is the log as raft sees it.
type raftLog struct {
	*storage.Log
	beforeStore func([]*raft.Log)
}

// StoreLogs implements raft.LogStore.
func (l raftLog) StoreLogs(logs []*raft.Log) error {
	l.beforeStore(logs)
	return l.Log.StoreLogs(logs)
}

// sentAhead is an AppendEntries that raft has not asked for yet.
type sentAhead struct {
	args *raft.AppendEntriesRequest
	done chan struct{} // closed when the fields below are set
	resp raft.AppendEntriesResponse
	err  error
}

// sendAhead is called by raft's main loop before it stores entries. If this node leads, it sends
// the first one to the members that have all earlier ones.
func (r *Raft) sendAhead(logs []*raft.Log) {
	term, ok := r.Leadership.Leading()
	if !ok || len(logs) == 0 || logs[0].Term != term || logs[0].Type != raft.LogCommand {
		return
	}
	entry := *logs[0]
	args := Commit{
		Leader: peer.Member{ID: r.cfg.ID, Address: string(r.transport.LocalAddr())},
		Term:   term, At: session.Position{Index: entry.Index - 1, Term: term}, // an open term has entries
	}.message()
	args.Entries, args.LeaderCommitIndex = []*raft.Log{&entry}, r.CommitIndex()
	for _, member := range r.Roster.Servers() {
		if m := r.transport.followers.beginAhead(member.ID, args); m != nil {
			go func() { // ends with the transport
				m.err = r.transport.NetworkTransport.AppendEntries(member.ID, member.Address, args, &m.resp)
				close(m.done)
			}()
		}
	}
}

// beginAhead records that args is sent ahead to a member. It returns nil unless the member waits
// for exactly these entries.
func (f *followers) beginAhead(id raft.ServerID, args *raft.AppendEntriesRequest) *sentAhead {
	f.mu.Lock()
	defer f.mu.Unlock()
	m := f.known[id]
	if m == nil || m.term != args.Term || m.unreachable || m.match != args.PrevLogEntry {
		return nil
	}
	m.ahead = &sentAhead{args: args, done: make(chan struct{})}
	return m.ahead
}

// takeAhead returns what was sent ahead to a member, if args begins with the same entry. Only the
// next message with entries can have it: an older answer says too little about the member.
func (f *followers) takeAhead(id raft.ServerID, args *raft.AppendEntriesRequest) *sentAhead {
	f.mu.Lock()
	defer f.mu.Unlock()
	m := f.of(id, args.Term)
	ahead := m.ahead
	matches := ahead != nil && !m.unreachable && args.PrevLogEntry == ahead.args.PrevLogEntry
	if matches && len(args.Entries) == 0 {
		return nil // raft repeats the commit index while the leader still writes the entry
	}
	m.ahead = nil
	if !matches {
		return nil
	}
	return ahead
}

// exchange gets a member's answer to args, and changes args to what was sent. raft sends the
// other entries next.
func (t *transport) exchange(
	id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	m := t.followers.takeAhead(id, args)
	if m == nil {
		return t.sendAll(id, target, args, resp)
	}
	<-m.done
	args.Entries, args.LeaderCommitIndex = args.Entries[:len(m.args.Entries)], m.args.LeaderCommitIndex
	*resp = m.resp
	return m.err
}
