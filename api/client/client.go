// Package client talks to a KissVDB cluster.
//
//	c, err := client.Open(client.Config{Endpoints: []string{"http://127.0.0.1:9917"}})
//	if err != nil { ... }
//	defer c.Close()
//
//	_, err = c.Put(ctx, "job:1", Job{State: "waiting"}, client.TTL(time.Hour))
//	item, err := c.Get(ctx, "job:1")
//	err = item.Decode(&job)
//
// A single endpoint is enough: the client learns about the other nodes from it. It
// sends writes to the leader, distributes reads, and uses another node if one fails. So
// a failed node causes a slow call, not an error. Each write has a key, so that the
// client can repeat it after a lost response and it still takes effect only once.
//
// # Operations
//
// The methods for keys are Get, Put, Update, Delete, List, and Write for
// several at once. [Client.Documents] and [Client.Vectors] return a collection. Query
// and Exec run SQL. A [Tx] combines operations of all kinds. Values can be anything
// that encoding/json supports, and are returned as they were written.
//
// # Consistency
//
// A client sees its own writes and never reads older data than before, whichever node
// responds: it remembers the highest offset that it has seen, and requires at least
// that. [Client.Session] does this separately for a part of a program, such as the
// requests of one user. [Client.Linearizable] reads the latest data. [Client.Local]
// reads what a node has.
//
// # Errors
//
// If the store refuses an operation, the error is an [*Error]. Compare it with
// the codes:
//
//	if errors.Is(err, client.ErrNotFound) { ... }
//
// A call ends when its context does. Otherwise, it keeps trying for Config.RetryFor,
// unless the client has never reached a node. If a write ends without a response, the
// error is [ErrUnknownOutcome]: it may have taken effect. After any other error, it has
// not.
//
// # Changes
//
// [Client.Stream] returns all changes of the store in order, as a loop that
// continues when a node fails. With a stored offset, it also continues after a restart
// of the program.
package client

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	defaultRetryFor = time.Minute
	defaultPage     = 100
	maxPage         = 1000 // maximum of the nodes
	dialTimeout     = 5 * time.Second
	idleConns       = 256              // per node
	idleTime        = 90 * time.Second // less than on the nodes
)

// Config holds the settings of a client. Only Endpoints is required.
type Config struct {
	Endpoints []string    // URLs of nodes, for example http://10.0.0.1:9917
	APIKey    string      // the API key, or a token
	TLS       *tls.Config // for https; nil = the system's certificate authorities

	// Token replaces APIKey with a function that returns the current token. It is called
	// for each request, also concurrently. Streams continue when a token expires.
	Token func() string

	// HTTP replaces the client's own connections. TLS is then ignored. A Timeout in it
	// also ends streams.
	HTTP *http.Client

	// RetryFor is how long a call is repeated after temporary errors; 0 = one minute,
	// negative = no retries. The context may end it earlier.
	RetryFor time.Duration

	// WaitForNodes also repeats calls before any node has been reached, for a cluster that
	// is still starting. Without it, they fail as soon as every endpoint has failed.
	WaitForNodes bool

	// PageSize is how many items a list or find fetches at a time, up to 1000; 0 = 100.
	// For find, the nodes have their own limit, MAX_DOC_FIND.
	PageSize int

	Logger *slog.Logger // logs failed nodes; nil = no log
}

// Client is a connection to a cluster. It is safe for concurrent use. Session,
// Linearizable and similar methods return clients that share its connections; only the
// original one must be closed.
type Client struct {
	core    *core
	session *session
	only    *endpoint // the only node to ask; nil = any
	key     string    // for the next write; empty = a new one for each

	linearizable bool
	local        bool
	minOffset    uint64
	tentative    bool // the caller has a fallback, so ErrOverloaded is final
}

// core is shared by all clients of one Open.
type core struct {
	cfg   Config
	http  *http.Client
	log   *slog.Logger
	nodes *nodes
	skew  atomic.Int64 // how far the clock of the nodes is ahead

	reached atomic.Bool // an endpoint has responded

	begin     sync.Once
	surveyDue chan struct{} // holds a token if a survey is due
	cancel    context.CancelFunc
	loops     sync.WaitGroup
}

// Open returns a client for the cluster of the endpoints. It does not connect yet, so
// it also succeeds if the cluster is down.
func Open(cfg Config) (*Client, error) {
	if len(cfg.Endpoints) == 0 {
		return nil, errors.New("client: no endpoints")
	}
	var urls []string
	for _, endpoint := range cfg.Endpoints {
		url, err := parseEndpoint(endpoint)
		if err != nil {
			return nil, err
		}
		urls = append(urls, url)
	}
	if cfg.RetryFor == 0 {
		cfg.RetryFor = defaultRetryFor
	}
	if cfg.PageSize <= 0 {
		cfg.PageSize = defaultPage
	}
	cfg.PageSize = min(cfg.PageSize, maxPage)
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	c := &core{cfg: cfg, http: cfg.HTTP, log: cfg.Logger, nodes: newNodes(urls), surveyDue: make(chan struct{}, 1)}
	if c.http == nil {
		c.http = &http.Client{Transport: newTransport(cfg.TLS)}
	}
	if c.http.CheckRedirect == nil {
		follow := *c.http
		follow.CheckRedirect = noRedirect
		c.http = &follow
	}
	ctx, cancel := context.WithCancel(context.Background())
	c.cancel = cancel
	c.loops.Go(func() { c.survey(ctx) })
	return &Client{core: c, session: &session{}}, nil
}

func newTransport(config *tls.Config) *http.Transport {
	dialer := &net.Dialer{Timeout: dialTimeout, KeepAlive: 15 * time.Second}
	return &http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		DialContext:         dialer.DialContext,
		TLSClientConfig:     config,
		TLSHandshakeTimeout: dialTimeout,
		MaxIdleConnsPerHost: idleConns,
		IdleConnTimeout:     idleTime,
		DisableCompression:  true, // the network is usually fast, and compression costs the nodes time
	}
}

// noRedirect disables redirects, because a redirected write would become a read.
func noRedirect(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }

// parseEndpoint returns the URL without the path of a route.
func parseEndpoint(text string) (string, error) {
	u, err := url.Parse(strings.TrimSpace(text))
	if err != nil || (u.Scheme != "http" && u.Scheme != "https") || u.Host == "" || u.RawQuery != "" || u.Fragment != "" {
		return "", fmt.Errorf("client: endpoint %q is no URL such as http://10.0.0.1:9917", text)
	}
	return strings.TrimSuffix(u.String(), "/"), nil
}

// Close closes all idle connections. Running calls and streams end with their own
// contexts.
func (c *Client) Close() {
	c.core.cancel()
	c.core.loops.Wait()
	if c.core.cfg.HTTP == nil {
		c.core.http.CloseIdleConnections()
	}
}

// Session returns a client that tracks separately what it has seen: it sees its own
// writes and need not wait for those of others. It starts at offset, for example that
// of a session in another process, or 0.
func (c *Client) Session(offset uint64) *Client {
	s := *c
	s.session = &session{offset: offset}
	return &s
}

// Offset returns the highest offset that this client has seen. Use it to continue a
// Session elsewhere.
func (c *Client) Offset() uint64 { return c.session.at() }

// Linearizable returns a client whose reads reflect all earlier confirmed writes of all
// clients. Each read needs a request to a majority of the nodes.
func (c *Client) Linearizable() *Client {
	s := *c
	s.linearizable, s.local = true, false
	return &s
}

// MinOffset returns a client whose reads reflect at least offset.
func (c *Client) MinOffset(offset uint64) *Client {
	s := *c
	s.minOffset = offset
	return &s
}

// Local returns a client whose reads return what the node has, without waiting. This
// may be older than earlier reads.
func (c *Client) Local() *Client {
	s := *c
	s.local, s.linearizable = true, false
	return &s
}

// WithKey returns a client for a single write (not an Update) that may be repeated, for
// example after a restart of the program, but must take effect only once. The cluster
// identifies it by key, 1 to 255 bytes, and returns the stored result when it is
// repeated. Keys are remembered for a day, or less under heavy load. A UUIDv7 that may
// have been forgotten is refused; with other keys, the write would run again.
func (c *Client) WithKey(key string) *Client {
	s := *c
	s.key = key
	return &s
}

// At returns a client that only uses url: a node, or a load balancer in front of them.
// If url is invalid, every call fails.
func (c *Client) At(url string) *Client {
	s := *c
	s.only = newEndpoint(strings.TrimSuffix(url, "/"))
	return &s
}
