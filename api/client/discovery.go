package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"
)

const (
	// discoveryInterval is the time between rounds of discovery while all nodes are healthy.
	discoveryInterval = 30 * time.Second
	// While a node is down or there is no leader, the time between rounds of discovery starts at
	// discoveryMinBackoff and doubles up to discoveryMaxBackoff.
	discoveryMinBackoff = 100 * time.Millisecond
	discoveryMaxBackoff = 5 * time.Second
	// discoveryMinGap is the minimum time between two rounds, however often they are requested.
	discoveryMinGap = 50 * time.Millisecond
	// discoveryTimeout limits a request for the membership. The node queries its peers before it responds.
	discoveryTimeout = 5 * time.Second
	// probeTimeout limits a readiness probe. It allows for connecting to a distant node, which then
	// consults its peers.
	probeTimeout = 3 * time.Second
	// probeTTL is how long the result of a successful probe is reused.
	probeTTL = 250 * time.Millisecond
)

// errNoAnswer is the cause with which a health check times out.
var errNoAnswer = errors.New("the node has not answered a health check in time")

// discover keeps the endpoints up to date: which have recovered, which node leads, and
// which members are new. It idles until the first request, and returns when ctx is done.
func (c *core) discover(ctx context.Context) {
	timer := time.NewTimer(discoveryInterval)
	timer.Stop() // Discovery starts only with the first call, so that an unused client sends no requests.
	defer timer.Stop()
	for delay := discoveryMinBackoff; ; delay = min(2*delay, discoveryMaxBackoff) {
		select {
		case <-ctx.Done():
			return
		case <-c.discoveryDue:
			delay = discoveryMinBackoff
		case <-timer.C:
		}
		c.probeUnverified(ctx)
		if c.refreshMembers(ctx) && len(c.nodes.unverified()) == 0 {
			delay = discoveryInterval
		}
		timer.Reset(delay)
		if !sleep(ctx, discoveryMinGap) {
			return
		}
	}
}

// discoverNow requests a round of discovery without delay.
func (c *core) discoverNow() {
	select {
	case c.discoveryDue <- struct{}{}:
	default: // A round has already been requested.
	}
}

// probeUnverified probes the endpoints that are down or have never responded.
func (c *core) probeUnverified(ctx context.Context) {
	var probes sync.WaitGroup
	for _, e := range c.nodes.unverified() {
		probes.Go(func() { _ = c.probe(ctx, e) })
	}
	probes.Wait()
}

// alternativesTo returns the endpoints to try in place of e, whose node lacks a route: those that are ready, and
// then e again if it may be a proxy.
func (c *core) alternativesTo(ctx context.Context, e *endpoint) []*endpoint {
	if !c.nodes.knowsMembers() {
		c.refreshMembers(ctx)
	}
	ready := slices.DeleteFunc(c.nodes.others(e), func(other *endpoint) bool { return c.probe(ctx, other) != nil })
	return append(ready, slices.Repeat([]*endpoint{e}, c.nodes.attemptsAt(e)-1)...)
}

// probe checks whether e is ready for requests. Concurrent callers share a successful
// result.
func (c *core) probe(ctx context.Context, e *endpoint) error {
	ctx, cancel := context.WithTimeoutCause(ctx, probeTimeout, errNoAnswer)
	defer cancel()
	select {
	case e.probing <- struct{}{}:
		defer func() { <-e.probing }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if time.Since(e.readyAt) < probeTTL {
		return nil
	}
	r := &request{method: http.MethodGet, path: "/readyz"}
	if e.configured { // A discovered URL may lead to a server that does not belong to the cluster.
		r.credential = c.credential()
	}
	start := time.Now()
	res, err := c.check(ctx, e, r)
	if err != nil {
		return err
	}
	if res.status != http.StatusOK {
		return responseError(res)
	}
	if !c.nodes.markUp(e, res.node, res.header.Get("Kiss-Cluster")) {
		return fmt.Errorf("the server at %s is not the expected cluster member", e.url)
	}
	e.readyAt = time.Now()
	c.nodes.noteProbe(e, e.readyAt.Sub(start))
	return nil
}

// check sends a health check to e. If there is no response, it marks e as silent, unless the caller has lost
// interest first.
func (c *core) check(ctx context.Context, e *endpoint, r *request) (*response, error) {
	res, err := c.exchange(ctx, e, r, nil)
	if err != nil && (ctx.Err() == nil || errors.Is(context.Cause(ctx), errNoAnswer)) {
		c.nodes.markSilent(e)
	}
	return res, err
}

// refreshMembers fetches the membership from a healthy node, or else from a stale one. It returns false if
// discovery should be repeated soon, because the request failed, the node is stale or the cluster has no leader.
// If the token is not allowed to read the membership, that alone is no reason to repeat the request. Once
// a request without a credential has been refused, no request is sent until the client has a credential.
func (c *core) refreshMembers(ctx context.Context) bool {
	credential := c.credential()
	if credential == "" && c.hidesMembers.Load() {
		return false
	}
	// Passing nearAttempts turns off the preference for near nodes. A distant node will do, because this
	// request usually runs in the background.
	e, healthy := c.nodes.pick(toNear, nearAttempts)
	header := http.Header{}
	if c.nodes.respondsStale(e) {
		dropConnection(header)
	} else if !healthy {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, discoveryTimeout)
	defer cancel()
	r := &request{method: http.MethodGet, path: "/v1/cluster", credential: credential}
	res, err := c.exchange(ctx, e, r, header)
	if err != nil {
		return false
	}
	if credential == "" && res.status == http.StatusUnauthorized {
		c.hidesMembers.Store(true)
	}
	stale := isStale(res.header)
	if res.status != http.StatusOK {
		return res.status == http.StatusForbidden && !stale
	}
	c.updateSkew(res.header)
	var view Cluster
	if json.Unmarshal(res.body, &view) != nil {
		return false
	}
	c.nodes.update(&view, stale)
	return view.Leader != "" && !stale
}

// updateSkew estimates the clock skew from the Date header of a response.
func (c *core) updateSkew(header http.Header) {
	if date, err := http.ParseTime(header.Get("Date")); err == nil {
		c.skew.Store(int64(time.Until(date)))
	}
}

// sleep waits for d. It returns false if ctx is done first.
func sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-timer.C:
		return true
	}
}
