package node

import (
	"context"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/idempotency"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/node/cluster"
	"github.com/kissvdb/kissvdb/replication"
)

// During an update of the cluster, some members do not understand all records that the
// others can write. Such a record would stop them. So each member reports the newest
// record format that it understands, and a write that needs a newer one is refused
// until all members are updated. Once the log contains a record of a format, nodes that
// do not understand it cannot join.

// oldestChosen is the oldest format that a write is wrapped in while members are outdated. Beside even older
// members, legacyCheck decides whether a write can do without a format.
const oldestChosen = 7

// formatPollInterval is how often the members are asked, until all of them support the format
// of this node.
const formatPollInterval = 5 * time.Second

// slowPoll is the duration of a poll that suggests that a request timed out.
const slowPoll = 900 * time.Millisecond

var errStarting = fault.New(fault.NoLeader, "this node has just started, and has not caught up with a leader yet")

// formats negotiates the record format with the other members.
type formats struct {
	store   *fsm.FSM
	members *cluster.Members
	legacy  legacyCheck

	recovered <-chan struct{} // closed when this node has applied what was committed at its start

	slowAt atomic.Pointer[time.Time] // when the last poll timed out with a member outdated; nil = it did not
}

// usedFormat returns the newest format of the records in the log so far.
func usedFormat(store *fsm.FSM) (used uint64) {
	store.View(func(v *fsm.View) { used = v.Format })
	return used
}

// used is usedFormat of this node.
func (f *formats) used() uint64 { return usedFormat(f.store) }

// require returns an error if a member does not understand a record format.
func (f *formats) require(ctx context.Context, format uint64) error {
	if format == 0 || format <= f.used() {
		return nil
	}
	names, err := f.outdated(ctx, format)
	if err != nil || len(names) == 0 {
		return err
	}
	return fault.New(fault.Overloaded,
		"a member does not support this operation yet: update %s first", strings.Join(names, ", "))
}

// choose returns the format by whose rules a write is applied: the newest one that matters for it and
// that all members understand. It refuses a write that a member does not understand, or that older
// rules would get wrong. guarded is set if the write has a token's rules.
func (f *formats) choose(ctx context.Context, p *proposal, guarded bool) (uint64, error) {
	oldest := record.FormatOf(p.encoded)
	if guarded {
		oldest = max(oldest, record.FormatGuarded)
	}
	if err := f.require(ctx, oldest); err != nil {
		return 0, err
	}
	if oldest > record.FormatVersioned {
		// The header raises the format of the log even if a transaction is refused before it reaches
		// the new record. Otherwise a node that cannot decode the transaction could still join.
		return oldest, nil
	}
	needed := record.NeedsVersion(p.encoded)
	if !needed && f.keepsAsGroup(ctx, p) {
		return record.FormatGroups, nil
	}
	if !needed && !guarded {
		return 0, nil
	}
	if f.allSupport(ctx, record.FormatVersioned) {
		return record.FormatVersioned, nil
	}
	// After a start, only the log tells the format of a member that is down.
	select {
	case <-f.recovered:
	case <-ctx.Done():
		return 0, errStarting
	}
	for format := uint64(record.FormatVersioned - 1); format >= oldestChosen; format-- {
		if f.allSupport(ctx, format) {
			return max(format, f.used()), nil
		}
	}
	if !needed {
		return 0, nil
	}
	switch differs, err := f.legacy.differs(ctx, p.operations); {
	case err != nil:
		return 0, fault.From(err)
	case differs:
		return oldestChosen, f.require(ctx, oldestChosen)
	case record.HasSQL(p.encoded) && f.allSupport(ctx, record.FormatCaptureRowChanges):
		return record.FormatCaptureRowChanges, nil
	}
	return 0, nil
}

// keepsAsGroup reports whether p is to be written in record.FormatGroups. Until the stamper has found that all
// members are updated, they are not asked, so that these frequent writes stay fast during an update.
func (f *formats) keepsAsGroup(ctx context.Context, p *proposal) bool {
	if len(p.operations) < idempotency.MinGroup || f.used() < record.FormatStamps {
		return false
	}
	return f.allSupport(ctx, record.FormatGroups)
}

// allSupport reports whether all members understand a record format. It is for records
// that can also be written without it, so it does not wait for a member that was slow lately.
func (f *formats) allSupport(ctx context.Context, format uint64) bool {
	if format <= f.used() {
		return true
	}
	if at := f.slowAt.Load(); at != nil && time.Since(*at) < formatPollInterval+2*slowPoll {
		return false
	}
	names, err := f.outdated(ctx, format)
	return err == nil && len(names) == 0
}

// outdated describes the members that are not known to understand format.
func (f *formats) outdated(ctx context.Context, format uint64) (names []string, err error) {
	start := time.Now()
	members := f.members.Poll(ctx)
	now := time.Now()
	for ; len(members) == 0; members = f.members.Poll(ctx) { // this node has just started
		if !task.Sleep(ctx, cluster.StartPollInterval) {
			return nil, fault.New(fault.NoLeader, "this node does not know the members yet")
		}
	}
	for _, m := range members {
		last, answered := f.members.LastInfo(m.ID)
		switch {
		case last.Format >= format:
		case answered:
			names = append(names, m.ID+" (version "+versionOf(m)+")")
		default:
			names = append(names, m.ID+" (it cannot be reached; remove it if it is gone)")
		}
	}
	if len(names) > 0 && now.Sub(start) >= slowPoll {
		f.slowAt.Store(&now)
	} else if format == record.Format {
		f.slowAt.Store(nil)
	}
	return names, nil
}

func versionOf(m replication.MemberStatus) string {
	if v := cluster.DecodeInfo(m.Info).Version; v != "" {
		return v
	}
	return "unknown"
}

// discover asks the members until all are known to support the format of this node,
// so that require succeeds even if one is down later.
func (f *formats) discover(ctx context.Context) {
	for {
		names, err := f.outdated(ctx, record.Format)
		if err != nil || len(names) == 0 || !task.Sleep(ctx, formatPollInterval) {
			return
		}
	}
}

// checkJoiningFormat returns an error if a node with this info would not understand the log.
func checkJoiningFormat(store *fsm.FSM, encodedInfo []byte) error {
	joining := cluster.DecodeInfo(encodedInfo)
	if used := usedFormat(store); joining.Format < used {
		return fault.New(fault.Overloaded,
			"version %s does not understand the records of this cluster: update it first", joining.Version)
	}
	return nil
}
