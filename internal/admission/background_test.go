package admission

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// backgroundUse is what the jobs of one cost have received.
type backgroundUse struct{ ran, longestWait time.Duration }

// loadBackground keeps so many jobs of each cost busy for the given simulated time.
func loadBackground(t *testing.T, b *Background, length time.Duration, jobs map[time.Duration]int) map[time.Duration]*backgroundUse {
	ctx, cancel := context.WithTimeout(t.Context(), length)
	defer cancel()
	var mu sync.Mutex
	var workers sync.WaitGroup
	uses := map[time.Duration]*backgroundUse{}
	for cost, count := range jobs {
		use := new(backgroundUse)
		uses[cost] = use
		for range count {
			workers.Go(func() {
				for ctx.Err() == nil {
					arrived := time.Now()
					job, err := b.Enter(ctx, 0, cost)
					mu.Lock()
					use.longestWait = max(use.longestWait, time.Since(arrived))
					if err == nil {
						use.ran += cost
					}
					mu.Unlock()
					if err == nil {
						time.Sleep(cost)
						job.End(cost)
					}
				}
			})
		}
	}
	workers.Wait()
	return uses
}

func TestBackgroundUsesHalfOfTheCores(t *testing.T) {
	for _, cores := range []int{1, 2, 6} {
		synctest.Test(t, func(t *testing.T) {
			b := NewBackground(cores)
			jobs := map[time.Duration]int{10 * time.Millisecond: 50, 100 * time.Millisecond: 50, 500 * time.Millisecond: 50}
			var share float64
			for _, use := range loadBackground(t, b, time.Minute, jobs) {
				share += use.ran.Minutes() / float64(cores)
			}
			if share < 0.48 || share > 0.53 {
				t.Errorf("the jobs have used %.2f of %d cores", share, cores)
			}
			for i := range b.tiers {
				if b.tiers[i].isBusy() {
					t.Errorf("tier %d is busy after all jobs have left", i)
				}
			}
		})
	}
}

func TestJobsInOneLineDelayNoCrowd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const cost, crowd = 10 * time.Millisecond, 10
		b := NewBackground(2)
		ctx, cancel := context.WithCancel(InOneLine(t.Context()))
		defer cancel()
		for kind := range Kind(5000) {
			go func() {
				if job, err := b.Enter(ctx, kind%2, cost); err == nil {
					time.Sleep(cost)
					job.End(cost)
				}
			}()
		}
		use := loadBackground(t, b, 10*time.Second, map[time.Duration]int{cost: crowd})[cost]
		if use.longestWait > 5*crowd*cost {
			t.Errorf("a job has waited for %v", use.longestWait)
		}
		cancel()
		time.Sleep(cost)
	})
}

func TestCheapJobsPassABacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const cheap, similar = 500 * time.Microsecond, 5 * time.Millisecond
		uses := loadBackground(t, NewBackground(2), 10*time.Second, map[time.Duration]int{cheap: 1, similar: 200, 5 * time.Second: 20})
		if wait := uses[cheap].longestWait; wait > 5*similar {
			t.Errorf("the cheap job has waited for %v", wait)
		}
		if wait := uses[similar].longestWait; wait > 5*time.Second {
			t.Errorf("a job of the backlog has waited for %v", wait)
		}
	})
}

// TestJobsPassACrowd queues a hundred jobs of one kind, and then jobs of another kind with the same expected cost.
func TestJobsPassACrowd(t *testing.T) {
	const took = 50 * time.Millisecond
	for name, test := range map[string]struct {
		cost   time.Duration
		others int
	}{
		"the crowd has become slow": {0, 100},
		"the other kind is rare":    {took, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			b, began := NewBackground(2), time.Now()
			var crowd, others sync.WaitGroup
			defer crowd.Wait()
			for range 100 {
				crowd.Go(func() {
					job, _ := b.Enter(t.Context(), 1, test.cost)
					time.Sleep(took)
					if took >= job.Limit() {
						job.Overrun()
					}
					job.End(took)
				})
			}
			synctest.Wait()
			for range test.others {
				others.Go(func() {
					job, _ := b.Enter(t.Context(), 2, test.cost)
					job.End(0)
				})
			}
			others.Wait()
			if wait := time.Since(began); wait > time.Second {
				t.Errorf("%s: the other kind has waited for %v", name, wait)
			}
		})
	}
}

// Overruns of other kinds must not make a kind wait longer once it is suspected itself.
func TestSuspectsDoNotPayForEarlierOverruns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := NewBackground(2)
		overrun := func(job *Job) {
			time.Sleep(job.Limit())
			job.Overrun()
			job.End(job.Limit())
		}
		for range 200 {
			job, _ := b.Enter(t.Context(), 1, 0)
			overrun(job)
		}
		job, _ := b.Enter(t.Context(), 2, 0)
		var wg sync.WaitGroup
		defer wg.Wait()
		wg.Go(func() { loadBackground(t, b, 30*time.Second, map[time.Duration]int{5 * time.Millisecond: 20}) })
		wg.Go(func() { overrun(job) })
		began := time.Now()
		suspect, _ := b.Enter(t.Context(), 2, 0)
		suspect.End(0)
		if wait := time.Since(began); wait > time.Second {
			t.Errorf("the suspected job has waited for %v", wait)
		}
	})
}

func TestOverrunsDoNotBlockOtherLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := NewBackground(2)
		var wg sync.WaitGroup
		defer wg.Wait()
		for kind := range Kind(200) {
			wg.Go(func() {
				job, _ := b.Enter(t.Context(), kind+1, 0)
				time.Sleep(job.Limit())
				job.Overrun()
				job.End(job.Limit())
			})
		}
		const cost = 5 * time.Millisecond
		uses := loadBackground(t, b, 5*time.Second, map[time.Duration]int{cost: 1})
		if wait := uses[cost].longestWait; wait > fastEnough {
			t.Errorf("a job of another line has waited for %v", wait)
		}
	})
}

func TestPaceSpacesWorkEvenly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const crowd, cost = 1000, 100 * time.Microsecond
		b := NewBackground(4)
		pace := func(kind Kind) time.Duration {
			began := time.Now()
			if err := b.Pace(t.Context(), kind, cost); err != nil {
				t.Error(err)
			}
			return time.Since(began)
		}
		waits := make(chan time.Duration)
		for range crowd {
			go func() { waits <- pace(1) }()
		}
		synctest.Wait()
		if waited := pace(2); waited > 20*cost {
			t.Errorf("another kind has waited %v for the crowd", waited)
		}
		perPeriod := map[time.Duration]int{}
		for range crowd {
			perPeriod[(<-waits).Truncate(100*cost)]++
		}
		for period, n := range perPeriod {
			if n < 75 || n > 125 {
				t.Errorf("%d pieces have begun in the period after %v, want about 100", n, period)
			}
		}
	})
}

func TestOverrunFreesTheSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := NewBackground(2)
		stuck, _ := b.Enter(t.Context(), 1, 0)
		time.AfterFunc(stuck.Limit(), stuck.Overrun)
		began := time.Now()
		other, _ := b.Enter(t.Context(), 2, 0)
		if wait := time.Since(began); wait > 2*stuck.Limit() {
			t.Errorf("a job has waited for %v behind a job that does not stop", wait)
		}
		stuck.End(stuck.Limit())
		stuck.Overrun()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := b.Enter(ctx, 3, 0); err == nil {
			t.Error("the slot of the stuck job was freed twice")
		}
		other.End(0)
	})
}

func TestLastLineWaitsForAllOtherJobs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := NewBackground(1)
		var order string
		enter := func(ctx context.Context, name string) {
			go func() {
				job, _ := b.Enter(ctx, 1, time.Millisecond)
				order += name
				job.End(time.Millisecond)
			}()
			synctest.Wait()
		}
		running, _ := b.Enter(t.Context(), 1, 0)
		enter(InLastLine(InOneLine(t.Context())), "z")
		for _, name := range []string{"a", "b", "c"} {
			enter(t.Context(), name)
		}
		running.End(0)
		if synctest.Wait(); order != "abcz" {
			t.Errorf("the jobs have run in the order %s", order)
		}
	})
}
