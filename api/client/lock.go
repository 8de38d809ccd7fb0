package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"sync/atomic"
	"time"
)

const (
	// lockCollection is the collection with one document for each holder of a lock and each waiter. Among
	// the documents with the same lock name, the document with the lowest id holds the lock. Clients in all
	// languages share this layout.
	lockCollection = "locks"
	// minLease is the shortest TTL of a lock, and the shortest timeout of a worker's claim.
	minLease = 100 * time.Millisecond
)

// A Lock is a distributed lock that this program holds. It is renewed in the background
// until [Lock.Unlock] is called.
//
// A holder that is paused or cut off may go on working after it has lost the lock. To
// refuse its writes, use [Tx.CheckLock], or pass [Lock.Token] to the protected resource.
type Lock struct {
	client   *Client
	name     string
	ttl      time.Duration
	id       string // the id of the lock's document in lockCollection
	revision uint64
	token    uint64

	ctx      context.Context
	cancel   context.CancelCauseFunc
	renewal  chan struct{} // closed when renew has returned
	unlocked atomic.Bool
}

// Lock waits until it holds the named lock, or ctx is done. Waiters get the lock in the
// order of their arrival. If the program dies, the lock is released after ttl. The lock
// is not reentrant, and outlives ctx:
//
//	lock, err := c.Lock(ctx, "migration", 15*time.Second)
//	if err != nil { ... }
//	defer lock.Unlock(context.WithoutCancel(ctx))
//	err = migrate(lock.Context())
func (c *Client) Lock(ctx context.Context, name string, ttl time.Duration) (*Lock, error) {
	return c.lock(ctx, name, ttl, (*Lock).await)
}

// TryLock is like [Client.Lock], but fails with [ErrLocked] instead of waiting.
func (c *Client) TryLock(ctx context.Context, name string, ttl time.Duration) (*Lock, error) {
	return c.lock(ctx, name, ttl, (*Lock).checkFirst)
}

// lock joins the lock's queue by creating a document, and then calls acquire, which decides whether and how
// long to wait. It starts over if the document expires in the meantime.
func (c *Client) lock(
	ctx context.Context, name string, ttl time.Duration, acquire func(*Lock, context.Context) error,
) (*Lock, error) {
	if name == "" || ttl < minLease {
		return nil, newError(ErrInvalidArgument, "a lock needs a name, and a TTL of at least %v", minLease)
	}
	c = c.KeepUser()
	for ctx.Err() == nil {
		l := &Lock{client: c.WithKey(""), name: name, ttl: ttl}
		l.client.alone = true
		if err := l.enqueue(ctx); err != nil {
			return nil, err
		}
		err := acquire(l, ctx)
		if err == nil {
			if err = context.Cause(l.ctx); err == nil {
				return l, nil
			}
		}
		graced, cancel := withGrace(ctx)
		_ = l.Unlock(graced) // If this fails, the document expires by its TTL.
		cancel()
		if !errors.Is(err, ErrLockLost) {
			return nil, err
		}
	}
	return nil, ctx.Err()
}

// enqueue creates the document of l and starts to renew it.
func (l *Lock) enqueue(ctx context.Context) error {
	holder := map[string]string{"name": l.name, "owner": processName()}
	r, err := docRequest(http.MethodPost, holder, []PutOption{TTL(l.ttl)}, lockCollection)
	if err != nil {
		return err
	}
	graced, cancel := withGrace(ctx)
	defer cancel()
	sent := time.Now()
	res, err := l.client.send(graced, r)
	if err != nil {
		return gracedError(ctx, err)
	}
	var doc Document
	if err := res.decode(r, &doc); err != nil {
		return err
	}
	if doc.Doc == nil {
		return newError(ErrForbidden, "the token may not read the lock %q in the collection %s", l.name, lockCollection)
	}
	l.id, l.revision, l.token = doc.ID, doc.Revision, res.offset
	l.ctx, l.cancel = context.WithCancelCause(context.WithoutCancel(ctx))
	l.renewal = make(chan struct{})
	go l.renew(sent)
	return nil
}

// renew extends the expiry of the lock's document three times per TTL, until l is unlocked or lost. The
// argument is the time at which the last successful write of the document was sent.
func (l *Lock) renew(renewed time.Time) {
	defer close(l.renewal)
	for l.ctx.Err() == nil {
		// If no renewal succeeds, consider the lock lost an eighth of the TTL before it should expire. The
		// store's clock may run 10% faster than the local clock, and the holder must stop before another
		// client can get the lock.
		ctx, cancel := context.WithDeadline(l.ctx, renewed.Add(l.ttl-l.ttl/8))
		var err error
		for wait := time.Until(renewed.Add(l.ttl / 3)); sleep(ctx, wait); wait = l.ttl / 20 {
			renewed = time.Now()
			_, err = l.client.Documents(lockCollection).Touch(ctx, l.id, l.ttl)
			if err == nil || errors.Is(err, ErrNotFound) {
				break
			}
		}
		if errors.Is(err, ErrNotFound) {
			l.cancel(l.lost("it has expired or was deleted"))
		} else if ctx.Err() != nil {
			l.cancel(l.lost(fmt.Sprintf("it was not renewed in time (%v)", cmp.Or(err, ctx.Err()))))
		}
		cancel()
	}
}

func (l *Lock) lost(why string) error {
	return newError(ErrLockLost, "the lock %q is lost: %s", l.name, why)
}

// checkHolder returns nil if l holds the lock, ErrLocked if l must wait, and ErrLockLost if l's document is
// gone.
//
// Each contender for a lock has a document, and the document with the lowest id holds the lock. The argument is
// that lowest id. It must have been read at offset l.token or later, so that the read reflects the creation of
// l's document.
func (l *Lock) checkHolder(first string) error {
	switch {
	case first == l.id:
		return nil
	case first == "" || first > l.id:
		return l.lost("it has expired or was deleted")
	}
	return newError(ErrLocked, "the lock %q is held", l.name)
}

// checkFirst asks the store who holds the lock, by finding the lowest id among the lock's documents. It returns
// nil if l is the holder. See checkHolder for the errors.
func (l *Lock) checkFirst(ctx context.Context) error {
	reader := l.client.MinOffset(l.token)
	reader.linearizable = false
	for first, err := range reader.Documents(lockCollection).Find(ctx, Filter{"name": l.name}, Limit(1)) {
		if err != nil {
			return err
		}
		return l.checkHolder(first.ID)
	}
	return l.checkHolder("")
}

// await blocks until l holds the lock or its document is gone. It opens a stream only if the lock is
// contended.
func (l *Lock) await(ctx context.Context) error {
	heads, key := &l.client.core.heads, l.client.headKey(lockCollection, l.name)
	if !heads.has(key) {
		if err := l.checkFirst(ctx); !errors.Is(err, ErrLocked) {
			return err
		}
	}
	watch, leave := heads.join(l.client, key, Events{Collection: lockCollection, Filter: Filter{"name": l.name}})
	defer leave()
	for {
		first := watch.current.Load()
		if first.err != nil {
			return first.err
		}
		if first.offset >= l.token {
			l.client.session.observe("", first.offset) // Later reads must reflect the writes of the previous holder.
			if err := l.checkHolder(first.ID); !errors.Is(err, ErrLocked) {
				return err
			}
		}
		select {
		case <-first.outdated:
		case <-l.ctx.Done():
			return context.Cause(l.ctx)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Name returns the name of the lock.
func (l *Lock) Name() string { return l.name }

// Token returns the fencing token, which is greater than the token of every earlier holder.
func (l *Lock) Token() uint64 { return l.token }

// Context returns a context that is canceled when the lock is unlocked or lost. After a loss, its
// [context.Cause] is [ErrLockLost]. If the client cannot reach the cluster to renew the lock, the context is
// canceled before the lock can pass to another holder.
func (l *Lock) Context() context.Context { return l.ctx }

// Unlock releases the lock. It returns [ErrLockLost] if the lock was lost before. After any
// other error, the lock is released when its TTL has passed. A second call does nothing.
func (l *Lock) Unlock(ctx context.Context) error {
	if l.unlocked.Swap(true) {
		return nil
	}
	l.cancel(nil)
	<-l.renewal
	// There is no point in trying for longer, because the lock expires after its TTL.
	ctx, cancel := context.WithTimeout(ctx, max(l.ttl, writeGrace))
	defer cancel()
	deleted, err := l.client.Documents(lockCollection).Delete(ctx, l.id)
	if cause := context.Cause(l.ctx); errors.Is(cause, ErrLockLost) {
		return cause
	}
	if err == nil && !deleted {
		return l.lost("it has expired or was deleted")
	}
	return err
}

// CheckLock makes the transaction fail with [ErrRevisionMismatch] unless l is still held.
func (tx *Tx) CheckLock(l *Lock) {
	tx.Check(documentKey(lockCollection, l.id), IfRevision(l.revision))
}

// processName identifies this process to people who inspect a lock.
func processName() string {
	host, _ := os.Hostname() // Without a host name, the pid is enough.
	return fmt.Sprintf("%s:%d", host, os.Getpid())
}
