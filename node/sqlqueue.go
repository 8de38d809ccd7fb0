package node

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node/host"
	"github.com/kissvdb/kissvdb/replication"
)

const (
	// defaultLockWait is how long a request without a deadline waits for the SQL write lock.
	defaultLockWait = 30 * time.Second
	// advanceTimeout limits the proposal of a record.SQLAdvance, and advanceRetry is the pause after
	// one that has failed or had no effect.
	advanceTimeout = 2 * time.Second
	advanceRetry   = 20 * time.Millisecond
	// leaderPoll is how often a follower with open transactions checks whether it leads.
	leaderPoll = 100 * time.Millisecond
	// lanePoll is the pause between two polls of the members' lanes, and lanePollTimeout limits one.
	lanePoll        = 5 * time.Millisecond
	lanePollTimeout = 100 * time.Millisecond
)

// sqlQueue is this node's side of the queue of SQL writers, which package sqltx keeps. It waits
// for the results of requests, and while this node leads, it proposes what is due.
type sqlQueue struct {
	store     *fsm.FSM
	replica   *replication.Replica
	members   *Members
	log       *slog.Logger
	replicate func(ctx context.Context, rec []byte) (record.Result, error) // Node.replicate
}

// submit is Node.replicate for a record.Versioned with SQL. The wait for the lock ends shortly
// before ctx, so that the caller learns that nothing was written.
func (q *sqlQueue) submit(ctx context.Context, rec []byte) (record.Result, error) {
	wait := defaultLockWait
	if deadline, ok := ctx.Deadline(); ok {
		wait = max(time.Until(deadline), 0)
		wait -= min(wait/5, time.Second)
	}
	ticket := rand.Uint64() | 1
	result, forget := q.store.SQLTickets().Expect(ticket)
	defer forget()
	res, err := q.replicate(ctx, record.Encode(&record.Queued{Ticket: ticket, WaitMS: wait.Milliseconds(), Record: rec}))
	if err != nil || res.Kind != record.KindQueued {
		return res, err
	}
	select {
	case encoded, ok := <-result:
		if ok {
			return decodeResult(q.log, encoded)
		}
	case <-ctx.Done():
		if errors.Is(ctx.Err(), context.Canceled) { // a transaction would hold the lock for nobody
			q.advance(context.WithoutCancel(ctx), &record.SQLAdvance{Withdraw: ticket})
		}
	}
	return record.Result{}, fault.New(fault.Timeout, "the request ended before its outcome was known")
}

func (q *sqlQueue) advance(ctx context.Context, a *record.SQLAdvance) (ok bool) {
	ctx, cancel := context.WithTimeout(ctx, advanceTimeout)
	defer cancel()
	_, err := q.replicate(ctx, record.Encode(a))
	if err != nil {
		q.log.Debug("cannot advance the SQL transactions", "error", err)
	}
	return err == nil
}

// run ends idle transactions, completes slow requests and resumes waiting ones.
func (q *sqlQueue) run(ctx context.Context) {
	table := q.store.SQLTransactions()
	var term uint64 // in which this node was last seen to lead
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

// lead proposes what is due. It returns how long to sleep, and what else to wake for.
func (q *sqlQueue) lead(ctx context.Context, since int64) (time.Duration, <-chan struct{}) {
	now := q.store.Now()
	a := q.store.SQLTransactions().Agenda(now, since)
	var progressed <-chan struct{}
	if a.Slow != nil {
		if p := a.Slow.Progress(); p.Busy {
			progressed = p.Changed
		} else {
			awaitLanes(ctx, q.members, p.Took)
			a.Due, a.Advance.Ends = true, append(a.Advance.Ends, a.SlowEnd)
		}
	}
	if !a.Due {
		return time.Duration(min(a.Next-now, expireMaxSleep.Milliseconds())) * time.Millisecond, progressed
	}
	if !q.advance(ctx, &a.Advance) {
		host.Sleep(ctx, advanceRetry)
	}
	return 0, nil
}

// awaitLanes waits until the members that answer have run the steps that took so long on this node.
// One that is much slower is not waited for.
func awaitLanes(ctx context.Context, members *Members, took time.Duration) {
	if took < sqlite.LongStep {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 2*took+lanePollTimeout)
	defer cancel()
	busy := func() bool {
		ctx, cancel := context.WithTimeout(ctx, lanePollTimeout)
		defer cancel()
		return slices.ContainsFunc(members.poll(ctx), func(m replication.MemberStatus) bool { return m.Reachable && decodeInfo(m.Info).SQLBusy })
	}
	for busy() && host.Sleep(ctx, max(lanePoll, took/100)) {
	}
}
