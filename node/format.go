package node

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/idempotency"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/node/cluster"
	"github.com/kissvdb/kissvdb/replication"
)

// During a rolling upgrade, old members do not understand all records that new members can write, and such
// a record would stop them. Each member therefore reports the newest record format that it understands, and
// a write that needs a newer format is refused until all members are upgraded. Once the log contains a
// record of some format, nodes that do not understand that format cannot join.
//
// Nothing is negotiated below record.FormatFloor: a node accepts no write until the log has reached that format.

// formatPollInterval is how often the members are asked for their record format, until all of them support
// this node's format.
const formatPollInterval = time.Second

// readyPoll is how long a readiness check waits for the members' record formats on a local network.
const readyPoll = 500 * time.Millisecond

var errStarting = fault.New(fault.NoLeader, "this node has just started, and has not caught up with a leader yet")

// formats negotiates the record format with the other members.
type formats struct {
	store   *fsm.FSM
	members *cluster.Members
	replica *replication.Replica

	// atFloor is set once the log has reached record.FormatFloor, so that later writes need not lock the store.
	atFloor atomic.Bool
	// silence is set if any member has not answered the last poll, and some member may be outdated. Writes then leave
	// the polls to discover, because each of them might have to wait for a timeout.
	silence atomic.Bool
	// wasReady is set once raise has run to its end.
	wasReady atomic.Bool
}

// formatRecord returns a record whose only effect is to raise the format of the log.
func formatRecord(format uint64) []byte {
	return record.Wrap(record.Header{Format: format}, record.Noop{}.Append(nil)).Encoded
}

// foundingEntry returns the first entry of a cluster whose founders all understand the given format. With that
// format in the log from the beginning, a founder that is slow or down is never mistaken for an outdated member.
//
// The entry has no time. Followers apply it before they know that they have caught up, so they would take a time in
// it for an old timestamp, and regard their clocks as estimates.
func foundingEntry(format uint64) []byte {
	if format < record.FormatFloor {
		return nil
	}
	e := record.Entry{Records: [][]byte{formatRecord(min(format, record.FormatVersioned))}}
	return e.Append(nil)
}

// usedFormat returns the newest format of the records in the log so far.
func usedFormat(store *fsm.FSM) (used uint64) {
	store.View(func(v *fsm.View) { used = v.Format })
	return used
}

// used returns the newest record format in this node's log.
func (f *formats) used() uint64 { return usedFormat(f.store) }

// awaitUsed is like used, but if the result would be below format, it first waits until this node has applied the
// entries that were committed when it started. A node that has just started has no report from a member that is
// unreachable, so the log is the only evidence of what that member supports.
func (f *formats) awaitUsed(ctx context.Context, format uint64) (uint64, error) {
	if used := f.used(); used >= format {
		return used, nil
	}
	select {
	case <-f.replica.Recovered():
		return f.used(), nil
	case <-ctx.Done():
		return 0, errStarting
	}
}

// awaitFloor waits until the leader has raised the log to record.FormatFloor. It returns an error at once if a member
// is too old for that format, or if this node serves no writes.
func (f *formats) awaitFloor(ctx context.Context) error {
	if f.atFloor.Load() {
		return nil
	}
	if err := f.replica.Refusal(); err != nil {
		return err
	}
	if err := f.require(ctx, record.FormatFloor); err != nil {
		return err
	}
	for f.used() < record.FormatFloor {
		if !task.Sleep(ctx, cluster.StartPollInterval) {
			return errStarting
		}
	}
	f.atFloor.Store(true)
	return nil
}

// admit is like awaitFloor, but lets rec pass if the log already has its format. Old members go on accepting writes,
// and a leader must expire their keys and advance their SQL. The writes of this node's clients wait in choose.
func (f *formats) admit(ctx context.Context, rec []byte) error {
	if f.atFloor.Load() || record.FormatOf(rec) <= f.used() {
		return nil
	}
	return f.awaitFloor(ctx)
}

// require returns an error unless all members understand the given record format.
func (f *formats) require(ctx context.Context, format uint64) error {
	if format == 0 || format <= f.used() {
		return nil
	}
	names, err := f.outdated(ctx, format)
	if err != nil || len(names) == 0 {
		return err
	}
	if used, err := f.awaitUsed(ctx, format); err != nil || used >= format {
		return err
	}
	return fault.New(fault.Overloaded,
		"a member does not support this operation yet: update %s first", strings.Join(names, ", "))
}

// UseFormat ensures that the log has at least the given record format, so that every present and future member
// understands it. It fails if a member is too old.
func (n *Node) UseFormat(ctx context.Context, format uint64) error {
	if err := n.formats.require(ctx, format); err != nil || n.formats.used() >= format {
		return err
	}
	if _, err := n.formats.replica.Propose(ctx, formatRecord(format)); err != nil {
		return fault.From(err)
	}
	return nil
}

// choose returns the record format that determines how p is applied: the newest format that affects p and
// that all members understand. It returns an error if a member cannot decode p. guarded is true if the write
// carries the access rules of a token.
func (f *formats) choose(ctx context.Context, p *proposal, guarded bool) (uint64, error) {
	if err := f.awaitFloor(ctx); err != nil {
		return 0, err
	}
	oldest := record.FormatOf(p.encoded)
	if err := f.require(ctx, oldest); err != nil {
		return 0, err
	}
	switch {
	case record.NeedsVersion(p.encoded):
	case oldest >= record.FormatVectorPutAll:
		// The header tells the store that the log uses this format, even if a transaction is refused before it
		// reaches the operation that needs the format.
		return oldest, nil
	case len(p.operations) >= idempotency.MinGroup:
		return record.FormatGroups, nil
	case !guarded:
		return 0, nil
	}
	switch f.newestSupport(ctx) {
	case supported:
		return record.FormatVersioned, nil
	case unsupported:
	case uncertain:
		// The silent member may be upgraded and ready by now, in which case raise has committed the newest format.
		if err := f.replica.ReadIndex(ctx); err != nil {
			return 0, fault.From(err)
		}
	}
	used, err := f.awaitUsed(ctx, record.FormatVersioned)
	return max(used, oldest), err
}

// raise puts the newest format into the log if all members report that they understand it. A node calls raise before it
// reports that it is ready. Unless a member is silent, all writes therefore use that format once the last upgraded member
// is ready, even on the nodes that have stopped asking it. Only the first report needs this, so later calls do not wait
// for silent members. raise returns an error only if ctx ends before the format is committed.
func (f *formats) raise(ctx context.Context) error {
	if f.wasReady.Load() || f.used() >= record.FormatVersioned || f.replica.Refusal() != nil {
		return nil
	}
	polling, cancel := f.replica.WithTimeout(ctx, readyPoll)
	defer cancel()
	members := f.members.Poll(polling)
	if len(members) > 0 && len(f.below(members, record.FormatVersioned)) == 0 {
		_, err := f.replica.Propose(ctx, formatRecord(record.FormatVersioned))
		// Other errors are ignored, because a cluster that refuses writes can still serve reads.
		if err != nil && ctx.Err() != nil {
			return ctx.Err()
		}
	}
	if ctx.Err() == nil {
		f.wasReady.Store(true)
	}
	return nil
}

// next returns the format to which the leader can raise the log, or zero if the log has to keep its format.
func (f *formats) next(ctx context.Context) uint64 {
	switch used := f.used(); {
	case used >= record.FormatVersioned:
	case f.newestSupport(ctx) == supported:
		return record.FormatVersioned
	case used < record.FormatFloor:
		// A canceled poll says nothing about the members.
		if names, _ := f.outdated(ctx, record.FormatFloor); len(names) == 0 && ctx.Err() == nil {
			return record.FormatFloor
		}
	}
	return 0
}

// support is what a node knows about the members' support for a record format.
type support int

const (
	supported   support = iota // All members understand the format.
	unsupported                // A member has just reported an older format.
	uncertain                  // No member has just reported an older format, but some may have one.
)

// newestSupport finds out whether all members understand record.FormatVersioned. It does not wait for a member
// that has not answered the last poll.
func (f *formats) newestSupport(ctx context.Context) support {
	if f.used() >= record.FormatVersioned {
		return supported
	}
	if f.silence.Load() {
		return uncertain
	}
	members, err := f.poll(ctx)
	if err != nil {
		return uncertain
	}
	outdated := f.below(members, record.FormatVersioned)
	switch {
	case len(outdated) == 0:
		return supported
	case slices.ContainsFunc(outdated, answered):
		return unsupported
	}
	return uncertain
}

// poll asks the members for their formats, and returns their status.
func (f *formats) poll(ctx context.Context) ([]replication.MemberStatus, error) {
	members := f.members.Poll(ctx)
	for ; len(members) == 0; members = f.members.Poll(ctx) { // The list is empty just after a start.
		if !task.Sleep(ctx, cluster.StartPollInterval) {
			return nil, fault.New(fault.NoLeader, "this node does not know the members yet")
		}
	}
	if ctx.Err() == nil { // A canceled poll says nothing about the members.
		upgrading := len(f.below(members, record.FormatVersioned)) > 0
		f.silence.Store(upgrading && slices.ContainsFunc(members, silent))
	}
	return members, nil
}

func answered(m replication.MemberStatus) bool { return m.Reachable }

func silent(m replication.MemberStatus) bool { return !m.Reachable }

// below returns the members that are not known to understand format. A member that has not answered since
// this node started counts as having record.FormatFloor.
func (f *formats) below(members []replication.MemberStatus, format uint64) (found []replication.MemberStatus) {
	for _, m := range members {
		last, known := f.members.LastInfo(m.ID)
		if !known {
			last.Format = record.FormatFloor
		}
		if last.Format < format {
			found = append(found, m)
		}
	}
	return found
}

// outdated polls the members, and describes those that are not known to understand format.
func (f *formats) outdated(ctx context.Context, format uint64) (names []string, err error) {
	members, err := f.poll(ctx)
	for _, m := range f.below(members, format) {
		if last, known := f.members.LastInfo(m.ID); known {
			names = append(names, m.ID+" (version "+cmp.Or(last.Version, "unknown")+")")
		} else {
			names = append(names, m.ID+" (it cannot be reached; remove it if it is gone)")
		}
	}
	return names, err
}

// discover polls the members until all are known to support this node's record format, and the log has
// record.FormatVersioned. Their answers are cached, so formats.require succeeds even if a member goes down later.
func (f *formats) discover(ctx context.Context) {
	for {
		names, err := f.outdated(ctx, record.Format)
		done := len(names) == 0 && f.used() >= record.FormatVersioned
		if err != nil || done || !task.Sleep(ctx, formatPollInterval) {
			return
		}
	}
}

// explainLimit adds the limit to the refusal of a write whose record format names none, and returns other errors unchanged.
func explainLimit(err error) error {
	refusal, ok := errors.AsType[*fault.Error](err)
	if !ok {
		return err
	}
	return sqlite.NameOldValueLimit(refusal)
}

// checkJoiningFormat returns an error if the joining node that sent encodedInfo would not understand the
// log.
func checkJoiningFormat(store *fsm.FSM, encodedInfo []byte) error {
	joining := cluster.DecodeInfo(encodedInfo)
	if used := usedFormat(store); joining.Format < used {
		return fault.New(fault.Overloaded,
			"version %s does not understand the records of this cluster: update it first", joining.Version)
	}
	return nil
}
