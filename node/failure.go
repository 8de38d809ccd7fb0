package node

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/internal/space"
	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/node/host"
	"github.com/kissvdb/kissvdb/node/integrity"
	"github.com/kissvdb/kissvdb/replication"
)

// failure holds the error after which a node must stop.
type failure struct {
	stop  task.ErrorSlot // errors outside of Apply that must stop the node
	cause atomic.Pointer[error]
	fatal chan error // receives the cause once
}

func newFailure() *failure { return &failure{stop: task.NewErrorSlot(), fatal: make(chan error, 1)} }

// err returns why the node has failed, or nil.
func (f *failure) err() error {
	if cause := f.cause.Load(); cause != nil {
		return *cause
	}
	return nil
}

// watch waits for a fatal error from the replicated log or from f.stop, and publishes it. If the log
// reports damaged data, watch first schedules a rebuild.
func (f *failure) watch(
	ctx context.Context, log <-chan error, disk *host.Disk, scheduleRebuild func(context.Context, error) error,
) {
	var err error
	select {
	case <-ctx.Done():
		return
	case err = <-log:
		switch {
		case integrity.IsDamage(err):
			err = scheduleRebuild(ctx, err)
		case sqlite.IsCorruption(err):
			err = damagedDatabase(err)
		}
	case err = <-f.stop:
	}
	err = disk.ExplainFull(err)
	f.cause.Store(&err)
	f.fatal <- err
}

// CanReopenAfter reports whether the caller should open the node again after the given error from Fatal, instead of
// exiting. That is the case if a rebuild has been scheduled, if the node has dropped its data or skipped entries for a
// snapshot that was never installed, or if it has run out of disk space while it was starting and would do so at every
// start.
func (n *Node) CanReopenAfter(err error) bool {
	starting := n.Staleness() >= NeverUpToDate
	lacksSnapshot := errors.Is(err, fsm.ErrDropped) || errors.Is(err, replication.ErrSkipped)
	return errors.Is(err, integrity.ErrDamaged) || lacksSnapshot || starting && space.Lacking(err)
}
