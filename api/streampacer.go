package api

import (
	"context"
	"time"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/fsm/event"
)

// Estimates of work, by which a streamPacer decides.
const (
	freeWork   = 50 * time.Microsecond // needs no turn: it costs about as much as being woken
	turnWork   = time.Millisecond      // is done in one turn, unless a single step takes longer
	mediumWork = 50 * time.Millisecond // is the most for access.MediumFilters
)

// streamPacer limits what the streams of a bearer use together: they take turns on some of the cores, and
// if the token has a rate, they are slowed down to its bytes and time. It implements event.Pacer.
type streamPacer struct {
	limiter *access.Limiter
	token   *access.Token
	pause   func(context.Context, time.Duration) error // may return early

	turn turn
	work time.Duration // of the turn, or since the last rest
}

// Work implements event.Pacer.
func (p *streamPacer) Work(ctx context.Context, estimate time.Duration) error {
	allowed := freeWork
	if p.turn.leave != nil {
		allowed = turnWork
	}
	if estimate != event.UnknownWork && p.work+estimate <= allowed {
		p.work += estimate
		return nil
	}
	p.Rest()
	if estimate == event.UnknownWork && !p.token.Limited() {
		return nil // like the find of a request
	}
	return p.awaitTurn(ctx, estimate)
}

// awaitTurn waits until the bearer has a turn and has paid for the earlier ones.
func (p *streamPacer) awaitTurn(ctx context.Context, estimate time.Duration) error {
	for {
		leave, err := p.limiter.Enter(ctx, p.token, poolFor(estimate))
		if err != nil {
			return err
		}
		wait := p.limiter.TimeOwed(p.token, access.Streams)
		if wait == 0 {
			p.turn, p.work = turn{leave, time.Now()}, estimate
			return nil
		}
		leave() // because pause writes to the client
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
	p.turn.end(func(took time.Duration) { p.limiter.ChargeTime(p.token, access.Streams, took) })
}

// send rests, and waits until the token's rate allows the stream to send n more bytes.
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
