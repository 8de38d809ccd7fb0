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
	"github.com/kissvdb/kissvdb/internal/task"
)

const (
	// freeTime is subtracted from the duration of each scan or write before it is charged to a token,
	// because any request costs about that much.
	freeTime = 2 * time.Millisecond
	// A request that keeps something from expiring, such as a touch of a key, is admitted even if its token has
	// exceeded its byte rate. This exemption applies only to bodies of up to maxRenewalBytes.
	maxRenewalBytes = 1 << 10
)

// meter charges the cost of a request to a rate-limited token. It implements node.Meter. The methods
// "enter", "enterLate", "release", "received", "sending" and "flushed" may be called on a nil meter, and then do
// nothing.
type meter struct {
	limiter *access.Limiter
	token   *access.Token
	refused prometheus.Counter
	ctx     context.Context // the request's context
	header  http.Header     // the response header, which receives Retry-After

	// patience, if not zero, replaces the usual limit on the wait for a concurrency slot.
	patience time.Duration
	// paid is the number of body bytes already charged. They are not charged again when they are stored.
	paid atomic.Int64
	// releases holds the functions that release the request's concurrency slots when it ends.
	releases []func()
	scan     heldSlot
	// paused is true while the scan is suspended to send a part of the response.
	paused bool
}

// heldSlot is a concurrency slot that is held in an access.Pool, with the time at which it was acquired. The
// zero value holds no slot.
type heldSlot struct {
	leave func()
	began time.Time
}

// end releases the concurrency slot, if s holds one. It first tells the charge callback how long the slot
// was held, so that this time has been deducted from the token's budget before the next request gets the
// slot.
func (s *heldSlot) end(charge func(took time.Duration)) {
	if s.leave == nil {
		return
	}
	charge(time.Since(s.began))
	s.leave()
	s.leave = nil
}

// checkRate rejects r if its token has exceeded a rate limit. If it admits a rate-limited token, it sets
// w.meter. rt is nil if no route matches.
func (rr *router) checkRate(w *response, r *request, rt *route) error {
	token := r.bearer.token
	if !token.Limited() {
		return nil
	}
	m := &meter{
		limiter: rr.limiter, token: rt.accountFor(token), refused: rr.metrics.RateLimited,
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

// admit charges r to the token, or returns an error if the token has exceeded a rate limit.
func (m *meter) admit(r *request, rt *route) error {
	if rt != nil && rt.isFile {
		return m.admitFile(r, rt)
	}
	var c cost
	if rt != nil {
		c = rt.costFor(m.token)
	}
	writes := c.writes || rt != nil && rt.writes()
	// Wait for a concurrency slot before checking the rate limits. An earlier request is charged before it
	// releases its slot, so this order lets the check include the cost of that earlier request.
	if c.pooled && !c.poolsItself {
		if err := r.body.awaitSlot(r.Request, m, c.pool); err != nil {
			return err
		}
	}
	size := max(r.ContentLength, 0)
	isSmall := r.ContentLength >= 0 && size <= maxRenewalBytes && r.Header["Content-Encoding"] == nil
	request := access.Request{Bytes: size, Scans: c.scans, Writes: writes, Renews: c.renews && isSmall}
	request.Admitted = m.token.IsVisitor() // See visitors.admit.
	if wait := m.limiter.Admit(m.token, request); wait > 0 {
		return m.refuse(wait, "the token has exceeded its rate limit")
	}
	m.paid.Store(size)
	return nil
}

// refuse returns a RateLimited error that tells the client how long to wait before it retries.
func (m *meter) refuse(wait time.Duration, cause string) error {
	if m.token.IsVisitor() {
		cause = exceededPublicRate
	}
	return errRateLimited(m.header, m.refused, wait, cause)
}

// errRateLimited returns a RateLimited error. It also increments the given counter, and sets the
// Retry-After header to the wait in whole seconds.
func errRateLimited(header http.Header, refused prometheus.Counter, wait time.Duration, cause string) error {
	refused.Inc()
	seconds := max(int(math.Ceil(wait.Seconds())), 1)
	header["Retry-After"] = []string{strconv.Itoa(seconds)}
	return fault.New(fault.RateLimited, "%s: try again in %d s", cause, seconds)
}

// enter waits up to timeout for a concurrency slot in pool. The slot is held until release is called.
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
	m.releases = append(m.releases, leave)
	return nil
}

// enterLate is like enter for a write that was admitted before its pool was known. It checks the rate limits again,
// because they have to include the cost of the requests for which r has waited.
func (m *meter) enterLate(r *request, pool access.Pool) error {
	if m == nil {
		return nil
	}
	if err := m.enter(pool, r.timeout/2); err != nil {
		return err
	}
	if wait := m.limiter.Admit(m.token, access.Request{Scans: r.scans(), Writes: true, Admitted: true}); wait > 0 {
		return m.refuse(wait, "the token has exceeded its rate limit")
	}
	return nil
}

// release frees all concurrency slots of the request. It is called when the request has ended.
func (m *meter) release() {
	if m == nil {
		return
	}
	m.EndScan()
	for _, leave := range m.releases {
		leave()
	}
	m.releases = nil
}

// The received method charges the token for n bytes of the request body that m.admit has not charged. m.admit
// charges only the Content-Length, but a compressed or chunked body can turn out to be larger.
func (m *meter) received(n int) {
	if m != nil && n > 0 {
		m.paid.Add(int64(n))
		m.limiter.Charge(m.token, int64(n))
	}
}

// The sending method charges the token for n bytes of the response. It also stops timing a running scan, so
// that the time spent waiting for the client is not charged.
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

// The flushed method is called after a part of the response has been flushed. It resumes the scan that
// m.sending has paused, if any.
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
			"the token has exceeded its time limit for filters")
	}
	return nil
}

// awaitScan waits until the token has a free slot for a scan and its time budget for scans is no longer
// overdrawn. It returns ctx.Err() if ctx ends first.
func (m *meter) awaitScan(ctx context.Context) error {
	leave, err := enterScans(ctx, m.limiter, m.token)
	if err != nil {
		return err
	}
	m.scan = heldSlot{leave, time.Now()}
	return nil
}

// enterScans implements awaitScan for any account.
func enterScans(ctx context.Context, limiter *access.Limiter, account *access.Token) (leave func(), err error) {
	if leave, err = limiter.Enter(ctx, account, access.Scans); err != nil {
		return nil, err
	}
	if wait := limiter.TimeOwed(account, access.Requests); wait > 0 && !task.Sleep(ctx, wait) {
		leave()
		return nil, ctx.Err()
	}
	return leave, nil
}

// Waited implements node.Meter.
func (m *meter) Waited(d time.Duration) { m.scan.began = m.scan.began.Add(d) }

// EndScan implements node.Meter.
func (m *meter) EndScan() {
	m.scan.end(func(took time.Duration) { m.limiter.ChargeTime(m.token, access.Requests, took-freeTime) })
}
