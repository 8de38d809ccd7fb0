package budget

import (
	"context"
	"os"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// TestGrowingTransfersFinish checks that transfers which fill the budget, and then all need more than it has, exceed
// it one at a time.
func TestGrowingTransfersFinish(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size, first, final = 1000, 100, 2000
		b := New(size, 3*time.Second)
		var transfers sync.WaitGroup
		for range 50 {
			transfers.Go(func() {
				var transfer Transfer
				transfer.Init(b, Writes, nil)
				defer transfer.Release()
				for _, n := range []int64{first, final} {
					if err := transfer.Hold(t.Context(), n, 0, time.Minute); err != nil {
						t.Errorf("a transfer did not get %d bytes: %v", n, err)
					}
					if used := b.Stats().Used; used > size+final {
						t.Errorf("%d bytes are in use, which is more than the budget and one transfer", used)
					}
					transfer.Receive(func() (int, error) {
						time.Sleep(250 * time.Millisecond)
						return minProgress, nil
					})
				}
			})
		}
		transfers.Wait()
		if stats := b.Stats(); stats.Used != 0 || stats.Waiting != 0 {
			t.Errorf("the budget is not empty after all transfers have ended: %+v", stats)
		}
	})
}

// silentClient is a client that sends nothing.
type silentClient struct{ interrupted chan struct{} }

func (c silentClient) Interrupt(Direction) { close(c.interrupted) }
func (c silentClient) Disconnect()         {}

// read blocks until the client is interrupted, or until the request times out.
func (c silentClient) read() (int, error) {
	select {
	case <-c.interrupted:
	case <-time.After(time.Minute):
	}
	return 0, os.ErrDeadlineExceeded
}

// TestWaitOutlastsStalledTransfers checks that the time spent behind stalled transfers does not count against a
// waiter, and that the queue does not take them for callers that gave up.
func TestWaitOutlastsStalledTransfers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size, stalled = 1000, 20
		b := New(size, 3*time.Second)
		var transfers sync.WaitGroup
		for range stalled {
			transfers.Go(func() {
				ctx, cancel := context.WithCancel(t.Context())
				client := silentClient{make(chan struct{})}
				var transfer Transfer
				transfer.Init(b, Writes, client)
				defer transfer.Release()
				defer cancel() // net/http cancels a request whose read has failed.
				if err := transfer.Hold(ctx, size+1, 0, 10*time.Second); err != nil {
					t.Errorf("a transfer failed behind stalled ones: %v", err)
					return
				}
				transfer.Receive(client.read)
			})
		}
		transfers.Wait()
		// Nobody needs the memory of the last transfer.
		if stats := b.Stats(); b.Ended() != stalled-1 || stats.Abandoned > 0 {
			t.Errorf("%d of %d transfers were ended, and %d count as abandoned", b.Ended(), stalled, stats.Abandoned)
		}
	})
}

// A crowd is a set of uploads that can only finish by means of the overdraft.
type crowd struct {
	t       *testing.T
	budget  *Budget
	uploads sync.WaitGroup
}

func newCrowd(t *testing.T) *crowd {
	c := &crowd{t: t, budget: New(1000, 3*time.Second)}
	t.Cleanup(c.uploads.Wait)
	return c
}

// start begins an upload, which calls proceed once it has more memory than the budget.
func (c *crowd) start(client Client, proceed func(*Transfer)) {
	c.uploads.Go(func() {
		var transfer Transfer
		transfer.Init(c.budget, Writes, client)
		defer transfer.Release()
		transfer.Take(1)
		if err := transfer.Hold(context.Background(), 2000, 2000, time.Hour); err != nil {
			c.t.Errorf("an upload got no memory: %v", err)
			return
		}
		proceed(&transfer)
	})
	synctest.Wait()
}

func (c *crowd) startStalled(n int) {
	for range n {
		client := silentClient{make(chan struct{})}
		c.start(client, func(transfer *Transfer) { transfer.Receive(client.read) })
	}
}

// startHealthy begins an upload that must get its memory before more than maxEnded uploads have been ended.
func (c *crowd) startHealthy(maxEnded uint64) {
	c.start(nil, func(*Transfer) {
		if ended := c.budget.Ended(); ended > maxEnded {
			c.t.Errorf("an upload waited until %d stalled uploads were ended, want at most %d", ended, maxEnded)
		}
	})
}

// TestGrowingTransfersPassStalledOnes checks that uploads need not wait for each of the earlier uploads to stall.
func TestGrowingTransfersPassStalledOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCrowd(t)
		c.startStalled(30)
		for range 10 {
			c.startHealthy(1)
		}
	})
}

// TestGrowingTransferIsNotStarved checks that later uploads which stall at most double the wait of an upload.
func TestGrowingTransferIsNotStarved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const earlier = 3
		c := newCrowd(t)
		c.startStalled(earlier)
		c.startHealthy(2 * earlier)
		c.startStalled(30)
	})
}
