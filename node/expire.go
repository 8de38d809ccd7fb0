package node

import (
	"context"
	"log/slog"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/replication"
)

const (
	// expireBatch is how many items one record deletes at most, so that a million items
	// with the same deadline do not block other writes.
	expireBatch = 1000
	// expireTimeout is the time limit for proposing one record.
	expireTimeout = 5 * time.Second
	// expireRetry is the pause after a proposal that has failed or had no effect.
	expireRetry = 50 * time.Millisecond
	// expireMaxSleep is how long the loop sleeps at most. The store's clock may advance
	// faster than the timer, for example while the machine is suspended.
	expireMaxSleep = 5 * time.Second
	// expireSlack is how late an expiry may be, apart from the network's latency, before reads wait for it.
	expireSlack = 100 * time.Millisecond
	// settleTimeout limits that wait.
	settleTimeout = 300 * time.Millisecond
)

// expirer deletes keys and vectors when they expire. While this node leads, it sleeps
// until the next deadline and proposes one record at a time. The store's clock decides
// what has expired. Followers and reads never delete.
type expirer struct {
	store     *fsm.FSM
	replica   *replication.Replica
	log       *slog.Logger
	replicate replicateFunc
}

func (e *expirer) run(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	leading := false
	for {
		if leading {
			timer.Reset(e.expireDue(ctx))
		} else {
			timer.Stop()
		}
		select {
		case <-ctx.Done():
			return
		case leading = <-e.replica.Leadership():
			if _, ok := e.store.NextExpiry(); leading && ok {
				// The store's time advances only when a log entry is applied, so it is out of date if the whole
				// cluster was down. Propose an entry to bring it up to date.
				e.expireOnce(ctx, 0)
			}
		case <-e.store.ExpiryChanged():
		case <-timer.C:
		}
	}
}

// expireDue deletes everything that has expired, and returns how long to sleep.
func (e *expirer) expireDue(ctx context.Context) time.Duration {
	const never = time.Duration(1<<63 - 1)
	for {
		deadline, ok := e.store.NextExpiry()
		if !ok {
			return never
		}
		if wait := deadline - e.store.Now(); wait > 0 {
			return time.Duration(min(wait, expireMaxSleep.Milliseconds())) * time.Millisecond
		}
		if !e.replica.Status().Leads || !e.expireOnce(ctx, deadline) {
			return expireRetry
		}
	}
}

// expireOnce proposes the deletion of one batch of expired items. deadline is the earliest expiry time. It
// returns true if the caller should propose another batch immediately, either because something was deleted or
// because the store's time has not reached deadline yet. The store's time can fall short if the proposal shared
// its log entry with an older write, which gave the entry an earlier timestamp.
func (e *expirer) expireOnce(ctx context.Context, deadline int64) (again bool) {
	ctx, cancel := context.WithTimeout(ctx, expireTimeout)
	defer cancel()
	res, err := e.replicate(ctx, (&record.StateExpire{Max: expireBatch}).Append(nil))
	if err != nil {
		e.log.Debug("cannot delete expired keys", "error", err)
		return false
	}
	e.store.View(func(v *fsm.View) { again = res.Count > 0 || v.Time < deadline })
	return again
}

// settle advances the store's time if an expiry is overdue, as it is after the leader was paused. The leader calls
// settle before it chooses a read index, so that neither a linearizable read nor a node that is no longer stale
// returns the expired item.
func (e *expirer) settle(ctx context.Context) {
	deadline, ok := e.store.NextExpiry()
	if !ok {
		return
	}
	latency := 2 * e.replica.RoundTrip()
	overdue := e.store.Now() - (expireSlack + latency).Milliseconds()
	if deadline > overdue {
		return
	}
	var applied int64
	e.store.View(func(v *fsm.View) { applied = v.Time })
	if applied >= overdue {
		return // Many items have expired at once. Reads already hide those that are not deleted yet.
	}
	ctx, cancel := context.WithTimeout(ctx, settleTimeout+latency)
	defer cancel()
	e.expireOnce(ctx, deadline)
}
