package client

import (
	"context"
	"net/http"
	"net/url"
	"strings"
)

// Call sends a request to a route that has no method in this package, such as a route added by a newer
// server. path includes the query string. body is nil or any value that json.Marshal accepts. The response
// is unmarshaled into the last argument; pass a *json.RawMessage to keep it undecoded. Every HTTP method
// except GET is treated as a write, and takes effect only once even if it is retried.
func (c *Client) Call(ctx context.Context, method, path string, body, into any) error {
	if !strings.HasPrefix(path, "/") {
		return newError(ErrInvalidArgument, "the path must begin with /")
	}
	route, query, _ := strings.Cut(path, "?")
	r := &request{method: method, path: route, lenient: true}
	var err error
	if r.query, err = url.ParseQuery(query); err != nil {
		return &Error{Code: ErrInvalidArgument, Message: "query: " + err.Error(), Operation: -1}
	}
	if method != http.MethodGet {
		r.kind = write
	}
	if body != nil {
		if r.body, err = encode(withStoreTime{body}); err != nil {
			return err
		}
	}
	return c.do(ctx, r, into)
}
