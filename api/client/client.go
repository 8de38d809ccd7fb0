// Package client is the Go client for KissVDB.
//
//	c, err := client.Open(client.Config{Endpoints: []string{"http://127.0.0.1:9917"}})
//	if err != nil { ... }
//	defer c.Close()
//
//	_, err = c.Put(ctx, "job:1", Job{State: "waiting"}, client.TTL(time.Hour))
//	item, err := c.Get(ctx, "job:1")
//	err = item.Decode(&job)
//
// One endpoint is enough: the client discovers the other nodes from it. It sends writes
// to the leader and reads to the nearest nodes, avoids nodes that have stopped following
// the cluster, and fails over to any node, so a node failure causes a slow call rather
// than an error. Every write carries an idempotency key: the client can retry it after a
// lost response, and it still takes effect only once.
//
// # Operations
//
// [Client.Get], [Client.Put], [Client.Update], [Client.Add], [Client.Touch],
// [Client.Delete] and [Client.List] operate on keys, and [Client.Write] writes a batch of
// them. [Client.Documents] and [Client.Vectors] return collections. [Client.Query] and
// [Client.Exec] run SQL, and [Client.Transact] runs SQL transactions. A [Tx] combines
// operations of all kinds. A value can be anything that encoding/json supports, and is
// returned as it was written.
//
// [Client.Upload] and [Client.Download] transfer files, which are blobs in SQL tables.
//
// [Client.Lock] and [Client.Queue] coordinate programs, even if they use clients in other languages.
//
// # Consistency
//
// A client reads its own writes, and its reads are monotonic, whichever node responds: it
// tracks the highest offset that it has seen, and each read must reflect that offset.
// [Client.Session] tracks a separate offset for a part of a program, such as the requests
// of one user. [Client.Linearizable] reads the latest data. [Client.Local] reads whatever
// a node has applied, which may be stale.
//
// # Errors
//
// If the store refuses an operation, the error is an [*Error]. Test for a [Code] with
// errors.Is:
//
//	if errors.Is(err, client.ErrNotFound) { ... }
//
// A call retries temporary errors until its context is done or Config.RetryFor has
// elapsed; it gives up sooner if the client has never reached a node. If a write ends
// without a response, the error wraps [ErrUnknownOutcome], and the write may have taken
// effect. After any other error, it has not.
//
// # Changes
//
// [Client.Stream] iterates over the changes of the store in order, and resumes on another
// node after a failure. A program that stores the last offset can also resume after its
// own restart. [Client.View] maintains a live copy of selected items.
package client

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	defaultRetryFor = time.Minute
	defaultPageSize = 100
	maxPageSize     = 1000 // the largest page that nodes return
	dialTimeout     = 5 * time.Second
	maxIdleConns    = 256              // the limit for each node
	idleConnTimeout = 90 * time.Second // shorter than the nodes' idle timeout
)

// Config holds the settings of a client. Only Endpoints is required.
type Config struct {
	Endpoints []string // URLs of nodes, for example http://10.0.0.1:9917
	APIKey    string   // the API key or a token
	// TLS configures https connections. If it is nil, the system's certificate authorities are trusted.
	TLS *tls.Config

	// Token, if set, is used instead of APIKey and returns the current token. It is called at the start of each
	// call, possibly concurrently. The call keeps that token until it is refused, and then continues only if Token
	// returns another token of the same user. Streams reconnect with the current token, whoever its user is.
	//
	// If Token cannot get a token, it should return an empty string. Calls then fail with ErrUnauthorized, but
	// streams that were open keep trying to reconnect.
	Token func() string

	// OnRefused, if set, receives a token that was refused with status 401, or with 403 for an SQL CALL. It runs
	// before Token is called again, so that the program can drop the token from its cache. It may be called
	// concurrently, and several times for one token.
	OnRefused func(token string)

	// HTTP, if set, is the HTTP client that sends all requests. The TLS field is then ignored. Note that
	// HTTP.Timeout applies to streams too, and ends their connections.
	HTTP *http.Client

	// RetryFor is how long a call retries temporary errors, unless its context is done
	// first. Zero means one minute; a negative value disables retries.
	RetryFor time.Duration

	// WaitForNodes makes calls retry even before any node has been reached, for a cluster
	// that is still starting. By default, they fail as soon as every endpoint has failed.
	WaitForNodes bool

	// PageSize is the number of items that List and Find fetch per request, at most 1000.
	// Zero means 100. The nodes also limit a page of Find to MAX_DOC_FIND.
	PageSize int

	// NoCombining sends each call in its own request. By default, concurrent gets, puts and deletes are
	// combined into shared requests, which do not carry the values of the callers' contexts.
	NoCombining bool

	// NoDrafts makes the cluster replicate each statement of an SQL transaction before it responds. By
	// default, while a transaction holds the write lock, a single node runs each statement and responds at
	// once. These unreplicated statements, called drafts, are written to the Raft log with the commit.
	NoDrafts bool

	// Logger receives reports of node failures. Nil disables logging.
	Logger *slog.Logger
}

// A Client is a connection to a cluster. It is safe for concurrent use. Session,
// Linearizable and similar methods return clients that share its connections; only the
// original needs to be closed.
type Client struct {
	core    *core
	session *session
	// The field "only" pins the client to one endpoint, which then receives all requests. It is nil unless
	// the client was created by At.
	only *endpoint
	// key is the idempotency key for writes. If it is empty, each write generates its own.
	key string
	// tx, if not nil, is the transaction in which SQL statements run.
	tx *SQLTx
	// userToken, if not nil, holds the latest token of the user that KeepUser has chosen.
	userToken *atomic.Pointer[string]

	linearizable bool
	local        bool
	minOffset    uint64
	// arrays requests SQL rows as arrays instead of objects.
	arrays bool
	// busyTimeout, if not nil, limits the wait for the SQL write lock.
	busyTimeout *time.Duration
	// statementTimeout limits the run time of an SQL request. Zero means the nodes' usual limits.
	statementTimeout time.Duration
	// alone makes the client send each call in its own request, instead of combining concurrent calls.
	alone bool
	// tentative makes a call return ErrOverloaded instead of retrying. It is set by callers that have
	// another way to perform the write.
	tentative bool
}

// core is the state shared by a client and all clients derived from it.
type core struct {
	// lazyCursors counts the open cursors that have not prefetched their whole result.
	lazyCursors atomic.Int64

	cfg   Config
	http  *http.Client
	log   *slog.Logger
	nodes *nodes
	heads headWatches
	// skew is how far the nodes' clock is ahead of the local clock, in nanoseconds.
	skew atomic.Int64

	orphans orphans
	strays  strays
	budget  retryBudget
	// reached is set once any endpoint has responded.
	reached atomic.Bool
	// hidesMembers is set once a node has refused to report the membership without a credential.
	hidesMembers atomic.Bool

	firstDiscovery sync.Once
	// discoveryDue wakes the discovery loop.
	discoveryDue chan struct{}
	// The channel "used" is signaled whenever the client sends a request. It wakes the loop that measures
	// latencies.
	used   chan struct{}
	cancel context.CancelFunc
	loops  sync.WaitGroup
}

// Open returns a client for the cluster at cfg.Endpoints. It does not connect, so it
// succeeds even if the cluster is down.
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
		cfg.PageSize = defaultPageSize
	}
	cfg.PageSize = min(cfg.PageSize, maxPageSize)
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	c := &core{cfg: cfg, http: cfg.HTTP, log: cfg.Logger, nodes: newNodes(urls), discoveryDue: make(chan struct{}, 1)}
	c.used = make(chan struct{}, 1)
	c.heads.open = map[headKey]*headWatch{}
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
	c.loops.Go(func() { c.discover(ctx) })
	c.loops.Go(func() { c.measure(ctx) })
	return &Client{core: c, session: newSession(0), alone: cfg.NoCombining}, nil
}

// noRedirect disables redirects, because net/http would follow most of them with a GET, which turns a write
// into a read.
func noRedirect(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }

// parseEndpoint validates the URL of an endpoint and returns it without a trailing slash.
func parseEndpoint(text string) (string, error) {
	u, err := url.Parse(strings.TrimSpace(text))
	if err != nil || (u.Scheme != "http" && u.Scheme != "https") || u.Host == "" ||
		u.RawQuery != "" || u.Fragment != "" {
		return "", fmt.Errorf("client: endpoint %q is not a URL such as http://10.0.0.1:9917", text)
	}
	return strings.TrimSuffix(u.String(), "/"), nil
}

// Close stops node discovery and closes idle connections. It does not interrupt calls and streams in
// progress, which end with their contexts, nor does it release locks. If a canceled Begin still has a
// request in flight, Close waits briefly for the response so that it can roll the transaction back.
func (c *Client) Close() {
	c.core.orphans.close()
	c.core.cancel()
	c.core.loops.Wait()
	c.core.heads.close()
	if c.core.cfg.HTTP == nil {
		c.core.http.CloseIdleConnections()
	}
}

// Session returns a client that tracks the highest offset it has seen separately from c. Its reads reflect
// its own writes, but need not wait for writes made through c. The session starts at offset, which is 0 or
// the Offset of another session, possibly in another process.
func (c *Client) Session(offset uint64) *Client {
	s := *c
	s.session = newSession(offset)
	return &s
}

// Offset returns the highest offset that the client has seen. Pass it to [Client.Session]
// to continue the session elsewhere.
func (c *Client) Offset() uint64 { return c.session.highest() }

// Linearizable returns a client whose reads reflect every write acknowledged to any
// client before the read began. Each read costs a round trip to a quorum of the nodes.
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

// Local returns a client whose reads return whatever the node has applied, without waiting. A read may
// return older data than an earlier read did.
func (c *Client) Local() *Client {
	s := *c
	s.local, s.linearizable = true, false
	return &s
}

// WithKey returns a client that sends key, of 1 to 255 bytes, as the idempotency key. Use it for a single
// write (not an Update) that must take effect only once even if the program repeats it, for example after a
// restart. A repeated write returns the result of the original write. An idempotency key is not a
// credential and does not limit access; to use another API key or token, call [Open].
//
// The cluster remembers a key for a day, or less under heavy load. After that, a repeated write runs again,
// unless the key is a UUIDv7: the cluster refuses a UUIDv7 whose timestamp is so old that the key may have
// been forgotten.
func (c *Client) WithKey(key string) *Client {
	s := *c
	s.key = key
	return &s
}

// At returns a client that sends all requests to url, a node or a load balancer, without
// failover, even if the node is stale. If url is invalid, every call fails.
func (c *Client) At(url string) *Client {
	s := *c
	s.only = newEndpoint(strings.TrimSuffix(url, "/"))
	return &s
}
