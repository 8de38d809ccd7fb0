package api

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

// Header values. They are shared by all responses and must not be modified.
var (
	jsonType        = []string{"application/json"}
	ndjsonType      = []string{"application/x-ndjson"}
	binaryType      = []string{"application/octet-stream"}
	textType        = []string{"text/plain; charset=utf-8"}
	yamlType        = []string{"text/yaml; charset=utf-8"}
	javaScriptType  = []string{"text/javascript; charset=utf-8"}
	eventStreamType = []string{"text/event-stream; charset=utf-8"}

	noCache = []string{"no-cache"}
	// noStore keeps proxies from answering a linearizable read from their cache.
	noStore     = []string{"no-store"}
	noBuffering = []string{"no"}
)

// commonHeaders produces the headers that every response has.
type commonHeaders struct {
	cors cors
	// node is the value of the Kiss-Node header.
	node []string
	// clusterID returns "" until the node serves a cluster, and the same id from then on.
	clusterID func() string
	// cluster caches the result of clusterID as the value of the Kiss-Cluster header.
	cluster atomic.Pointer[[]string]
	// skewedTime returns the store's time if it differs from the machine's clock. It then replaces that clock in
	// the Date header, from which clients take the timestamps of their idempotency keys.
	skewedTime func() (now time.Time, skewed bool)

	// idPrefix is a random prefix for the request ids that this process generates.
	idPrefix string
	requests atomic.Uint64
}

func newCommonHeaders(n *node.Node, origins []string) *commonHeaders {
	var random [6]byte
	rand.Read(random[:]) // crypto/rand.Read never fails.
	idPrefix := hex.EncodeToString(random[:]) + "-"
	return &commonHeaders{
		cors: newCORS(origins), node: []string{n.ID()}, idPrefix: idPrefix,
		clusterID: n.ServedCluster, skewedTime: n.Health.SkewedStoreTime,
	}
}

// set sets the headers of the response to r, and returns the request id.
func (c *commonHeaders) set(header http.Header, r *http.Request) (requestID string) {
	if given := r.Header["X-Request-Id"]; len(given) == 1 && isValidID(given[0]) {
		requestID = given[0]
	} else {
		requestID = c.newRequestID()
	}
	header["X-Request-Id"] = []string{requestID}
	header["Kiss-Node"] = c.node
	header["Cache-Control"] = noStore
	if cluster := c.clusterValue(); cluster != nil {
		header["Kiss-Cluster"] = cluster
	}
	if now, skewed := c.skewedTime(); skewed {
		header.Set("Date", now.UTC().Format(http.TimeFormat))
	}
	c.cors.apply(header, r)
	return requestID
}

// errorResponse returns the complete response to a request that could not be parsed.
func (c *commonHeaders) errorResponse(f *fault.Error) []byte {
	id := c.newRequestID()
	body := wire.Append(nil, newErrorBody(f, id))
	status := statusOf(f.Code)
	var b bytes.Buffer
	fmt.Fprintf(&b, "HTTP/1.1 %d %s\r\n", status, http.StatusText(status))
	fmt.Fprintf(&b, "Content-Type: application/json\r\nContent-Length: %d\r\nConnection: close\r\n", len(body))
	fmt.Fprintf(&b, "Date: %s\r\n", time.Now().UTC().Format(http.TimeFormat))
	fmt.Fprintf(&b, "X-Request-Id: %s\r\nKiss-Node: %s\r\n", id, c.node[0])
	if cluster := c.clusterValue(); cluster != nil {
		fmt.Fprintf(&b, "Kiss-Cluster: %s\r\n", cluster[0])
	}
	if c.cors.origins == nil {
		b.WriteString("Access-Control-Allow-Origin: *\r\n")
	}
	b.WriteString("\r\n")
	b.Write(body)
	return b.Bytes()
}

// clusterValue returns the value of Kiss-Cluster, or nil while it is unknown.
func (c *commonHeaders) clusterValue() []string {
	if value := c.cluster.Load(); value != nil {
		return *value
	}
	id := c.clusterID()
	if id == "" {
		return nil
	}
	value := []string{id}
	c.cluster.Store(&value)
	return value
}

func (c *commonHeaders) newRequestID() string {
	var buf [32]byte
	return string(strconv.AppendUint(append(buf[:0], c.idPrefix...), c.requests.Add(1), 36))
}

// isValidID reports whether a client's request id may be used in logs and headers.
func isValidID(id string) bool {
	if len(id) == 0 || len(id) > 128 {
		return false
	}
	for i := range len(id) {
		switch c := id[i]; {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9', c == '-', c == '_', c == '.', c == ':':
		default:
			return false
		}
	}
	return true
}
