package embedding

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/kissvdb/kissvdb/internal/task"
)

const (
	// maxRequests is the number of requests of one lane that may run at a time, for all indexes together.
	maxRequests = 4
	// overheadAge is how long a measurement of the provider's overhead is used. A slow measurement is used for longer,
	// so that measuring takes at most 1/overheadShare of the time.
	overheadAge   = 30 * time.Second
	overheadShare = 30

	// The pause after a failure doubles from firstPause to lastPause, unless the provider asks for more.
	firstPause = 100 * time.Millisecond
	lastPause  = 5 * time.Second
)

// slots limits the requests of one lane, for all indexes together. It is safe for concurrent use.
type slots struct {
	running *semaphore.Weighted

	measuring *semaphore.Weighted // guards overheads
	overheads map[string]overhead // by model
}

// overhead is the duration of the smallest request.
type overhead struct {
	took     time.Duration
	measured time.Time
}

func newSlots() *slots {
	return &slots{
		running: semaphore.NewWeighted(maxRequests), measuring: semaphore.NewWeighted(1), overheads: map[string]overhead{},
	}
}

// overheadOf returns the overhead of a model. If the last measurement is old, it calls measure while no other request
// runs, because the provider may let the request wait for the others.
func (s *slots) overheadOf(ctx context.Context, model string, measure func() time.Duration) time.Duration {
	if s.measuring.Acquire(ctx, 1) != nil {
		return 0
	}
	defer s.measuring.Release(1)
	last := s.overheads[model]
	if time.Since(last.measured) > max(overheadAge, overheadShare*last.took) && s.running.Acquire(ctx, maxRequests) == nil {
		defer s.running.Release(maxRequests)
		s.overheads[model] = overhead{measure(), time.Now()}
	}
	return s.overheads[model].took
}

// pause delays the requests of all lanes of an index after a failure. The zero value does not delay them.
type pause struct {
	mu     sync.Mutex
	length time.Duration // the last pause, or zero after a success
	end    time.Time
}

// extend begins a pause that is longer than the last because of err, which it returns.
func (p *pause) extend(err *providerError) *providerError {
	p.mu.Lock()
	p.length = min(max(2*p.length, firstPause), lastPause)
	length := p.length
	p.mu.Unlock()
	p.atLeast(length)
	return err
}

// atLeast delays the next request by at least d.
func (p *pause) atLeast(d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if end := time.Now().Add(d); end.After(p.end) {
		p.end = end
	}
}

// reset notes a success.
func (p *pause) reset() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.length = 0
}

// isRunning reports whether there has been no success since the last pause.
func (p *pause) isRunning() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.length > 0
}

// wait waits until the next request may be sent. It returns false if ctx ends first.
func (p *pause) wait(ctx context.Context) bool {
	p.mu.Lock()
	end := p.end
	p.mu.Unlock()
	return task.Sleep(ctx, time.Until(end)) && ctx.Err() == nil
}
