package node

import (
	"context"
	"time"
)

const (
	// scrubStep is how long files are read before a pause.
	scrubStep = 5 * time.Millisecond
	// scrubPause is the longest pause. After a step that waited for a busy disk or
	// processor, a proportional one would be far too long.
	scrubPause = 2 * time.Second
)

// scrub checks the files of the store at intervals. Otherwise damage in a file that is
// never read could remain unnoticed until other members have damage, too.
func (n *Node) scrub(ctx context.Context) {
	for sleep(ctx, n.cfg.ChecksumInterval) {
		damaged := n.fsm.Events().Stats().Corrupt
		err := n.checkFiles(ctx)
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			n.log.Error("a file of the store is damaged", "error", err)
			if isDamage(err) {
				n.reportDamagedFile(err)
			}
			n.renewSnapshot(ctx)
		case n.fsm.Events().Stats().Corrupt == damaged:
			n.scrubbed.Store(time.Now().UnixNano())
		}
	}
}

// checkFiles checks the data that is not in memory: old events, the newest snapshot
// with the files that it shares with the store, and the log. It uses about one
// percent of a core.
func (n *Node) checkFiles(ctx context.Context) error {
	began := time.Now()
	rest := func() error {
		worked := time.Since(began)
		if worked < scrubStep {
			return nil
		}
		if !sleep(ctx, min(checksumShare*worked, scrubPause)) {
			return context.Cause(ctx)
		}
		began = time.Now()
		return nil
	}
	if err := n.fsm.Events().Check(rest); err != nil {
		return err
	}
	return n.replica.Disk.Check(rest)
}

// renewSnapshot replaces a damaged snapshot with a new one, since its content is still
// in memory. A snapshot needs a new entry, which Checksum writes.
func (n *Node) renewSnapshot(ctx context.Context) {
	_, err := n.Checksum(ctx)
	if err == nil {
		err = n.replica.Snapshots.Take(ctx)
	}
	if err != nil && ctx.Err() == nil {
		n.log.Warn("cannot replace a damaged snapshot", "error", err)
	}
}
