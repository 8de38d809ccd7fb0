package api

import (
	"context"
	"time"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/fsm/event"
)

// A streamPacer compares the estimated duration of work with these thresholds.
const (
	// freeWork is how long a stream may evaluate filters without acquiring a concurrency slot. Such short
	// work is not worth limiting, because merely waking the stream costs about as much.
	freeWork = 50 * time.Microsecond
	// slotWork is how long a stream may work before it releases its concurrency slot to other streams. A
	// single step is never interrupted, so it may take longer.
	slotWork = time.Millisecond
	// Filter evaluations that are expected to take longer than mediumWork run in the access.SlowFilters pool
	// instead of access.MediumFilters.
	mediumWork = 50 * time.Millisecond
)

// streamPacer limits the resources that all event streams of one bearer use together. The streams take
// turns on a share of the CPU cores. If the token is rate-limited, they are also throttled to its byte rate
// and its time budget. streamPacer implements event.Pacer.
type streamPacer struct {
	limiter *access.Limiter
	token   *access.Token
	// pause sleeps for at most the given duration.
	pause func(context.Context, time.Duration) error

	slot heldSlot
	work time.Duration // the estimated time spent on filters since the last call to p.Rest
}

// Work implements event.Pacer.
func (p *streamPacer) Work(ctx context.Context, estimate time.Duration) error {
	allowed := freeWork
	if p.slot.leave != nil {
		allowed = slotWork
	}
	if estimate != event.UnknownWork && p.work+estimate <= allowed {
		p.work += estimate
		return nil
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	p.Rest()
	if estimate == event.UnknownWork && !p.token.Limited() {
		// UnknownWork stands for a scan of the stored data. As in a find request, a scan needs a concurrency
		// slot only if the token has rate limits.
		return nil
	}
	return p.awaitSlot(ctx, poolFor(estimate), estimate)
}

// CatchUp implements event.Pacer.
func (p *streamPacer) CatchUp(ctx context.Context) error {
	p.Rest()
	return p.awaitSlot(ctx, access.CatchUps, event.BatchWork)
}

// awaitSlot waits until the token has a free concurrency slot and its time budget for streams is no longer
// overdrawn.
func (p *streamPacer) awaitSlot(ctx context.Context, pool access.Pool, estimate time.Duration) error {
	for {
		leave, err := p.limiter.Enter(ctx, p.token, pool)
		if err != nil {
			return err
		}
		wait := p.limiter.TimeOwed(p.token, access.Streams)
		if wait == 0 {
			p.slot, p.work = heldSlot{leave, time.Now()}, estimate
			return nil
		}
		leave() // Release the slot first, because pause may block on writing to the client.
		if err := p.pause(ctx, wait); err != nil {
			return err
		}
	}
}

func poolFor(estimate time.Duration) access.Pool {
	switch {
	case estimate == event.UnknownWork:
		return access.StreamScans
	case estimate <= event.QuickWork:
		return access.QuickFilters
	case estimate <= mediumWork:
		return access.MediumFilters
	}
	return access.SlowFilters
}

// Rest implements event.Pacer.
func (p *streamPacer) Rest() {
	p.work = 0
	p.slot.end(func(took time.Duration) { p.limiter.ChargeTime(p.token, access.Streams, took) })
}

// send releases the concurrency slot, and waits until the token's byte rate allows the stream to send n
// more bytes.
func (p *streamPacer) send(ctx context.Context, n int) error {
	p.Rest()
	for p.token.Limited() && n > 0 {
		wait := p.limiter.AdmitStream(p.token, n)
		if wait == 0 {
			break
		}
		if err := p.pause(ctx, wait); err != nil {
			return err
		}
	}
	return nil
}
