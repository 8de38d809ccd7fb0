package api

import (
	"container/list"
	"context"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kissvdb/kissvdb/internal/fault"
)

const (
	// maxPendingConns is how many connections may exist that have not sent a complete
	// request yet, including those in a TLS handshake. Each uses about 20 KiB.
	maxPendingConns = 1024
	// pendingPatience is how long such a connection is protected if another client
	// needs a connection.
	pendingPatience = time.Second
	// defaultSpare is the default number of connections for maintenance.
	defaultSpare = 16
)

// connLimiter limits the number of connections, because each uses one of the process's
// files. If the limit is reached, a new connection replaces an idle one: the connection
// between two requests that has been idle for the longest, or else one that has sent no
// request in time. So neither silent clients nor garbage can block others.
//
// If there is no such connection, for example because all are streams, the new one
// becomes a spare connection. It is good for a single request. Unless that is about the
// health and maintenance of this node, the response is an error that explains the
// problem.
type connLimiter struct {
	most  int // limit for clients; 0 = none
	spare int // additional connections

	mu           sync.Mutex // guards the following fields, and conn.state
	clients      int
	pendingConns list.List // of *conn without a request yet, oldest first
	idle         list.List // of *conn between two requests, idle for the longest first
	spareConns   list.List // of spare *conn without a request yet, oldest first
	spareInUse   list.List // of spare *conn with a request, oldest first
}

// connState is the state of a connection in the limiter.
type connState struct {
	queue   *list.List // nil = a client's request is being handled
	at      *list.Element
	since   time.Time   // when it was accepted
	isSpare bool        // it does not count as a client
	closed  atomic.Bool // or about to be closed
}

// add registers a new connection. It may close another one.
func (p *connLimiter) add(c *conn) {
	p.mu.Lock()
	var late *conn
	if p.pendingConns.Len() >= maxPendingConns {
		late = p.pendingConns.Front().Value.(*conn)
		p.remove(late)
	}
	c.state.since = time.Now()
	if late == nil && p.most > 0 && p.clients >= p.most {
		late = p.evictable(c.state.since)
		if c.state.isSpare = late == nil; c.state.isSpare {
			late = p.oldestSpare()
		}
		if late != nil {
			p.remove(late)
		}
	}
	if c.state.isSpare {
		c.state.enqueue(c, &p.spareConns)
	} else {
		p.clients++
		c.state.enqueue(c, &p.pendingConns)
	}
	p.mu.Unlock()
	if late != nil {
		_ = late.Conn.Close()
	}
}

// evictable returns the connection that a new one may replace, or nil.
func (p *connLimiter) evictable(now time.Time) *conn {
	if at := p.idle.Front(); at != nil {
		return at.Value.(*conn)
	}
	if at := p.pendingConns.Front(); at != nil && now.Sub(at.Value.(*conn).state.since) > pendingPatience {
		return at.Value.(*conn)
	}
	return nil
}

// oldestSpare returns the spare connection that must be closed for a new one, or nil.
func (p *connLimiter) oldestSpare() *conn {
	if p.spareConns.Len()+p.spareInUse.Len() < p.spare {
		return nil
	}
	if at := p.spareConns.Front(); at != nil {
		return at.Value.(*conn)
	}
	return p.spareInUse.Front().Value.(*conn)
}

// enqueue adds a connection to the end of a queue.
func (l *connState) enqueue(c *conn, queue *list.List) { l.queue, l.at = queue, queue.PushBack(c) }

// dequeue removes the connection from its queue.
func (l *connState) dequeue() {
	if l.queue != nil {
		l.queue.Remove(l.at)
		l.queue, l.at = nil, nil
	}
}

// remove removes a connection. It is called with mu held and may be called more than
// once.
func (p *connLimiter) remove(c *conn) {
	if c.state.closed.Swap(true) {
		return
	}
	c.state.dequeue()
	if !c.state.isSpare {
		p.clients--
	}
}

// closed is called when a connection was closed.
func (p *connLimiter) closed(c *conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.remove(c)
}

// changed is called by net/http when the state of a connection changes.
func (p *connLimiter) changed(raw net.Conn, state http.ConnState) {
	c, ok := raw.(*conn)
	if !ok || state != http.StateActive && state != http.StateIdle {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case c.state.closed.Load():
	case state == http.StateIdle:
		c.state.enqueue(c, &p.idle)
	case !c.state.isSpare:
		c.state.dequeue()
	case p.clients < p.most: // there is space for another client again
		c.state.dequeue()
		c.state.isSpare = false
		p.clients++
	default:
		c.state.dequeue()
		c.state.enqueue(c, &p.spareInUse)
	}
}

// connKey is the context key for the connection of a request.
type connKey struct{}

// withConn returns the context of a connection's requests.
func withConn(ctx context.Context, raw net.Conn) context.Context {
	if c, ok := raw.(*conn); ok {
		ctx, c.reader.gone = context.WithCancel(ctx)
	}
	return context.WithValue(ctx, connKey{}, raw)
}

// admitConn refuses a request on a spare connection, unless it is about maintenance.
func (s *Server) admitConn(rw *response, r *http.Request) error {
	c, ok := r.Context().Value(connKey{}).(*conn)
	if !ok {
		return nil
	}
	if c.state.closed.Load() {
		panic(http.ErrAbortHandler) // the connection was just closed for another one
	}
	if !c.state.isSpare {
		return nil
	}
	rw.Header()["Connection"] = []string{"close"}
	if isMaintenance(r.URL.Path) {
		return nil
	}
	return fault.New(fault.Overloaded, "all %d client connections of this node are in use: ask another node, or raise the limit of open files (ulimit -n, LimitNOFILE)", s.conns.most)
}

// isMaintenance reports whether a path is about the health and maintenance of this
// node.
func isMaintenance(path string) bool {
	switch path {
	case "/livez", "/readyz", "/v1/health", "/v1/metrics", "/v1/cluster":
		return true
	}
	return strings.HasPrefix(path, "/v1/cluster/")
}
