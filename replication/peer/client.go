package peer

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/internal/fault"
)

// Class is a category of calls. Each class has its own connection to a peer, so that small calls do not queue
// behind large calls.
type Class uint8

// The classes, each with a connection of its own.
const (
	Control Class = iota // small calls
	Bulk                 // calls that carry batches of writes
)

// These errors tell whether a failed call may have reached the peer.
var (
	// ErrNotSent means that the peer did not get the request.
	ErrNotSent = errors.New("the request was not sent")
	// ErrMaybeSent means that the peer may have handled the request.
	ErrMaybeSent = errors.New("the peer did not answer")
)

var (
	errStalled = errors.New("the peer gave no sign of life")
	errBacklog = errors.New("too many requests wait for the peer")
)

// These constants limit the number of unanswered calls on one connection, and the total size of its unsent
// requests.
const (
	maxPendingCalls = 4096
	maxQueuedBytes  = 64 << 20
)

// The code in the header of a reply says whether the payload is a result or an encoded error.
const (
	replyOK    = 0
	replyFault = 1
)

// Call sends req to the peer at addr and returns its reply. The peer must have the id wantID, unless wantID
// is empty. An error that the peer returns is a *fault.Error; all other errors wrap ErrNotSent or
// ErrMaybeSent. The deadline of ctx is sent to the peer. req must not be modified afterwards, even after an
// error.
func (p *Port) Call(ctx context.Context, addr, wantID string, class Class, method byte, req []byte) ([]byte, error) {
	c, err := p.connection(ctx, endpoint{addr: addr, id: wantID, class: class})
	if err != nil {
		return nil, fmt.Errorf("call %s: %w: %w", addr, ErrNotSent, err)
	}
	reply, err := c.call(ctx, method, req)
	var refusal *fault.Error
	if err != nil && !errors.As(err, &refusal) {
		err = fmt.Errorf("call %s: %w", addr, err)
	}
	return reply, err
}

// clientConn is a connection on which this node calls a peer. If the connection fails, all its pending calls fail.
type clientConn struct {
	conn  net.Conn
	out   *outbox
	stall time.Duration // how long the peer may send nothing while calls are pending

	measured func(roundTrip time.Duration) // an optional callback that receives round-trip samples

	mu      sync.Mutex              // guards the fields below
	pending map[uint64]*pendingCall // unanswered calls by sequence number; an abandoned call maps to nil
	lastSeq uint64
	busy    time.Time // when pending last became non-empty
	err     error     // why the connection ended

	// timedSeq and timedSince are the sequence number and start time of the call whose round trip is being
	// measured. One call is measured at a time, even after its caller has abandoned it.
	timedSeq   uint64
	timedSince time.Time

	// silent counts the consecutive checks that found the peer silent. Only the reading goroutine uses it.
	silent int
}

// pendingCall is a call that waits for its reply.
type pendingCall struct {
	outgoing
	done   chan struct{} // closed after the fields below are set
	status byte          // the reply's code
	reply  []byte
	err    error
}

func newClientConn(conn net.Conn, stall time.Duration) *clientConn {
	return &clientConn{
		conn: conn, stall: stall, out: newOutbox(),
		pending: map[uint64]*pendingCall{},
	}
}

// run serves the connection until it ends; all its calls have then failed.
func (c *clientConn) run() error {
	var wg sync.WaitGroup
	wg.Go(func() {
		w := &writer{out: c.out, conn: c.conn}
		c.fail(w.run())
	})
	c.fail(c.read())
	wg.Wait()
	return c.failure()
}

func (c *clientConn) failure() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err
}

// call sends one request and waits for its reply or for ctx.
func (c *clientConn) call(ctx context.Context, method byte, req []byte) ([]byte, error) {
	x := &pendingCall{done: make(chan struct{})}
	x.code, x.payload = method, req
	x.budget = budgetOf(ctx)
	if err := c.start(x); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNotSent, err)
	}
	select {
	case <-x.done:
		return x.result()
	case <-ctx.Done():
	}
	if err := c.abandon(x, context.Cause(ctx)); err != nil {
		return nil, err
	}
	<-x.done // The call completed before it could be abandoned.
	return x.result()
}

// budgetOf returns the milliseconds until the deadline of ctx, or 0 if ctx has no deadline.
func budgetOf(ctx context.Context) uint32 {
	deadline, ok := ctx.Deadline()
	if !ok {
		return 0
	}
	ms := (time.Until(deadline) + time.Millisecond - 1).Milliseconds()
	return uint32(min(max(ms, 1), math.MaxUint32))
}

// unanswered returns the error for call x, which got no reply. The error wraps ErrNotSent if the request
// could still be withdrawn from the write queue, and ErrMaybeSent otherwise.
func unanswered(x *pendingCall, cause error) error {
	kind := ErrMaybeSent
	if x.claim() {
		kind = ErrNotSent
	}
	return fmt.Errorf("%w: %w", kind, cause)
}

func (x *pendingCall) result() ([]byte, error) {
	switch {
	case x.err != nil:
		return nil, x.err
	case x.status == replyOK:
		return x.reply, nil
	}
	return nil, decodeFault(x.reply)
}

func (c *clientConn) start(x *pendingCall) error {
	if len(x.payload) > MaxMessageBytes {
		return errFrameTooBig
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.err != nil:
		return c.err
	case len(c.pending) >= maxPendingCalls:
		return errBacklog
	}
	if len(c.pending) == 0 {
		c.busy = time.Now()
	}
	c.lastSeq++
	x.seq = c.lastSeq
	if !c.out.put(&x.outgoing, maxQueuedBytes) {
		return errBacklog
	}
	c.pending[x.seq] = x
	if _, timing := c.pending[c.timedSeq]; !timing && c.measured != nil && timed(x.code) {
		c.timedSeq, c.timedSince = x.seq, time.Now()
	}
	return nil
}

// abandon stops waiting for call x and returns its error, or nil if the call has just completed. If the
// request was sent, the connection still expects a reply, so that a dead peer is detected even if all
// callers have short deadlines.
func (c *clientConn) abandon(x *pendingCall, cause error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, ok := c.pending[x.seq]; !ok {
		return nil
	}
	err := unanswered(x, cause)
	if errors.Is(err, ErrNotSent) {
		delete(c.pending, x.seq)
	} else {
		c.pending[x.seq] = nil
	}
	return err
}

// fail closes the connection and fails all pending calls with err. If the connection has already failed, the
// earlier error is kept.
func (c *clientConn) fail(err error) {
	c.mu.Lock()
	if c.err == nil {
		c.err = err
	}
	calls := c.pending
	c.pending = map[uint64]*pendingCall{}
	err = c.err
	c.mu.Unlock()
	c.out.close()
	_ = c.conn.Close() // The first error is already recorded.
	for _, x := range calls {
		if x != nil {
			x.err = unanswered(x, err)
			close(x.done)
		}
	}
}

// read reads replies and completes their calls until the connection ends.
func (c *clientConn) read() error {
	if err := c.conn.SetReadDeadline(time.Now().Add(c.checkInterval())); err != nil {
		return err
	}
	r := bufio.NewReaderSize(c, 64<<10)
	for {
		f, err := readFrameHead(r)
		if err != nil {
			return err
		}
		payload, err := f.readPayload(r)
		if err != nil {
			return err
		}
		if f.seq == 0 {
			continue
		}
		c.mu.Lock()
		x := c.pending[f.seq]
		delete(c.pending, f.seq)
		if f.seq == c.timedSeq {
			c.measured(time.Since(c.timedSince))
		}
		c.mu.Unlock()
		if x != nil {
			x.status, x.reply = f.code, payload
			close(x.done)
		}
	}
}

// silentChecks is the number of consecutive checks without data after which a peer with pending calls counts as
// stalled. A single read deadline would be unreliable: if this process is paused, the deadline can expire even
// though the peer has sent data.
const silentChecks = 3

func (c *clientConn) checkInterval() time.Duration { return c.stall / silentChecks }

// Read implements io.Reader for the buffered reader of replies. An expired read deadline is not returned as
// an error, but triggers a check of whether the peer has stalled.
func (c *clientConn) Read(b []byte) (int, error) {
	for {
		n, err := c.conn.Read(b)
		if n > 0 {
			c.silent = 0
			return n, nil // The next Read will return any error again.
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return 0, err
		}
		now := time.Now()
		c.silent++
		if !c.expectsData(now) {
			c.silent = 0
		}
		if c.silent == silentChecks {
			return 0, errStalled
		}
		if err := c.conn.SetReadDeadline(now.Add(c.checkInterval())); err != nil {
			return 0, err
		}
	}
}

// expectsData reports whether the peer should have sent something since the last check.
func (c *clientConn) expectsData(now time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.pending) > 0 && now.Sub(c.busy) >= c.checkInterval()
}

// An error reply consists of the error code (1 byte), flags (1 byte), operation (u32), offset (u64), leader
// (u16 length and bytes), and the message, which takes the rest of the payload.
const (
	faultHasOffset    = 1
	faultHasOperation = 2
	faultHeadLen      = 1 + 1 + 4 + 8 + 2
)

// encodeFault encodes err for a reply. An error that is not a *fault.Error gets the code fault.Internal.
func encodeFault(err error) []byte {
	var f *fault.Error
	if !errors.As(err, &f) {
		f = fault.New(fault.Internal, "%s", err)
	}
	leader := f.Leader
	if len(leader) > math.MaxUint16 {
		leader = ""
	}
	var flags byte
	if f.HasOffset {
		flags |= faultHasOffset
	}
	if f.HasOperation {
		flags |= faultHasOperation
	}
	b := make([]byte, 0, faultHeadLen+len(leader)+len(f.Message))
	b = append(b, byte(f.Code), flags)
	b = binary.BigEndian.AppendUint32(b, uint32(f.Operation))
	b = binary.BigEndian.AppendUint64(b, f.Offset)
	b = binary.BigEndian.AppendUint16(b, uint16(len(leader)))
	return append(append(b, leader...), f.Message...)
}

func decodeFault(b []byte) error {
	if len(b) < faultHeadLen {
		return fault.New(fault.Internal, "a malformed error from a peer")
	}
	f := &fault.Error{
		Code:         fault.Code(b[0]),
		HasOffset:    b[1]&faultHasOffset != 0,
		HasOperation: b[1]&faultHasOperation != 0,
		Operation:    int(binary.BigEndian.Uint32(b[2:])),
		Offset:       binary.BigEndian.Uint64(b[6:]),
	}
	n := int(binary.BigEndian.Uint16(b[14:]))
	rest := b[faultHeadLen:]
	if n > len(rest) {
		return fault.New(fault.Internal, "a malformed error from a peer")
	}
	f.Leader, f.Message = string(rest[:n]), string(rest[n:])
	return f
}
