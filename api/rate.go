package api

import (
	"math"
	"strconv"
	"time"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// meter counts the bytes of a request whose token has a rate. The zero meter counts nothing.
type meter struct {
	limiter *access.Limiter
	token   *access.Token
}

func (m meter) charge(n int) {
	if m.limiter != nil && n > 0 {
		m.limiter.Charge(m.token, n)
	}
}

// checkRate refuses a request if its bearer has exceeded the rate of the token, and otherwise
// sets w.meter.
func (rr *router) checkRate(w *response, r *request) error {
	token := r.bearer.token
	if !token.Limited() {
		return nil
	}
	wait := rr.limiter.Admit(token, max(r.ContentLength, 0))
	if wait == 0 {
		w.meter = meter{rr.limiter, token}
		return nil
	}
	rr.metrics.rateLimited.Inc()
	r.body.discard(r.Request)
	seconds := int(math.Ceil(wait.Seconds()))
	w.Header()["Retry-After"] = []string{strconv.Itoa(seconds)}
	return fault.New(fault.RateLimited, "the rate of the token is exceeded: try again in %d s", seconds)
}

// pace waits until the token's rate allows the stream to send n more bytes, and keeps the
// connection alive.
func (ew *eventWriter) pace(n int) error {
	for ew.meter.limiter != nil && n > 0 {
		wait := ew.meter.limiter.AdmitStream(ew.meter.token, n)
		if wait == 0 {
			break
		}
		if err := ew.w.flush(); err != nil {
			return err
		}
		select {
		case <-ew.ctx.Done():
			return ew.ctx.Err()
		case <-time.After(min(wait, ew.untilKeepalive())):
		}
		if err := ew.keepAlive(); err != nil {
			return err
		}
	}
	return nil
}
