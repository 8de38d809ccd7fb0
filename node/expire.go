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
	// expireTimeout limits one proposal.
	expireTimeout = 5 * time.Second
	// expireRetry is the pause after a proposal that deleted nothing: the log refused
	// it, or the leader's clock has not reached the deadline.
	expireRetry = 50 * time.Millisecond
	// expireMaxSleep is how long the loop sleeps at most. The store's clock may advance
	// faster than the timer, for example while the machine is suspended.
	expireMaxSleep = 5 * time.Second
)

// expirer deletes keys and vectors when they expire. While this node leads, it sleeps
// until the next deadline and proposes one record at a time. The store's clock decides
// what has expired. Followers and reads never delete.
type expirer struct {
	store     *fsm.FSM
	replica   *replication.Replica
	log       *slog.Logger
	replicate func(ctx context.Context, rec []byte) (record.Result, error) // Node.replicate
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
				e.expireOnce(ctx) // advances the store's clock: the whole cluster may have been down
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
		if !e.replica.Status().Leads || !e.expireOnce(ctx) {
			return expireRetry
		}
	}
}

// expireOnce reports whether something was deleted.
func (e *expirer) expireOnce(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, expireTimeout)
	defer cancel()
	rec := record.StateExpire{Max: expireBatch}
	res, err := e.replicate(ctx, rec.Append(nil))
	if err != nil {
		e.log.Debug("cannot delete expired keys", "error", err)
		return false
	}
	return res.Count > 0
}
