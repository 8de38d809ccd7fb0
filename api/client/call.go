package client

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/kissvdb/kissvdb/internal/quickjson"
)

const (
	// The delay between attempts starts at minBackoff and doubles up to maxBackoff.
	minBackoff = 10 * time.Millisecond
	maxBackoff = time.Second
	// staleWait is how long a read waits for a lagging node to catch up before it tries another node.
	staleWait = time.Second
	// diskFullAttempts limits the attempts of a write that is refused because the disk is full. A retry can
	// succeed, because the leader may hand its role over to a node with more space.
	diskFullAttempts = 4
	// minContactAttempts is the minimum number of attempts that a call makes if the client has never
	// reached a node. A call may give up sooner after a dial timeout.
	minContactAttempts = 3
)

// A call is a request and the state of its retries.
type call struct {
	*Client
	request *request
	key     string
	// credential is the API key or token that every attempt sends, until it is refused.
	credential string
	// refusals counts the consecutive responses that have refused a credential.
	refusals int
	attempts int
	// unknown is set once an attempt has failed in a way that leaves the outcome of the write unknown.
	unknown bool
	// rekeyed is set once rekey has replaced the call's idempotency key, which happens at most once.
	rekeyed bool
	// unresponsive lists the endpoints that have not responded to this call, with one element per failed
	// attempt. Failures are recorded only until the client reaches a node for the first time.
	unresponsive []*endpoint
	// insists is set if the last attempt accepted only a node that is not stale.
	insists bool
	// staleAttempts counts the attempts that have ended because their node was stale.
	staleAttempts int
	// overloaded lists the endpoints that have had too much work for this call.
	overloaded []*endpoint
	// search looks for a node with the routes for files.
	search routeSearch
	// borrowed is set if the current attempt was taken from the retry budget.
	borrowed bool
	// excuse is the latest response in which a node has said why it cannot serve the call at the moment, and excused is the
	// endpoint of that node. Both are nil if that endpoint has failed since.
	excuse  *Error
	excused *endpoint
}

// newCall begins a call, and thereby chooses its user.
func (c *Client) newCall(r *request) *call {
	return &call{Client: c, request: r, key: c.key, credential: c.firstCredential(), unknown: r.inDoubt}
}

// do sends r, with retries, and unmarshals the response body into the last argument unless that argument is
// nil.
func (c *Client) do(ctx context.Context, r *request, into any) error {
	res, err := c.send(ctx, r)
	if err != nil {
		return err
	}
	defer recycle(res.buffer)
	if into == nil {
		return nil
	}
	return res.decode(r, into)
}

// post is like do, but builds a POST request from body and the path segments.
func (c *Client) post(ctx context.Context, k kind, body, into any, segments ...string) error {
	route, err := path(segments...)
	if err != nil {
		return err
	}
	encoded, err := encode(body)
	if err != nil {
		return err
	}
	return c.do(ctx, &request{kind: k, method: http.MethodPost, path: route, body: encoded}, into)
}

// decode unmarshals the body of the response to r.
func (res *response) decode(r *request, into any) error {
	err := quickjson.Unmarshal(res.body, into)
	if err == nil {
		return nil
	}
	err = fmt.Errorf("client: cannot decode the response of %s to %s %s: %w", res.node, r.method, r.path, err)
	if r.kind != read {
		err = fmt.Errorf("%w: %w", ErrUnknownOutcome, err)
	}
	return err
}

func (c *Client) send(ctx context.Context, r *request) (*response, error) {
	k := c.newCall(r)
	if err := c.core.strays.await(ctx, r); err != nil {
		return nil, err
	}
	if r.kind == write && k.key == "" {
		k.key = c.core.newKey()
	}
	var res *response
	err := k.retry(ctx, func(e *endpoint) (err error) {
		res, err = k.attempt(ctx, e)
		return err
	})
	return res, err
}

// openBody sends a read request, with retries, and returns a successful response. The
// caller must close its body.
func (c *Client) openBody(ctx context.Context, r *request, extra http.Header) (*http.Response, error) {
	k := c.newCall(r)
	var opened *http.Response
	err := k.retry(ctx, func(e *endpoint) (err error) {
		opened, err = k.openAt(ctx, e, extra) //nolint:bodyclose // the caller closes the body
		return err
	})
	return opened, err
}

// openAt makes a single attempt for openBody: it sends the request to e, and returns a successful response
// with its body unread.
func (k *call) openAt(ctx context.Context, e *endpoint, extra http.Header) (*http.Response, error) {
	header := k.header(e)
	maps.Copy(header, extra)
	res, err := k.core.roundTrip(ctx, e, k.withConsistency().with(k.credential), header)
	if err != nil {
		return nil, err
	}
	head, err := checkStreamed(res)
	if err := k.rejectStale(res.Header, err); err != nil {
		res.Body.Close()
		return nil, err
	}
	k.session.observe(head.header.Get("Kiss-Cluster"), head.offset)
	return res, nil
}

// retry calls attempt, failing over from node to node, until it succeeds or the error is
// final.
func (k *call) retry(ctx context.Context, attempt func(*endpoint) error) error {
	for start := time.Now(); ; {
		e, healthy := k.pick(k.destination())
		if k.request.kind == manage {
			e = k.skipFailed(ctx, e)
		}
		k.attempts++
		sent := time.Now()
		err := attempt(e)
		k.noteLoad(e, err)
		if err == nil {
			return nil
		}
		start = start.Add(k.request.transfer.endAttempt(sent))
		if k.replaceToken(err) {
			continue
		}
		if leftStale(err) {
			k.avoidStale(ctx, e)
			continue
		}
		if k.lacksFileRoute(err) && k.seekFileRoute(ctx, e) {
			continue
		}
		if k.request.sql.wasRunning(k.attempts, sent, err) {
			start = time.Now()
		}
		if err := k.request.sql.repair(ctx, err); err != nil {
			return k.finalError(ctx, err)
		}
		next := k.next(ctx, e, err)
		if next == giveUp {
			return k.finalError(ctx, err)
		}
		if next == otherNode && !k.canFailOver() || !k.awaitRetry(ctx, err, healthy, start.Add(k.core.cfg.RetryFor)) {
			return k.finalError(ctx, err)
		}
	}
}

// awaitRetry waits until the attempt that has failed with err may be retried. It returns false if that is after
// the deadline, or if the caller gives up first.
func (k *call) awaitRetry(ctx context.Context, err error, healthy bool, deadline time.Time) bool {
	if s := k.request.sql; s != nil && s.caller != nil && !k.unknown {
		ctx = s.caller
	}
	wait := k.backoff(err, healthy)
	return wait <= time.Until(deadline) && sleep(ctx, wait) && k.awaitBudget(ctx, err, deadline)
}

// destination returns which kind of node can answer the request soonest. Writes and linearizable reads go
// to the leader, because any other node would have to contact the leader too.
func (k *call) destination() destination {
	switch {
	case k.tx != nil || k.request.sql != nil && k.request.sql.announcesDrafts:
		return toHome
	case k.request.kind != read || k.linearizable:
		return toLeader
	}
	return toNear
}

// pick returns the endpoint for the next attempt, and whether it is healthy. If the destination leaves a choice, it
// passes over the endpoints that were overloaded for this call.
func (k *call) pick(to destination) (*endpoint, bool) {
	if e := k.search.next(); e != nil {
		return e, false
	}
	if e := k.untried(); e != nil {
		return e, false
	}
	e, healthy := k.Client.pick(to, k.attempts)
	for range k.overloaded {
		if slices.Contains(k.overloaded, e) {
			e, healthy = k.Client.pick(to, k.attempts)
		}
	}
	return e, healthy
}

func (c *Client) pick(to destination, failures int) (*endpoint, bool) {
	if c.only != nil {
		return c.only, false
	}
	c.core.firstDiscovery.Do(c.core.discoverNow)
	c.core.measureNow()
	return c.core.nodes.pick(to, failures)
}

// canFailOver reports whether there is a healthy node to try next.
func (c *Client) canFailOver() bool { return c.only == nil && c.core.nodes.hasHealthy() }

// attempt sends the request to e once. An unsuccessful response is returned as an *Error.
func (k *call) attempt(ctx context.Context, e *endpoint) (*response, error) {
	watched, stop := k.watchdog(ctx, k.request.kind.checkInterval(), e)
	defer stop()
	res, err := k.core.exchange(watched, e, k.withConsistency().with(k.credential), k.header(e))
	if err != nil {
		if cause := context.Cause(watched); errors.Is(cause, errNodeFailed) {
			return nil, fmt.Errorf("%s: %w", e.url, cause)
		}
		return nil, err
	}
	k.request.sql.observe(res.header)
	if res.node != "" {
		k.session.observe(res.header.Get("Kiss-Cluster"), res.offset)
	}
	if res.status != http.StatusOK || res.node == "" {
		err = k.errorOf(res)
	}
	if err := k.rejectStale(res.header, err); err != nil {
		return nil, err
	}
	if k.only == nil {
		k.core.nodes.markUp(e, res.node, res.header.Get("Kiss-Cluster"))
	}
	return res, nil
}

// withConsistency returns the request for the next attempt, with the consistency
// parameters of a read.
func (k *call) withConsistency() *request {
	if k.request.kind != read || (!k.linearizable && k.requiredOffset() == 0) {
		return k.request
	}
	r := *k.request
	r.query = url.Values{"wait_ms": {strconv.FormatInt(staleWait.Milliseconds(), 10)}}
	maps.Copy(r.query, k.request.query)
	if k.linearizable {
		r.query.Set("consistency", "linearizable")
	}
	return &r
}

// requiredOffset returns the offset that a read must reflect.
func (c *Client) requiredOffset() uint64 {
	if c.local {
		return c.minOffset
	}
	return max(c.minOffset, c.session.highest())
}

// header returns the headers for the next attempt, which goes to e.
func (k *call) header(e *endpoint) http.Header {
	header := k.staleHeader(e)
	k.request.sql.addHeaders(header, k.attempts)
	switch k.request.kind {
	case read:
		if offset := k.requiredOffset(); offset > 0 {
			header["Kiss-Min-Offset"] = []string{strconv.FormatUint(offset, 10)}
		}
	case write:
		// The header name is in lower case on purpose. If http.Transport saw the canonical name, it would
		// retry the request by itself and hide that the first attempt may have taken effect.
		header["idempotency-key"] = []string{k.key}
	}
	return header
}

// A nextStep is the action after a failed attempt.
type nextStep int

const (
	giveUp    nextStep = iota // Do not retry.
	tryAgain                  // Retry on any node.
	otherNode                 // Retry only if another node is healthy.
)

// next decides what to do after an attempt at e has failed.
func (k *call) next(ctx context.Context, e *endpoint, err error) nextStep {
	if refused, ok := errors.AsType[*Error](err); ok {
		return k.nextAfterResponse(e, refused)
	}
	if ctx.Err() != nil {
		k.markUnknown()
		return giveUp
	}
	if e == k.excused {
		k.excuse, k.excused = nil, nil
	}
	k.markDown(e, err)
	if isHandshakeError(err) {
		return otherNode
	}
	dial := dialError(err)
	connected := dial == nil
	if connected {
		k.markUnknown()
	}
	if connected && k.request.kind == manage {
		return giveUp
	}
	if k.unreachable(e) && (len(k.unresponsive) >= minContactAttempts || (!connected && dial.Timeout())) {
		return giveUp
	}
	return tryAgain
}

// unreachable records that e did not respond. It returns true if the call has tried every endpoint and the
// client has never reached a node. The endpoints are then more likely misconfigured than down. It always
// returns false if Config.WaitForNodes is set.
func (k *call) unreachable(e *endpoint) bool {
	if k.core.cfg.WaitForNodes || k.core.reached.Load() {
		return false
	}
	k.unresponsive = append(k.unresponsive, e)
	return k.untried() == nil && !k.core.reached.Load()
}

// untried returns an endpoint that the call has not tried yet, or nil if there is none. Its purpose is to let a
// client that has never reached a node try every endpoint before giving up. It therefore also returns nil if no
// attempt has failed yet, or if the client has reached a node before.
func (k *call) untried() *endpoint {
	if k.unresponsive == nil || k.only != nil || k.core.reached.Load() {
		return nil
	}
	for _, e := range k.core.nodes.others(nil) {
		if !slices.Contains(k.unresponsive, e) {
			return e
		}
	}
	return nil
}

// markUnknown records that the outcome of a write is unknown.
func (k *call) markUnknown() { k.unknown = k.unknown || k.request.kind != read }

func (k *call) nextAfterResponse(e *endpoint, refused *Error) nextStep {
	if !hadNoEffect(refused) {
		k.markUnknown()
	}
	k.noteExcuse(e, refused)
	switch refused.Code {
	case ErrNoLeader, ErrStaleRead:
		k.markDown(e, refused)
		return tryAgain
	case ErrOverloaded:
		if final := k.tentative || k.request.sql.waitedEnough(refused); !final || k.unknown {
			return tryAgain
		}
	case ErrDraftsMissing:
		if k.request.sql != nil && k.request.sql.redo != nil {
			return tryAgain
		}
	case ErrRequestTimeout, ErrRateLimited:
		return tryAgain
	case ErrInsufficientStorage:
		if k.attempts < diskFullAttempts {
			return tryAgain
		}
	case ErrTimeout:
		if k.request.kind != manage {
			return tryAgain
		}
	case ErrMethodNotAllowed:
		if k.awaitsFileRoute() {
			return tryAgain
		}
	case errNotNode:
		k.markDown(e, refused)
		return otherNode
	case ErrIdempotencyExpired:
		return k.rekey(refused)
	}
	return giveUp
}

// rekey handles a cluster that refuses a newly generated idempotency key as expired. The key contains a
// timestamp, so this refusal means that the local clock is behind. rekey generates a new key from the
// node's time, but only if nothing can have been written under the old key.
func (k *call) rekey(refused *Error) nextStep {
	if k.unknown || k.rekeyed || k.Client.key != "" || refused.date.IsZero() {
		return giveUp
	}
	k.rekeyed = true
	k.core.skew.Store(int64(time.Until(refused.date)))
	k.key = newKey(time.Until(refused.date))
	return tryAgain
}

// markDown excludes e from requests until a probe finds it healthy.
func (k *call) markDown(e *endpoint, err error) {
	if k.only != nil {
		return
	}
	k.core.log.Info("a node failed", "url", e.url, "error", err)
	k.core.nodes.markDown(e)
	k.core.discoverNow()
}

// backoff returns the delay before the next attempt. If the first attempt went to a healthy node, it is
// retried at once, unless the token has exceeded its rate limit.
func (k *call) backoff(err error, healthy bool) time.Duration {
	if k.attempts == 1 && healthy && !errors.Is(err, ErrRateLimited) {
		return 0
	}
	wait := doubling(minBackoff, maxBackoff, k.attempts)
	var refused *Error
	if errors.As(err, &refused) && refused.retryAfter > 0 {
		wait = refused.retryAfter + rand.N(refused.retryAfter/4)
	}
	return wait
}

// doubling returns the nth of a series of delays that double from first up to limit. It varies each delay at
// random by up to half.
func doubling(first, limit time.Duration, n int) time.Duration {
	wait := min(first<<min(n-1, 10), limit)
	return wait/2 + rand.N(wait)
}
