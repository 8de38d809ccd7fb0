package replication

import (
	"io"
	"log/slog"
	"sync"
	"testing"

	"github.com/hashicorp/raft"
)

// TestEntryIsSentWhileTheLeaderWrites: followers store an entry while the leader's disk is still
// at it, and the leader counts nothing as committed before it has its own copy.
func TestEntryIsSentWhileTheLeaderWrites(t *testing.T) {
	disks := map[string]*sync.Mutex{"n1": {}, "n2": {}, "n3": {}}
	c := startCluster(t, 3, func(cfg *Config) {
		disk := disks[cfg.ID]
		cfg.Timeouts.Heartbeat *= 10 // nobody replaces the slow leader
		cfg.Disk.BeforeWrite = func() {
			disk.Lock()
			defer disk.Unlock()
		}
	})
	leader := c.leader()
	propose(t, leader, "first")
	next := leader.raft.LastIndex() + 1

	disks[leader.id].Lock()
	release := sync.OnceFunc(disks[leader.id].Unlock)
	defer release()
	answered := make(chan error, 1)
	go func() {
		_, err := leader.Propose(t.Context(), []byte("second"))
		answered <- err
	}()
	eventually(t, "a follower has the entry", func() bool {
		for _, n := range c.nodes {
			var l raft.Log
			if n.storage.Log.GetLog(next, &l) == nil && l.Type == raft.LogCommand {
				return true
			}
		}
		return false
	})
	if leader.raft.CommitIndex() >= next {
		t.Error("the entry is committed before the leader has written it")
	}
	release()
	must(t, <-answered)
	c.sameTapes(2)
}

// TestAnswerAheadCountsForItsEntryOnly: raft is never told that a member has more than it was sent.
func TestAnswerAheadCountsForItsEntryOnly(t *testing.T) {
	const term, has = 2, 10
	message := func(term, previous uint64, entries int) *raft.AppendEntriesRequest {
		return &raft.AppendEntriesRequest{Term: term, PrevLogEntry: previous, Entries: make([]*raft.Log, entries)}
	}
	sent := func() *followers {
		f := &followers{log: slog.New(slog.DiscardHandler), known: map[raft.ServerID]*follower{}}
		f.answered("n2", term, has, has, has)
		if f.beginAhead("n2", message(term, has+1, 1)) != nil || f.beginAhead("n2", message(term+1, has, 1)) != nil {
			t.Error("an entry is sent to a member that may lack the one before")
		}
		m := f.beginAhead("n2", message(term, has, 1))
		m.resp.Success = true
		close(m.done)
		return f
	}

	three, resp := message(term, has, 3), &raft.AppendEntriesResponse{}
	must(t, (&transport{followers: sent()}).exchange("n2", "", three, resp))
	if len(three.Entries) != 1 || !resp.Success {
		t.Errorf("the answer %+v counts for %d entries", resp, len(three.Entries))
	}
	for name, other := range map[string]*raft.AppendEntriesRequest{
		"another term": message(term+1, has, 1), "earlier entries": message(term, has-1, 2), "no entries": message(term, has, 0),
	} {
		if f := sent(); f.takeAhead("n2", other) != nil || f.takeAhead("n2", message(term, has, 1)) != nil {
			t.Errorf("the answer counts for a message with %s, or after it", name)
		}
	}
	f := sent()
	f.failed("n2", term, io.EOF)
	if f.takeAhead("n2", message(term, has, 1)) != nil {
		t.Error("the answer counts after the member has failed")
	}
}
