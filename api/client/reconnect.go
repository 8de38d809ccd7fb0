package client

import (
	"context"
	"errors"
	"time"
)

const (
	// A stream pauses before it reconnects if all nodes are stale, or if it has no token. The pause starts at
	// minStreamPause and doubles up to maxStreamPause.
	minStreamPause = 250 * time.Millisecond
	maxStreamPause = 2 * time.Second
	// staleStreamLife is the time within which a stale node breaks off a stream. If a connection lasts longer, its
	// node is assumed to have caught up.
	staleStreamLife = 10 * time.Second
)

// run follows the stream, failing over from node to node, until an error is final.
func (s *stream) run(ctx context.Context) error {
	r, err := s.request()
	if err != nil {
		return err
	}
	k := &call{Client: s.Client, request: r}
	openBy := time.Now().Add(s.core.cfg.RetryFor)
	for {
		e, healthy := k.pick(toNear)
		k.attempts++
		if s.want.Snapshot && s.want.ordered() {
			s.position = 0 // A sorted stream cannot be resumed, so request a new snapshot.
		}
		start, from := time.Now(), s.position
		err := s.follow(ctx, k, e)
		switch {
		case errors.Is(err, errStopped), errors.Is(err, errFrame):
			return err
		case errors.Is(err, errReopen):
			continue
		case leftStale(err):
			k.avoidStale(ctx, e)
			continue
		}
		k.staleAttempts = 0
		if s.position != from || time.Since(start) > maxBackoff {
			k.attempts = 1 // The connection worked, so reset the backoff.
		}
		wait, paused := s.pause(err, time.Since(start))
		if !paused {
			if next := k.next(ctx, e, err); next == giveUp || (next == otherNode && !s.canFailOver()) {
				return k.finalError(ctx, err)
			}
			wait = k.backoff(err, healthy)
		}
		if errors.Is(err, ErrRateLimited) && !s.connected && time.Now().After(openBy) {
			return err
		}
		if !sleep(ctx, wait) {
			return k.finalError(ctx, err)
		}
	}
}

// pause reports whether a connection that lasted for the given time has ended without a failure of its node,
// because the node is stale or the token is missing. If so, it also returns the delay before the next connection.
// Events do not reset this delay, because a stale node sends some on every connection.
func (s *stream) pause(err error, lasted time.Duration) (wait time.Duration, paused bool) {
	_, refused := errors.AsType[*Error](err)
	brokenOff := s.stale && lasted < staleStreamLife && !refused && !errors.Is(err, errNodeFailed)
	if errors.Is(err, errNoToken) {
		s.core.log.Warn("a stream cannot reconnect", "error", err)
	} else if !brokenOff {
		s.pauses = 0
		return 0, false
	}
	s.pauses++
	return doubling(minStreamPause, maxStreamPause, s.pauses), true
}
