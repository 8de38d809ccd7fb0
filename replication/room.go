package replication

import (
	"context"
	"errors"

	"github.com/kissvdb/kissvdb/internal/space"
	"github.com/kissvdb/kissvdb/internal/task"
)

// prepareInstall implements consensus.PrepareInstall.
func (r *Replica) prepareInstall(ctx context.Context, leader Member, bytes int64) error {
	// Restoring the snapshot can take as much space again.
	if !r.cfg.Disk.SecondDisk && r.cfg.Disk.Space.Check(2*bytes, false) == nil {
		return nil
	}
	return r.cfg.Disk.PrepareInstall(ctx, leader, bytes)
}

// Reapply applies the entries that this node knows to be committed, unless ctx ends first or the disk has no room for
// them. A restarted node cannot take the snapshots that free its disk space before that, and a leader that has
// compacted those entries never confirms them.
func (r *Replica) Reapply(ctx context.Context) { r.awaitReplay(ctx, r.survivor.Reapply) }

// ReapplyOffered is like Reapply, but includes the last entry of the log if the leader's snapshot proves that it is
// committed. That entry may free space, but it may also be the entry at which this node has run out of space.
func (r *Replica) ReapplyOffered(ctx context.Context) { r.awaitReplay(ctx, r.survivor.ReapplyOffered) }

// OfferProvesMore reports whether Reapply has finished, and ReapplyOffered would apply further entries.
func (r *Replica) OfferProvesMore() bool { return r.survivor.OfferProvesMore() }

// SupersedeByOffer makes this node give up the entries that the leader's snapshot replaces, so that the state machine
// can discard its data. It must be called only during Disk.PrepareInstall.
func (r *Replica) SupersedeByOffer() { r.raft.SupersedeByOffer() }

func (r *Replica) awaitReplay(ctx context.Context, replay func() (done bool)) {
	for !replay() && task.Sleep(ctx, space.Poll) {
		if !r.Applying() && r.cfg.Disk.Full() {
			return
		}
	}
}

// prepareRestore removes the older snapshots if their space may be needed to restore the newest snapshot. They are
// kept if the newest snapshot is damaged.
func (r *Replica) prepareRestore() {
	snapshots, err := r.storage.Snapshots.List()
	if err == nil && len(snapshots) > 1 && r.cfg.Disk.Space.Check(snapshots[0].Size, false) != nil {
		err = r.storage.Trim(r.tasks)
	}
	if err != nil {
		r.cfg.Logger.Warn("low disk: cannot remove the older snapshots", "error", err)
	}
}

// startRaft starts raft. If the disk has no room to restore the snapshot, a member of a cluster starts as Stranded.
func (r *Replica) startRaft() error {
	err := r.raft.Start()
	cause := r.machine.RestoreError()
	if !space.Lacking(cause) || errors.Is(err, ErrDamaged) || r.Halter.Err() != nil || !r.hasOtherMembers() {
		return err
	}
	r.stranded.Store(&cause)
	return r.raft.StartWithoutState()
}

func (r *Replica) hasOtherMembers() bool {
	return !r.cfg.Alone() || len(r.identity.State().Members) > 1
}

// Stranded returns the error of the restore if this node had no room for its own snapshot when it started, and
// otherwise nil. A stranded node serves no data and counts as down. It can only ask the other members whether it may
// start over, or be opened again.
func (r *Replica) Stranded() error {
	if cause := r.stranded.Load(); cause != nil {
		return *cause
	}
	return nil
}

// Dispensable reports whether this node is a follower that cannot catch up, while a majority of the voters is up to
// date without it. Such a node can give up its data and its vote without the loss of a committed entry.
func (r *Replica) Dispensable(ctx context.Context) bool {
	return r.Halter.checkStuck(ctx) == nil && r.Halter.othersHaveQuorum(ctx)
}

// Surrender gives up this node's vote, and then calls discard. See membership.Joiner.Surrender.
func (r *Replica) Surrender(discard func() error) error { return r.joiner.Surrender(discard) }

// Applying reports whether the state machine is busy with entries or with a snapshot.
func (r *Replica) Applying() bool {
	_, busy := r.machine.Busy()
	return busy
}

// Installing reports whether a snapshot from the leader is being received or restored.
func (r *Replica) Installing() bool { return r.raft.Installing() }
