package api

import (
	"context"
	"math"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/internal/fault"
)

const (
	// freeTime is the time of a scan or a record that is not charged, because a request costs as much anyway.
	freeTime = 2 * time.Millisecond
	// maxRenewalBytes is the largest body of a renewal that does not wait for the rate of bytes.
	maxRenewalBytes = 1 << 10
)

// meter charges a request to a bearer whose token has a rate. It implements node.Meter. The methods that
// do not belong to that interface accept a nil meter, which charges nothing.
type meter struct {
	limiter *access.Limiter
	token   *access.Token
	refused prometheus.Counter
	ctx     context.Context // of the request
	header  http.Header     // of the response

	paid   atomic.Int64 // bytes of the body, which are not charged again when they are stored
	turns  []func()     // ends the turns that last as long as the request
	scan   turn
	paused bool // the scan goes on after the client has read
}

// turn is a place in a pool, whose time is measured. The zero value is none.
type turn struct {
	leave func()
	began time.Time
}

// end ends the turn, if there is one. It calls charge with its duration before the next one can begin.
func (t *turn) end(charge func(took time.Duration)) {
	if t.leave == nil {
		return
	}
	charge(time.Since(t.began))
	t.leave()
	t.leave = nil
}

// checkRate refuses a request for a route, which may be nil, if its bearer has exceeded the rate of the
// token. It sets w.meter.
func (rr *router) checkRate(w *response, r *request, rt *route) error {
	token := r.bearer.token
	if !token.Limited() {
		return nil
	}
	m := &meter{
		limiter: rr.limiter, token: token, refused: rr.metrics.RateLimited,
		ctx: r.Context(), header: w.Header(),
	}
	if err := m.admit(r, rt); err != nil {
		m.release()
		r.body.discard(r.Request)
		return err
	}
	w.meter, r.write.Meter = m, m
	return nil
}

// admit counts a request, or refuses it.
func (m *meter) admit(r *request, rt *route) error {
	var c cost
	if rt != nil {
		c = rt.cost
	}
	writes := c.writes || rt != nil && rt.writes()
	if c.pooled { // first, so that what its predecessors have cost is known
		if err := m.enter(c.pool, r.timeout/2); err != nil {
			return err
		}
	}
	size := max(r.ContentLength, 0)
	isSmall := r.ContentLength >= 0 && size <= maxRenewalBytes && r.Header["Content-Encoding"] == nil
	request := access.Request{Bytes: size, Scans: c.scans, Writes: writes, Renews: c.renews && isSmall}
	if wait := m.limiter.Admit(m.token, request); wait > 0 {
		return m.refuse(wait, "the rate of the token is exceeded")
	}
	m.paid.Store(size)
	return nil
}

// refuse returns the error for a request that should be sent again after wait.
func (m *meter) refuse(wait time.Duration, cause string) error {
	return errRateLimited(m.header, m.refused, wait, cause)
}

// errRateLimited counts a refusal, and adds its Retry-After to header.
func errRateLimited(header http.Header, refused prometheus.Counter, wait time.Duration, cause string) error {
	refused.Inc()
	seconds := max(int(math.Ceil(wait.Seconds())), 1)
	header["Retry-After"] = []string{strconv.Itoa(seconds)}
	return fault.New(fault.RateLimited, "%s: try again in %d s", cause, seconds)
}

// enter waits for a turn in a pool, which lasts until release.
func (m *meter) enter(pool access.Pool, timeout time.Duration) error {
	if m == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(m.ctx, timeout)
	defer cancel()
	leave, err := m.limiter.Enter(ctx, m.token, pool)
	if err != nil {
		return m.refuse(0, "the token is rate-limited and has too many concurrent requests of this kind")
	}
	m.turns = append(m.turns, leave)
	return nil
}

// release is called when the request has ended.
func (m *meter) release() {
	if m == nil {
		return
	}
	m.EndScan()
	for _, leave := range m.turns {
		leave()
	}
	m.turns = nil
}

// received charges bytes of the body that its admission has not counted.
func (m *meter) received(n int) {
	if m != nil && n > 0 {
		m.paid.Add(int64(n))
		m.limiter.Charge(m.token, int64(n))
	}
}

// sending charges bytes of the response, and pauses the scan: its client's time does not count.
func (m *meter) sending(n int) {
	if m == nil {
		return
	}
	m.limiter.Charge(m.token, int64(n))
	if m.scan.leave != nil {
		m.EndScan()
		m.paused = true
	}
}

// flushed resumes the scan of a response that is sent in parts.
func (m *meter) flushed() error {
	if m == nil || !m.paused {
		return nil
	}
	m.paused = false
	return m.awaitScan(m.ctx)
}

// Applied implements node.Meter.
func (m *meter) Applied(stored int64, took time.Duration) {
	paid := min(stored, m.paid.Load())
	m.paid.Add(-paid)
	m.limiter.Charge(m.token, stored-paid)
	m.limiter.ChargeTime(m.token, access.Writes, took-freeTime)
}

// BeginScan implements node.Meter.
func (m *meter) BeginScan(ctx context.Context) error {
	m.EndScan()
	if m.awaitScan(ctx) != nil {
		return m.refuse(m.limiter.TimeOwed(m.token, access.Requests),
			"the filters of the token have taken too much time")
	}
	return nil
}

// awaitScan waits until the bearer has a turn and has paid for its earlier scans. The error is that of ctx.
func (m *meter) awaitScan(ctx context.Context) error {
	leave, err := m.limiter.Enter(ctx, m.token, access.Scans)
	if err != nil {
		return err
	}
	if wait := m.limiter.TimeOwed(m.token, access.Requests); wait > 0 {
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			leave()
			return ctx.Err()
		}
	}
	m.scan = turn{leave, time.Now()}
	return nil
}

// EndScan implements node.Meter.
func (m *meter) EndScan() {
	m.scan.end(func(took time.Duration) { m.limiter.ChargeTime(m.token, access.Requests, took-freeTime) })
}
