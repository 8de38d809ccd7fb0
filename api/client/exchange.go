package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"
)

// maxAnswer is the size limit of a response.
const maxAnswer = 1 << 30

// kind says how a request without a response may be repeated.
type kind int

const (
	read   kind = iota // with any node
	write              // with the same key
	manage             // it has no key: only if it certainly had no effect
)

// request is an operation as an HTTP request. It is the same for all attempts.
type request struct {
	kind   kind
	method string
	path   string // escaped
	query  url.Values
	body   []byte // JSON; nil = none
	lax    bool   // the node may ignore unknown members
	open   bool   // no API key is sent, because the recipient may not be a node of the cluster
}

// answer is a complete response of a node.
type answer struct {
	status int
	header http.Header
	body   []byte
	offset uint64 // Kiss-Offset
	node   string // Kiss-Node
}

// path returns the escaped path below /v1 for these names. An empty name is an error,
// because the path would mean something else.
func path(names ...string) (string, error) {
	var b strings.Builder
	b.WriteString("/v1")
	for _, name := range names {
		if name == "" {
			return "", &Error{Code: ErrInvalidArgument, Message: "a key, an id or a collection is empty", Operation: -1}
		}
		escaped := url.PathEscape(name)
		if strings.Trim(escaped, ".") == "" { // dot segments have a special meaning
			escaped = strings.ReplaceAll(escaped, ".", "%2E")
		}
		b.WriteString("/" + escaped)
	}
	return b.String(), nil
}

// encode returns v as JSON without HTML escapes.
func encode(v any) ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		return nil, fmt.Errorf("client: %w", err)
	}
	return bytes.TrimSuffix(b.Bytes(), []byte("\n")), nil
}

// newRequest makes an HTTP request to a node.
func (c *core) newRequest(ctx context.Context, e *endpoint, r *request, header http.Header) (*http.Request, error) {
	target := e.url + r.path
	if len(r.query) > 0 {
		target += "?" + r.query.Encode()
	}
	var body io.Reader
	if r.body != nil {
		body = bytes.NewReader(r.body)
	}
	req, err := http.NewRequestWithContext(ctx, r.method, target, body)
	if err != nil {
		return nil, err
	}
	for name, values := range header {
		req.Header[name] = values
	}
	if r.body != nil {
		req.Header.Set("Content-Type", "application/json")
	}
	if !r.lax {
		req.Header["Kiss-Strict"] = []string{"1"}
	}
	if r.kind == read {
		// Not sent, but net/http asks again by itself where an idle connection
		// was closed under it.
		req.Header["Idempotency-Key"] = nil
	}
	if credential := c.credential(); credential != "" && !r.open {
		req.Header.Set("Authorization", "Bearer "+credential)
	}
	return req, nil
}

// roundTrip sends a request to a node and returns the response, whose body must be closed.
func (c *core) roundTrip(ctx context.Context, e *endpoint, r *request, header http.Header) (*http.Response, error) {
	req, err := c.newRequest(ctx, e, r, header)
	if err != nil {
		return nil, err
	}
	res, err := c.http.Do(req)
	if err != nil {
		return nil, err
	}
	c.reached.Store(true)
	if res.Request == nil { // a custom transport need not set it
		res.Request = req
	}
	return res, nil
}

// exchange sends a request to a node and reads the response. An error means that there
// is no response, not that the request had no effect.
func (c *core) exchange(ctx context.Context, e *endpoint, r *request, header http.Header) (*answer, error) {
	res, err := c.roundTrip(ctx, e, r, header)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	a, err := newAnswer(res)
	if err != nil {
		return nil, err
	}
	if a.body, err = io.ReadAll(io.LimitReader(res.Body, maxAnswer)); err != nil {
		return nil, fmt.Errorf("the answer of %s was cut: %w", e.url, err)
	}
	return a, nil
}

// newAnswer reads the header of a response.
func newAnswer(res *http.Response) (*answer, error) {
	a := &answer{status: res.StatusCode, header: res.Header, node: res.Header.Get("Kiss-Node")}
	if text := res.Header.Get("Kiss-Offset"); text != "" {
		var err error
		if a.offset, err = strconv.ParseUint(text, 10, 64); err != nil {
			return nil, fmt.Errorf("Kiss-Offset: %w", err)
		}
	}
	return a, nil
}

const (
	// patience is how long a request may take before the client checks if its node
	// still works.
	patience = 500 * time.Millisecond
	// streamPatience is the same for streams.
	streamPatience = 5 * time.Second
	// readyDelay is how long a node may take to respond to this check before the others
	// are asked, too.
	readyDelay = 300 * time.Millisecond
)

var errNodeFailed = errors.New("the node no longer works, another does")

// guard monitors a slow request. If its node no longer works and another one does, it
// ends ctx with errNodeFailed. A write that waits for a new leader, or a slow search,
// continues. release must be called after the request.
func (c *Client) guard(ctx context.Context, every time.Duration, e *endpoint) (guarded context.Context, release func()) {
	if c.only != nil {
		return ctx, func() {} // there is no other
	}
	ctx, cancel := context.WithCancelCause(ctx)
	done := make(chan struct{})
	timer := time.AfterFunc(every, func() {
		defer close(done)
		for ctx.Err() == nil {
			if c.core.betterThan(ctx, e) {
				cancel(errNodeFailed)
				return
			}
			pause(ctx, every)
		}
	})
	return ctx, func() {
		cancel(nil)
		if !timer.Stop() {
			<-done
		}
	}
}

// betterThan reports whether e does not work, or not in time, and another node does.
func (c *core) betterThan(ctx context.Context, e *endpoint) bool {
	ctx, cancel := context.WithCancel(ctx)
	word := make(chan error, 1)
	var asking sync.WaitGroup
	defer asking.Wait()
	defer cancel()
	asking.Go(func() { word <- c.ready(ctx, e) })
	hesitation := time.NewTimer(readyDelay)
	defer hesitation.Stop()
	select {
	case err := <-word:
		return err != nil && c.anyReady(ctx, e)
	case <-hesitation.C:
	}
	if !c.anyReady(ctx, e) {
		return false
	}
	select {
	case err := <-word:
		return err != nil
	default:
		return true
	}
}

// anyReady reports whether a node other than e works.
func (c *core) anyReady(ctx context.Context, e *endpoint) bool {
	others := c.nodes.others(e)
	answers := make(chan error, len(others))
	ctx, cancel := context.WithCancel(ctx)
	var asking sync.WaitGroup
	defer asking.Wait()
	defer cancel()
	for _, other := range others {
		asking.Go(func() { answers <- c.ready(ctx, other) })
	}
	for range others {
		if <-answers == nil {
			return true
		}
	}
	return false
}
