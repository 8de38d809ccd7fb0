package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"
	"unicode/utf8"
)

const (
	// maxElement is the encoded size in bytes above which a call is not combined with other calls. It keeps
	// a request that combines maxGroup calls below 1 MiB.
	maxElement = 8000
	// refusalPause is how long combining is suspended after a node has refused a shared request as a whole,
	// rather than one of its operations.
	refusalPause = time.Second
)

// errSendAlone tells a call that its shared request failed without effect, and that the call must be sent
// again in its own request.
var errSendAlone = errors.New("the shared request was refused")

// combiners has a combiner for each kind of call that can share a request.
type combiners struct{ writes, reads, linearizable, local combiner }

func newCombiners() combiners {
	return combiners{
		writes:       combiner{maxInFlight: maxWrites},
		reads:        combiner{maxInFlight: maxReads},
		linearizable: combiner{maxInFlight: maxReads},
		local:        combiner{maxInFlight: maxReads},
	}
}

// A combinable is a call that may share a request with other calls. A read becomes one key of a batch_get
// request, and a write becomes one operation of a transaction. See docs/CLIENTS.md.
type combinable struct {
	alone *request
	// key is the key to read. It is empty for a write.
	key string
	// notFound is the error message to use if key does not exist.
	notFound string
	// write describes a put or a delete as an operation of a transaction. Its Value and Doc fields are left
	// empty, because the encoded content is kept in the value field below.
	write *txState
	// member is the name of the JSON field that carries the content of a put.
	member string
	value  []byte
}

// A reply is the result of a combinable call. All kinds of calls use this one type, so that the results of
// a shared request can be decoded in one pass.
type reply struct {
	itemWire
	Doc     json.RawMessage `json:"doc"`
	Deleted bool            `json:"deleted"`
}

// document converts r to the Document with the given id. The content is normally in r.Doc. It is in r.Value
// if the read was combined with other reads, because a combined request reads documents as plain keys.
func (r *reply) document(id string) Document {
	w := documentWire{Document{ID: id, Doc: r.Doc, Revision: r.Revision}, r.ExpiresAt}
	if r.Value != nil {
		w.Doc = r.Value
	}
	return w.document()
}

// withMember appends a field with the given name and JSON-encoded value to an encoded JSON object.
func withMember(object []byte, name string, value []byte) []byte {
	object = slices.Grow(object[:len(object)-1], len(`,"":}`)+len(name)+len(value))
	if len(object) > 1 {
		object = append(object, ',')
	}
	object = append(object, `"`+name+`":`...)
	object = append(object, value...)
	return append(object, '}')
}

// element encodes the call as an element of a shared request. It returns nil if the call needs its own
// request.
func (m *combinable) element() []byte {
	var element []byte
	if w := m.write; w == nil {
		if utf8.ValidString(m.key) { // JSON encoding would alter invalid UTF-8.
			element, _ = marshal(m.key)
		}
	} else if len(m.value) <= maxElement && utf8.ValidString(w.Key+"/"+w.Collection+"/"+w.ID) {
		element, _ = marshal(w)
		if m.value != nil {
			element = withMember(element, m.member, m.value)
		}
	}
	if len(element) > maxElement {
		return nil
	}
	return element
}

// combinerFor returns the combiner for m, or nil if m needs its own request. A write with a precondition is
// never combined: combined writes are sent as one transaction, so a failed precondition would fail the
// other callers' writes too.
func (c *Client) combinerFor(m *combinable) *combiner {
	all := &c.session.combiners
	switch {
	case c.alone || c.tentative || c.only != nil || c.key != "":
		return nil
	case m.write != nil && m.write.IfRevision == nil:
		return &all.writes
	case m.key == "" || c.minOffset != 0:
		return nil
	case c.linearizable:
		return &all.linearizable
	case c.local:
		return &all.local
	}
	return &all.reads
}

// combine is like do, but may send m in a request that it shares with concurrent calls.
func (c *Client) combine(ctx context.Context, m combinable, into *reply) error {
	k := c.combinerFor(&m)
	if k == nil {
		return c.do(ctx, m.alone, into)
	}
	c = c.KeepUser()
	if err := c.core.strays.await(ctx, m.alone); err != nil {
		return err
	}
	if epoch, alone := k.enter(); alone {
		defer k.exit(epoch, 1)
		return c.do(ctx, m.alone, into)
	}
	call, kind := &sharedCall{element: m.element(), credential: c.firstCredential()}, m.alone.kind
	if call.element == nil || ctx.Err() != nil {
		return c.do(ctx, m.alone, into)
	}
	g := k.join(call, func(ctx context.Context, g *group) { c.sendGroup(ctx, k, kind, g) })
	if g == nil {
		return c.do(ctx, m.alone, into)
	}
	select {
	case <-g.done:
	case <-ctx.Done():
		if offer := k.leave(g, call); offer != nil && kind == write {
			c.core.strays.add(m.alone, offer)
			return fmt.Errorf("%w: %w", ErrUnknownOutcome, ctx.Err())
		}
		return ctx.Err()
	}
	switch {
	case errors.Is(call.err, errSendAlone) && ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(call.err, errSendAlone):
		return c.do(ctx, m.alone, into)
	case call.err != nil:
		return call.err
	case call.result == nil:
		return notFoundError(m.notFound, call.from)
	}
	*into = *call.result
	return nil
}

// A groupCall is the request that a group of combined calls shares, together with the state of its retries.
type groupCall struct {
	call
	combiner *combiner
	group    *group
	// calls lists the calls that the current request contains.
	calls []*sharedCall
	// fixed is set once an attempt may have taken effect. Retries must then repeat the request unchanged.
	fixed bool
}

// attempt sends the group's request to e once. It first removes canceled calls from the request, unless an
// earlier attempt may have taken effect (k.fixed).
func (k *groupCall) attempt(ctx context.Context, e *endpoint) (*response, error) {
	if k.fixed {
		return k.call.attempt(ctx, e)
	}
	calls := k.combiner.offer(k.group)
	if err := ctx.Err(); err != nil { // All calls have been canceled.
		return nil, err
	}
	if len(calls) != len(k.calls) {
		k.calls = calls
		k.request = groupRequest(k.request.kind, calls)
		k.key = k.core.newKey()
	}
	res, err := k.call.attempt(ctx, e)
	if hadNoEffect(err) {
		k.combiner.retract(k.group)
	} else {
		k.fixed = true
	}
	return res, err
}

// sendGroup sends calls of one kind in one request, and sets their outcomes.
func (c *Client) sendGroup(ctx context.Context, k *combiner, kind kind, g *group) {
	shared := &groupCall{
		call:     call{Client: c, request: &request{kind: kind}, credential: g.credential},
		combiner: k, group: g,
	}
	var res *response
	err := shared.retry(ctx, func(e *endpoint) (err error) {
		res, err = shared.attempt(ctx, e)
		return err
	})
	calls := shared.calls
	var out struct{ Results []*reply }
	if err == nil {
		err = res.decode(shared.request, &out)
		// The combined response may have exceeded maxResponse, so retry each read in its own request.
		if err != nil && kind == read {
			err = errSendAlone
		}
	}
	if err == nil && len(out.Results) != len(calls) {
		err = fmt.Errorf("%w: %d calls have %d results", ErrUnknownOutcome, len(calls), len(out.Results))
	}
	if refused := shared.refusal(err); refused != nil {
		if refused.Operation < 0 { // The request was refused as a whole, for example by an older node.
			k.pause(refusalPause)
		}
		err = errSendAlone
	}
	for i, call := range calls {
		call.from, call.err = res, err
		if err == nil {
			call.result = out.Results[i]
		}
	}
}

func groupRequest(kind kind, calls []*sharedCall) *request {
	r := &request{kind: kind, method: http.MethodPost, path: "/v1/state/batch_get", body: []byte(`{"keys":[`)}
	if kind == write {
		r.path, r.body = "/v1/tx", []byte(`{"operations":[`)
	}
	for i, call := range calls {
		if i > 0 {
			r.body = append(r.body, ',')
		}
		r.body = append(r.body, call.element...)
	}
	r.body = append(r.body, "]}"...)
	return r
}

// refusal returns the *Error in err if the shared request certainly had no effect and its calls may succeed
// when sent separately. Otherwise it returns nil.
func (k *groupCall) refusal(err error) *Error {
	refused, ok := errors.AsType[*Error](err)
	if !ok {
		return nil
	}
	if errors.Is(err, ErrUnknownOutcome) {
		// An earlier attempt has an unknown outcome. But if the last attempt failed on a forbidden operation,
		// the earlier attempt cannot have written anything either, because both had the same permissions.
		if refused.Code == ErrForbidden && refused.Operation >= 0 {
			return refused
		}
		return nil
	}
	switch refused.Code {
	case ErrNoLeader, ErrStaleRead, ErrOverloaded, ErrRequestTimeout, ErrTimeout, ErrRateLimited:
		return nil // These temporary errors have already been retried, and sending the calls separately would not help.
	case ErrUnauthorized:
		if !refused.fromProxy() {
			return nil // The calls share their token, and the group has already tried to replace it.
		}
	}
	return refused
}

// notFoundError returns the error for a key that a combined read did not find. It equals the error that the
// node would have sent if the key had been read in its own request.
func notFoundError(message string, res *response) *Error {
	e := newError(ErrNotFound, "%s", message)
	e.Status, e.Offset, e.Node, e.RequestID = http.StatusNotFound, res.offset, res.node, res.header.Get("X-Request-Id")
	return e
}
