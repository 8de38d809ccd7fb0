// Package watchdog ends a computation on time, even if the computation does not check whether it should end.
//
// A Watchdog measures the processor time of the goroutine that has started it, and regularly asks whether the
// computation is due to end. The computation should then return by itself. If it keeps computing instead, the Watchdog
// halts it by a means that its owner provides. Time during which the goroutine waits or is not scheduled never counts,
// so a busy machine halts no computation that an idle machine would let return.
package watchdog

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

// Interval is the time between two checks.
const Interval = 20 * time.Millisecond

// Config describes the computation. Its functions are called on another goroutine, one at a time, and never after
// Watchdog.Stop has returned.
type Config struct {
	// IsDue reports whether the computation must end, given the processor time that it has used. It is not called again
	// once it has returned true.
	IsDue func(used time.Duration) bool
	// Grace is the processor time that the computation may still use when it is due.
	Grace time.Duration
	// Halt is called at each check after Grace has been used up.
	Halt func()
	// Precise makes the processor time count from the start. Otherwise it counts from the first check or Resume, so that a
	// short computation saves the two system calls that read the clock.
	Precise bool
}

// Watchdog watches one computation. Its methods must be called by the goroutine that has started it.
//
// Only threads have a clock of processor time, so that goroutine is locked to its thread, except between Pause and Resume.
type Watchdog struct {
	cfg Config
	due atomic.Bool

	mu      sync.Mutex // guards the fields below
	timer   *time.Timer
	stopped bool
	locked  bool          // false during a Pause
	thread  threadClock   // the clock of the locked thread
	began   time.Duration // the reading of that clock from which it counts, or notCounting
	before  time.Duration // the processor time before began
	haltAt  time.Duration // the processor time at which Grace is used up; valid once due is set
	done    chan struct{} // see Done; nil until it is needed
}

const notCounting = -1

// Start starts watching the calling goroutine. The caller must call Stop.
func Start(cfg Config) *Watchdog {
	w := &Watchdog{cfg: cfg}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lockThread(cfg.Precise)
	w.timer = time.AfterFunc(Interval, w.check)
	return w
}

// IsDue reports whether Config.IsDue has returned true.
func (w *Watchdog) IsDue() bool { return w.due.Load() }

// Done returns a channel that is closed when Config.IsDue returns true.
func (w *Watchdog) Done() <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.done == nil {
		w.done = make(chan struct{})
		if w.due.Load() {
			close(w.done)
		}
	}
	return w.done
}

// Pause releases the thread until Resume is called. It should precede frequent or long waits, because a goroutine that is
// locked to its thread takes longer to switch to and from.
func (w *Watchdog) Pause() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.unlockThread()
}

// Resume ends a Pause.
func (w *Watchdog) Resume() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lockThread(true)
}

func (w *Watchdog) lockThread(counts bool) {
	runtime.LockOSThread()
	w.locked, w.thread, w.began = true, currentThreadClock(), notCounting
	if counts {
		w.began = ownThreadTime()
	}
}

func (w *Watchdog) unlockThread() {
	if w.began != notCounting {
		w.before += max(ownThreadTime()-w.began, 0)
	}
	w.locked = false
	runtime.UnlockOSThread()
}

// Yield lets other goroutines run.
func (w *Watchdog) Yield() {
	w.Pause()
	runtime.Gosched()
	w.Resume()
}

// Stop ends the watch, and returns the processor time that the computation has used.
func (w *Watchdog) Stop() (used time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.unlockThread()
	w.stopped = true
	w.timer.Stop()
	return w.before
}

func (w *Watchdog) check() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.stopped {
		return
	}
	used := w.used()
	if !w.due.Load() && w.cfg.IsDue(used) {
		w.haltAt = used + w.cfg.Grace
		w.due.Store(true)
		if w.done != nil {
			close(w.done)
		}
	}
	if w.due.Load() && used >= w.haltAt {
		w.cfg.Halt()
	}
	w.timer.Reset(Interval)
}

// used returns the processor time so far, and starts counting it if necessary.
func (w *Watchdog) used() time.Duration {
	if !w.locked {
		return w.before
	}
	now := w.thread.read()
	if w.began == notCounting {
		w.began = now
	}
	return w.before + now - w.began
}
