package client

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"
)

const (
	firstPause = 10 * time.Millisecond // doubled for every attempt after the second
	maxPause   = time.Second
	// staleWait is how long a node may take to catch up before another one is asked.
	staleWait = time.Second
	// fullAttempts is how often a write is repeated if a disk is full: the leader may
	// hand over to a node with more space.
	fullAttempts = 4
	// contactAttempts is how often a client that has never reached a node tries at least,
	// unless connecting times out.
	contactAttempts = 3
)

// call is an operation with all its attempts.
type call struct {
	*Client
	request  *request
	key      string
	attempts int
	unknown  bool // an attempt may have taken effect
	rekeyed  bool
	silent   []*endpoint // of the attempts that have failed before any node was reached
}

// do sends a request until there is a final response, and decodes that to into unless
// it is nil.
func (c *Client) do(ctx context.Context, r *request, into any) error {
	a, err := c.send(ctx, r)
	if err != nil || into == nil {
		return err
	}
	if err = json.Unmarshal(a.body, into); err == nil {
		return nil
	}
	err = fmt.Errorf("client: the answer of %s to %s %s: %w", a.node, r.method, r.path, err)
	if r.kind != read {
		err = fmt.Errorf("%w: %w", ErrUnknownOutcome, err)
	}
	return err
}

func (c *Client) send(ctx context.Context, r *request) (*answer, error) {
	k := &call{Client: c, request: r, key: c.key}
	if r.kind == write && k.key == "" {
		k.key = newKey(time.Duration(c.core.skew.Load()))
	}
	var a *answer
	err := k.retry(ctx, func(e *endpoint) (err error) {
		a, err = k.attempt(ctx, e)
		return err
	})
	return a, err
}

// retry calls attempt for one node after the other until there is a final response.
func (k *call) retry(ctx context.Context, attempt func(*endpoint) error) error {
	for began := time.Now(); ; {
		e, works := k.pick(k.request.kind != read || k.linearizable)
		k.attempts++
		err := attempt(e)
		if err == nil {
			return nil
		}
		next := k.next(ctx, e, err)
		if next == giveUp {
			return k.failed(ctx, err)
		}
		wait := k.backoff(err, works)
		if time.Since(began)+wait > k.core.cfg.RetryFor || (next == otherNode && !k.anotherWorks()) || !pause(ctx, wait) {
			return k.failed(ctx, err)
		}
	}
}

// pick returns the node for the next attempt, and whether it is known to work.
func (k *call) pick(leader bool) (*endpoint, bool) {
	if e := k.untried(); e != nil {
		return e, false
	}
	return k.Client.pick(leader)
}

func (c *Client) pick(leader bool) (*endpoint, bool) {
	if c.only != nil {
		return c.only, false
	}
	c.core.begin.Do(c.core.surveyNow)
	return c.core.nodes.pick(leader)
}

// anotherWorks reports whether another node can be asked.
func (c *Client) anotherWorks() bool {
	if c.only != nil {
		return false
	}
	_, works := c.core.nodes.pick(false)
	return works
}

// attempt sends the request to a node. If the response is not a success, the error is
// an *Error.
func (k *call) attempt(ctx context.Context, e *endpoint) (*answer, error) {
	guarded, release := k.guard(ctx, patience, e)
	defer release()
	a, err := k.core.exchange(guarded, e, k.level(), k.header())
	if err != nil {
		if cause := context.Cause(guarded); errors.Is(cause, errNodeFailed) {
			return nil, fmt.Errorf("%s: %w", e.url, cause)
		}
		return nil, err
	}
	if a.node != "" {
		k.session.saw(a.header.Get("Kiss-Cluster"), a.offset)
	}
	if a.status != http.StatusOK || a.node == "" {
		return nil, refusal(a)
	}
	if k.only == nil {
		k.core.nodes.answered(e, a.node, a.header.Get("Kiss-Cluster"))
	}
	return a, nil
}

// level returns the request for the next attempt, with the offset that a read must
// reflect.
func (k *call) level() *request {
	if k.request.kind != read || (!k.linearizable && k.minimumOffset() == 0) {
		return k.request
	}
	r := *k.request
	r.query = url.Values{"wait_ms": {strconv.FormatInt(staleWait.Milliseconds(), 10)}}
	for name, values := range k.request.query {
		r.query[name] = values
	}
	if k.linearizable {
		r.query.Set("consistency", "linearizable")
	}
	return &r
}

// minimumOffset returns the offset that a read must reflect.
func (c *Client) minimumOffset() uint64 {
	if c.local {
		return c.minOffset
	}
	return max(c.minOffset, c.session.at())
}

func (k *call) header() http.Header {
	header := http.Header{}
	switch k.request.kind {
	case read:
		if least := k.minimumOffset(); least > 0 {
			header["Kiss-Min-Offset"] = []string{strconv.FormatUint(least, 10)}
		}
	case write:
		// In its usual form, the name would make http.Transport send a request again by itself,
		// and hide that the first one may have taken effect.
		header["idempotency-key"] = []string{k.key}
	}
	return header
}

// nextStep is what to do after a failed attempt.
type nextStep int

const (
	giveUp    nextStep = iota // the error is final
	tryAgain                  // with any node
	otherNode                 // this node will never succeed; try again if there is another one
)

// next decides what to do after an attempt at e has failed.
func (k *call) next(ctx context.Context, e *endpoint, err error) nextStep {
	var refused *Error
	if errors.As(err, &refused) {
		return k.nextAfterRefusal(e, refused)
	}
	if ctx.Err() != nil {
		k.markUnknown()
		return giveUp
	}
	k.markDown(e, err)
	var certificate *tls.CertificateVerificationError
	if errors.As(err, &certificate) || errors.Is(err, http.ErrSchemeMismatch) {
		return otherNode
	}
	var dial *net.OpError
	connected := !errors.As(err, &dial) || dial.Op != "dial"
	if connected {
		k.markUnknown()
	}
	if connected && k.request.kind == manage {
		return giveUp
	}
	if k.unreachable(e) && (len(k.silent) >= contactAttempts || (!connected && dial.Timeout())) {
		return giveUp
	}
	return tryAgain
}

// unreachable notes that e has not responded, and reports whether no endpoint ever has.
// They are then more likely wrong than down.
func (k *call) unreachable(e *endpoint) bool {
	if k.core.cfg.WaitForNodes || k.core.reached.Load() {
		return false
	}
	k.silent = append(k.silent, e)
	return k.untried() == nil && !k.core.reached.Load()
}

// untried returns an endpoint that must still fail before the call gives up on ever
// reaching a node; nil = none.
func (k *call) untried() *endpoint {
	if k.silent == nil || k.only != nil || k.core.reached.Load() {
		return nil
	}
	for _, e := range k.core.nodes.others(nil) {
		if !slices.Contains(k.silent, e) {
			return e
		}
	}
	return nil
}

// markUnknown notes that an attempt may have taken effect without a response.
func (k *call) markUnknown() { k.unknown = k.unknown || k.request.kind != read }

func (k *call) nextAfterRefusal(e *endpoint, refused *Error) nextStep {
	switch refused.Code {
	case ErrNoLeader, ErrStaleRead:
		k.markDown(e, refused)
		return tryAgain
	case ErrOverloaded:
		if !k.tentative || k.unknown {
			return tryAgain
		}
	case ErrRequestTimeout:
		return tryAgain
	case ErrInsufficientStorage:
		if k.attempts < fullAttempts {
			return tryAgain
		}
	case ErrTimeout:
		k.markUnknown()
		if k.request.kind != manage {
			return tryAgain
		}
	case ErrInternal:
		k.markUnknown()
	case errNoNode:
		k.markDown(e, refused)
		return otherNode
	case ErrIdempotencyExpired:
		return k.rekey(refused)
	}
	return giveUp
}

// rekey replaces an automatic key that the cluster considers too old, although it is
// new: the clock of this machine is behind. Nothing may have been written with the old
// key.
func (k *call) rekey(refused *Error) nextStep {
	if k.unknown || k.rekeyed || k.Client.key != "" || refused.date.IsZero() {
		return giveUp
	}
	k.rekeyed = true
	k.core.skew.Store(int64(time.Until(refused.date)))
	k.key = newKey(time.Until(refused.date))
	return tryAgain
}

// markDown avoids a node until it is known to work.
func (k *call) markDown(e *endpoint, err error) {
	if k.only != nil {
		return
	}
	k.core.log.Info("a node failed", "url", e.url, "error", err)
	k.core.nodes.failed(e)
	k.core.surveyNow()
}

// backoff returns the pause before the next attempt. After the first failure, another
// node is tried at once.
func (k *call) backoff(err error, worked bool) time.Duration {
	if k.attempts == 1 && worked {
		return 0
	}
	wait := min(firstPause<<min(k.attempts-1, 10), maxPause)
	wait = wait/2 + rand.N(wait)
	var refused *Error
	if errors.As(err, &refused) && refused.retryAfter > 0 {
		wait = refused.retryAfter + rand.N(refused.retryAfter/4)
	}
	return wait
}

// failed returns the final error of a call, given that of its last attempt.
func (k *call) failed(ctx context.Context, err error) error {
	if cause := ctx.Err(); cause != nil && !errors.Is(err, cause) {
		err = fmt.Errorf("%w: %w", cause, err)
	}
	var certificate *tls.CertificateVerificationError
	if errors.As(err, &certificate) && k.core.cfg.HTTP == nil {
		err = fmt.Errorf("%w: Config.TLS says whom to trust", err)
	}
	var refused *Error
	if k.silent != nil && !k.core.reached.Load() && k.core.cfg.RetryFor > 0 {
		err = fmt.Errorf("no attempt has reached a node: %w", err)
	} else if k.attempts > 1 && !errors.As(err, &refused) {
		err = fmt.Errorf("%w (attempt %d)", err, k.attempts)
	}
	if k.unknown && !k.decided(err) {
		err = fmt.Errorf("%w: %w", ErrUnknownOutcome, err)
	}
	return err
}

// decided reports whether err is the store's decision about the write, and so applies
// to all attempts.
func (k *call) decided(err error) bool {
	var refused *Error
	if !errors.As(err, &refused) {
		return false
	}
	switch refused.Code {
	case ErrNoLeader, ErrStaleRead, ErrOverloaded, ErrRequestTimeout, ErrInsufficientStorage, ErrTimeout, ErrInternal,
		ErrIdempotencyExpired, ErrUnauthorized, ErrForbidden, errNoNode:
		return false
	}
	return true
}
