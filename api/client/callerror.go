package client

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
)

// noteExcuse keeps the response of a node that cannot serve the call at the moment.
func (k *call) noteExcuse(e *endpoint, refused *Error) {
	switch refused.Code {
	case ErrNoLeader, ErrStaleRead, ErrOverloaded, ErrRateLimited:
		if !refused.fromProxy() {
			k.excuse, k.excused = refused, e
		}
	}
}

// withExcuse returns the error of a call whose last attempt has failed with err. If that attempt got no response, the
// answer of a node that still runs says more, so the result wraps both.
func (k *call) withExcuse(err error) error {
	if _, responded := errors.AsType[*Error](err); responded || k.excuse == nil {
		return err
	}
	return fmt.Errorf("%w; the last attempt got no response: %w", k.excuse, err)
}

// finalError wraps err, the error of the last attempt, in the error that the call returns.
func (k *call) finalError(ctx context.Context, err error) error {
	if cause := ctx.Err(); cause != nil && !errors.Is(err, cause) {
		err = fmt.Errorf("%w: %w", cause, err)
	}
	var certificate *tls.CertificateVerificationError
	if errors.As(err, &certificate) && k.core.cfg.HTTP == nil {
		err = fmt.Errorf("%w: set the trusted certificate authorities in Config.TLS", err)
	}
	var refused *Error
	if k.unresponsive != nil && !k.core.reached.Load() && k.core.cfg.RetryFor > 0 {
		err = fmt.Errorf("no attempt has reached a node: %w", err)
	} else if k.attempts > 1 && !errors.As(err, &refused) {
		err = fmt.Errorf("%w (attempt %d)", err, k.attempts)
	}
	err = k.withExcuse(err)
	if k.unknown && !k.definitive(err) {
		err = fmt.Errorf("%w: %w", ErrUnknownOutcome, err)
	}
	return err
}

// definitive reports whether err is the store's final decision on the write. Such an error proves that no
// earlier attempt took effect either: all attempts share one idempotency key, so the store would have replayed
// the result of a successful attempt.
func (k *call) definitive(err error) bool {
	var refused *Error
	if !errors.As(err, &refused) || refused.fromProxy() {
		return false
	}
	switch refused.Code {
	case ErrNoLeader, ErrStaleRead, ErrOverloaded, ErrRequestTimeout, ErrInsufficientStorage, ErrTimeout, ErrInternal,
		ErrIdempotencyExpired, ErrUnauthorized, ErrForbidden, ErrRateLimited, errNotNode, ErrDraftsMissing:
		return false
	// These errors depend on the settings or the version of the node that responded. An earlier attempt may have
	// reached a node with other settings and succeeded there.
	case ErrPayloadTooLarge, ErrNotEnabled, ErrUnavailable, ErrIdempotencyMismatch, ErrMethodNotAllowed:
		return false
	}
	// An earlier attempt at a call of a set may have run another text.
	return refused.replayed || !k.callsSet()
}
