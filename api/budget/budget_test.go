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
				transfer.Init(b, nil)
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

func (c silentClient) read() (int, error) {
	<-c.interrupted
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
				transfer.Init(b, client)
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
		if stats := b.Stats(); b.Ended() != stalled || stats.Abandoned > 0 {
			t.Errorf("%d of %d transfers were ended, and %d count as abandoned", b.Ended(), stalled, stats.Abandoned)
		}
	})
}
