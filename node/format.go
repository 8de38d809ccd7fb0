package node

import (
	"context"
	"strings"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/replication"
)

// During an update of the cluster, some members do not understand all records that the
// others can write. Such a record would stop them. So each member reports the newest
// record format that it understands, and a write that needs a newer one is refused
// until all members are updated. Once the log contains a record of a format, nodes that
// do not understand it cannot join.

// formatsEvery is how often the members are asked, until all of them support the format
// of this node.
const formatsEvery = 5 * time.Second

// slowAnswer is the duration of a round of questions that suggests that one of them timed out.
const slowAnswer = 900 * time.Millisecond

// format returns the record format that this node reports.
func (n *Node) format() uint64 {
	if n.hooks.FirstFormat {
		return 0
	}
	return record.Format
}

// usedFormat returns the newest format of the records in the log so far.
func (n *Node) usedFormat() (used uint64) {
	n.fsm.View(func(v *fsm.View) { used = v.Format })
	return used
}

// checkFormat returns an error if a member does not understand a record format.
func (n *Node) checkFormat(ctx context.Context, format uint64) error {
	if format == 0 || format <= n.usedFormat() {
		return nil
	}
	behind, err := n.outdatedMembers(ctx, format)
	if err != nil || len(behind) == 0 {
		return err
	}
	return fault.New(fault.Overloaded, "a member does not know yet how to do this: update %s first", strings.Join(behind, ", "))
}

// chooseFormat returns the format by whose rules rec is applied: the newest one that matters for
// it and that all members understand. It refuses a record that older rules would get wrong.
func (n *Node) chooseFormat(ctx context.Context, rec []byte) (uint64, error) {
	if !record.NeedsVersion(rec) {
		return 0, nil
	}
	if n.allKnowFormat(ctx, record.FormatVersioned) {
		return record.FormatVersioned, nil
	}
	switch differs, err := n.legacyDiffers(ctx, rec); {
	case err != nil:
		return 0, n.fault(err)
	case differs:
		return record.FormatVersioned, n.checkFormat(ctx, record.FormatVersioned)
	case record.HasSQL(rec) && n.allKnowFormat(ctx, record.FormatCaptureRowChanges):
		return record.FormatCaptureRowChanges, nil
	}
	return 0, nil
}

// allKnowFormat reports whether all members understand a record format. It is for records
// that can also be written without it, so it does not wait for a member that was slow lately.
func (n *Node) allKnowFormat(ctx context.Context, format uint64) bool {
	if format <= n.usedFormat() {
		return true
	}
	if at := n.infos.slowAt.Load(); at != nil && time.Since(*at) < formatsEvery+2*slowAnswer {
		return false
	}
	behind, err := n.outdatedMembers(ctx, format)
	return err == nil && len(behind) == 0
}

// outdatedMembers describes the members that are not known to understand format.
func (n *Node) outdatedMembers(ctx context.Context, format uint64) (behind []string, err error) {
	start := time.Now()
	members := n.members(ctx)
	now := time.Now()
	for ; len(members) == 0; members = n.members(ctx) { // this node has just started
		if !sleep(ctx, keyCheckFirst) {
			return nil, fault.New(fault.NoLeader, "this node does not know the members yet")
		}
	}
	for _, m := range members {
		told, ever := n.infos.get(m.ID)
		switch {
		case told.Format >= format:
		case ever:
			behind = append(behind, m.ID+" (version "+versionOf(m)+")")
		default:
			behind = append(behind, m.ID+" (it cannot be reached; remove it if it is gone)")
		}
	}
	if len(behind) > 0 && now.Sub(start) >= slowAnswer {
		n.infos.slowAt.Store(&now)
	} else if format == record.Format {
		n.infos.slowAt.Store(nil)
	}
	return behind, nil
}

func versionOf(m replication.MemberStatus) string {
	if v := decodeInfo(m.Info).Version; v != "" {
		return v
	}
	return "unknown"
}

// awaitFormats asks the members until all are known to support the format of this node,
// so that checkFormat knows them even if one is down later.
func (n *Node) awaitFormats(ctx context.Context) {
	for {
		if behind, err := n.outdatedMembers(ctx, record.Format); err != nil || len(behind) == 0 || !sleep(ctx, formatsEvery) {
			return
		}
	}
}

// admitMember returns an error if a node with this info would not understand the log.
func (n *Node) admitMember(told []byte) error {
	joining := decodeInfo(told)
	if used := n.usedFormat(); joining.Format < used {
		return fault.New(fault.Overloaded, "version %s does not understand the records of this cluster: update it first", joining.Version)
	}
	return nil
}
