package failover

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/replication/election"
)

const (
	// stallPeriod is the interval at which a leader checks that it stores and applies entries.
	stallPeriod = 250 * time.Millisecond
	// applyPatience is how long a leader may need to apply the entries that another voter has applied already.
	applyPatience = time.Second
	// sharedShare extends applyPatience by 1/sharedShare of the time for which no other voter was ahead. Equal machines
	// finish a long entry at slightly different times, which is no reason to move the leadership.
	sharedShare = 4
)

// Handover transfers this node's leadership to another voter, so that no failover is needed. Raft would
// pick the node with the longest log even if that node is down, so Handover first asks the members which of
// them could lead (inquiry.go). It is safe for concurrent use.
type Handover struct {
	cfg     *Config
	callers sync.Map // the set of the ids of the members that have pinged this node since WatchCallers last looked
	// deafAt holds Raft.LeaderMessages as of a handover by WatchCallers. It is nil once a member has pinged this node.
	deafAt atomic.Pointer[uint64]
}

// NewHandover returns a Handover.
func NewHandover(cfg *Config) *Handover { return &Handover{cfg: cfg} }

// To transfers the leadership to the best successor that choice allows. It returns the id of the last voter that it
// has asked to take over, or "" if no voter was eligible. After an error this node is still the leader.
func (h *Handover) To(ctx context.Context, choice election.Choice) (asked string, err error) {
	err = errors.New("it does not answer, is not ready to lead, or does not reach all members")
	allowed := func(s election.Succession) []election.Report { return s.Successors(choice) }
	for _, next := range h.findSuccessors(ctx, allowed) {
		asked = next.ID
		err = h.cfg.Raft.Transfer(ctx, next.ID)
		if err == nil || h.cfg.Raft.State() != raft.Leader {
			return asked, nil
		}
	}
	to := cmp.Or(strings.Join(choice.Among, " or "), "another voter")
	return asked, fault.New(fault.NoLeader, "leadership was not handed to %s: %v", to, err)
}

// StepDown transfers leadership if this node leads, and waits until the new leader is
// known. A process should call it before it stops serving, so that no write is refused.
func (h *Handover) StepDown(ctx context.Context) error {
	if h.cfg.Raft.State() != raft.Leader || len(h.cfg.Roster.Voters()) < 2 {
		return nil
	}
	for {
		if h.cfg.Raft.State() == raft.Leader { // This node leads again if its successor was not elected.
			if _, err := h.To(ctx, election.Choice{Accept: election.Lags}); err != nil {
				return err
			}
		}
		if _, ok := h.cfg.Leadership.Remote(); ok {
			return nil
		}
		if ctx.Err() != nil || h.cfg.Tasks.Err() != nil {
			return errors.New("leadership was handed over, and nobody has taken it yet")
		}
		h.cfg.Leadership.WaitChange(ctx)
	}
}

// Run transfers the leadership whenever this node leads, but cannot store or apply entries. Such a leader still
// sends heartbeats, so no other node would start an election. Run returns when Config.Tasks ends.
func (h *Handover) Run() {
	applied, diskPatience := &h.cfg.Machine.Applied, h.cfg.Timeouts.Heartbeat*3/2
	var shared time.Duration // how long this node has waited for its next entry while no other voter was ahead
	for last := applied.Index(); ; {
		committed, began := h.cfg.Raft.CommitIndex(), time.Now()
		if !task.Sleep(h.cfg.Tasks, stallPeriod) {
			return
		}
		if index := applied.Index(); index != last {
			last, shared = index, 0
		}
		switch {
		case h.cfg.Raft.State() != raft.Leader || len(h.cfg.Roster.Voters()) < 2:
		case h.cfg.PendingWrite() >= diskPatience:
			h.force(h.rescuers(applied.Index()), "the disk has stalled")
		case applied.Index() < committed:
			// Only a voter that is ahead is of use. If all voters are busy with the same entries, the leader stays.
			ahead := h.rescuers(applied.Index() + 1)
			if len(ahead) == 0 {
				shared += time.Since(began)
			} else if !h.catchesUp(ahead[0].Applied, max(applyPatience, shared/sharedShare)) {
				h.force(ahead, "this node is behind in applying entries")
			}
		}
	}
}

// rescuers returns the voters that could take over from this stalled leader, best first. They have applied the
// entry at index applied, and have all of this node's entries, without which they would lose the election.
func (h *Handover) rescuers(applied uint64) []election.Report {
	all := h.inquire(h.cfg.Tasks, applied, 0).Successors(election.Choice{Accept: election.CutsOff})
	last := h.cfg.Raft.LastIndex()
	return slices.DeleteFunc(all, func(r election.Report) bool { return r.LastIndex < last })
}

// catchesUp reports whether this node applies the entry at index within the given time.
func (h *Handover) catchesUp(index uint64, within time.Duration) bool {
	ctx, cancel := context.WithTimeout(h.cfg.Tasks, within)
	defer cancel()
	return h.cfg.Machine.Applied.Wait(ctx, index) == nil
}

// force tells the first of successors that can be reached to start an election, and gives that election time to
// finish. It bypasses raft's main loop, which may be blocked.
func (h *Handover) force(successors []election.Report, reason string) {
	for _, next := range successors {
		if h.cfg.Raft.State() != raft.Leader || h.cfg.Tasks.Err() != nil {
			return
		}
		h.cfg.Logger.Warn(reason+": handing over leadership", "to", next.ID)
		err := h.cfg.Raft.ForceTransfer(next.ID)
		if err == nil {
			task.Sleep(h.cfg.Tasks, h.cfg.Timeouts.Heartbeat*3/2)
			return
		}
		h.cfg.Logger.Warn("leadership could not be handed over", "to", next.ID, "error", err)
	}
}
