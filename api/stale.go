package api

import (
	"net/http"
	"strconv"
	"time"

	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

// setStale sets the Kiss-Stale header, unless staleness is zero.
func setStale(header http.Header, staleness time.Duration) {
	if staleness > 0 {
		header["Kiss-Stale"] = []string{strconv.FormatInt(staleness.Milliseconds(), 10)}
	}
}

// staleness returns the value for the Kiss-Stale header of the response to r. A read reports the staleness from
// just before it looked at the data, because the node may have caught up since.
func (r *request) staleness() time.Duration {
	if r.observed.Set {
		return r.observed.Staleness
	}
	return r.nodeStaleness()
}

// checkMaxStale refuses a request for data if the node is more stale than the request's Kiss-Max-Stale allows.
func (r *request) checkMaxStale() error {
	bounds := r.Header["Kiss-Max-Stale"]
	if bounds == nil || !r.route.servesData() || r.route.anyStaleness {
		return nil
	}
	staleness := r.nodeStaleness()
	for _, text := range bounds {
		bound, err := parseUint("Kiss-Max-Stale", text)
		if err != nil {
			return err
		}
		if err := checkStaleness(staleness, bound); err != nil {
			r.observed = node.Observed{Set: true, Staleness: staleness}
			return err
		}
	}
	return nil
}

// checkStaleness returns an error if staleness exceeds boundMS. A node that is not stale has a staleness of zero,
// so it satisfies every bound.
func checkStaleness(staleness time.Duration, boundMS uint64) error {
	if staleness == node.NeverUpToDate {
		return fault.New(fault.StaleRead,
			"this node has not caught up since it started, and the request has Kiss-Max-Stale: ask another node")
	}
	if ms := uint64(staleness.Milliseconds()); ms > boundMS {
		return fault.New(fault.StaleRead,
			"this node was last up to date %d ms ago, and Kiss-Max-Stale is %d: ask another node", ms, boundMS)
	}
	return nil
}
