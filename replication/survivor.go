package replication

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/replication/election"
	"github.com/kissvdb/kissvdb/replication/session"
)

// What is left of a cluster whose majority is gone. raft applies nothing after a start
// until a leader says what is committed. If none comes, this node applies the entries that
// it can prove to be committed, so that they can be read.

// desertedTicks is how many checks in a row, four per election timeout, must find no leader.
const desertedTicks = 8

// Leaderless reports whether no leader was found for several seconds, and this node has
// applied everything that it knows to be committed. Entries that others have answered may
// be missing.
func (r *Replica) Leaderless() bool { return r.deserted.Load() }

// watchDesertion notices that nobody leads, or that somebody does again.
func (r *Replica) watchDesertion() {
	tick := time.NewTicker(r.cfg.Timeouts.Heartbeat / 4)
	defer tick.Stop()
	for leaderless := 0; ; leaderless++ {
		select {
		case <-r.ctx.Done():
			return
		case <-tick.C:
		}
		if _, led := r.leader(); led {
			leaderless = 0
		}
		r.deserted.Store(leaderless >= desertedTicks && r.identity.cluster().Known() && !r.identity.get().Joining && r.reapplied())
	}
}

// reapplied reports whether everything that is known to be committed is applied. If not, it
// tells raft.
func (r *Replica) reapplied() bool {
	known := r.knownCommitted()
	if known.Index <= r.machine.applied.position().Index {
		return true
	}
	if known.Index > r.raft.CommitIndex() {
		ctx, cancel := context.WithTimeout(r.ctx, loopPatience)
		defer cancel()
		r.tellCommit(ctx, commitNotice{leading: r.raft.CurrentTerm(), at: known})
	}
	return false
}

// knownCommitted returns the newest entry of the log that is certainly committed: the one that
// was last noted as applied, or the one before the newest records of a leader, which writes
// records only after its previous entry was applied.
func (r *Replica) knownCommitted() (known session.Position) {
	var l raft.Log
	if r.noted.Index > 0 && r.storage.Log.GetLog(r.noted.Index, &l) == nil && l.Term == r.noted.Term {
		known = r.noted
	}
	var records session.Position
	for i := r.storage.Log.Last(); i > known.Index && r.storage.Log.GetLog(i, &l) == nil; i-- {
		if l.Type != raft.LogCommand || len(l.Data) == 0 {
			continue
		}
		at := session.Position{Index: l.Index, Term: l.Term}
		if at.Term == records.Term {
			return at
		}
		if l.Data[0] == session.EntryBatches {
			records = at
		}
	}
	return known
}

// noteMajority remembers why the voters cannot elect a leader, given what the others have
// answered.
func (r *Replica) noteMajority(others []Member, answers []helloResult) {
	var missing []string
	voters := len(others)
	if r.votes() {
		voters++
		if r.identity.get().Lost {
			missing = append(missing, r.cfg.ID+" has an older copy of its data")
		}
	}
	for i, a := range answers {
		id := others[i].ID
		switch {
		case a.reply.Duplicate:
			why := shortError(a.err).Error()
			r.noMajority.Store(&why)
			return
		case a.err != nil:
			missing = append(missing, fmt.Sprintf("%s does not answer (%v)", id, shortError(a.err)))
		case a.reply.Empty:
			missing = append(missing, id+" has an empty data folder")
		case a.reply.Lost:
			missing = append(missing, id+" has an older copy of its data")
		}
	}
	if voters == 0 || voters-len(missing) >= election.Majority(voters) {
		r.noMajority.Store(nil)
		return
	}
	why := fmt.Sprintf("%d of %d voters are needed to elect one, but %s. Start them with their latest data folders. If those are lost, "+
		"stop all nodes, and continue from the data folder with the highest offset: kissvdb restore FOLDER --data-dir NEW-FOLDER",
		election.Majority(voters), voters, strings.Join(missing, ", "))
	r.noMajority.Store(&why)
}
