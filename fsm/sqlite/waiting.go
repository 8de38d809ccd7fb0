package sqlite

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/internal/space"
	"github.com/kissvdb/kissvdb/internal/task"
)

// Apply waits without a time limit in three places: for the SQL of a Lane whose commit is in the log, for the disk
// space that this SQL needs, and for room on the database's own volume. Each of these waits uses waits.context, and
// returns its cause. A new wait must do the same, or it could keep a node from stopping and from installing a snapshot.

// ErrInterrupted is the error of an entry whose wait was ended by Store.Interrupt. The database has no changes of that
// entry. The caller must call RollbackLane, and apply nothing until a Restore is committed.
var ErrInterrupted = errors.New("the wait for SQL was interrupted")

var errStopped = errors.New("the node is stopping during a long SQL statement, which runs again at the next start")

// waits ends the waits of apply. It is safe for concurrent use.
type waits struct {
	running context.Context // canceled by StopWaiting
	stop    context.CancelCauseFunc
	current atomic.Pointer[waitPeriod]
}

// A waitPeriod lasts until the next interruption.
type waitPeriod struct {
	ctx       context.Context
	interrupt context.CancelCauseFunc
}

func newWaits() *waits {
	w := new(waits)
	w.running, w.stop = context.WithCancelCause(context.Background())
	w.renew()
	return w
}

// renew begins a new period.
func (w *waits) renew() {
	ctx, interrupt := context.WithCancelCause(w.running)
	w.current.Store(&waitPeriod{ctx: ctx, interrupt: interrupt})
}

// context returns the context of a wait. Its cause is ErrInterrupted or errStopped.
func (w *waits) context() context.Context { return w.current.Load().ctx }

// sleep waits for d, and returns an error if the wait is ended earlier.
func (w *waits) sleep(d time.Duration) error {
	ctx := w.context()
	if task.Sleep(ctx, d) {
		return nil
	}
	return context.Cause(ctx)
}

// StopWaiting makes apply fail instead of waiting for background SQL or for disk space, so that the node can stop. It
// is safe for concurrent use.
func (s *Store) StopWaiting() { s.waits.stop(errStopped) }

// Interrupt makes apply return ErrInterrupted instead of waiting for background SQL or for disk space, until resume is
// called. It may be called from any goroutine, but not again before resume.
func (s *Store) Interrupt() (resume func()) {
	s.waits.current.Load().interrupt(ErrInterrupted)
	return s.waits.renew
}

// awaitMoreRoom returns after the given pause, or as soon as a disk has gained enough space for another attempt to run
// a statement.
func (s *Store) awaitMoreRoom(pause time.Duration) error {
	if pause == 0 {
		return nil
	}
	disk := s.Usage.Space
	disk.Measure()
	free, volume := disk.Free(), s.Usage.MeasureVolume()
	for began := time.Now(); time.Since(began) < pause; {
		if err := s.waits.sleep(roomPoll); err != nil {
			return err
		}
		disk.Measure()
		if disk.Free() > free+space.Floor || s.Usage.MeasureVolume().Free > volume.Free+volume.Reserve()/4 {
			break
		}
	}
	return nil
}
