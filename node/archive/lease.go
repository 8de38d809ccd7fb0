package archive

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/kissvdb/kissvdb/internal/task"
)

// S3 has no locks. Instead, an object locks/add-ID or locks/remove-ID marks an operation in progress, and
// is renewed while the operation lasts. Each client first writes its own lock object and then lists all
// lock objects, so at least one of two conflicting clients detects the conflict.
const (
	locksPrefix = "locks/"
	lockRetry   = 2 * time.Second
	lockRenewal = time.Minute
	// A client that cannot renew its lock stops using the bucket after leaseRenewals renewal intervals. That is
	// well before lockStale, the age at which other clients ignore the lock.
	leaseRenewals = 3
	lockStale     = 5 * lockRenewal
)

// lockText is the content of every lock object, because some services refuse empty objects.
const lockText = "somebody uses these backups\n"

var errLockLost = errors.New("the lock on the backups could not be renewed")

// lease tracks how long a lock on a bucket remains valid. The lease is lost if the lock is not renewed within
// term.
type lease struct {
	ctx     context.Context // ends when the lease is lost or released
	end     context.CancelCauseFunc
	term    time.Duration
	renewed atomic.Pointer[time.Time] // when the last successful write of the lock began
}

// err returns why the lease was lost, or nil. It checks both the monotonic clock and the wall clock instead of
// relying on a timer. No timer fires while the process is frozen, and the monotonic clock stops while the
// machine is suspended.
func (l *lease) err() error {
	if at := *l.renewed.Load(); max(time.Since(at), time.Since(at.Round(0))) > l.term {
		l.end(fmt.Errorf("%w within %v", errLockLost, l.term))
	}
	if cause := context.Cause(l.ctx); errors.Is(cause, errLockLost) {
		return cause
	}
	return nil
}

// guard calls fn if the lease is valid, and cancels it if the lease is lost meanwhile. A nil
// lease is always valid.
func (l *lease) guard(ctx context.Context, fn func(context.Context) error) error {
	if l == nil {
		return fn(ctx)
	}
	if err := l.err(); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stop := context.AfterFunc(l.ctx, func() {
		if l.err() != nil {
			cancel()
		}
	})
	defer stop()
	err := fn(ctx)
	return cmp.Or(l.err(), err)
}

// lock implements store. Readers take no lock, so they need no write permission. A reader gets an error if
// the backup is removed concurrently.
func (b *bucket) lock(ctx context.Context, mode lockMode) (unlock func(), err error) {
	if mode == lockRead {
		return func() {}, nil
	}
	own := locksPrefix + "add-" + rand.Text()
	if mode == lockRemove {
		own = locksPrefix + "remove-" + rand.Text()
	}
	remove := func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lockRetry)
		defer cancel()
		_ = b.remove(ctx, own) // If the removal fails, the lock expires by itself.
	}
	written, err := b.acquire(ctx, own, mode)
	if err != nil {
		remove()
		return nil, err
	}
	l := &lease{term: leaseRenewals * b.renewal}
	l.ctx, l.end = context.WithCancelCause(context.WithoutCancel(ctx))
	l.renewed.Store(&written)
	b.lease.Store(l)
	done := make(chan struct{})
	go func() {
		defer close(done)
		b.renew(l, own)
	}()
	return func() {
		b.lease.Store(nil)
		l.end(nil)
		<-done
		remove()
	}, nil
}

// acquire writes the lock object named own, and retries until no other lock conflicts with it. It returns
// the time of the successful write.
func (b *bucket) acquire(ctx context.Context, own string, mode lockMode) (time.Time, error) {
	for {
		written := time.Now()
		if err := b.put(ctx, own, []byte(lockText)); err != nil {
			return written, err
		}
		if free, err := b.noConflict(ctx, own, mode); free || err != nil {
			return written, err
		}
		if err := b.remove(ctx, own); err != nil {
			return written, err
		}
		if !task.Sleep(ctx, lockRetry) {
			return written, fmt.Errorf("another process is using the backups: %w", ctx.Err())
		}
	}
}

// renew rewrites the lock object named own until l ends. If a write fails despite the retries of the S3
// client, the lease ends.
func (b *bucket) renew(l *lease, own string) {
	for {
		select {
		case <-l.ctx.Done():
			return
		case <-time.After(b.renewal):
		}
		began := time.Now()
		ctx, cancel := context.WithDeadline(l.ctx, l.renewed.Load().Add(l.term))
		err := b.put(ctx, own, []byte(lockText))
		cancel()
		if err != nil {
			l.end(fmt.Errorf("%w: %w", errLockLost, err))
			return
		}
		l.renewed.Store(&began)
	}
}

// noConflict reports whether no other client holds a lock that conflicts with mode. own is the name of this
// client's lock object. Stale locks are ignored. Their age is computed from the S3 service's timestamps, so the
// clients' clocks do not matter.
func (b *bucket) noConflict(ctx context.Context, own string, mode lockMode) (bool, error) {
	// This client has just written its own lock, so that lock's modification time serves as the current time
	// (now). newest is the latest modification time of a conflicting lock.
	var now, newest time.Time
	err := b.walk(ctx, locksPrefix, func(name string, object minio.ObjectInfo) bool {
		switch {
		case name == own:
			now = object.LastModified
		case (mode == lockRemove || strings.HasPrefix(name, locksPrefix+"remove-")) &&
			object.LastModified.After(newest):
			newest = object.LastModified
		}
		return true
	})
	return err == nil && (newest.IsZero() || now.Sub(newest) >= lockStale), err
}
