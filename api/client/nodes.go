package client

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"
)

// An endpoint is a URL at which a node may be reached.
type endpoint struct {
	url string
	// configured is true if the URL comes from Config.Endpoints. Any other URL was discovered, and is used
	// only after it has responded with the expected member id and cluster id.
	configured bool

	// probing is a semaphore that is held during a probe.
	probing chan struct{}
	// readyAt is the time of the last successful probe. It is guarded by the probing semaphore.
	readyAt time.Time

	// The remaining fields are guarded by nodes.mu.
	id       string // the member id, or empty if it is not known yet
	down     bool   // whether the endpoint has failed or awaits its first probe
	verified bool   // whether the URL is in Config.Endpoints, or the expected member has responded there
	stale    bool   // whether the latest response came from a stale node
	silent   bool   // whether a health check has gone unanswered since the latest response
	proxy    bool   // whether different members have responded at this URL
	distance
}

func newEndpoint(url string) *endpoint {
	return &endpoint{url: url, configured: true, verified: true, probing: make(chan struct{}, 1)}
}

// nodes tracks the endpoints of the cluster and their health.
type nodes struct {
	mu       sync.Mutex
	all      []*endpoint
	cluster  string // the cluster id, or empty if unknown
	leader   string // the leader's member id, or empty if unknown
	next     int    // the round-robin index into the slice of all endpoints
	nextNear int    // the round-robin index for calls that prefer near nodes
	// given is the configured endpoint if there is only one, and nil otherwise.
	given *endpoint
	// allStale is set while calls accept stale nodes. See mayHaveCurrent.
	allStale bool
}

func newNodes(urls []string) *nodes {
	n := &nodes{}
	for _, url := range urls {
		n.all = append(n.all, newEndpoint(url))
	}
	if len(n.all) == 1 {
		n.given = n.all[0]
	}
	return n
}

// A destination says which of the healthy nodes a request prefers.
type destination int

const (
	// toNear rotates among the nodes with the lowest latency. If one of them is the only configured endpoint, it
	// prefers that one, so that clients with the same endpoint read from the same node.
	toNear destination = iota
	// toLeader prefers the leader. It acts like toNear if the leader is unknown.
	toLeader
	// toHome always prefers the same node: the leader if it is near, and otherwise the first near node. SQL
	// transactions use it, because their unreplicated statements (drafts) exist on only one node.
	toHome
)

// nearAttempts is the number of failures after which a call no longer prefers near nodes, which may all be
// overloaded.
const nearAttempts = 2

// pick returns the endpoint for the next attempt of a call, given its number of failures so far, and whether the
// endpoint is healthy. Among the endpoints with the best rank, it returns one that suits the destination, or else
// the next in turn.
func (n *nodes) pick(to destination, failures int) (picked *endpoint, healthy bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	best := n.bestRank()
	limit, anywhere := n.nearLimit(best), failures >= nearAttempts
	eligible := func(e *endpoint) bool { return e.rank() == best }
	near := func(e *endpoint) bool { return eligible(e) && e.isNear(limit) }
	if to != toNear && n.leader != "" {
		for _, e := range n.all {
			if e.id == n.leader && !e.down && eligible(e) && (to == toLeader || anywhere || near(e)) {
				return e, true
			}
		}
	}
	switch first := slices.IndexFunc(n.all, near); {
	case first < 0 || anywhere:
		picked = n.rotate(&n.next, eligible)
	case to == toHome || n.all[first] == n.given && failures == 0:
		picked = n.all[first]
	default:
		picked = n.rotate(&n.nextNear, near)
	}
	return picked, !picked.down
}

// rotate advances a round-robin index to the next endpoint that matches, and returns that endpoint. One must
// exist. n.mu must be held.
func (n *nodes) rotate(index *int, matches func(*endpoint) bool) *endpoint {
	for {
		*index = (*index + 1) % len(n.all)
		if e := n.all[*index]; matches(e) {
			return e
		}
	}
}

// hasHealthy reports whether any endpoint is healthy.
func (n *nodes) hasHealthy() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.ContainsFunc(n.all, func(e *endpoint) bool { return !e.down })
}

// knowsMembers reports whether a member has reported the membership.
func (n *nodes) knowsMembers() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.cluster != ""
}

// markUp records that e has responded with the given member id and cluster id. It returns false if e is a
// discovered URL and these ids are not the expected ones. That happens if the URL which a member advertises
// leads to a different server from where the client runs.
func (n *nodes) markUp(e *endpoint, id, cluster string) (ok bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !e.configured && (id != e.id || n.cluster != "" && cluster != n.cluster) {
		e.down = true
		return false
	}
	e.id, e.down, e.verified = id, !e.configured && n.redundant(e), true
	return true
}

// redundant reports whether e's member is already reachable at another URL, other than through a proxy.
// n.mu must be held.
func (n *nodes) redundant(e *endpoint) bool {
	return slices.ContainsFunc(n.all, func(o *endpoint) bool { return o != e && o.id == e.id && !o.down && !o.proxy })
}

// markDown excludes e from requests until it responds again.
func (n *nodes) markDown(e *endpoint) {
	n.mu.Lock()
	defer n.mu.Unlock()
	e.down = true
	if e.id == n.leader {
		n.leader = ""
	}
}

// unverified returns the endpoints to probe: those that are down or have never responded.
func (n *nodes) unverified() []*endpoint {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(n.all), func(e *endpoint) bool {
		return !e.down && e.id != "" || !e.configured && n.redundant(e)
	})
}

// others returns all endpoints except the given one. If the argument is nil, it returns all endpoints.
func (n *nodes) others(except *endpoint) []*endpoint {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(n.all), func(e *endpoint) bool { return e == except })
}

// update applies a node's view of the cluster: the leader, the members and their URLs. A new URL is marked
// as down until a probe succeeds, so a URL that this client cannot reach never delays a request.
//
// The view of a node that is stale or has not joined a cluster can only add URLs, because it may be incomplete.
func (n *nodes) update(view *Cluster, stale bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	kept := slices.Clone(n.all)
	if stale || view.ID == "" {
		n.cluster = cmp.Or(n.cluster, view.ID)
	} else {
		n.cluster, n.leader = view.ID, view.Leader
		kept = slices.DeleteFunc(kept, func(e *endpoint) bool {
			same := func(m Member) bool { return m.ID == e.id && m.hasURL(e.url) }
			return !e.configured && !slices.ContainsFunc(view.Members, same)
		})
	}
	for _, m := range view.Members {
		for _, url := range m.urls() {
			known := func(e *endpoint) bool {
				return e.url == url && (e.configured || e.id == m.ID) || e.configured && e.id == m.ID && !e.proxy
			}
			if !slices.ContainsFunc(kept, known) && n.safe(url) {
				e := newEndpoint(url)
				e.configured, e.verified, e.id, e.down = false, false, m.ID, true
				kept = append(kept, e)
			}
		}
	}
	n.all = kept
}

// urls returns the member's URLs, normalized and without duplicates.
func (m *Member) urls() (urls []string) {
	for _, url := range append([]string{m.URL}, m.URLs()...) {
		if url = strings.TrimSuffix(url, "/"); url != "" && !slices.Contains(urls, url) {
			urls = append(urls, url)
		}
	}
	return urls
}

// hasURL reports whether url may still belong to the member. If the member reports no list of URLs, hasURL
// returns true for any url. Such a member may have unreported URLs, because it may be down or run an earlier
// release.
func (m *Member) hasURL(url string) bool { return len(m.URLs()) == 0 || slices.Contains(m.urls(), url) }

// safe reports whether a discovered URL may be used. If all configured endpoints use https, a discovered URL
// must use https too.
func (n *nodes) safe(url string) bool {
	if strings.HasPrefix(url, "https://") {
		return true
	}
	plaintext := func(e *endpoint) bool { return strings.HasPrefix(e.url, "http://") }
	return strings.HasPrefix(url, "http://") && slices.ContainsFunc(n.all, plaintext)
}
