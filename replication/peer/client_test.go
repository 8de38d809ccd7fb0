package peer

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"reflect"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// echo replies with the caller's id and the request.
func echo(_ context.Context, from string, req []byte) ([]byte, error) {
	return append([]byte(from+":"), req...), nil
}

func TestCallsShareOneConnectionPerClass(t *testing.T) {
	a := startPeer(t, "a", nil, map[byte]Handler{1: echo})
	b := startPeer(t, "b", nil, nil)
	var wg sync.WaitGroup
	for g := range 64 {
		wg.Go(func() {
			class := Class(g % 2)
			for i := range 50 {
				req := fmt.Appendf(nil, "%d/%d", g, i)
				got, err := b.Call(context.Background(), a.Address(), "a", class, 1, req)
				if err != nil || string(got) != "b:"+string(req) {
					t.Errorf("call %s = %q, %v", req, got, err)
					return
				}
			}
		})
	}
	wg.Wait()
	if _, n := a.connCount(); n != 2 {
		t.Errorf("%d connections, want 2", n)
	}
}

func TestPayloadSizes(t *testing.T) {
	a := startPeer(t, "a", nil, map[byte]Handler{1: func(_ context.Context, _ string, req []byte) ([]byte, error) {
		return req, nil
	}, 2: func(context.Context, string, []byte) ([]byte, error) {
		return make([]byte, MaxMessageBytes+1), nil
	}})
	b := startPeer(t, "b", nil, nil)
	for _, size := range []int{0, 1, 64 << 10, payloadStep, payloadStep + 1, 5*payloadStep + 3} {
		req := bytes.Repeat([]byte{byte(size), 2, 3}, size/3+1)[:size]
		got, err := b.Call(context.Background(), a.Address(), "a", Bulk, 1, req)
		if err != nil || !bytes.Equal(got, req) {
			t.Fatalf("size %d: %d bytes, %v", size, len(got), err)
		}
	}
	if _, err := b.Call(context.Background(), a.Address(), "a", Bulk, 1, make([]byte, MaxMessageBytes+1)); !errors.Is(err, ErrNotSent) {
		t.Errorf("too big a request: %v", err)
	}
	if _, err := b.Call(context.Background(), a.Address(), "a", Bulk, 2, nil); !fault.Is(err, fault.Internal) {
		t.Errorf("too big a reply: %v", err)
	}
}

func TestErrorsPropagate(t *testing.T) {
	tests := []error{
		fault.New(fault.NoLeader, "not me"),
		&fault.Error{Code: fault.RevisionMismatch, Message: "revision is 3", Leader: "http://n1", Offset: 9, HasOffset: true, Operation: 2, HasOperation: true},
		fmt.Errorf("wrapped: %w", fault.New(fault.Overloaded, "full")),
		errors.New("plain"),
	}
	var current error
	a := startPeer(t, "a", nil, map[byte]Handler{1: func(context.Context, string, []byte) ([]byte, error) { return nil, current }})
	b := startPeer(t, "b", nil, nil)
	for _, want := range tests {
		current = want
		_, err := b.Call(context.Background(), a.Address(), "a", Control, 1, nil)
		var got, f *fault.Error
		if !errors.As(err, &got) || errors.Is(err, ErrNotSent) || errors.Is(err, ErrMaybeSent) {
			t.Fatalf("%v came as %v", want, err)
		}
		if !errors.As(want, &f) {
			f = fault.New(fault.Internal, "plain")
		}
		if !reflect.DeepEqual(got, f) {
			t.Errorf("%+v came as %+v", f, got)
		}
	}
	if _, err := b.Call(context.Background(), a.Address(), "a", Control, 77, nil); !fault.Is(err, fault.NotEnabled) {
		t.Errorf("unknown method: %v", err)
	}
}

func TestDeadlinePropagates(t *testing.T) {
	a := startPeer(t, "a", nil, map[byte]Handler{1: func(ctx context.Context, _ string, _ []byte) ([]byte, error) {
		d, ok := ctx.Deadline()
		if !ok {
			return []byte("none"), nil
		}
		return []byte(time.Until(d).String()), nil
	}})
	b := startPeer(t, "b", nil, nil)
	got, err := b.Call(context.Background(), a.Address(), "a", Control, 1, nil)
	if err != nil || string(got) != "none" {
		t.Errorf("without a deadline: %s %v", got, err)
	}
	got, err = b.Call(within(t, 20*time.Second), a.Address(), "a", Control, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	if d, err := time.ParseDuration(string(got)); err != nil || d > 20*time.Second || d < 10*time.Second {
		t.Errorf("the handler had %s, %v", got, err)
	}
}

func TestCallTimesOut(t *testing.T) {
	ended, left := make(chan error, 1), make(chan struct{})
	a := startPeer(t, "a", nil, map[byte]Handler{1: echo, 2: func(ctx context.Context, _ string, _ []byte) ([]byte, error) {
		<-ctx.Done()
		ended <- ctx.Err()
		<-left // Wait until the caller has given up, so that the reply is certainly too late.
		return nil, nil
	}})
	b := startPeer(t, "b", nil, nil)
	if _, err := b.Call(context.Background(), a.Address(), "a", Control, 1, nil); err != nil {
		t.Fatal(err)
	}
	_, err := b.Call(within(t, 30*time.Millisecond), a.Address(), "a", Control, 2, nil)
	if !errors.Is(err, ErrMaybeSent) || !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("err = %v", err)
	}
	close(left)
	if err := <-ended; !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("the handler ended with %v", err)
	}
	if _, err := b.Call(context.Background(), a.Address(), "a", Control, 1, nil); err != nil {
		t.Errorf("the connection is gone: %v", err)
	}
}

func TestNotSentWhenNobodyListens(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	addr := l.Addr().String()
	_ = l.Close()
	b := startPeer(t, "b", nil, nil)
	for range 50 {
		if _, err := b.Call(context.Background(), addr, "a", Bulk, 1, nil); !errors.Is(err, ErrNotSent) {
			t.Fatalf("err = %v", err)
		}
	}
}

// TestMaybeSentWhenTheConnectionBreaks uses a server that closes the connection after it has received a request. If
// the call fails, the error must be ErrMaybeSent, because the request may have taken effect.
func TestMaybeSentWhenTheConnectionBreaks(t *testing.T) {
	var dead atomic.Pointer[Port]
	got := make(chan struct{}, 1)
	a := startPeer(t, "a", nil, map[byte]Handler{1: func(context.Context, string, []byte) ([]byte, error) {
		got <- struct{}{}
		go dead.Load().Disconnect("b")
		return nil, nil
	}, 2: echo})
	dead.Store(a)
	b := startPeer(t, "b", nil, nil)
	for range 20 {
		_, err := b.Call(context.Background(), a.Address(), "a", Bulk, 1, nil)
		<-got
		if err != nil && !errors.Is(err, ErrMaybeSent) {
			t.Fatalf("err = %v", err)
		}
		testenv.Eventually(t, "a new connection serves", func() bool {
			_, err := b.Call(context.Background(), a.Address(), "a", Bulk, 2, nil)
			return err == nil
		})
	}
}

// silentPeer starts a peer that completes the handshake and then never answers, like a paused process.
func silentPeer(t *testing.T) (address string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			defer c.Close() // Keep c referenced, because the garbage collector would otherwise close it.
			if _, _, err := readPreface(c); err == nil {
				_ = replyPreface(c, StatusOK, Preface{Node: "a", Cluster: ClusterID{1}})
			}
		}
	}()
	return l.Addr().String()
}

// TestSilentPeerFailsCalls checks that calls to a silent peer fail within the stall timeout, with an error
// that says whether the request may have been sent.
func TestSilentPeerFailsCalls(t *testing.T) {
	b := startPeer(t, "b", func(c *Config) { c.stall = 300 * time.Millisecond }, nil)
	_, err := b.Call(within(t, 10*time.Second), silentPeer(t), "a", Control, 1, nil)
	if !errors.Is(err, ErrMaybeSent) || !errors.Is(err, errStalled) {
		t.Fatalf("err = %v", err)
	}
}

// TestShortCallsFindASilentPeer checks that the connection to a silent peer is dropped even if every call
// has a short deadline, so that the next call dials again.
func TestShortCallsFindASilentPeer(t *testing.T) {
	b := startPeer(t, "b", func(c *Config) { c.stall = 300 * time.Millisecond }, nil)
	peer := endpoint{addr: silentPeer(t), id: "a"}
	first, err := b.connection(within(t, 10*time.Second), peer)
	if err != nil {
		t.Fatal(err)
	}
	testenv.Eventually(t, "the connection is given up", func() bool {
		_, _ = b.Call(within(t, 20*time.Millisecond), peer.addr, peer.id, peer.class, 1, nil)
		return errors.Is(first.failure(), errStalled)
	})
}

// TestNotSentWhileTheWriterIsStuck blocks the connection's writer with a peer that does not read. A request that is
// still queued when its caller gives up must fail with ErrNotSent.
func TestNotSentWhileTheWriterIsStuck(t *testing.T) {
	near, far := net.Pipe()
	defer far.Close()
	c := newClientConn(near, time.Minute)
	done := make(chan error, 1)
	go func() { done <- c.run() }()
	first := make(chan error, 1)
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		_, err := c.call(ctx, 1, make([]byte, 1<<20))
		first <- err
	}()
	if _, err := far.Read(make([]byte, 1)); err != nil { // Wait until the writer has begun to write.
		t.Fatal(err)
	}
	_, err := c.call(within(t, 20*time.Millisecond), 1, nil)
	if !errors.Is(err, ErrNotSent) {
		t.Errorf("queued: %v", err)
	}
	cancel()
	if err := <-first; !errors.Is(err, ErrMaybeSent) {
		t.Errorf("half written: %v", err)
	}
	_ = near.Close()
	<-done
}

// TestSlowHandlersPushBack checks that the server stops reading while its request window is full. No call
// may be lost, calls of other classes must continue, and the server must not be mistaken for dead.
func TestSlowHandlersPushBack(t *testing.T) {
	release := make(chan struct{})
	var working, most atomic.Int64
	a := startPeer(t, "a", func(c *Config) { c.stall = 500 * time.Millisecond }, map[byte]Handler{1: echo, 2: func(context.Context, string, []byte) ([]byte, error) {
		n := working.Add(1)
		defer working.Add(-1)
		for {
			if m := most.Load(); n <= m || most.CompareAndSwap(m, n) {
				break
			}
		}
		<-release
		return nil, nil
	}})
	b := startPeer(t, "b", func(c *Config) { c.stall = 500 * time.Millisecond }, nil)
	const calls = windowCalls + 100
	var wg sync.WaitGroup
	var failed atomic.Int64
	for range calls {
		wg.Go(func() {
			if _, err := b.Call(context.Background(), a.Address(), "a", Bulk, 2, []byte("slow")); err != nil {
				failed.Add(1)
			}
		})
	}
	testenv.Eventually(t, "the window is full", func() bool { return working.Load() == windowCalls })
	if _, err := b.Call(within(t, 5*time.Second), a.Address(), "a", Control, 1, nil); err != nil {
		t.Errorf("control call beside it: %v", err)
	}
	// Wait longer than the stall timeout, so that the connection survives only thanks to keep-alives.
	<-within(t, 1200*time.Millisecond).Done()
	close(release)
	wg.Wait()
	if failed.Load() != 0 || most.Load() != windowCalls {
		t.Errorf("%d calls failed, at most %d at once", failed.Load(), most.Load())
	}
}

func TestTooManyPendingCalls(t *testing.T) {
	near, far := net.Pipe()
	defer far.Close()
	c := newClientConn(near, time.Minute)
	done := make(chan error, 1)
	go func() { done <- c.run() }()
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	for range maxPendingCalls {
		wg.Go(func() { _, _ = c.call(ctx, 1, nil) })
	}
	testenv.Eventually(t, "all wait", func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return len(c.pending) == maxPendingCalls
	})
	if _, err := c.call(ctx, 1, nil); !errors.Is(err, ErrNotSent) || !errors.Is(err, errBacklog) {
		t.Errorf("one more: %v", err)
	}
	cancel()
	wg.Wait()
	_ = near.Close()
	<-done
}

// TestDamagedFrameEndsTheConnection checks that a reply with a flipped bit ends the connection instead of
// being delivered.
func TestDamagedFrameEndsTheConnection(t *testing.T) {
	near, far := net.Pipe()
	c := newClientConn(near, time.Minute)
	done := make(chan error, 1)
	go func() { done <- c.run() }()
	go func() {
		r := bufio.NewReader(far)
		f, err := readFrameHead(r)
		if err != nil {
			return
		}
		if _, err := f.readPayload(r); err != nil {
			return
		}
		var head [frameHeadLen]byte
		putFrameHead(&head, f.seq, 0, replyOK, []byte("fine"))
		_, _ = far.Write(append(head[:], "fINE"...))
	}()
	if _, err := c.call(within(t, 5*time.Second), 1, nil); !errors.Is(err, ErrMaybeSent) || !errors.Is(err, errFrameSum) {
		t.Errorf("err = %v", err)
	}
	if err := <-done; !errors.Is(err, errFrameSum) {
		t.Errorf("the connection ended with %v", err)
	}
}

func BenchmarkCallSmall(b *testing.B) {
	a := startPeer(b, "a", nil, map[byte]Handler{1: echo})
	c := startPeer(b, "b", nil, nil)
	req := []byte("0123456789abcdef")
	for b.Loop() {
		if _, err := c.Call(context.Background(), a.Address(), "a", Control, 1, req); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkCallBatches measures 64 concurrent callers, each sending batches of 64 writes of 300 bytes.
func BenchmarkCallBatches(b *testing.B) {
	a := startPeer(b, "a", nil, map[byte]Handler{1: func(_ context.Context, _ string, req []byte) ([]byte, error) {
		return req[:64*20], nil
	}})
	c := startPeer(b, "b", nil, nil)
	req := make([]byte, 64*300)
	b.SetBytes(int64(len(req)))
	b.SetParallelism(32)
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			if _, err := c.Call(context.Background(), a.Address(), "a", Bulk, 1, req); err != nil {
				b.Error(err)
				return
			}
		}
	})
}
