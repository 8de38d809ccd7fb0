package vector

import (
	"runtime"
	"sync"
	"time"
)

// workers is a set of goroutines for background work, each locked to its own thread. If GOMAXPROCS leaves
// enough spare processors for them, they are scheduled by the operating system instead of the Go runtime. A
// worker pauses when other threads need its core.
type workers struct {
	list []*worker
	wg   sync.WaitGroup
}

// worker is a background goroutine that is locked to its own thread.
type worker struct {
	jobs   chan func()
	waited func() (time.Duration, bool) // total time for which the thread has waited for a core
	at     time.Time                    // time of the last check
	wait   time.Duration                // the total waiting time as of the last check
}

const (
	// checkInterval is how long a worker runs before it checks if other threads need
	// the core.
	checkInterval = 2 * time.Millisecond
	// A worker considers the machine busy if it has spent more than 1/busyShare of the time since the last
	// check waiting for a core.
	busyShare = 10
	// pauseFactor is the ratio of pausing to working on a busy machine, where a worker therefore uses about
	// a ninth of a core.
	pauseFactor = 8
	maxPause    = 100 * time.Millisecond
)

func newWorkers(n int) *workers {
	c := &workers{}
	var ready sync.WaitGroup
	ready.Add(n)
	for range n {
		m := &worker{jobs: make(chan func())}
		c.list = append(c.list, m)
		c.wg.Go(func() {
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			var done func()
			m.waited, done = threadWait()
			defer done()
			ready.Done()
			for job := range m.jobs {
				job()
			}
		})
	}
	ready.Wait()
	return c
}

// run calls the given function concurrently on the first count workers, and waits until all calls have returned.
func (c *workers) run(count int, work func(worker int)) {
	var wg sync.WaitGroup
	wg.Add(count)
	for i, m := range c.list[:count] {
		m.jobs <- func() {
			defer wg.Done()
			work(i)
		}
	}
	wg.Wait()
}

// throttle pauses the given worker if the machine is busy. The worker calls it between pieces of work.
func (c *workers) throttle(worker int) { c.list[worker].throttle() }

func (m *worker) throttle() {
	now := time.Now()
	worked := now.Sub(m.at)
	if worked < checkInterval {
		return
	}
	wait, ok := m.waited()
	if ok && worked < maxPause && wait-m.wait > worked/busyShare {
		time.Sleep(min(pauseFactor*worked, maxPause))
	}
	m.at, m.wait = time.Now(), wait
}

// stop ends the goroutines.
func (c *workers) stop() {
	for _, m := range c.list {
		close(m.jobs)
	}
	c.wg.Wait()
}
