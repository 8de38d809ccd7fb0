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

// run follows the feed, failing over from node to node, until an error is final.
func (s *subscription) run(ctx context.Context) (err error) {
	openBy := time.Now().Add(s.core.cfg.RetryFor)
	for {
		if s.request, err = s.feed.nextRequest(); err != nil {
			return err
		}
		if s.connected && !s.replaced {
			s.credential = s.firstCredential()
		}
		e, healthy := s.nextEndpoint()
		s.attempts++
		start, from, live := time.Now(), s.feed.reached(), s.request.path == livePath
		err := s.afterRefusal(s.follow(ctx, e))
		if live && errors.Is(err, ErrNotFound) {
			if err := s.seekLiveQueries(ctx, e); err != nil {
				return s.finalError(ctx, err)
			}
			continue
		}
		s.candidates = nil
		switch {
		case errors.Is(err, errStopped), errors.Is(err, errFrame):
			return err
		case errors.Is(err, errReopen):
			if live {
				s.attempts = 0 // Nothing has failed, so keep preferring near nodes.
			}
			continue
		case leftStale(err):
			s.avoidStale(ctx, e)
			continue
		}
		s.staleAttempts = 0
		if s.feed.reached() != from || time.Since(start) > maxBackoff {
			s.attempts = 1 // The connection worked, so reset the backoff.
		}
		wait, paused := s.pause(err, time.Since(start))
		if !paused {
			if next := s.next(ctx, e, err); next == giveUp || (next == otherNode && !s.canFailOver()) {
				return s.finalError(ctx, err)
			}
			wait = s.backoff(err, healthy)
		}
		// Until a node has accepted a live query, it is retried only as long as any other query.
		if (live || errors.Is(err, ErrRateLimited)) && !s.connected && time.Now().After(openBy) {
			return s.withExcuse(err)
		}
		if !sleep(ctx, wait) {
			return s.finalError(ctx, err)
		}
	}
}

// afterRefusal replaces the stream's token if err refuses that token, and returns the error to act on. Unlike other
// calls, a stream that has been open outlasts a missing token, and accepts the token of any user.
func (s *subscription) afterRefusal(err error) error {
	s.replaced = false
	if !s.noteRefusal(err) {
		return err
	}
	switch fresh := s.core.credential(); {
	case s.connected && fresh == "":
		s.refusals-- // Nothing was replaced.
		return errNoToken
	case s.connected && s.userToken == nil && fresh != s.credential:
		s.credential = fresh
	case !s.adopt(fresh):
		return err
	}
	s.replaced = true
	return errReopen
}

// nextEndpoint returns the endpoint for the next connection, and whether it is known to be healthy.
func (s *subscription) nextEndpoint() (*endpoint, bool) {
	if len(s.candidates) == 0 {
		return s.pick(toNear)
	}
	e := s.candidates[0]
	s.candidates = s.candidates[1:]
	return e, false
}

// seekLiveQueries prepares the next attempt after e has lacked the route of live queries. It returns an error once
// all nodes have. If a node has served the query before, it may only be restarting, so the search is repeated for
// Config.RetryFor.
func (s *subscription) seekLiveQueries(ctx context.Context, e *endpoint) error {
	if s.candidates == nil && s.only == nil {
		s.candidates = s.core.alternativesTo(ctx, e)
	}
	if len(s.candidates) > 0 {
		return nil
	}
	s.candidates = nil
	if s.unsupportedSince.IsZero() {
		s.unsupportedSince = time.Now()
	}
	s.pauses++
	patient := s.connected && time.Since(s.unsupportedSince) < s.core.cfg.RetryFor
	if patient && sleep(ctx, doubling(minStreamPause, maxStreamPause, s.pauses)) {
		return nil
	}
	return newError(ErrNotFound, "no reachable node has live queries: upgrade the nodes to version 0.7 or later")
}

// pause reports whether a connection that lasted for the given time has ended without a failure of its node,
// because the node is stale or the token is missing. If so, it also returns the delay before the next connection.
// Events do not reset this delay, because a stale node sends some on every connection.
func (s *subscription) pause(err error, lasted time.Duration) (wait time.Duration, paused bool) {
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
