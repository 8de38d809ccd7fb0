package embedding

import (
	"context"
	"errors"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/kissvdb/kissvdb/internal/task"
)

// idleAfter is how long a node keeps the lease without work. Renewing it is a write, which would keep an idle cluster
// writing its log and its backup.
const idleAfter = 15 * time.Second

var (
	errIdle     = errors.New("there is no work")
	errWork     = errors.New("an index needs work")
	errOutdated = errors.New("the lease or a setting has changed")
)

// workUntil notes that the worker has work until at least the given time.
func (w *worker) workUntil(end time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if end.After(w.workEnd) {
		w.workEnd = end
	}
}

// releaseWhenIdle ends the lease once the worker has had no work for idleAfter.
func (w *worker) releaseWhenIdle() {
	for left := idleAfter; left > 0; {
		if !task.Sleep(w.lease.held, left) {
			return
		}
		w.mu.Lock()
		left = idleAfter - time.Since(w.workEnd)
		w.mu.Unlock()
	}
	w.lease.end(errIdle)
}

// standBy waits while no node holds the lease. It reports whether an index of c needs work. Otherwise, c may be
// outdated, or ctx has ended.
func (s *Service) standBy(ctx context.Context, c *control) (hasWork bool, err error) {
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error {
		if err := s.awaitChange(ctx, c); err != nil {
			return err
		}
		return errOutdated
	})
	for _, src := range c.sources {
		for _, x := range src.indexes() {
			group.Go(func() error { return s.watch(ctx, x) })
		}
	}
	switch err := group.Wait(); {
	case errors.Is(err, errOutdated):
		return false, nil
	case errors.Is(err, errWork), errors.Is(err, errDropped), errors.Is(err, errGap):
		return true, nil
	default:
		return false, err
	}
}

// watch fails as soon as the last report on x does not show that a builder would have nothing to do.
func (s *Service) watch(ctx context.Context, x *index) error {
	first, err := s.readReport(ctx, x)
	if err != nil {
		return err
	}
	if first.Done == 0 || first.Queued > 0 || x.isNext() && first.Held == "" {
		return errWork
	}
	changes := s.subscribe(x.documentPrefix(), first.Done)
	defer changes.Close()
	for ctx.Err() == nil {
		jobs, err := x.gather(ctx, changes)
		if err != nil {
			return err
		}
		last, err := s.readReport(ctx, x)
		if err != nil {
			return err
		}
		if len(jobs) > 0 || last != first || s.node.Offset() >= last.Done+reportLag {
			return errWork
		}
	}
	return ctx.Err()
}
