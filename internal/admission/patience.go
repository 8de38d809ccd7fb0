package admission

import (
	"math"
	"time"
)

const (
	// horizon is the time after which an outcome has lost about two thirds of its weight.
	horizon = time.Second
	// The callers' patience is too short for the queue if at least lossShare of the recent callers have given up,
	// and at least minLosses of them.
	lossShare = 1.0 / 5
	minLosses = 1.5
	// waiterShare is how many callers must have given up recently for each caller that still waits, before anybody
	// is refused. It protects a long queue of patient callers when a few other callers leave at the same moment.
	waiterShare = 1.0 / 4
	// memory is how long a queue keeps its changed order after many callers have given up. The queue then tries the
	// order of arrival again, because the changed order itself makes some callers give up. It keeps the changed order
	// for another period only if most callers of the last period gave up or were refused.
	memory = 5 * time.Second
)

// patience estimates how many callers of a Queue give up, and after how long. It is guarded by Queue.mu.
type patience struct {
	// losses and answers count the callers that gave up, and the callers that were served or refused. Both counts
	// decay exponentially, and were last decayed at the time in decayed.
	losses, answers float64
	decayed         time.Time

	// shortUntil is the end of the current period in which patience counts as short, or zero outside such periods.
	// failed is the number of callers that gave up or were refused in that period, minus the number served.
	shortUntil time.Time
	failed     int

	// usual is the moving average of the waits after which callers gave up, and longest is the longest such wait.
	usual, longest time.Duration
	longestAt      time.Time
}

// advance brings p up to the given time.
func (p *patience) advance(now time.Time) {
	if !p.shortUntil.IsZero() && !p.isShort(now) {
		p.endPeriod(now)
	}
	elapsed := now.Sub(p.decayed)
	if elapsed < horizon/100 {
		return
	}
	factor := math.Exp(-elapsed.Seconds() / horizon.Seconds())
	p.losses *= factor
	p.answers *= factor
	p.decayed = now
}

// endPeriod ends a period of short patience, and begins another one if the overload clearly goes on.
func (p *patience) endPeriod(now time.Time) {
	if p.failed > 0 && now.Sub(p.shortUntil) < horizon {
		p.beginPeriod(now)
		return
	}
	p.shortUntil = time.Time{}
	p.losses = 0 // These callers may have left because of the changed order.
}

func (p *patience) beginPeriod(now time.Time) { p.shortUntil, p.failed = now.Add(memory), 0 }

// noteSuccess records that a caller was served.
func (p *patience) noteSuccess() {
	p.answers++
	p.failed--
}

// noteRefusal records that a caller was refused.
func (p *patience) noteRefusal() {
	p.answers++
	p.failed++
}

// noteLoss records that a caller has given up.
func (p *patience) noteLoss(now time.Time) {
	p.advance(now)
	p.losses++
	p.failed++
	if p.shortUntil.IsZero() && p.manyLeave() {
		p.beginPeriod(now)
	}
}

// noteWait records after how long a caller has given up.
func (p *patience) noteWait(now time.Time, wait time.Duration) {
	if now.Sub(p.longestAt) > memory && !p.isShort(now) {
		p.usual = wait // The earlier callers have nothing to do with this one.
	}
	p.usual += (wait - p.usual) / 8
	if wait >= p.longest || now.Sub(p.longestAt) > memory {
		p.longest, p.longestAt = wait, now
	}
}

func (p *patience) manyLeave() bool {
	return p.losses >= minLosses && p.losses >= lossShare*(p.losses+p.answers)
}

// isShort reports whether many callers have recently had too little patience for the queue.
func (p *patience) isShort(now time.Time) bool { return now.Before(p.shortUntil) }

// mayRefuse reports whether so many callers are giving up that a queue with the given number of waiters may refuse
// one of them.
func (p *patience) mayRefuse(waiting int) bool {
	return p.manyLeave() && p.losses >= waiterShare*float64(waiting)
}

// isOverdue reports whether a caller that has waited for so long is likely to leave before it has its response.
func (p *patience) isOverdue(wait time.Duration) bool { return wait > p.usual/2 }

// isOutlasted reports whether a caller that has waited for so long is more patient than the callers that gave up.
func (p *patience) isOutlasted(wait time.Duration) bool { return wait > p.longest+p.longest/4 }
