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

// During a rolling upgrade, old members do not understand all records that new members can write, and such
// a record would stop them. Each member therefore reports the newest record format that it understands, and
// a write that needs a newer format is refused until all members are upgraded. Once the log contains a
// record of some format, nodes that do not understand that format cannot join.

// formats.choose falls back to the following range of record formats while some members are outdated.
const (
	// newestFallbackFormat is the value that record.FormatVersioned had in the previous release.
	newestFallbackFormat = 13
	// If a member lacks even oldestFallbackFormat, legacyCheck decides whether the write can be sent without a
	// format.
	oldestFallbackFormat = 7
)

// formatPollInterval is how often the members are asked for their record format, until all of them support
// this node's format.
const formatPollInterval = 5 * time.Second

// slowPoll is the threshold for detecting a timeout: a poll of the members that takes at least this long is
// assumed to have timed out.
const slowPoll = 900 * time.Millisecond

var errStarting = fault.New(fault.NoLeader, "this node has just started, and has not caught up with a leader yet")

// formats negotiates the record format with the other members.
type formats struct {
	store   *fsm.FSM
	members *cluster.Members
	legacy  legacyCheck

	// recovered is closed once this node has applied the entries that were committed when it started.
	recovered <-chan struct{}

	// slowAt is the last time that a poll timed out while a member was outdated. It is nil if the last poll
	// was fast.
	slowAt atomic.Pointer[time.Time]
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
	if format == 0 {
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
	case <-f.recovered:
		return f.used(), nil
	case <-ctx.Done():
		return 0, errStarting
	}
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

// choose returns the record format that determines how p is applied: the newest format that affects p and
// that all members understand. It returns an error if a member cannot decode p, or if an older format would
// give a wrong result. guarded is true if the write carries the access rules of a token.
func (f *formats) choose(ctx context.Context, p *proposal, guarded bool) (uint64, error) {
	oldest := record.FormatOf(p.encoded)
	if guarded {
		oldest = max(oldest, record.FormatGuarded)
	}
	if err := f.require(ctx, oldest); err != nil {
		return 0, err
	}
	needed := record.NeedsVersion(p.encoded)
	if !needed && oldest >= record.FormatVectorPutAll {
		// Return the required format, so that it is written to the request's header. From the header, the store
		// learns that the log uses this format, and nodes that cannot decode the format can no longer join.
		// Without the header, the store would miss the format if a transaction is refused before it reaches the
		// operation that needs the format.
		return oldest, nil
	}
	if !needed {
		if keeps, err := f.keepsAsGroup(ctx, p); err != nil || keeps {
			return record.FormatGroups, err
		}
	}
	if !needed && !guarded {
		return 0, nil
	}
	if f.allSupport(ctx, record.FormatVersioned) {
		return record.FormatVersioned, nil
	}
	if _, err := f.awaitUsed(ctx, record.FormatVersioned); err != nil {
		return 0, err
	}
	for format := uint64(newestFallbackFormat); format >= oldestFallbackFormat; format-- {
		if f.allSupport(ctx, format) {
			return max(format, oldest, f.used()), nil
		}
	}
	if !needed {
		return 0, nil
	}
	switch differs, err := f.legacy.differs(ctx, p.operations); {
	case err != nil:
		return 0, fault.From(err)
	case differs:
		return oldestFallbackFormat, f.require(ctx, oldestFallbackFormat)
	case record.HasSQL(p.encoded) && f.allSupport(ctx, record.FormatCaptureRowChanges):
		return record.FormatCaptureRowChanges, nil
	}
	return 0, nil
}

// keepsAsGroup reports whether to write p in record.FormatGroups. That format matters only for a transaction of
// many small writes. It keeps the transaction's stored result for as long as its idempotency key, whereas older
// formats may evict the result early.
//
// Until the log uses the preceding format, record.FormatStamps, keepsAsGroup returns false without polling the
// members. Such transactions are frequent, and polling would slow them down during a rolling upgrade.
func (f *formats) keepsAsGroup(ctx context.Context, p *proposal) (bool, error) {
	if len(p.operations) < idempotency.MinGroup {
		return false, nil
	}
	if used, err := f.awaitUsed(ctx, record.FormatGroups); err != nil || used < record.FormatStamps {
		return false, err
	}
	return f.allSupport(ctx, record.FormatGroups), nil
}

// allSupport reports whether all members understand the given record format. If a recent poll timed out, it
// returns false instead of waiting for another poll. The result can therefore be a false negative, and callers
// must be able to fall back to an older format.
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
	for ; len(members) == 0; members = f.members.Poll(ctx) { // The list is empty just after a start.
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

// discover polls the members until all are known to support this node's record format. Their answers are cached,
// so formats.require succeeds even if a member goes down later.
func (f *formats) discover(ctx context.Context) {
	for {
		names, err := f.outdated(ctx, record.Format)
		if err != nil || len(names) == 0 || !task.Sleep(ctx, formatPollInterval) {
			return
		}
	}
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
