package replication

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/replication/election"
	"github.com/kissvdb/kissvdb/replication/peer"
)

// Failover by evidence. An election stops all writers for a moment, and a disk that
// stalls briefly is no reason for one. So raft's own timers are long, and a node looks
// for evidence that nobody leads:
//
//   - The connection to the leader has ended, and its port refuses new ones.
//   - The leader gives no sign of life, not even an answer that needs no disk.
//   - Its raft has been silent for the election timeout.
//   - No leader is known, as after a start.
//
// Then it asks the other voters. Only if a majority sees no leader either does a node
// stand for election, so a single broken link or slow disk causes none. The node with
// the longest log stands first (package election), and the others give it time.

const (
	// signPatience is how long a leader that answers at once may give no sign of life.
	signPatience = 300 * time.Millisecond
	// watchPeriod is how often to look for one.
	watchPeriod = 50 * time.Millisecond
	// turnTime is half of the time that a node gives each one that should stand before it.
	turnTime = 20 * time.Millisecond
)

// failover is shared with the goroutine that watches the leader.
type failover struct {
	silent   atomic.Uint64 // the term whose leader is silent; 0 = none
	asking   atomic.Bool   // a question to the leader is open
	answered atomic.Uint64 // the term whose leader has answered since the last check
	doubts   chan struct{} // the leader may have ended
	start    chan struct{} // this node may now stand for election
}

// connectionEnded is called by the peer port for every connection that ends.
func (r *Replica) connectionEnded(node string) {
	select {
	case <-r.started:
	default:
		return
	}
	if leader, ok := r.leader(); ok && leader.ID == node {
		signal(r.failover.doubts)
	}
}

// keepLeader replaces a leader that has gone.
func (r *Replica) keepLeader() {
	asked, stop := observe[raft.RequestVoteRequest](r.raft)
	defer stop()
	period := min(watchPeriod, r.cfg.Timeouts.Heartbeat/20)
	watch := election.Watch{Messages: int(r.cfg.Timeouts.Heartbeat / period), Signs: int(min(signPatience, r.cfg.Timeouts.Heartbeat) / period)}
	tick := time.NewTicker(period)
	defer tick.Stop()

	backoff := election.Backoff{Longest: r.cfg.Timeouts.Heartbeat}
	doubted := false          // the leader's process may have ended
	var heard, left time.Time // the last message of the leader; when this node left a stalled disk
	for {
		select {
		case <-r.ctx.Done():
			return
		case <-r.failover.doubts:
			doubted = true
		case <-r.failover.start:
			backoff.Reset(r.raft.CurrentTerm())
		case o := <-asked:
			if req, ok := o.Data.(raft.RequestVoteRequest); !ok || !r.hasOlderLog(req) {
				continue
			}
			doubted = true
			backoff.Reset(r.raft.CurrentTerm())
		case <-tick.C:
			heard = r.watchSilence(&watch, heard)
			left = r.leaveStalledDisk(left)
		}
		if r.canStand() {
			doubted = r.checkLeader(&backoff, doubted)
		}
	}
}

// watchSilence looks for signs of the leader since the last check, and asks for one. heard
// is when its last message had come; the new value is returned.
func (r *Replica) watchSilence(watch *election.Watch, heard time.Time) time.Time {
	last, term := r.raft.LastContact(), r.raft.CurrentTerm()
	leader, known := r.leader()
	if !known || leader.ID == r.cfg.ID {
		return last
	}
	watch.Check(term, !last.Equal(heard), r.failover.answered.Swap(0) == term)
	silent := uint64(0)
	if watch.Silent() {
		silent = term
	}
	r.failover.silent.Store(silent)
	if watch.Ask() && r.canStand() && r.failover.asking.CompareAndSwap(false, true) {
		watch.Asked()
		r.spawn(func() {
			defer r.failover.asking.Store(false)
			if r.answers(leader) {
				r.failover.answered.Store(term)
			}
		})
	}
	return last
}

// answers reports whether the leader answers a question that needs no disk.
func (r *Replica) answers(leader Member) bool {
	ctx, cancel := context.WithTimeout(r.ctx, r.cfg.Timeouts.Probe)
	defer cancel()
	ctx, stop := r.whileLeads(ctx, leader)
	defer stop()
	_, err := r.peers.Call(ctx, leader.Address, leader.ID, peer.Control, methodTerm, nil)
	var refused *fault.Error
	return err == nil || errors.As(err, &refused)
}

// hasOlderLog reports whether a candidate's log is older than ours. raft refuses it our
// vote, and then this node should stand instead.
func (r *Replica) hasOlderLog(req raft.RequestVoteRequest) bool {
	last := r.lastEntry()
	return len(req.Addr) > 0 && (req.LastLogTerm < last.Term || req.LastLogTerm == last.Term && req.LastLogIndex < last.Index)
}

// canStand reports whether this node could become the leader.
func (r *Replica) canStand() bool {
	return r.confirmed.Load() && r.raft.State() != raft.Leader && r.votes()
}

// checkLeader replaces the leader if it has gone. doubted: there is reason to check its
// process. It reports whether there still is.
func (r *Replica) checkLeader(backoff *election.Backoff, doubted bool) (stillDoubted bool) {
	mine := r.leaderView()
	leader, known := r.leader()
	if known && !mine.Leaderless {
		mine.Leaderless = doubted && r.leaderProcessEnded(r.ctx, leader)
	}
	if !mine.Leaderless {
		backoff.Reset(mine.Term)
		return false
	}
	if backoff.Due(time.Now(), mine.Term) {
		r.replaceLeader(mine.Term, leader.ID)
		backoff.Begun(time.Now())
	}
	return known
}

// replaceLeader stands for election if a majority sees no leader, and no node with a
// longer log has stood in the meantime. suspect is the leader that has gone, if any, and
// now is its term.
func (r *Replica) replaceLeader(now uint64, suspect string) {
	var turn int
	var term uint64
	for waited := 0; ; waited++ {
		s := r.survey(suspect)
		if !s.Agreed() {
			return
		}
		// Compare with our log as it is now: entries may still have arrived, and two
		// nodes could each wait for the other.
		if turn, term = s.Turn(r.leaderView()); waited >= 2*turn {
			break
		}
		if !sleep(r.ctx, turnTime) || r.raft.CurrentTerm() != now {
			return
		}
	}
	leader, known := r.leader()
	if r.raft.CurrentTerm() != now || r.raft.State() == raft.Leader || known && leader.ID != suspect {
		return // somebody else has begun, or leads
	}
	r.log.Info("no leader: standing for election", "last_leader", suspect, "term", term, "turn", turn)
	r.campaign(term)
}

// campaign makes this node stand for election at once, in a term above term. It skips
// raft's timers and pre-vote; the vote itself is raft's own.
func (r *Replica) campaign(term uint64) {
	if term > r.raft.CurrentTerm() { // a candidate in an old term is ignored
		r.enterTerm(term + 1)
	}
	r.endCandidacy()
	r.tellSoon(&raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}})
}

// endCandidacy makes a candidate a follower again, so that it can stand at once. By itself
// it waits for its timer, even if it has lost and follows the leader of its term.
func (r *Replica) endCandidacy() {
	if r.raft.State() == raft.Candidate {
		r.enterTerm(r.raft.CurrentTerm() + 1)
	}
}

// enterTerm makes this node a follower in a new term, by a request for a vote that is refused.
func (r *Replica) enterTerm(term uint64) {
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}
	r.tellSoon(&raft.RequestVoteRequest{RPCHeader: header, Term: term, LeadershipTransfer: true})
}

func (r *Replica) tellSoon(command any) {
	ctx, cancel := context.WithTimeout(r.ctx, loopPatience)
	defer cancel()
	r.tellRaft(ctx, command)
}

// loopPatience is how long to wait for raft's main loop. Later the message is outdated.
const loopPatience = 100 * time.Millisecond

// tellRaft gives raft a message as if a peer had sent it, and waits until it was handled.
// It gives up if raft does not take it before ctx ends.
func (r *Replica) tellRaft(ctx context.Context, command any) {
	resp := make(chan raft.RPCResponse, 1)
	if !r.transport.inject(ctx, raft.RPC{Command: command, RespChan: resp}) {
		return
	}
	select { // raft answers every message it took, unless it stops
	case <-resp:
	case <-r.ctx.Done():
	case <-r.dead:
	}
}
