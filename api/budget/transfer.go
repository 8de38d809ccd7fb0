package budget

import (
	"context"
	"time"

	"github.com/kissvdb/kissvdb/internal/admission"
	"github.com/kissvdb/kissvdb/internal/fault"
)

const (
	// A transfer reserves at most 1/aheadShare of the budget for data that has not arrived yet.
	aheadShare = 8
	// A slow transfer keeps 1/keptShare of its first reservation. If it kept less, the budget could fill up with
	// transfers that have begun and cannot go on.
	keptShare = 4
	// maxRenewals limits how often the timeout of a wait starts anew because stalled transfers were ended.
	maxRenewals = 10
)

// Direction tells whether a transfer reads from its client or writes to it.
type Direction bool

// These are the directions of a transfer.
const (
	Receiving Direction = false
	Sending   Direction = true
)

// Client is the other end of a Transfer. Its methods are called concurrently with a blocked read or write, and must
// not block.
type Client interface {
	// Interrupt makes the blocked read or write fail.
	Interrupt(Direction)
	// Disconnect closes the connection. It is called if Interrupt has had no effect.
	Disconnect()
}

// Transfer is the share of one request in a Budget. It is not safe for concurrent use.
type Transfer struct {
	pool   *pool
	client Client
	// Urgent lets the transfer pass the waiters. It is for requests that the holders of the pool may wait for.
	Urgent bool

	arrival  uint64             // numbers the transfers in the order in which they first asked for memory
	stopWait context.CancelFunc // ends the context of grant
	moving   *admission.Grant   // see MoveToSQL

	// While the transfer is blocked, the following fields are guarded by pool.mu.
	grant        *admission.Grant
	overdraft    *claim // the overdraft that the transfer holds, or nil
	charged      int64  // the weight of grant
	held         int64  // the part of charged that the request has declared to use
	kept         int64  // the part of charged that a slow transfer keeps even if it does not use it yet
	buffered     int64  // the memory that the blocked write keeps in use
	index        int    // the position in pool.blocked
	direction    Direction
	looks        int // how often the transfer was found blocked
	stalledLooks int // how often it was found blocked since its last progress
	progress     int // the number of bytes received since stalledLooks was last reset
	ended        bool
}

// Init prepares a zero Transfer.
func (t *Transfer) Init(b *Budget, kind Kind, c Client) { t.pool, t.client = b.pools[kind], c }

// Kind returns the kind of the transfer.
func (t *Transfer) Kind() Kind { return t.pool.kind }

// SetKind changes the kind of the transfer, and reports whether it has. It does nothing if the transfer holds memory.
func (t *Transfer) SetKind(kind Kind) bool {
	if t.grant != nil {
		return false
	}
	t.pool = t.pool.budget.pools[kind]
	return true
}

// Capacity returns the memory that all transfers of this kind may use at present.
func (t *Transfer) Capacity() int64 { return t.pool.budget.capacity(t.pool.kind) }

// Used returns the memory that all transfers of this kind use at present.
func (t *Transfer) Used() int64 { return t.pool.queue.Stats().Used }

// UsedUp reports whether the memory for this kind was used up a moment ago, while transfers waited for their clients.
func (t *Transfer) UsedUp() bool { return t.pool.usedUp.Load() }

// Held returns the number of bytes that the transfer holds.
func (t *Transfer) Held() int64 { return t.held }

// Take makes the transfer hold n bytes in all, even if that exceeds the budget. It is for memory that is already in
// use and cannot be freed.
func (t *Transfer) Take(n int64) {
	t.held = n
	t.charge(n)
}

// charge sets the weight of the transfer's grant without waiting.
func (t *Transfer) charge(n int64) {
	t.charged = n
	if t.grant == nil {
		t.grant = t.pool.queue.Take(n)
		return
	}
	t.grant.Resize(n)
}

// TryHold is like Hold, but returns false instead of waiting.
func (t *Transfer) TryHold(n, expected int64) bool {
	if t.arrival == 0 {
		t.arrival = t.pool.budget.arrivals.Add(1)
	}
	switch {
	case n <= t.charged:
	case t.grant != nil || t.Urgent:
		if !t.tryGrow(n, expected) {
			return false
		}
	default:
		t.pool.refresh()
		weight := t.firstWeight(n, expected)
		if t.grant = t.pool.queue.TryAcquire(weight); t.grant == nil {
			return false
		}
		t.charged, t.kept = weight, weight/keptShare
	}
	t.noteServed(n)
	return true
}

// noteServed records that the transfer has obtained n bytes from its pool.
func (t *Transfer) noteServed(n int64) {
	t.held = n
	t.moving.Release()
}

// Hold waits until the transfer may hold n bytes in all. expected is what it will probably need in the end. That
// much is reserved at first, so that a transfer with a fast client waits only once. It is zero if n is
// the last step, which needs no more data from the client. Such a step goes first.
//
// The timeout does not run out while stalled transfers are being ended. All errors are fault.Overloaded. The transfer
// must be released before ctx ends, unless the caller has given up.
func (t *Transfer) Hold(ctx context.Context, n, expected int64, timeout time.Duration) error {
	if t.TryHold(n, expected) {
		return nil
	}
	waitCtx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	defer close(done)
	go t.pool.expire(cancel, timeout, done)
	var err error
	if t.grant != nil || t.Urgent {
		err = t.grow(waitCtx, n, expected)
		cancel()
	} else {
		err = t.acquire(waitCtx, t.firstWeight(n, expected))
		t.stopWait = cancel
	}
	switch {
	case err == nil:
		t.noteServed(n)
	case waitCtx.Err() != nil && ctx.Err() == nil:
		return fault.New(fault.Overloaded,
			"no memory became available for this request within %s: other large requests are using it", timeout)
	}
	return err
}

// expire calls cancel once a whole timeout has passed in which no transfer was ended, unless done is closed first.
func (p *pool) expire(cancel func(), timeout time.Duration, done <-chan struct{}) {
	for range maxRenewals {
		before := p.ended.Load()
		select {
		case <-done:
			return
		case <-time.After(timeout):
		}
		if p.ended.Load() == before {
			break
		}
	}
	cancel()
}

func (t *Transfer) firstWeight(n, expected int64) int64 {
	return max(n, min(expected, t.pool.budget.Size()/aheadShare))
}

func (t *Transfer) acquire(ctx context.Context, weight int64) (err error) {
	if t.grant, err = t.pool.queue.Acquire(ctx, weight); err == nil {
		t.charged, t.kept = weight, weight/keptShare
	}
	return err
}

// tryGrow raises the charge to at least n if there is room. It passes the waiters, because a transfer that has begun
// frees its memory only by finishing.
func (t *Transfer) tryGrow(n, expected int64) bool {
	p := t.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	p.resize()
	used := p.queue.Stats().Used - t.charged + n
	if expected > 0 {
		used += p.headroom()
	}
	switch whole := max(n, expected); {
	case t.overdraft != nil || used <= p.capacity:
		t.charge(n)
	case t.grant != nil && t.grant.TryGrowInSpare(whole):
		t.charged = whole
	default:
		return false
	}
	return true
}

// grow waits for room or for the overdraft, and raises the charge to at least n.
func (t *Transfer) grow(ctx context.Context, n, expected int64) error {
	p := t.pool
	overdraft := &p.overdraft
	if t.Urgent {
		overdraft = &p.urgentOverdraft
	}
	wait := &growth{missing: n - t.charged, last: expected == 0}
	p.beginGrowth(wait)
	defer p.endGrowth(wait)
	claim := overdraft.claim(t.arrival)
	defer func() {
		if t.overdraft == nil {
			claim.release()
		}
	}()
	retry := time.NewTicker(p.budget.lookInterval())
	defer retry.Stop()
	for !t.tryGrow(n, expected) {
		select {
		case <-claim.granted:
			t.overdraft = claim
		case <-p.freed:
		case <-retry.C:
		case <-ctx.Done():
			return fault.New(fault.Overloaded, "the request was canceled while it waited for memory")
		}
	}
	return nil
}

// Yield lets another transfer exceed the budget. A request calls it before it waits for other requests.
func (t *Transfer) Yield() {
	if t.overdraft != nil {
		t.overdraft.release()
		t.overdraft = nil
	}
}

// Release returns all memory of the transfer. The transfer may be used again.
func (t *Transfer) Release() {
	if t.grant != nil {
		t.grant.Release()
		t.pool.freed.Notify()
	}
	t.grant, t.charged, t.held = nil, 0, 0
	t.moving.Release()
	t.Yield()
	if t.stopWait != nil {
		t.stopWait()
		t.stopWait = nil
	}
}

// Receive calls read, which reads from the client. If the budget ends the transfer, the error is a fault.Overloaded.
func (t *Transfer) Receive(read func() (int, error)) (int, error) {
	t.direction = Receiving
	n, err := t.await(read)
	if t.progress += n; t.progress >= minProgress {
		t.progress, t.stalledLooks = 0, 0
	}
	return n, err
}

// Send calls write, which writes a limited number of bytes to the client. While write is blocked, the transfer is
// charged at least buffered bytes. If the budget ends the transfer, the error is a fault.Overloaded.
func (t *Transfer) Send(buffered int64, write func() (int, error)) (int, error) {
	t.direction, t.buffered, t.stalledLooks = Sending, buffered, 0
	n, err := t.await(write)
	switch {
	case t.charged <= t.held:
	case t.held == 0:
		t.Release()
	default:
		t.charge(t.held)
	}
	return n, err
}

// await calls f, which may block on the client, under the watch of the budget.
func (t *Transfer) await(f func() (int, error)) (n int, err error) {
	if t.ended {
		return 0, t.errEnded()
	}
	t.pool.block(t)
	defer func() {
		t.pool.unblock(t)
		if t.ended {
			err = t.errEnded()
		}
	}()
	return f()
}

// Ended reports whether the budget has ended the transfer.
func (t *Transfer) Ended() bool { return t.ended }

func (t *Transfer) errEnded() error {
	return fault.New(fault.Overloaded,
		"the transfer has stalled for %s, and other requests need its memory: send the request again", t.pool.budget.stall)
}
