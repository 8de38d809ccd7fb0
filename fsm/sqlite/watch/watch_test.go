package watch

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/RoaringBitmap/roaring/v2"
)

func commit(pages ...uint32) func(*Journal) {
	return func(j *Journal) { j.commit(roaring.BitmapOf(pages...), nil) }
}

func pageRange(first, count uint64) *roaring.Bitmap {
	pages := roaring.New()
	pages.AddRange(first, first+count)
	return pages
}

func TestNotify(t *testing.T) {
	for name, test := range map[string]struct {
		page   uint32
		change func(*Journal)
		want   bool
	}{
		"its page":             {5, commit(4, 5), true},
		"another page":         {5, commit(4), false},
		"a page in its bucket": {5, commit(5 + buckets), false},
		"the schema":           {5, (*Journal).Reset, true},
		"any commit":           {EveryCommit, commit(), true},
		"a very large commit":  {5, func(j *Journal) { j.commit(pageRange(10, maxCommitPages), nil) }, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			var j Journal
			test.change(&j)
			seen := j.Version()
			early, late := make(chan struct{}, 1), make(chan struct{}, 1)
			stopEarly := j.Watch(roaring.BitmapOf(test.page), nil, seen).Notify(early)
			if len(early) > 0 {
				t.Errorf("%s: a change that the waiter had seen was reported", name)
			}
			test.change(&j)
			synctest.Wait()
			if got := len(early) > 0; got != test.want {
				t.Errorf("%s: the early waiter was notified: %v", name, got)
			}
			stopLate := j.Watch(roaring.BitmapOf(test.page), nil, seen).Notify(late)
			if got := len(late) > 0; got != test.want {
				t.Errorf("%s: the late waiter was notified: %v", name, got)
			}
			stopEarly()
			stopLate()
			if left := j.index.all(); len(left) > 0 || j.waiters.Load() != 0 {
				t.Errorf("%s: %d watches and %d waiters remain", name, len(left), j.waiters.Load())
			}
		})
	}
}

// TestOnlyAWatchWithWaitersOutlivesTheHistory also checks that the history stays within its limit.
func TestOnlyAWatchWithWaitersOutlivesTheHistory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var j Journal
		watched, forgotten := j.Watch(roaring.BitmapOf(1), nil, 0), j.Watch(roaring.BitmapOf(1), nil, 0)
		stop := watched.Notify(make(chan struct{}, 1))
		for range 5 {
			j.commit(pageRange(2, historyLength/4), nil)
			synctest.Wait()
		}
		stop()
		if watched.Changed() || !forgotten.Changed() || len(j.history.written) > historyLength {
			t.Errorf("Changed is %v and %v, with %d pages", watched.Changed(), forgotten.Changed(), len(j.history.written))
		}
	})
}

// TestLateDispatchSparesNewerRuns covers a query that has seen a commit before the index was searched for its pages.
func TestLateDispatchSparesNewerRuns(t *testing.T) {
	for name, change := range map[string]func(*Journal){"commit": commit(5), "reset": (*Journal).Reset} {
		var j Journal
		defer j.Watch(roaring.BitmapOf(6), nil, 0).Notify(make(chan struct{}, 1))()
		j.scheduled.Store(true) // This keeps the change from starting a dispatch.
		change(&j)
		w := j.Watch(roaring.BitmapOf(5), nil, j.Version())
		defer w.Notify(make(chan struct{}, 1))()
		if j.dispatch(); w.Changed() {
			t.Errorf("a %s has changed a later run", name)
		}
	}
}

// TestJournalMatchesItsTwin compares the journal with a twin that checks every watch at every commit.
func TestJournalMatchesItsTwin(t *testing.T) {
	type waiter struct {
		c    chan struct{}
		stop func()
	}
	type twin struct {
		*Watch
		read    *roaring.Bitmap
		written bool // one of the pages has been written
		changed bool
		waiters []waiter
	}
	synctest.Test(t, func(t *testing.T) {
		rng := rand.New(rand.NewPCG(1, 1))
		randomPages := func(count int) *roaring.Bitmap {
			pages := roaring.New()
			for range count {
				pages.Add(1 + rng.Uint32N(40*buckets))
			}
			return pages
		}
		randomKeys := func(count int) (keys []Key) {
			for range count {
				keys = append(keys, Key(1<<31+rng.IntN(4*buckets)))
			}
			slices.Sort(keys)
			return keys
		}
		var j Journal
		twins := make([]twin, 5*blockSlots)
		for step := range 20_000 {
			w := &twins[rng.IntN(len(twins))]
			switch action := rng.IntN(10); {
			case w.Watch == nil || w.changed && len(w.waiters) == 0:
				read := randomPages(1 << rng.IntN(12))
				*w = twin{Watch: j.Watch(read.Clone(), randomKeys(rng.IntN(4)*30), j.Version()), read: read}
			case action == 0:
				pages, keys := randomPages(5), randomKeys(3)
				j.commit(pages, slices.Clone(keys))
				for i := range twins {
					other := &twins[i]
					if other.Watch == nil {
						continue
					}
					hasKey := slices.ContainsFunc(keys, func(key Key) bool { return slices.Contains(other.keys, key) })
					other.written = other.written || other.read.Intersects(pages)
					other.changed = other.changed || other.written && (other.keys == nil || hasKey)
					// The journal compares a watch with several commits at once, and then disregards their order.
					if hasKey && !other.written {
						other.Changed()
					}
				}
			case action < 4 && !w.changed:
				c := make(chan struct{}, 1)
				w.waiters = append(w.waiters, waiter{c, w.Notify(c)})
			case action < 8 && len(w.waiters) > 0:
				synctest.Wait()
				if notified := len(w.waiters[0].c) > 0; notified != w.changed {
					t.Fatalf("step %d: a waiter was notified: %v", step, notified)
				}
				w.waiters[0].stop()
				w.waiters = w.waiters[1:]
			case w.Changed() != w.changed:
				t.Fatalf("step %d: Changed is %v", step, !w.changed)
			case w.RestsOnKeys() != (w.written && !w.changed):
				t.Fatalf("step %d: RestsOnKeys is %v", step, w.RestsOnKeys())
			}
		}
	})
}

// BenchmarkDispatch measures a commit that changes none of the watches.
func BenchmarkDispatch(b *testing.B) {
	for _, pages := range []uint64{5, 100, 5000} {
		b.Run(fmt.Sprint("10000 watches of ", pages, " pages"), func(b *testing.B) {
			var j Journal
			for i := range uint64(10_000) {
				defer j.Watch(pageRange(1+i%2000, pages), nil, 0).Notify(make(chan struct{}, 1))()
			}
			for page := uint64(0); b.Loop(); page += 5 {
				j.history.add(pageRange(10_000+page%10_000, 5), nil)
				j.dispatch()
			}
		})
	}
}
