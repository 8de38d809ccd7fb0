package harness

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// Client is a client of one node's HTTP API, for tests. It does not retry.
type Client struct {
	URL string
	// Key is the API key. If it is empty, requests are not authenticated.
	Key  string
	HTTP *http.Client

	// Header is added to every request that Do sends.
	Header http.Header
	// Received, if not nil, is where Do stores the header of each response.
	Received *http.Header
}

// NewClient returns a client of the node at url, with connections of its own.
func NewClient(url string) *Client {
	return &Client{URL: url, HTTP: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 64}}}
}

// Close closes idle connections.
func (c *Client) Close() { c.HTTP.CloseIdleConnections() }

// Failure is a response whose status is not 200.
type Failure struct {
	Status  int
	Code    string `json:"error"`
	Message string `json:"message"`
	Leader  string `json:"leader"`
	// Offset is the value of the Kiss-Offset header, or 0 if the header is missing.
	Offset uint64 `json:"-"`

	SQLiteCode string `json:"sqlite_code"`
}

func (f *Failure) Error() string { return fmt.Sprintf("%d %s: %s", f.Status, f.Code, f.Message) }

// Item is a key with its value and metadata, as the API returns it.
type Item struct {
	Key       string          `json:"key"`
	Value     json.RawMessage `json:"value"`
	Revision  uint64          `json:"revision"`
	ExpiresAt *int64          `json:"expires_at_ms"`
}

// Checksum is the hash of a node's state at one index of the log.
type Checksum struct {
	Index  uint64 `json:"index"`
	Offset uint64 `json:"offset"`
	Hash   string `json:"hash"`
}

// Put is the body of a request that writes a key.
type Put struct {
	Value      json.RawMessage `json:"value"`
	TTL        *uint64         `json:"ttl_ms,omitempty"`
	IfRevision *uint64         `json:"if_revision,omitempty"`
}

// Do sends one request and, if the status is 200, decodes the response into out. It returns the value of
// the Kiss-Offset header, even if the error is a *Failure. After any other error, the outcome of a write is
// unknown.
func (c *Client) Do(ctx context.Context, method, path string, body, out any) (uint64, error) {
	resp, err := c.RoundTrip(ctx, method, path, body)
	if err != nil {
		return 0, err
	}
	return c.decode(resp, out)
}

// RoundTrip is like Do, but returns the response, whose body the caller must close.
func (c *Client) RoundTrip(ctx context.Context, method, path string, body any) (*http.Response, error) {
	var reader io.Reader
	if body != nil {
		b, err := json.Marshal(body)
		if err != nil {
			return nil, err
		}
		reader = bytes.NewReader(b)
	}
	req, err := http.NewRequestWithContext(ctx, method, c.URL+path, reader)
	if err != nil {
		return nil, err
	}
	maps.Copy(req.Header, c.Header)
	if body != nil {
		req.Header.Set("Content-Type", "application/json")
	}
	if c.Key != "" {
		req.Header.Set("Authorization", "Bearer "+c.Key)
	}
	return c.HTTP.Do(req)
}

// decode reads and closes a response, and returns the results of Do.
func (c *Client) decode(resp *http.Response, out any) (uint64, error) {
	defer resp.Body.Close()
	raw, err := io.ReadAll(resp.Body)
	if err != nil {
		return 0, err
	}
	if c.Received != nil {
		*c.Received = resp.Header
	}
	offset, err := HeaderOffset(resp.Header)
	if err != nil {
		return 0, err
	}
	if resp.StatusCode != http.StatusOK {
		f := &Failure{Status: resp.StatusCode, Offset: offset}
		if err := json.Unmarshal(raw, f); err != nil {
			return offset, fmt.Errorf("status %d with a body that is not a JSON error: %q", resp.StatusCode, raw)
		}
		return offset, f
	}
	if out == nil {
		return offset, nil
	}
	return offset, json.Unmarshal(raw, out)
}

// HeaderOffset returns the value of the Kiss-Offset header, or 0 if the header is missing.
func HeaderOffset(h http.Header) (uint64, error) {
	v := h.Get("Kiss-Offset")
	if v == "" {
		return 0, nil
	}
	return strconv.ParseUint(v, 10, 64)
}

// Put writes a key and returns the item (without value) and its offset.
func (c *Client) Put(ctx context.Context, key string, p Put) (Item, uint64, error) {
	var item Item
	offset, err := c.Do(ctx, http.MethodPut, StatePath(key), p, &item)
	return item, offset, err
}

// Set writes a value that is a JSON string.
func (c *Client) Set(ctx context.Context, key, value string) (Item, uint64, error) {
	var item Item
	offset, err := c.Do(ctx, http.MethodPut, StatePath(key), map[string]string{"value": value}, &item)
	return item, offset, err
}

// Get reads a key. The query is a URL query string, such as "min_offset=3" or "consistency=linearizable".
func (c *Client) Get(ctx context.Context, key, query string) (Item, uint64, error) {
	var item Item
	offset, err := c.Do(ctx, http.MethodGet, StatePath(key)+"?"+query, nil, &item)
	return item, offset, err
}

// Delete removes a key and reports whether it existed.
func (c *Client) Delete(ctx context.Context, key string) (bool, uint64, error) {
	var out struct{ Deleted bool }
	offset, err := c.Do(ctx, http.MethodDelete, StatePath(key), nil, &out)
	return out.Deleted, offset, err
}

// List reads keys in order.
func (c *Client) List(ctx context.Context, query url.Values) ([]Item, uint64, error) {
	var items []Item
	offset, err := c.Do(ctx, http.MethodGet, "/v1/state?"+query.Encode(), nil, &items)
	return items, offset, err
}

// StatePath returns the path of a key in the API.
func StatePath(key string) string { return "/v1/state/" + url.PathEscape(key) }

// Event is one event of a stream, with its exact bytes.
type Event struct {
	Type string
	ID   uint64
	Data json.RawMessage
	Raw  string
}

// Stream is an open event stream. Next must be called from one goroutine.
type Stream struct {
	body  io.ReadCloser
	lines *bufio.Reader
}

// Stream opens /v1/stream, starting after the given offset. The stream is closed when ctx is done.
func (c *Client) Stream(ctx context.Context, since uint64) (*Stream, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, c.URL+"/v1/stream", nil)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Last-Event-ID", strconv.FormatUint(since, 10))
	if c.Key != "" {
		req.Header.Set("Authorization", "Bearer "+c.Key)
	}
	resp, err := c.HTTP.Do(req)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK {
		defer resp.Body.Close()
		raw, _ := io.ReadAll(resp.Body)
		return nil, fmt.Errorf("stream: status %d: %s", resp.StatusCode, raw)
	}
	return &Stream{body: resp.Body, lines: bufio.NewReader(resp.Body)}, nil
}

// Live opens /v1/sql/live with a URL query string. The stream is closed when ctx is done.
func (c *Client) Live(ctx context.Context, query string, body any) (*Stream, error) {
	resp, err := c.RoundTrip(ctx, http.MethodPost, "/v1/sql/live?"+query, body)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK {
		_, err := c.decode(resp, nil)
		return nil, err
	}
	return &Stream{body: resp.Body, lines: bufio.NewReader(resp.Body)}, nil
}

// Next blocks for the next event and skips comments.
func (s *Stream) Next() (Event, error) {
	var e Event
	for {
		line, err := s.lines.ReadString('\n')
		if err != nil {
			return Event{}, err
		}
		if strings.HasPrefix(line, ":") {
			continue
		}
		if line == "\n" {
			if e.Raw == "" {
				continue // the blank line after a comment
			}
			e.Raw += line
			return e, nil
		}
		e.Raw += line
		name, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), ": ")
		switch name {
		case "event":
			e.Type = value
		case "id":
			if e.ID, err = strconv.ParseUint(value, 10, 64); err != nil {
				return Event{}, fmt.Errorf("event id: %w", err)
			}
		case "data":
			e.Data = json.RawMessage(value)
		default:
			return Event{}, fmt.Errorf("unknown field in stream: %q", line)
		}
	}
}

// Drain discards the rest of the stream, and returns the error with which it has broken off, if any.
func (s *Stream) Drain() error {
	_, err := io.Copy(io.Discard, s.body)
	return err
}

// Close ends the stream.
func (s *Stream) Close() error { return s.body.Close() }

// ClusterView is the response of /v1/cluster.
type ClusterView struct {
	Cluster string  `json:"cluster"`
	Node    string  `json:"node"`
	Leader  *string `json:"leader"`
	Term    uint64  `json:"term"`
	Members []struct {
		ID            string `json:"id"`
		URL           string `json:"url"`
		Address       string `json:"address"`
		Voter         bool   `json:"voter"`
		Role          string `json:"role"`
		Reachable     bool   `json:"reachable"`
		AppliedOffset uint64 `json:"applied_offset"`
		Lag           uint64 `json:"lag"`
		Version       string `json:"version"`
	} `json:"members"`
}

// Cluster reads /v1/cluster.
func (c *Client) Cluster(ctx context.Context) (ClusterView, error) {
	var v ClusterView
	_, err := c.Do(ctx, http.MethodGet, "/v1/cluster", nil, &v)
	return v, err
}

// Ready reports whether /readyz responds with 200, and returns the body.
func (c *Client) Ready(ctx context.Context) (bool, string) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, c.URL+"/readyz", nil)
	if err != nil {
		return false, err.Error()
	}
	if c.Key != "" {
		req.Header.Set("Authorization", "Bearer "+c.Key)
	}
	resp, err := c.HTTP.Do(req)
	if err != nil {
		return false, err.Error()
	}
	defer resp.Body.Close()
	raw, _ := io.ReadAll(resp.Body)
	return resp.StatusCode == http.StatusOK, string(raw)
}
