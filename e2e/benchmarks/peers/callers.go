package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// A request is an HTTP request in its wire format. Requests are encoded before a measurement, because the
// callers share the processors with the servers.
type request []byte

func newRequest(method, path, body string) request {
	return fmt.Appendf(nil, "%s %s HTTP/1.1\r\nHost: localhost\r\n"+
		"Content-Type: application/json\r\nContent-Length: %d\r\n\r\n%s", method, path, len(body), body)
}

// A header tells a node who sends a request. The zero value stands for no header.
type header struct{ name, value string }

// with returns r with the header added.
func (r request) with(h header) request {
	if h == (header{}) {
		return r
	}
	line, rest, _ := bytes.Cut(r, []byte("\r\n"))
	return fmt.Appendf(nil, "%s\r\n%s: %s\r\n%s", line, h.name, h.value, rest)
}

// An outcome is the way in which a call has ended.
type outcome int

const (
	succeeded outcome = iota
	refused           // with the status 503 or 429
	abandoned         // by its caller
	failed            // in any other way
)

// A call is the record of one request.
type call struct {
	sent, ended time.Time
	// late is how long after its scheduled time the request was sent.
	late    time.Duration
	outcome outcome
	err     error
}

// callers send requests in turn, to nodes in turn. They never repeat a call. Each call has a connection
// to itself, which later calls reuse unless the caller has left.
type callers struct {
	nodes    []*node
	requests []request
	// patience is the time after which a caller closes its connection.
	patience time.Duration
	// cutoff, unless it is zero, is the moment at which all callers leave.
	cutoff time.Time

	turn    atomic.Int64
	running sync.WaitGroup

	mu    sync.Mutex
	idle  map[*node][]*connection
	calls []call
}

func newCallers(nodes []*node, requests []request, patience time.Duration) *callers {
	return &callers{nodes: nodes, requests: requests, patience: patience, idle: map[*node][]*connection{}}
}

// loop starts n callers, each of which sends its next request as soon as it has a response, until end.
func (c *callers) loop(ctx context.Context, n int, end time.Time) {
	for range n {
		c.running.Go(func() {
			for time.Now().Before(end) && ctx.Err() == nil {
				c.call(time.Now())
			}
		})
	}
}

// arrive starts rate calls per second from start until end, however many are still waiting.
func (c *callers) arrive(ctx context.Context, rate float64, start, end time.Time) {
	c.schedule(ctx, rate, start, end, func(due time.Time) { c.call(due) })
}

// schedule is like arrive, but runs f in place of each call.
func (c *callers) schedule(ctx context.Context, rate float64, start, end time.Time, f func(due time.Time)) {
	interval := time.Duration(float64(time.Second) / rate)
	c.running.Go(func() {
		for due := start; due.Before(end) && ctx.Err() == nil; due = due.Add(interval) {
			time.Sleep(time.Until(due))
			c.running.Go(func() { f(due) })
		}
	})
}

// wait waits for all calls to end, closes the connections, and returns the calls.
func (c *callers) wait() calls {
	c.running.Wait()
	for _, conns := range c.idle {
		for _, conn := range conns {
			conn.close()
		}
	}
	return c.calls
}

// call sends the next request, and records the call.
func (c *callers) call(due time.Time) call {
	turn := int(c.turn.Add(1))
	deadline := time.Now().Add(c.patience)
	if !c.cutoff.IsZero() && c.cutoff.Before(deadline) {
		deadline = c.cutoff
	}
	return c.record(due, func() (int, error) {
		return c.send(c.nodes[turn%len(c.nodes)], c.requests[turn%len(c.requests)], deadline)
	})
}

// An exchange sends a request and reads the response. It returns what callers.send returns.
type exchange func() (status int, err error)

// once starts n callers, each of which makes one exchange.
func (c *callers) once(n int, e exchange) {
	for range n {
		c.running.Go(func() { c.record(time.Now(), e) })
	}
}

// repeat starts n callers, each of which repeats an exchange until ctx ends.
func (c *callers) repeat(ctx context.Context, n int, e exchange) {
	for range n {
		c.running.Go(func() {
			for ctx.Err() == nil {
				c.record(time.Now(), e)
			}
		})
	}
}

// record makes an exchange, and records it as a call.
func (c *callers) record(due time.Time, e exchange) call {
	result := call{sent: time.Now(), late: time.Since(due)}
	status, err := e()
	result.ended, result.err = time.Now(), err
	switch {
	case err == nil:
		result.outcome = succeeded
	case !c.cutoff.IsZero() && !result.ended.Before(c.cutoff):
		// The departure of the other callers may have caused a refusal at the last moment.
		result.outcome = abandoned
	case status == http.StatusServiceUnavailable || status == http.StatusTooManyRequests:
		result.outcome = refused
	case errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, context.DeadlineExceeded):
		result.outcome = abandoned
	default:
		result.outcome = failed
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.calls = append(c.calls, result)
	return result
}

// send returns the status of the response, if there is one, and an error unless that status is 200.
func (c *callers) send(to *node, r request, deadline time.Time) (int, error) {
	conn, err := c.connect(to, deadline)
	if err != nil {
		return 0, err
	}
	// A node may respond and close the connection before it has read the body. Any other cause of a failed
	// write makes the read fail too.
	_, unsent := conn.Write(r.with(to.sender))
	response, err := http.ReadResponse(conn.in, nil)
	if err != nil {
		conn.close()
		return 0, err
	}
	reply, err := io.ReadAll(response.Body)
	if unsent != nil || err != nil || response.Close {
		conn.close()
	} else {
		c.mu.Lock()
		c.idle[to] = append(c.idle[to], conn)
		c.mu.Unlock()
	}
	if response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", response.Status, reply)
	}
	return response.StatusCode, err
}

// connect returns an idle connection, or else a new one.
func (c *callers) connect(to *node, deadline time.Time) (*connection, error) {
	var conn *connection
	c.mu.Lock()
	if idle := c.idle[to]; len(idle) > 0 {
		conn, c.idle[to] = idle[len(idle)-1], idle[:len(idle)-1]
	}
	c.mu.Unlock()
	if conn == nil {
		raw, err := (&net.Dialer{Deadline: deadline}).Dial("tcp", to.address)
		if err != nil {
			return nil, err
		}
		conn = &connection{raw, bufio.NewReader(raw)}
	}
	return conn, conn.SetDeadline(deadline)
}
