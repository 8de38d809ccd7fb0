package peer

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/internal/task"
)

// After the handshake, an RPC connection carries frames: requests in one direction and replies in the other, in any
// order. A frame has these fields:
//
//	checksum u32  CRC-32C of all that follows
//	length   u32  size of the payload in bytes
//	seq      u64  sequence number of the request, from 1; 0 in a reply is a keep-alive
//	budget   u32  request: ms left for the answer, 0 = no deadline
//	code     u8   request: method; reply: replyOK or replyFault
//	payload

// Sizes of a frame.
const (
	frameHeadLen    = 4 + 4 + 8 + 4 + 1
	MaxMessageBytes = 40 << 20 // the maximum size of a frame's payload

	// payloadStep is the most memory that is allocated before the payload arrives. The buffer then grows by the
	// factor payloadGrowth, up to the exact length.
	payloadStep   = 1 << 20
	payloadGrowth = 8
)

var (
	castagnoli     = crc32.MakeTable(crc32.Castagnoli)
	errFrameTooBig = fmt.Errorf("the message is larger than %d bytes", MaxMessageBytes)
	errFrameSum    = errors.New("a message was damaged on its way")
)

// frame is the header of a message that is being read.
type frame struct {
	sum    uint32 // the checksum of header and payload, as sent by the peer
	head   uint32 // the checksum computed so far, over the header only
	length int
	seq    uint64
	budget uint32
	code   byte
}

// putFrameHead encodes into head the frame header for payload, including the checksum.
func putFrameHead(head *[frameHeadLen]byte, seq uint64, budget uint32, code byte, payload []byte) {
	binary.BigEndian.PutUint32(head[4:], uint32(len(payload)))
	binary.BigEndian.PutUint64(head[8:], seq)
	binary.BigEndian.PutUint32(head[16:], budget)
	head[20] = code
	sum := crc32.Update(crc32.Checksum(head[4:], castagnoli), castagnoli, payload)
	binary.BigEndian.PutUint32(head[:], sum)
}

// readFrameHead reads a frame header. It returns io.EOF only if the stream ends before the header's first
// byte.
func readFrameHead(r *bufio.Reader) (f frame, err error) {
	head, err := r.Peek(frameHeadLen)
	if err != nil {
		if len(head) > 0 && errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		return f, err
	}
	f.sum = binary.BigEndian.Uint32(head)
	f.head = crc32.Checksum(head[4:], castagnoli)
	length := binary.BigEndian.Uint32(head[4:])
	f.seq = binary.BigEndian.Uint64(head[8:])
	f.budget = binary.BigEndian.Uint32(head[16:])
	f.code = head[20]
	if length > MaxMessageBytes {
		return f, errFrameTooBig
	}
	f.length = int(length)
	_, err = r.Discard(frameHeadLen)
	return f, err
}

// readPayload reads the payload of f from r, and verifies the checksum of header and payload.
func (f frame) readPayload(r io.Reader) ([]byte, error) {
	payload := []byte{}
	for len(payload) < f.length {
		received := len(payload)
		size := min(f.length, max(payloadStep, payloadGrowth*received))
		payload = append(make([]byte, 0, size), payload...)[:size]
		if _, err := io.ReadFull(r, payload[received:]); err != nil {
			if errors.Is(err, io.EOF) {
				err = io.ErrUnexpectedEOF
			}
			return nil, err
		}
	}
	if crc32.Update(f.head, castagnoli, payload) != f.sum {
		return nil, errFrameSum
	}
	return payload, nil
}

// outgoing is a frame that waits to be written. The writer must claim a frame before sending it, so a
// caller can withdraw the frame by claiming it first.
type outgoing struct {
	seq     uint64
	code    byte
	budget  uint32
	payload []byte
	weight  int64 // the share of the server's request window to release once this reply is written
	claimed atomic.Bool
}

func (f *outgoing) claim() bool { return f.claimed.CompareAndSwap(false, true) }

// outbox is a queue of frames for the writer of a connection.
type outbox struct {
	wake task.Signal // notified when a frame is queued or the outbox is closed

	mu     sync.Mutex // guards the fields below
	queue  []*outgoing
	bytes  int // the total payload size of the queued frames
	closed bool
}

func newOutbox() *outbox { return &outbox{wake: task.NewSignal()} }

// put queues f. It returns false if the outbox is closed or would exceed limit bytes. A limit of zero means
// no limit.
func (o *outbox) put(f *outgoing, limit int) bool {
	o.mu.Lock()
	ok := !o.closed && (limit == 0 || o.bytes == 0 || o.bytes+len(f.payload) <= limit)
	if ok {
		o.queue = append(o.queue, f)
		o.bytes += len(f.payload)
	}
	o.mu.Unlock()
	if ok {
		o.wake.Notify()
	}
	return ok
}

// take removes and returns all queued frames. The emptied queue reuses the memory of spare.
func (o *outbox) take(spare []*outgoing) (batch []*outgoing, closed bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	batch, o.queue, o.bytes = o.queue, spare[:0], 0
	return batch, o.closed
}

// close makes the writer stop once it has written its current batch of frames.
func (o *outbox) close() {
	o.mu.Lock()
	o.closed = true
	o.mu.Unlock()
	o.wake.Notify()
}

// writer writes the frames of an outbox to a connection. It buffers its output, so that frames that are queued at
// the same time share a system call.
type writer struct {
	out  *outbox
	conn net.Conn
	// timeout limits the time for writing each chunk of progressBytes. Zero means no limit.
	timeout time.Duration
	// written is called for every frame that has left the outbox; may be nil.
	written func(*outgoing)
	// beat, if not nil, is called once per interval and reports whether to send a keep-alive.
	beat     func() bool
	interval time.Duration
}

// run returns when the outbox is closed or a write has failed.
func (w *writer) run() error {
	var tick <-chan time.Time
	if w.beat != nil {
		t := time.NewTicker(w.interval)
		defer t.Stop()
		tick = t.C
	}
	buf := bufio.NewWriterSize(w, 64<<10)
	var spare []*outgoing
	for {
		batch, closed := w.out.take(spare)
		if closed {
			return net.ErrClosed
		}
		spare = batch // The next take reuses this slice for the queue.
		if len(batch) > 0 {
			if err := w.writeAll(buf, batch); err != nil {
				return err
			}
			clear(batch)
			continue
		}
		if err := buf.Flush(); err != nil {
			return err
		}
		select {
		case <-w.out.wake:
		case <-tick:
			if w.beat() {
				w.out.put(&outgoing{}, 0)
			}
		}
	}
}

func (w *writer) writeAll(buf *bufio.Writer, batch []*outgoing) error {
	var head [frameHeadLen]byte
	for _, f := range batch {
		if f.claim() {
			putFrameHead(&head, f.seq, f.budget, f.code, f.payload)
			if _, err := buf.Write(head[:]); err != nil {
				return err
			}
			if _, err := buf.Write(f.payload); err != nil {
				return err
			}
		}
		if w.written != nil {
			w.written(f)
		}
	}
	return nil
}

// Write implements io.Writer for the bufio.Writer in run. It renews the deadline for each chunk of b, so a large
// write times out only if it stops making progress.
func (w *writer) Write(b []byte) (total int, _ error) {
	if w.timeout == 0 {
		return w.conn.Write(b)
	}
	for part := range slices.Chunk(b, progressBytes) {
		if err := w.conn.SetWriteDeadline(time.Now().Add(w.timeout)); err != nil {
			return total, err
		}
		n, err := w.conn.Write(part)
		if total += n; err != nil {
			return total, err
		}
	}
	return total, nil
}
