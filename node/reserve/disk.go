package reserve

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/internal/space"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/node/cluster"
	"github.com/kissvdb/kissvdb/node/host"
	"github.com/kissvdb/kissvdb/replication/write"
)

const (
	// reactionPause is the minimum time between two polls of the members by Reserves.react.
	reactionPause = 50 * time.Millisecond
	// slowPause is how long each entry waits in the state space.Slowed.
	slowPause = time.Second
	// longestWait limits the wait of an entry in case the members' reports stop arriving.
	longestWait = 15 * time.Second
)

// voterDisks is what the leader knows about the disks of the voters.
type voterDisks struct {
	state atomic.Int64 // the best space.State that a majority has
	near  atomic.Bool  // whether the state of a voter could change before the next periodic poll
}

func (d *voterDisks) update(voters cluster.Voters) {
	d.state.Store(int64(majorityState(voters)))
	d.near.Store(slices.ContainsFunc(voters, func(v cluster.Voter) bool { return v.DiskNear }))
}

// majorityState returns the best state that a majority of the voters has, or space.Ample if no majority has answered.
func majorityState(voters cluster.Voters) space.State {
	for state := space.Ample; state <= space.Low; state++ {
		if voters.Majority(func(v cluster.Voter) bool { return v.DiskState <= state }) {
			return state
		}
	}
	return space.Ample
}

// AwaitRoom is called on the leader before Admit. It delays an entry while this node, or the voters without which there
// is no majority, are freeing disk space. Other members protect themselves by falling behind. An entry that only
// frees space or ends SQL does not wait.
func (r *Reserves) AwaitRoom(ctx context.Context, urgency func() write.Urgency) {
	if !r.cfg.Disk.Near() && !r.voters.near.Load() || urgency() != write.Growing {
		return
	}
	for began := time.Now(); r.refusals.admit(write.Growing) == nil; {
		r.cfg.Disk.Measure()
		r.nearLimit.Notify()
		limit := max(waitIn(r.cfg.Disk.State()), waitIn(space.State(r.voters.state.Load())))
		if time.Since(began) >= limit || !task.Sleep(ctx, space.Poll) {
			return
		}
	}
}

// waitIn returns how long an entry waits in the given state.
func waitIn(state space.State) time.Duration {
	switch state {
	case space.Slowed:
		return slowPause
	case space.Stopped:
		return longestWait
	case space.Low:
		return 2 * reactionPause // Either the refusal or a handover is about to follow.
	default:
		return 0
	}
}

// react polls the members while writes arrive and a disk is nearly full. The poll once per Interval could come too
// late, because even a short SQL statement can write a lot of data. react runs until ctx ends.
func (r *Reserves) react(ctx context.Context) {
	r.nearLimit.Serve(ctx, reactionPause, func(ctx context.Context) {
		if r.cfg.Disk.State() == space.Low {
			r.measureDisk()
		}
		r.decide(r.cfg.Members.Poll(ctx))
	})
}

// diskReport is the result of the last call of measureDisk.
type diskReport struct {
	mu        sync.Mutex
	use       string
	footprint int64
	vacuum    string // a warning if the vacuum of a vector collection would not fit
}

func (r *Reserves) measureDisk() {
	if r.cfg.InMemory {
		return
	}
	disk, store := r.cfg.Disk, r.cfg.Store
	var use, vacuum string
	if name, bytes := store.Vectors().LargestVacuum(); bytes > 0 && bytes+space.Floor > disk.Available()+disk.Claimed() {
		vacuum = fmt.Sprintf("a vacuum of the vector collection %q needs %d MiB and would not fit, "+
			"so deleting its vectors frees no space: use a larger disk", name, bytes>>20)
	}
	if disk.Available() < space.Warning {
		use = disk.Explain(store.SQLUsage().Path(), vacuum == "")
	}
	footprint := store.DiskFootprint()
	r.disk.mu.Lock()
	defer r.disk.mu.Unlock()
	r.disk.use, r.disk.footprint, r.disk.vacuum = use, footprint, vacuum
}

// DiskUse describes what takes up the disk space as of the last measurement; see host.Disk.Explain. The description is
// empty if the space is no cause for a warning. footprint is the result of fsm.FSM.DiskFootprint.
func (r *Reserves) DiskUse() (description string, footprint int64) {
	r.disk.mu.Lock()
	defer r.disk.mu.Unlock()
	return r.disk.use, r.disk.footprint
}

// DiskHealth returns the health check of the disk.
func (r *Reserves) DiskHealth() host.Check {
	c := r.cfg.Disk.Health()
	r.disk.mu.Lock()
	warnings := []string{c.Warning, r.disk.vacuum}
	r.disk.mu.Unlock()
	warnings = append(warnings, r.sqlVolumeWarning())
	if r.refusesSnapshot() {
		warnings = append(warnings, "this node cannot catch up, because the leader's snapshot does not fit: "+
			"delete data or use a larger disk")
	}
	c.Warning = strings.Join(slices.DeleteFunc(warnings, func(w string) bool { return w == "" }), "; ")
	return c
}
