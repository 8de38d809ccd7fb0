package api

import (
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// At most refusalBurst refused credentials are logged in each refusalPeriod.
const (
	refusalBurst  = 3
	refusalPeriod = 3 * time.Second
)

// audit writes an audit log line for an action whose result is err. It logs nothing if the action certainly
// had no effect. It uses the Warn level, so that the line appears in production logs.
func audit(w *response, r *request, err error, action, target string, attrs ...any) {
	outcome := "done"
	switch code := fault.CodeOf(err); {
	case r.write.Replayed || r.Method == http.MethodHead:
		return
	case err == nil:
	case code == fault.Timeout || code == fault.Internal:
		outcome = "unknown"
	default:
		return
	}
	common := []any{"audit", true, "action", action, "target", wire.Clip(target), "outcome", outcome}
	requestLog(w, r).Warn("audit", append(common, attrs...)...)
}

// auditSQL calls audit for each table that the statements of x drop. transaction is the id of the SQL
// transaction that contains the statements, or empty if they run outside a transaction.
func auditSQL(w *response, r *request, err error, transaction string, x *record.SQLExec) {
	var attrs []any
	if transaction != "" {
		attrs = []any{"transaction", wire.Clip(transaction)}
	}
	for _, table := range syntax.DroppedTables(x) {
		audit(w, r, err, "drop_table", table, attrs...)
	}
}

// requestLog returns a logger whose attributes identify the request and its sender.
func requestLog(w *response, r *request) *slog.Logger {
	credential, subject := "none", ""
	switch {
	case r.bearer.token.FromProvider():
		credential, subject = "provider", r.bearer.token.Subject
	case r.bearer.token != nil:
		credential, subject = "token", r.bearer.token.Subject
	case r.bearer.principal != nil:
		credential = "api_key"
	}
	return w.log.With("request_id", w.requestID, "remote", r.RemoteAddr,
		"credential", credential, "sub", wire.Clip(subject))
}

// refusalLog writes audit log lines for rejected API keys and tokens. It is rate-limited, so that failed
// attempts cannot flood the log.
type refusalLog struct {
	mu      sync.Mutex
	since   time.Time // the start of the current refusalPeriod
	logged  int       // the number of lines logged in the current period
	omitted int       // the number of refusals suppressed since the last logged line
}

// note logs that the authentication of r has failed with err. It ignores requests that carried no
// credential.
func (l *refusalLog) note(w *response, r *request, err error) {
	if !fault.Is(err, fault.Unauthorized) {
		return
	}
	if r.Header["Authorization"] == nil && r.Header["X-Api-Key"] == nil && queryToken(r.Request) == "" {
		return
	}
	if omitted, ok := l.admit(time.Now()); ok {
		requestLog(w, r).Warn("audit", "audit", true, "action", "refuse_key", "reason", err.Error(), "omitted", omitted)
	}
}

func (l *refusalLog) admit(now time.Time) (omitted int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now.Sub(l.since) >= refusalPeriod {
		l.since, l.logged = now, 0
	}
	if l.logged == refusalBurst {
		l.omitted++
		return 0, false
	}
	l.logged++
	omitted, l.omitted = l.omitted, 0
	return omitted, true
}

// logSlow logs a slow request. It logs the route pattern instead of the URL, because paths and query
// strings contain user data.
func logSlow(w *response, r *request, took time.Duration) {
	attrs := []any{"method", r.Method, "route", r.route.pattern, "status", w.status, "duration_ms", took.Milliseconds()}
	if r.collection != "" {
		attrs = append(attrs, "collection", wire.Clip(r.collection))
	}
	requestLog(w, r).Warn("slow request", attrs...)
}
