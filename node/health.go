package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node/backup"
	"github.com/kissvdb/kissvdb/node/host"
	"github.com/kissvdb/kissvdb/node/integrity"
	"github.com/kissvdb/kissvdb/node/reserve"
	"github.com/kissvdb/kissvdb/replication"
)

// Health runs the health checks of a node.
type Health struct {
	store     *fsm.FSM
	replica   *replication.Replica
	formats   *formats
	log       *slog.Logger
	reserves  *reserve.Reserves
	memory    *host.Memory
	failure   *failure
	rebuilder *integrity.Rebuilder
	apiKey    *apiKeyGuard
	backups   *backup.Service
	started   time.Time
	extra     func() []Check // additional checks from Config.Checks

	storeReading atomic.Pointer[storeReading] // the cache of SkewedStoreTime
}

// Live reports whether this process can still work. If not, only a restart helps.
func (h *Health) Live() []Check { return []Check{h.checkStore()} }

// readyTimeout is how long Ready waits for the leader on a local network.
const readyTimeout = time.Second

// Ready reports whether this node should receive requests. Like a linearizable read, it
// asks the leader: this node's view of the leader and the commit index may be
// out of date, especially after a start. If all members answer, the last member of an upgrade is ready only once the log
// has the newest record format.
func (h *Health) Ready(ctx context.Context) []Check {
	if h.replica.Halter.Err() != nil {
		return h.LocalChecks()
	}
	ctx, cancel := h.replica.WithTimeout(ctx, readyTimeout)
	defer cancel()
	// WithTimeout has extended readyTimeout to allow for network latency. If there is no known leader to
	// contact, cancel after the plain readyTimeout.
	if h.replica.Status().Leader.ID == "" {
		defer time.AfterFunc(readyTimeout, cancel).Stop()
	}
	err := h.replica.ReadIndex(ctx)
	if err == nil {
		select {
		case <-h.replica.Recovered(): // This channel closes shortly after the first ReadIndex.
			err = h.formats.raise(ctx)
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	status := h.replica.Status()
	applied := Check{Name: "applied", Detail: fmt.Sprintf("entry %d of %d", status.AppliedIndex, status.CommitIndex)}
	if err != nil {
		applied.Err = fmt.Errorf("this node has not applied all committed entries: it is at %s (%w)",
			applied.Detail, err)
	}
	store := h.checkStore()
	if r := h.rebuilder.Running(); r != nil && store.Err == nil {
		store.Err = fmt.Errorf("the data is being replaced with a copy from the other members: %s", r.Reason)
	}
	h.store.View(func(v *fsm.View) {
		if v.Dropped != nil && store.Err == nil {
			store.Err = errors.New(installing)
		}
	})
	return append([]Check{h.checkLeader(status), applied, store}, h.LocalChecks()...)
}

// LocalChecks returns the checks of this machine, without asking other members.
func (h *Health) LocalChecks() []Check {
	if halt, halted := errors.AsType[*fault.Error](h.replica.Halter.Err()); halted {
		// A halted node takes no more measurements, so the other checks are omitted.
		return []Check{{Name: "data", Err: errors.New(halt.Message)}}
	}
	voters := Check{Name: "voters", Warning: h.replica.Members.MissingVotes()}
	checks := []Check{h.reserves.DiskHealth(), h.memory.Check(), h.checkLog(), h.checkClock(), h.checkMember(), voters}
	if delay := h.replica.Delay(); delay != "" {
		checks = append(checks, Check{Name: "replication", Warning: delay})
	}
	if h.apiKey.missing.Load() {
		checks = append(checks, Check{Name: "api_key", Err: errors.New(errNoKey.Message)})
	}
	checks = append(checks, h.checkStale()...)
	checks = append(checks, h.checkSQL()...)
	checks = append(checks, h.backups.Checks()...)
	if h.extra != nil {
		checks = append(checks, h.extra()...)
	}
	return checks
}

// MissingKey returns an error if this node has no API key and the other members do.
func (h *Health) MissingKey() error {
	if h.apiKey.missing.Load() {
		return errNoKey
	}
	return nil
}

func (h *Health) checkLeader(status replication.Status) Check {
	c := Check{Name: "leader", Detail: status.Leader.ID}
	if status.Leader.ID == "" {
		why := append([]string{"no leader is known"}, h.replica.Refusals()...)
		if status.Waits != "" {
			why = append(why, status.Waits)
		}
		c.Err = errors.New(strings.Join(why, "; "))
	} else if status.Joining { // Reporting ready would let a rolling restart stop the next voter too early.
		c.Err = fmt.Errorf("this node is not a full member yet: %s", cmp.Or(status.Waits, "it is joining"))
	}
	return c
}

func (h *Health) checkStore() Check {
	return Check{Name: "store", Detail: fmt.Sprintf("offset %d", h.store.Offset()), Err: h.failure.err()}
}

// checkMember fails if this node was removed from its cluster, or if it must not serve clients for one of the
// reasons that the function contested checks.
func (h *Health) checkMember() Check {
	c := Check{Name: "member", Warning: h.replica.Trouble()}
	if removed, ok := errors.AsType[*fault.Error](h.replica.Self.Removed()); ok {
		c.Err = errors.New(removed.Message)
	} else if err := contested(h.store, h.replica); err != nil {
		c.Err = errors.New(err.Message)
	}
	return c
}

// contested returns an error if this node was restored from a backup and its configured peers may still serve
// another cluster. The restored cluster must then refuse writes, or else both clusters would accept writes from
// the same clients.
//
// It also returns the error of Replica.Withheld. That error is set while a restored node waits for its peers, or
// if another process has taken over this leader's id.
func contested(store *fsm.FSM, replica *replication.Replica) *fault.Error {
	if withheld := (*fault.Error)(nil); errors.As(replica.Withheld(), &withheld) {
		return withheld
	}
	rivals := replica.Gossip.Contested()
	if rivals == "" {
		return nil
	}
	var restored bool
	store.View(func(v *fsm.View) { restored = v.Epoch != 0 })
	if !restored {
		return nil
	}
	return fault.New(fault.NoLeader, "this restored node takes no writes: %s", rivals)
}

// The disk counts as slow if a typical write to the log takes slowSync or longer, judging by at least
// minSyncs recent writes.
const (
	slowSync = 100 * time.Millisecond
	minSyncs = 5
)

// checkLog warns about a slow disk, which delays every write.
func (h *Health) checkLog() Check {
	c := Check{Name: "log"}
	s := h.replica.Disk.SyncTimes()
	if s.Recent < minSyncs {
		return c
	}
	typical, worst := s.Typical.Round(100*time.Microsecond), s.Worst.Round(100*time.Microsecond)
	c.Detail = fmt.Sprintf("a write to the log takes %v, at most %v", typical, worst)
	if s.Typical >= slowSync {
		c.Warning = fmt.Sprintf("the disk is slow: a write to the log typically takes %v, at most %v, "+
			"which delays every client; use a faster disk, or share it with fewer programs",
			typical, worst)
	}
	return c
}
