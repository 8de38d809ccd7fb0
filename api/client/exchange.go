package client

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"
)

const (
	maxResponse  = 1 << 30  // size limit of a buffered response
	maxErrorBody = 64 << 10 // size limit of an error response to a streaming request
)

// A kind determines how a request that got no response may be retried.
type kind int

const (
	// A read can be retried on any node.
	read kind = iota
	// A write is retried with the same idempotency key.
	write
	// A management request has no idempotency key, so it is retried only if it certainly had no effect.
	manage
)

// A request is an operation in HTTP form. It is the same for all attempts.
type request struct {
	kind   kind
	method string
	path   string // the URL-escaped path
	query  url.Values
	body   []byte   // the body, or nil
	sql    *sqlCall // additional state of an SQL request, or nil
	// mediaType is the type of the body. Empty means JSON.
	mediaType string
	// transfer is the progress of an upload or a download, or nil.
	transfer *transfer
	// credential is the API key or token of one attempt, or empty to send none.
	credential string
	// lenient allows the node to ignore JSON fields that it does not know.
	lenient bool
	// inDoubt is set if an earlier call with the same idempotency key has had an unknown outcome.
	inDoubt bool
}

// with returns a copy of r that carries the credential.
func (r *request) with(credential string) *request {
	attempt := *r
	attempt.credential = credential
	return &attempt
}

// A response is an HTTP response with the node's headers parsed.
type response struct {
	status int
	header http.Header
	body   []byte
	buffer *bytes.Buffer // the memory of body, if exchange has read it
	offset uint64        // the value of the Kiss-Offset header
	node   string        // the value of the Kiss-Node header
}

// path returns the escaped path below /v1 with the given segments. An empty segment is an
// error, because the path would name another route.
func path(names ...string) (string, error) {
	var b strings.Builder
	b.WriteString("/v1")
	for _, name := range names {
		if name == "" {
			return "", newError(ErrInvalidArgument, "a key, an id or a collection is empty")
		}
		escaped := url.PathEscape(name)
		if strings.Trim(escaped, ".") == "" { // "." and ".." have a special meaning in a path.
			escaped = strings.ReplaceAll(escaped, ".", "%2E")
		}
		b.WriteString("/" + escaped)
	}
	return b.String(), nil
}

// encode returns v as JSON for a request.
func encode(v any) ([]byte, error) {
	text, err := marshal(v)
	if err != nil {
		return nil, err
	}
	return text, refuseStoreTime(text)
}

// marshal is like json.Marshal, but adds no escapes for HTML or JavaScript. The strings in a json.RawMessage therefore
// keep their bytes.
func marshal(v any) ([]byte, error) {
	text, err := jsonv2.Marshal(v, json.DefaultOptionsV1(), jsontext.EscapeForHTML(false), jsontext.EscapeForJS(false))
	if err != nil {
		if refused, ok := errors.AsType[*Error](err); ok { // A MarshalJSON method has refused a value.
			return nil, refused
		}
		return nil, fmt.Errorf("client: %w", err)
	}
	return text, nil
}

// newRequest builds the HTTP request that sends r to the endpoint e.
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
	maps.Copy(req.Header, header)
	if r.body != nil {
		req.Header.Set("Content-Type", cmp.Or(r.mediaType, "application/json"))
	}
	if len(r.body) > 0 {
		req.Body = r.transfer.watch(req.Body)
	}
	if !r.lenient {
		req.Header["Kiss-Strict"] = []string{"1"}
	}
	if r.kind == read {
		// net/http treats a request with this header as safe to retry if the server has closed an idle
		// connection. The nil value has that effect without sending the header.
		req.Header["Idempotency-Key"] = nil
	}
	if r.credential != "" {
		req.Header.Set("Authorization", "Bearer "+r.credential)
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
	c.nodes.observe(e, res.Header)
	return res, nil
}

// exchange sends a request to a node and reads the response. An error means that there
// is no response, not that the request had no effect.
func (c *core) exchange(ctx context.Context, e *endpoint, r *request, header http.Header) (*response, error) {
	res, err := c.roundTrip(ctx, e, r, header)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	parsed, err := newResponse(res)
	if err != nil {
		return nil, err
	}
	body := res.Body
	if r.kind == read && parsed.status == http.StatusOK {
		body = r.transfer.watch(body)
	}
	parsed.buffer = newBuffer()
	if _, err := parsed.buffer.ReadFrom(io.LimitReader(body, maxResponse)); err != nil {
		return nil, fmt.Errorf("the response of %s was cut off: %w", e.url, err)
	}
	parsed.body = parsed.buffer.Bytes()
	return parsed, nil
}

// newResponse parses the status and header of res. It does not read the body.
func newResponse(res *http.Response) (*response, error) {
	parsed := &response{status: res.StatusCode, header: res.Header, node: res.Header.Get("Kiss-Node")}
	if text := res.Header.Get("Kiss-Offset"); text != "" {
		var err error
		if parsed.offset, err = strconv.ParseUint(text, 10, 64); err != nil {
			return nil, fmt.Errorf("Kiss-Offset: %w", err)
		}
	}
	return parsed, nil
}

// checkStreamed parses the header of a response whose body is to be streamed. If the
// response is unsuccessful, it reads the body and returns an *Error.
func checkStreamed(res *http.Response) (*response, error) {
	parsed, err := newResponse(res)
	if err != nil {
		return nil, err
	}
	if parsed.status != http.StatusOK || parsed.node == "" {
		// If the body cannot be read, the status code is enough to build the error.
		parsed.body, _ = io.ReadAll(io.LimitReader(res.Body, maxErrorBody))
		return nil, responseError(parsed)
	}
	return parsed, nil
}
