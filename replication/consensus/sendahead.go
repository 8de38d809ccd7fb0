package consensus

import (
	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/replication/peer"
	"github.com/kissvdb/kissvdb/replication/session"
	"github.com/kissvdb/kissvdb/replication/storage"
)

// Raft sends an entry only after the leader has stored it, so a write would wait for two fsyncs in
// sequence. To overlap them, the leader sends the AppendEntries message ahead of raft, as soon as it begins
// its own write. When raft later sends the same entry, the transport returns the answer to the early
// message.
//
// Raft therefore still counts a copy of the entry, including the leader's, only once it is on disk. If the
// leader's write fails, its process exits, so no other entry can get the same index and term.

// raftLog wraps the log store for raft, and calls beforeStore before entries are written.
type raftLog struct {
	*storage.Log
	beforeStore func([]*raft.Log)
	hides       func(index uint64) bool // see newcomer.go
	firstNeeded func() uint64           // see Raft.FirstNeeded
}

// StoreLogs implements raft.LogStore.
func (l raftLog) StoreLogs(logs []*raft.Log) error {
	l.beforeStore(logs)
	return l.Log.StoreLogs(logs)
}

// sentAhead is an AppendEntries call that was started before raft asked for it.
type sentAhead struct {
	args *raft.AppendEntriesRequest
	done chan struct{} // closed when the fields below are set
	resp raft.AppendEntriesResponse
	err  error
}

// sendAhead is called by raft's main loop before it stores logs. If this node is the leader, it sends
// logs[0] to every member that already has all preceding entries.
func (r *Raft) sendAhead(logs []*raft.Log) {
	term, ok := r.Leadership.Leading()
	if !ok || len(logs) == 0 || logs[0].Term != term || logs[0].Type != raft.LogCommand {
		return
	}
	entry := *logs[0]
	args := Commit{
		Leader: peer.Member{ID: r.cfg.ID, Address: string(r.transport.LocalAddr())},
		// The field At names the entry before logs[0]. That entry belongs to the current term too, because
		// Leadership.Leading succeeds only after the first entry of the term is committed.
		Term: term, At: session.Position{Index: entry.Index - 1, Term: term},
	}.message()
	args.Entries, args.LeaderCommitIndex = []*raft.Log{&entry}, r.CommitIndex()
	for _, member := range r.Roster.Servers() {
		if m := r.transport.followers.beginAhead(member.ID, args); m != nil {
			go func() { // This goroutine ends at the latest when the transport is closed.
				m.err = r.transport.sendEntries(member.ID, member.Address, args, &m.resp)
				close(m.done)
			}()
		}
	}
}

// beginAhead records that args is being sent ahead of raft to the member with the given id. It returns nil
// if the member is unreachable, or if its log does not end right before args.Entries.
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

// takeAhead returns the call that sendAhead has made to the member with the given id, if that call carried the
// first entry of args. Otherwise it returns nil. The call's response may stand in only for the very next message
// with entries that raft sends to the member, because the response would be stale for any later message.
func (f *followers) takeAhead(id raft.ServerID, args *raft.AppendEntriesRequest) *sentAhead {
	f.mu.Lock()
	defer f.mu.Unlock()
	m := f.of(id, args.Term)
	ahead := m.ahead
	matches := ahead != nil && !m.unreachable && args.PrevLogEntry == ahead.args.PrevLogEntry
	if matches && len(args.Entries) == 0 {
		// This message only repeats the commit index, because the leader is still writing the entry that was sent
		// ahead. Keep m.ahead for the message in which raft sends that entry.
		return nil
	}
	m.ahead = nil
	if !matches {
		return nil
	}
	return ahead
}

// exchange sends args to the member with the given id. If sendAhead has already sent the first entry of args,
// exchange uses the answer to that earlier message instead. It updates args to what was actually sent, so that raft
// sends any remaining entries next.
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
