package mcp

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"sync"
	"sync/atomic"

	"github.com/modelcontextprotocol/go-sdk/jsonrpc"
	sdk "github.com/modelcontextprotocol/go-sdk/mcp"
)

// transport carries the protocol over two streams, which it leaves open.
type transport struct{ lines *lines }

// Connect implements sdk.Transport.
func (t transport) Connect(ctx context.Context) (sdk.Connection, error) {
	streams := sdk.IOTransport{Reader: t.lines, Writer: t.lines}
	conn, err := streams.Connect(ctx)
	return &trackingConn{Connection: conn, lines: t.lines, closed: make(chan struct{})}, err
}

// trackingConn follows the open requests, to do two things that the SDK does not do:
//
//   - It drops the response to a canceled request, which the application would report as an error.
//   - It reports the end of its input only once the requests are answered, which callTimeout ensures. The SDK would
//     cancel them, so requests that are piped into the program would get no response.
type trackingConn struct {
	sdk.Connection
	lines   *lines
	pending sync.Map // maps the id of each open request to its *openRequest
	closing sync.Once
	closed  chan struct{}
}

type openRequest struct {
	// inBatch means that the response is needed even after a cancellation, to complete the response to the batch.
	inBatch  bool
	canceled atomic.Bool
	finished chan struct{}
}

// Read implements sdk.Connection.
func (c *trackingConn) Read(ctx context.Context) (jsonrpc.Message, error) {
	message, err := c.Connection.Read(ctx)
	if request, ok := message.(*jsonrpc.Request); ok {
		c.track(request)
	}
	if errors.Is(err, io.EOF) {
		c.drain()
	}
	return message, err
}

func (c *trackingConn) track(request *jsonrpc.Request) {
	var cancellation sdk.CancelledParams
	switch {
	case request.IsCall():
		_, inBatch := c.lines.batched.LoadAndDelete(request.ID)
		// The SDK ignores a request whose id is in use.
		c.pending.LoadOrStore(request.ID, &openRequest{inBatch: inBatch, finished: make(chan struct{})})
	case request.Method == "notifications/cancelled" && json.Unmarshal(request.Params, &cancellation) == nil:
		id, _ := jsonrpc.MakeID(cancellation.RequestID) // An invalid id matches no request.
		if open, ok := c.pending.Load(id); ok {
			open.(*openRequest).canceled.Store(true)
		}
	}
}

// Write implements sdk.Connection.
func (c *trackingConn) Write(ctx context.Context, message jsonrpc.Message) error {
	if response, ok := message.(*jsonrpc.Response); ok {
		defer c.finish(response.ID)
		if open, ok := c.pending.Load(response.ID); ok && open.(*openRequest).isUnwanted() {
			return nil
		}
	}
	return c.Connection.Write(ctx, message)
}

func (r *openRequest) isUnwanted() bool { return r.canceled.Load() && !r.inBatch }

func (c *trackingConn) finish(id jsonrpc.ID) {
	if open, ok := c.pending.LoadAndDelete(id); ok {
		close(open.(*openRequest).finished)
	}
}

// Close implements sdk.Connection.
func (c *trackingConn) Close() error {
	c.closing.Do(func() { close(c.closed) })
	return c.Connection.Close()
}

func (c *trackingConn) drain() {
	for _, open := range c.pending.Range {
		select {
		case <-open.(*openRequest).finished:
		case <-c.closed:
		}
	}
}
