// Package integrity finds damage in the data of a node, and replaces that data with a copy from the
// other members. Data that is intact but has diverged is replaced only at the request of an operator.
//
//	integrity.go   the Monitor, which decides on a rebuild
//	compare.go     comparing the checksums of all members
//	scrub.go       verifying the files periodically
//	rebuild.go     setting the data aside, across a restart
package integrity

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/fsm/vector"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/node/cluster"
	"github.com/kissvdb/kissvdb/replication"
)

// ErrDamaged is wrapped by the error of a node that stopped because its data is damaged, or that needs a
// rebuild for another reason. Opening the node again starts the rebuild.
var ErrDamaged = errors.New("the data of this node is damaged")

// IsDamage reports whether err means that a file does not contain what was written.
func IsDamage(err error) bool {
	return errors.Is(err, replication.ErrDamaged) ||
		errors.Is(err, event.ErrCorrupt) ||
		errors.Is(err, vector.ErrCorrupt)
}

// Config holds the dependencies and settings of a Monitor.
type Config struct {
	Store     *fsm.FSM
	Replica   *replication.Replica
	Members   *cluster.Members
	Rebuilder *Rebuilder
	Logger    *slog.Logger

	Version  string        // the version of the program
	NonVoter bool          // this node was configured as a read replica
	Interval time.Duration // how often checksums are compared and files are checked

	// Checksum makes all members hash their data.
	Checksum func(context.Context) (fsm.Checksum, error)
	// OnChecksumError is called when computing the local checksum fails.
	OnChecksumError func(error)

	// Damaged receives errors about damaged files that do not keep the node from serving.
	Damaged task.ErrorSlot
	// Stop receives an error to make the node stop.
	Stop task.ErrorSlot
}

// Monitor finds damage in the data of a node and has the data rebuilt.
type Monitor struct {
	cfg       *Config
	comparer  comparer
	scrubber  scrubber
	hasDamage atomic.Bool
}

// NewMonitor returns a Monitor, which does nothing until its Loops run.
func NewMonitor(cfg Config) *Monitor {
	return &Monitor{cfg: &cfg, comparer: comparer{Config: &cfg}, scrubber: scrubber{Config: &cfg}}
}

// HasDamage reports whether a damaged file has been found. The rebuild then waits until the other members
// have a quorum without this node.
func (in *Monitor) HasDamage() bool { return in.hasDamage.Load() }

// Status is the known condition of a node's data.
type Status struct {
	// Checked is when all files were last found intact. It is zero if that has not happened since the node
	// started.
	Checked    time.Time
	Verified   uint64 // the newest offset at which a majority had the same data
	Differs    bool   // the members have different data, and there is no majority
	Rebuilding bool   // damaged data is being replaced with a copy from the others
	Halted     bool   // this node's data has diverged, and it waits for an operator
	HaltedAt   uint64 // the offset at which the node detected the divergence
}

// Status returns the known condition of the data.
func (in *Monitor) Status() Status {
	s := Status{
		Verified:   in.comparer.verified.Load(),
		Differs:    in.comparer.differs.Load(),
		Rebuilding: in.cfg.Rebuilder.Running() != nil,
	}
	s.HaltedAt, s.Halted = in.cfg.Replica.Halter.Offset()
	if at := in.scrubber.intactAt.Load(); at > 0 {
		s.Checked = time.Unix(0, at)
	}
	return s
}

// Loops returns the Monitor's background loops. The caller runs each in its own goroutine.
func (in *Monitor) Loops() []func(context.Context) {
	return []func(context.Context){
		in.comparer.requestChecksums,
		in.comparer.compare,
		in.scrubber.run,
		in.watchDamagedFiles,
		func(ctx context.Context) { in.cfg.Rebuilder.finish(ctx, in.cfg.Replica) },
	}
}

// ReportDamage schedules a rebuild if err is about a damaged file. It returns err.
func (in *Monitor) ReportDamage(err error) error {
	if IsDamage(err) {
		in.cfg.Damaged.Report(err)
	}
	return err
}

// quorumPollInterval is how often a member with damaged files checks whether the others have a
// quorum without it.
const quorumPollInterval = 2 * time.Second

// watchDamagedFiles rebuilds a member with damaged files as soon as the other members have a majority
// without it. Until then the member keeps serving, but hands over the leadership, because new members copy
// the leader's files. A single node keeps running.
func (in *Monitor) watchDamagedFiles(ctx context.Context) {
	var damage error
	select {
	case <-ctx.Done():
		return
	case damage = <-in.cfg.Damaged:
	}
	in.hasDamage.Store(true)
	for members := in.cfg.Members.Poll(ctx); len(members) > 1; members = in.cfg.Members.Poll(ctx) {
		if othersHaveQuorum(members, in.cfg.Members.Self()) {
			in.cfg.Stop.Report(in.ScheduleRebuild(ctx, damage))
			return
		}
		if in.cfg.Members.Leads() {
			in.cfg.Members.HandOver(ctx, "damaged files")
		}
		if !task.Sleep(ctx, quorumPollInterval) {
			return
		}
	}
}

// ScheduleRebuild calls Rebuilder.Schedule with the addresses of the other current members, through which this
// node will rejoin the cluster.
func (in *Monitor) ScheduleRebuild(ctx context.Context, reason error) error {
	others := contacts(in.cfg.Members.Poll(ctx), in.cfg.Members.Self())
	return in.cfg.Rebuilder.Schedule(others, staysNonVoter(in.cfg.Replica.Status(), in.cfg.NonVoter), reason)
}

// replyTime is how long a node continues to run after RebuildOnRequest, so that the operator gets the response.
const replyTime = 200 * time.Millisecond

// RebuildOnRequest schedules the rebuild that an operator has requested, and stops this node.
func (in *Monitor) RebuildOnRequest(ctx context.Context) error {
	err := in.ScheduleRebuild(ctx, errRequested)
	if !errors.Is(err, ErrDamaged) {
		return err
	}
	time.AfterFunc(replyTime, func() { in.cfg.Stop.Report(err) })
	return nil
}

// RebuildForSpace gives up this node's vote. It then schedules a rebuild that begins by deleting the data, and stops
// the node. The caller must have made sure that a majority of the voters is up to date without this node.
func (in *Monitor) RebuildForSpace(ctx context.Context) error {
	others := contacts(in.cfg.Members.Poll(ctx), in.cfg.Members.Self())
	nonVoter := staysNonVoter(in.cfg.Replica.Status(), in.cfg.NonVoter) // The demotion must not affect the later role.
	return in.cfg.Replica.Surrender(func() error {
		err := in.cfg.Rebuilder.Schedule(others, nonVoter, errNoRoom)
		if !errors.Is(err, ErrDamaged) {
			return err
		}
		in.cfg.Stop.Report(err)
		return nil
	})
}

// contacts returns the peer addresses of the other members. There are none if no other
// member is a voter, because then no leader could admit this node again.
func contacts(members []replication.MemberStatus, self string) (addresses []string) {
	hasVoter := false
	for _, m := range members {
		if m.ID != self {
			addresses = append(addresses, m.Address)
			hasVoter = hasVoter || m.Voter
		}
	}
	if !hasVoter {
		return nil
	}
	return addresses
}

// staysNonVoter reports whether the node should rejoin as a non-voter after a rebuild. The node normally keeps
// its current role. While it is still joining or changing its role (s.Settled is false), that role may be
// temporary. In that case staysNonVoter returns its second argument, which is the node's configured NonVoter
// setting.
func staysNonVoter(s replication.Status, configured bool) bool {
	if !s.Settled {
		return configured
	}
	return !s.Voter && !s.Suspended
}

// othersHaveQuorum reports whether a majority of the voters is reachable without node
// self.
func othersHaveQuorum(members []replication.MemberStatus, self string) bool {
	return cluster.VotersOf(members).Majority(func(v cluster.Voter) bool { return v.ID != self })
}
