package api

import (
	"time"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/internal/task"
)

// accountFor returns the token to which the requests of the route are charged. rt may be nil.
func (rt *route) accountFor(token *access.Token) *access.Token {
	switch {
	case rt == nil || !rt.isFile:
		return token
	case rt.writes():
		return token.Uploads()
	}
	return token.Downloads()
}

// admitFile is like admit for an upload or a download. An <img> does not retry, so the request waits for its turn, unless
// that would take longer than the request timeout, or too many requests of its account are open.
func (m *meter) admitFile(r *request, rt *route) error {
	closed, ok := m.limiter.OpenStream(m.token)
	if !ok {
		return m.refuse(0, "the token has too many open transfers of files")
	}
	m.releases = append(m.releases, closed)
	end := time.Now().Add(r.timeout)
	m.patience = r.timeout
	w := r.body.w
	if r.ContentLength != 0 {
		w.setReadDeadline(time.Time{}) // The wait does not count against the time for the body.
		defer func() { w.setReadDeadline(time.Now().Add(r.body.limits.timeout)) }()
	}
	if err := r.body.awaitSlot(r.Request, m, rt.cost.pool); err != nil {
		return err
	}
	request := access.Request{Bytes: max(r.ContentLength, 0), Scans: rt.cost.scans, Writes: rt.writes()}
	for {
		wait := m.limiter.Admit(m.token, request)
		if wait <= 0 {
			m.paid.Store(request.Bytes)
			w.setWriteDeadline(time.Now().Add(requestPhases * r.timeout))
			return nil
		}
		if wait > time.Until(end) || !task.Sleep(m.ctx, wait) {
			return m.refuse(wait, "the token has exceeded its rate limit for files")
		}
	}
}

// reserveDownload is like reserve for a download. A slow download keeps its memory for long, so a bearer with a rate gets
// only one more large download once half of the pool is in use. That download is repeated with the bearer's turn for
// large bodies, for which request.handle waits without the file.
func (w *response) reserveDownload(size int64) error {
	err := w.reserve(size)
	isScarce := err != nil || w.transfer.Used() > w.transfer.Capacity()/2
	if !isScarce || size <= largeBody || w.meter == nil || !w.repeatable {
		return err
	}
	w.transfer.Release()
	w.needsTurn = true
	return errNoRoom
}
