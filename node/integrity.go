package node

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/fsm/vector"
	"github.com/kissvdb/kissvdb/node/host"
	"github.com/kissvdb/kissvdb/replication"
)

// ErrDamaged is wrapped by the error of a node that stopped because its data is
// damaged. Opening the node again starts the rebuild.
var ErrDamaged = errors.New("the data of this node is damaged")

// IsDamage reports whether err means that a file does not contain what was written.
func IsDamage(err error) bool {
	return errors.Is(err, replication.ErrDamaged) || errors.Is(err, event.ErrCorrupt) || errors.Is(err, vector.ErrCorrupt)
}

// Integrity finds damage in the data of a node and has the data rebuilt.
type Integrity struct {
	replica  *replication.Replica
	members  *Members
	nonVoter bool      // this node was configured as a read replica
	stop     errorSlot // stops the node

	comparer  *comparer
	scrubber  *scrubber
	rebuilder *rebuilder

	damaged   errorSlot   // errors of damaged files that the node does not need to serve
	hasDamage atomic.Bool // such a file exists, and the rebuild waits for a quorum of the others
}

// IntegrityStatus is the known condition of a node's data.
type IntegrityStatus struct {
	Checked    time.Time // when all files were last found intact; zero = not since the start
	Verified   uint64    // the newest offset at which a majority had the same data
	Differs    bool      // the members have different data, and there is no majority
	Rebuilding bool      // damaged data is being replaced with a copy from the others
}

// Status returns the known condition of the data.
func (in *Integrity) Status() IntegrityStatus {
	s := IntegrityStatus{Verified: in.comparer.verified.Load(), Differs: in.comparer.differs.Load(), Rebuilding: in.rebuilder.plan.Load() != nil}
	if at := in.scrubber.intactAt.Load(); at > 0 {
		s.Checked = time.Unix(0, at)
	}
	return s
}

func (in *Integrity) loops() []func(context.Context) {
	return []func(context.Context){
		in.comparer.requestChecksums,
		in.watchDivergence,
		in.scrubber.run,
		in.watchDamagedFiles,
		func(ctx context.Context) { in.rebuilder.finish(ctx, in.replica) },
	}
}

// reportDamage schedules a rebuild if err is about a damaged file. It returns err.
func (in *Integrity) reportDamage(err error) error {
	if IsDamage(err) {
		in.damaged.report(err)
	}
	return err
}

// watchDivergence stops the node for a rebuild if a majority has other data.
func (in *Integrity) watchDivergence(ctx context.Context) {
	if err := in.comparer.compare(ctx); err != nil {
		in.stop.report(in.scheduleRebuild(ctx, err))
	}
}

// quorumPollInterval is how often a member with damaged files checks whether the others have a
// quorum without it.
const quorumPollInterval = 2 * time.Second

// watchDamagedFiles rebuilds a member with damaged files as soon as the others have a
// majority without it. Until then it serves its data, but does not lead, because new
// members copy the files of the leader. A single node continues.
func (in *Integrity) watchDamagedFiles(ctx context.Context) {
	var damage error
	select {
	case <-ctx.Done():
		return
	case damage = <-in.damaged:
	}
	in.hasDamage.Store(true)
	for members := in.members.poll(ctx); len(members) > 1; members = in.members.poll(ctx) {
		if othersHaveQuorum(members, in.members.self) {
			in.stop.report(in.scheduleRebuild(ctx, damage))
			return
		}
		if in.members.leads() {
			in.members.handOver(ctx, "damaged files")
		}
		if !host.Sleep(ctx, quorumPollInterval) {
			return
		}
	}
}

// scheduleRebuild is rebuilder.schedule for a running node.
func (in *Integrity) scheduleRebuild(ctx context.Context, reason error) error {
	others := contacts(in.members.poll(ctx), in.members.self)
	return in.rebuilder.schedule(others, staysNonVoter(in.replica.Status(), in.nonVoter), reason)
}

// configuredContacts is contacts for a node that could not be opened, and so knows the other
// members only from its configuration.
func configuredContacts(cfg *Config) []string {
	addresses := slices.Clone(cfg.Join)
	for _, p := range cfg.Peers {
		if p.ID != cfg.ID {
			addresses = append(addresses, p.Address)
		}
	}
	return addresses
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

// staysNonVoter reports whether a node will have no vote. Before its membership is
// settled, this is what its configuration says.
func staysNonVoter(s replication.Status, configured bool) bool {
	if !s.Settled {
		return configured
	}
	return !s.Voter
}

// othersHaveQuorum reports whether a majority of the voters is reachable without node
// self.
func othersHaveQuorum(members []replication.MemberStatus, self string) bool {
	voters, reachable := 0, 0
	for _, m := range members {
		if m.Voter {
			voters++
			if m.ID != self && m.Reachable {
				reachable++
			}
		}
	}
	return reachable > voters/2
}
