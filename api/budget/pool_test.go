package budget

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const testSize, testStall = 8000, 3 * time.Second

func newTransfer(b *Budget, kind Kind) *Transfer {
	transfer := new(Transfer)
	transfer.Init(b, kind, silentClient{make(chan struct{})})
	return transfer
}

func TestKindsBorrowAndKeepTheirParts(t *testing.T) {
	b := New(testSize, testStall)
	for _, c := range []struct {
		kind Kind
		want int64
	}{{SQLWrites, testSize}, {Writes, testSize / 2}, {Reads, testSize / 2}} {
		const step = testSize / 8
		var got int64
		for newTransfer(b, c.kind).TryHold(step, 0) {
			got += step
		}
		if got != c.want {
			t.Errorf("kind %d got %d bytes, want %d", c.kind, got, c.want)
		}
	}
}

func TestOnlyUsefulStallsAreEnded(t *testing.T) {
	for name, c := range map[string]struct {
		busy           int64 // the memory of reads that make progress
		stalled, ended []int64
		waiterKind     Kind
		waiters        []int64
	}{
		"nobody waits":          {stalled: []int64{9000}, busy: 1000},
		"another kind waits":    {stalled: []int64{8000}, waiterKind: Writes, waiters: []int64{4000, 4000}},
		"it would not suffice":  {stalled: []int64{100, 200}, busy: 6000, waiters: []int64{6000}},
		"the largest suffices":  {stalled: []int64{100, 5000, 2000}, waiters: []int64{4000, 4001}, ended: []int64{5000}},
		"several are needed":    {stalled: []int64{100, 5000, 2000}, waiters: []int64{4000, 3000}, ended: []int64{5000, 2000}},
		"the waiter needs all":  {stalled: []int64{100}, waiters: []int64{9000}, ended: []int64{100}},
		"others could not wait": {stalled: []int64{6000, 5000, 4000}, ended: []int64{6000}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := New(testSize, testStall)
				newTransfer(b, Reads).Take(c.busy)
				var transfers sync.WaitGroup
				for _, n := range c.stalled {
					transfer := newTransfer(b, Reads)
					transfer.Take(n)
					transfers.Go(func() {
						defer transfer.Release()
						transfer.Send(0, transfer.client.(silentClient).read)
						if want := slices.Contains(c.ended, n); transfer.Ended() != want {
							t.Errorf("whether the transfer of %d bytes was ended is %t, want %t", n, !want, want)
						}
					})
				}
				for _, n := range c.waiters {
					transfers.Go(func() { newTransfer(b, c.waiterKind).Hold(t.Context(), n, 0, 10*time.Second) })
					synctest.Wait()
				}
				transfers.Wait()
			})
		})
	}
}

// TestLargeTransferGetsItsTurn checks that a flood of small transfers passes a large transfer without delaying it, and
// leaves room for still smaller transfers.
func TestLargeTransferGetsItsTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New(testSize, testStall)
		holder := newTransfer(b, Reads)
		holder.Take(testSize)
		var served atomic.Bool
		var transfers sync.WaitGroup
		transfers.Go(func() { served.Store(newTransfer(b, Reads).Hold(t.Context(), testSize, 0, time.Minute) == nil) })
		synctest.Wait()
		for range 100 {
			transfers.Go(func() {
				small := newTransfer(b, Reads)
				defer small.Release()
				if err := small.Hold(t.Context(), 100, 0, time.Minute); err != nil {
					t.Errorf("a small transfer has not passed: %v", err)
				}
				time.Sleep(time.Second)
			})
		}
		synctest.Wait()
		if smaller := newTransfer(b, Reads); !smaller.TryHold(10, 0) || !smaller.TryHold(40, 0) {
			t.Error("a still smaller transfer cannot begin and grow")
		}
		holder.Release()
		synctest.Wait()
		if !served.Load() {
			t.Error("the large transfer waits for the transfers that have passed it")
		}
		transfers.Wait()
	})
}

// TestMoveToSQL checks that writes which turn out to need the SQL write lock leave their pool while there is room for
// them, take a bounded amount of memory, and all succeed once the lock is free.
func TestMoveToSQL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const body = 600
		b := New(testSize, testStall)
		holder := newTransfer(b, SQLWrites)
		holder.Take(testSize)
		var transfers sync.WaitGroup
		for i := range 100 {
			transfers.Go(func() {
				transfer := newTransfer(b, Writes)
				defer transfer.Release()
				err := errors.Join(
					transfer.Hold(t.Context(), body, 0, time.Minute),
					transfer.MoveToSQL(t.Context(), body),
					transfer.Hold(t.Context(), 4*body, 0, time.Minute),
				)
				if err != nil {
					t.Errorf("a write behind the lock has failed: %v", err)
				}
			})
			synctest.Wait()
			if used := b.pools[Writes].stats().Used; i < testSize/movingShare/body && used > 0 {
				t.Errorf("%d writes behind the lock hold %d bytes of the other writes", i+1, used)
			}
		}
		time.Sleep(20 * time.Second)
		if used := b.Stats().Used; used > 2*testSize {
			t.Errorf("%d bytes are in use", used)
		}
		if small := newTransfer(b, Writes); !small.TryHold(body/2, 0) {
			t.Error("a small write waits")
		}
		holder.Release()
		transfers.Wait()
	})
}
