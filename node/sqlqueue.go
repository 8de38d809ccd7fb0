package node

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/fsm/sqltx"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/node/cluster"
	"github.com/kissvdb/kissvdb/replication"
)

const (
	// advanceTimeout is the time limit for proposing a record that advances the queue for the SQL write lock,
	// such as a record.SQLAdvance. advanceRetry is the pause after such a proposal has failed.
	advanceTimeout = 2 * time.Second
	advanceRetry   = 20 * time.Millisecond
	// leaderPoll is how often a follower with open transactions checks whether it leads.
	leaderPoll = 100 * time.Millisecond
	// lanePoll is the pause between two polls that ask whether the members are still running SQL in the
	// background. lanePollTimeout is the base time limit of one poll.
	lanePoll        = 5 * time.Millisecond
	lanePollTimeout = 100 * time.Millisecond
	// roomTimeout is how long the end of a statement waits for the members that are freeing disk space for it.
	roomTimeout = 30 * time.Second
	// maxPauseLag is the number of unapplied entries up to which a node asks the cluster to hold transactions back.
	maxPauseLag = 32
)

// sqlQueue connects this node to the queue for the SQL write lock, which package sqltx maintains. It waits
// for the results of queued requests; see sqlwait.go. On the leader, it also proposes the records that advance the queue.
type sqlQueue struct {
	store     *fsm.FSM
	replica   *replication.Replica
	members   *cluster.Members
	log       *slog.Logger
	replicate replicateFunc
	gate      *writeGate
	// blocker is the id of the last transaction or statement that has held the write lock for longHold.
	blocker atomic.Uint64
	// contended wakes watchOrphans when requests may be waiting for the write lock.
	contended task.Signal
	// claimTimeout and maxSilence are Hooks.ClaimTimeout and Hooks.MaxSilence.
	claimTimeout, maxSilence time.Duration
}

func (q *sqlQueue) advance(ctx context.Context, a record.Record) (ok bool) {
	ctx, cancel := q.replica.WithTimeout(ctx, advanceTimeout)
	defer cancel()
	_, err := q.replicate(ctx, record.Encode(a))
	if err != nil {
		q.log.Debug("cannot advance the SQL transactions", "error", err)
	}
	return err == nil
}

// run drives the queue while this node is the leader. It ends idle transactions, completes or aborts slow
// requests (SQL that runs in the background instead of during apply), and resumes the requests that wait for the
// write lock, unless they are orphans. On every node, it also serves the restarts of SQLite's WAL.
func (q *sqlQueue) run(ctx context.Context) {
	var loops sync.WaitGroup
	defer loops.Wait()
	loops.Go(func() { q.store.SQLWAL().ServeGaps(ctx, q.store.RunSQLChore) })
	loops.Go(func() { q.announceGaps(ctx) })
	loops.Go(func() { q.watchOrphans(ctx) })
	table := q.store.SQLTransactions()
	var term uint64 // the last Raft term in which this node was seen to be the leader
	var since int64
	for {
		var due <-chan time.Time
		var progressed <-chan struct{}
		if !table.Idle() {
			wait := leaderPoll
			if status := q.replica.Status(); status.Leads {
				if status.Term != term {
					term, since = status.Term, q.store.Now()
				}
				q.contended.Notify()
				wait, progressed = q.lead(ctx, since)
			}
			due = time.After(wait)
		}
		select {
		case <-ctx.Done():
			return
		case <-table.Changed():
		case <-progressed:
		case <-due:
		}
	}
}

// announceGaps asks all nodes to hold new transactions back whenever transactions keep this node from restarting
// SQLite's WAL. A proposal that fails is not repeated, because both the attempt and the pause end by themselves.
func (q *sqlQueue) announceGaps(ctx context.Context) {
	q.store.SQLWAL().WatchPinnedGaps(ctx, func() (ended func()) {
		// A pause cannot help a node that is behind, because the transactions that it has yet to apply have begun.
		if s := q.replica.Status(); s.CommitIndex > s.AppliedIndex+maxPauseLag || q.replica.Staleness() > 0 {
			return func() {}
		}
		pause, resume := sqltx.NewPause()
		q.advance(ctx, pause)
		return func() { q.advance(ctx, resume) }
	})
}

// lead does one round of the leader's work on the queue: if an idle transaction has timed out, or background SQL
// is due to be completed or aborted, it proposes the record that does so. since is the store's time at which
// this node became the leader. It returns how long to sleep, and an optional channel that ends the sleep early.
func (q *sqlQueue) lead(ctx context.Context, since int64) (time.Duration, <-chan struct{}) {
	now := q.store.Now()
	a := q.store.SQLTransactions().Agenda(now, since)
	var progressed <-chan struct{}
	var proposal record.Record = &a.Advance
	switch {
	case a.Slow == nil:
	case a.Abort != nil:
		a.Due, proposal = true, a.Abort
	case a.Slow.Busy:
		progressed = a.Slow.Changed
	default:
		if refusal := awaitLanes(ctx, q.members, a.Slow.Took); refusal != nil {
			proposal = sqltx.NewAbort(a.SlowEnd.Transaction, refusal)
		}
		a.Due = true
		a.Advance.Ends = append(a.Advance.Ends, a.SlowEnd)
	}
	if !a.Due {
		return time.Duration(min(a.Next-now, expireMaxSleep.Milliseconds())) * time.Millisecond, progressed
	}
	if !q.advance(ctx, proposal) {
		task.Sleep(ctx, advanceRetry)
	}
	return 0, nil
}

// awaitLanes waits until the reachable members have finished the SQL that runs in their lanes (background
// goroutines). took is how long that SQL ran on this node. awaitLanes returns an error if the leader or too
// many voters lack the disk space, because committing the SQL would then stall the cluster.
func awaitLanes(ctx context.Context, members *cluster.Members, took time.Duration) *fault.Error {
	short := false // whether a member has had to wait for disk space
	for deadline := time.Now().Add(roomTimeout + 2*took); ; {
		last := awaitMembers(ctx, members, took, func(i cluster.Info) bool {
			short = short || i.SQLAwaitsRoom
			return i.SQLBusy
		})
		refusal := checkRoom(last)
		if !roomIsOpen(last, refusal, short) {
			return refusal
		}
		if time.Now().After(deadline) || !task.Sleep(ctx, lanePoll) {
			return cmp.Or(refusal, errRoomUnknown)
		}
	}
}

var errRoomUnknown = fault.New(fault.InsufficientStorage,
	"the voters that were short of disk space for the statement have stopped answering")

// roomIsOpen reports whether the result of checkRoom could still change. A refusal is not final while a member is
// freeing space. After a member was short of space, the absence of a refusal counts only if a majority has answered.
func roomIsOpen(members []replication.MemberStatus, refusal *fault.Error, short bool) bool {
	voters := cluster.VotersOf(members)
	if refusal != nil {
		return slices.ContainsFunc(voters, func(v cluster.Voter) bool { return v.SQLAwaitsRoom })
	}
	return short && !voters.MajorityIsReachable()
}

// checkRoom returns an error if the leader lacks the disk space for the running SQL. It also returns an error if
// other voters lack that space, and the remaining reachable voters are not a majority.
func checkRoom(members []replication.MemberStatus) *fault.Error {
	voters := cluster.VotersOf(members)
	lacksRoom := func(v cluster.Voter) bool { return v.SQLNoRoom || v.SQLAwaitsRoom }
	for _, v := range voters {
		if v.Leads && lacksRoom(v) {
			return fault.New(fault.InsufficientStorage,
				"the statement does not fit on the disk of the leader: use a larger disk for %s", v.ID)
		}
	}
	full := voters.IDs(lacksRoom)
	if len(full) == 0 || voters.Majority(func(v cluster.Voter) bool { return !lacksRoom(v) }) {
		return nil
	}
	return fault.New(fault.InsufficientStorage, "the statement does not fit on the disks of a majority of the voters: "+
		"use a larger disk for %s", strings.Join(full, " and "))
}

// awaitMembers waits for the members to finish work that this node has already done. It polls them until isBusy is
// false for every reachable member. "took" is the duration of the work on this node, and awaitMembers gives up
// after about twice that time. It returns the result of the last poll, or nil if the work was too short to be worth
// polling.
func awaitMembers(
	ctx context.Context, members *cluster.Members, took time.Duration, isBusy func(cluster.Info) bool,
) (last []replication.MemberStatus) {
	if took < sqlite.LongStep {
		return nil
	}
	// The time limit of a poll grows with the duration of the work. If the work was short, a distant or
	// unresponsive member therefore adds little delay.
	pollTimeout := lanePollTimeout + members.RoundTrip() + took/10
	// This limit does not cut a poll short, which would make the busy members look unreachable.
	patience, cancel := context.WithTimeout(ctx, 2*took+pollTimeout)
	defer cancel()
	busy := func() bool {
		ctx, cancel := context.WithTimeout(ctx, pollTimeout)
		defer cancel()
		last = members.Poll(ctx)
		return slices.ContainsFunc(last, func(m replication.MemberStatus) bool {
			return m.Reachable && isBusy(cluster.DecodeInfo(m.Info))
		})
	}
	for busy() && task.Sleep(patience, max(lanePoll, took/100)) {
	}
	return last
}
