package api

import (
	"net/http"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

// setIdempotency adds the Idempotency-Key of a request to its context. It is called for
// all requests; reads ignore it.
func (rw *response) setIdempotency(r *http.Request) (*http.Request, error) {
	keys, given := r.Header["Idempotency-Key"]
	if !given || r.Method == http.MethodGet || r.Method == http.MethodHead || rw.route == nil {
		return r, nil
	}
	if len(keys) != 1 {
		return r, fault.New(fault.InvalidArgument, "Idempotency-Key is given %d times", len(keys))
	}
	ctx, named, err := node.WithIdempotency(r.Context(), rw.bearer.principal, keys[0])
	if err != nil {
		return r, err
	}
	rw.idempotency = named
	return r.WithContext(ctx), nil
}

var replayed = []string{"true"} // shared by all responses, must not be modified

// markReplayed marks a response as the stored result of an earlier request.
func (rw *response) markReplayed() {
	if rw.idempotency != nil && rw.idempotency.Replayed() {
		rw.Header()["Idempotency-Replayed"] = replayed
		rw.server.metrics.replays.Inc()
	}
}
