package space

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const mib = 1 << 20

// disk is an Account whose free space and debt the test sets.
type disk struct {
	*Account
	freeMiB, debtMiB atomic.Int64
}

func newDisk(freeMiB, debtMiB int64) *disk {
	d := &disk{}
	d.Account = New(func() uint64 { return uint64(d.freeMiB.Load()) * mib })
	d.SetDebt(func() int64 { return d.debtMiB.Load() * mib })
	d.set(freeMiB, debtMiB)
	return d
}

func (d *disk) set(freeMiB, debtMiB int64) {
	d.freeMiB.Store(freeMiB)
	d.debtMiB.Store(debtMiB)
	d.Measure()
}

func (d *disk) expect(t *testing.T, want State, when string) {
	t.Helper()
	d.Measure()
	if got := d.State(); got != want {
		t.Errorf("the state %s is %d, want %d", when, got, want)
	}
}

func TestDebtAndClaimsCount(t *testing.T) {
	d := newDisk(1000, 500)
	if d.Check(200*mib, false) != nil || !Lacking(d.Check(300*mib, false)) {
		t.Error("new data must fit beside the debt and the reserve")
	}
	if _, err := d.Claim(990 * mib); !Lacking(err) {
		t.Errorf("a claim beyond the floor returned %v", err)
	}
	claim, err := d.Claim(400 * mib)
	if err != nil {
		t.Fatal(err)
	}
	d.freeMiB.Add(-100)
	if err := claim.Spend(100 * mib); err != nil || d.Available() != 100*mib || !d.Busy() {
		t.Errorf("%d MiB are available during the claim, want 100; %v", d.Available()/mib, err)
	}
	claim.Release()
	d.Measure()
	if d.Available() != 400*mib || d.Busy() {
		t.Errorf("%d MiB are available after the claim, want 400", d.Available()/mib)
	}
}

func TestWritesWaitForTheCleaner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDisk(700, 500)
		cleaner := d.Cleaner()
		cleaner.GiveUp(time.Now().Add(-time.Second))
		d.expect(t, Slowed, "after rounds that began before the shortage")
		cleaner.GiveUp(time.Now())
		d.expect(t, Low, "after the cleaner has given up")
		d.set(700, 400)
		d.expect(t, Ample, "with the reserve available")
		d.set(700, 600)
		d.expect(t, Stopped, "without working room")
		d.set(90, 0)
		d.expect(t, Stopped, "between a large snapshot and the removal of its predecessor")
		time.Sleep(longestStop + time.Second)
		d.expect(t, Low, "after too long a wait")
	})
}

func TestInsolventFollowerTakesEntries(t *testing.T) {
	d := newDisk(400, 480)
	if d.Headroom() >= 0 {
		t.Error("a follower takes entries before its cleaner has tried to pay the debt")
	}
	d.Cleaner().SetInsolvent(true)
	if d.Headroom() < 0 {
		t.Error("a follower that cannot take a snapshot would never receive a delete")
	}
}

func TestMakeRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDisk(600, 0)
		cleaner := d.Cleaner()
		for _, frees := range []bool{false, true} {
			began, result := time.Now(), make(chan error)
			go func() { result <- d.MakeRoom(t.Context(), 500*mib, time.Hour) }()
			synctest.Wait()
			if !d.NeedsCleanup() || !cleaner.Awaited() {
				t.Error("the cleaner does not learn of the demand")
			}
			if frees {
				d.set(800, 0)
			} else {
				cleaner.GiveUp(began)
			}
			if err := <-result; (err == nil) != frees || time.Since(began) > time.Second || d.NeedsCleanup() {
				t.Errorf("space was freed: %v; MakeRoom returned %v after %v", frees, err, time.Since(began))
			}
		}
	})
}

func TestChoose(t *testing.T) {
	files := []Rewrite{{16 * mib, 2 * mib}, {}, {16 * mib, 12 * mib}, {16 * mib, 4 * mib}, {16 * mib, 1000}}
	d := newDisk(300, 0)
	expect := func(effort Effort, wasteMiB int64, want ...bool) {
		t.Helper()
		if chosen, waste := d.Choose(files, effort, 0); !slices.Equal(chosen, want) || waste != wasteMiB*mib {
			t.Errorf("chose %v and left %d MiB, want %v and %d MiB", chosen, waste/mib, want, wasteMiB)
		}
	}
	expect(Routine, 6, false, false, true, false, false)
	expect(Thorough, 2, false, false, true, true, false)
	// While a backup reads the old files, rewriting them would only use up the reserve.
	defer d.BeginRead()()
	expect(Thorough, 18, false, false, false, false, false)
}
