package api

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/node"
)

// logLines collects the output of a JSON logger.
type logLines struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (l *logLines) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.Write(b)
}

// take returns the log lines that have the given message, and empties the log.
func (l *logLines) take(t *testing.T, message string) (lines []map[string]any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for text := range strings.Lines(l.buf.String()) {
		var line map[string]any
		if err := json.Unmarshal([]byte(text), &line); err != nil || strings.Contains(text, "secret") {
			t.Errorf("the log has %s: %v", text, err)
		}
		if line["msg"] == message {
			lines = append(lines, line)
		}
	}
	l.buf.Reset()
	return lines
}

// tokenOf returns request headers with a token that has full access and the given subject and rate limits.
func tokenOf(t *testing.T, subject string, rate access.Rate) headers {
	text, err := access.Sign(signingKey, access.Claims{Write: []string{"*"}, Rate: rate,
		RegisteredClaims: jwt.RegisteredClaims{Subject: subject, ExpiresAt: jwt.NewNumericDate(time.Now().Add(time.Hour))}})
	if err != nil {
		t.Fatal(err)
	}
	return headers{"Authorization": "Bearer " + text}
}

func TestAuditLog(t *testing.T) {
	t.Parallel()
	var log logLines
	n := openNodeWith(t, node.Config{Dir: t.TempDir(), Events: event.Config{BufferSize: 100}, SQL: sqlite.Config{Open: true}})
	f := newFixtureOn(t, n, func(c *Config) {
		c.APIKey, c.Logger, c.SlowRequest = signingKey, slog.New(slog.NewJSONHandler(&log, nil)), time.Nanosecond
	})
	const subject = "ann\n{\"audit\":true}"
	ann := tokenOf(t, subject, access.Rate{})
	f.do("PUT", "/v1/doc/c/secret?ttl_ms=600000", `{"a":"secret"}`, ann)
	if slow := log.take(t, "slow request"); len(slow) != 1 || slow[0]["route"] != "/v1/doc/{collection}/{id}" || slow[0]["collection"] != "c" || slow[0]["sub"] != subject {
		t.Errorf("slow requests: %v", slow)
	}
	var begun struct{ Transaction string }
	for _, c := range []struct{ method, path, body, want string }{
		{"DELETE", "/v1/doc/c", "", "drop_collection doc/c"},
		{"POST", "/v1/vector/v", `{"dim":1,"metric":"dot"}`, ""},
		{"DELETE", "/v1/vector/v", "", "drop_collection vector/v"},
		{"DELETE", "/v1/vector/v", "", ""},
		{"POST", "/v1/sql/exec", `{"script":true,"sql":"CREATE TABLE a(x); CREATE TABLE b(x); CREATE TABLE c(x); CREATE TABLE d(x); CREATE TABLE e(x); CREATE TABLE \"f\nf\"(x)"}`, ""},
		{"POST", "/v1/sql/exec", `{"sql":"/* secret */ drop table if exists main.[a]"}`, "drop_table a"},
		{"POST", "/v1/sql/exec", `{"script":true,"sql":"DROP TABLE b; DROP TABLE missing"}`, ""},
		{"POST", "/v1/sql/exec", `{"script":true,"sql":"INSERT INTO c VALUES ('DROP TABLE c'); DROP TABLE b; DROP TABLE \"f\nf\""}`, "drop_table b, drop_table f\nf"},
		{"POST", "/v1/tx", `{"operations":[{"op":"sql.exec","sql":"DROP TABLE c"}]}`, "drop_table c"},
		{"POST", "/v2/pipeline", `{"requests":[{"type":"execute","stmt":{"sql":"DROP TABLE d"}}]}`, "drop_table d"},
		{"POST", "/v1/sql/begin", `{"timeout_ms":60000}`, ""},
		{"POST", "/v1/sql/exec", `{"sql":"DROP TABLE e","transaction":"ID"}`, "drop_table e ID"},
		{"POST", "/v1/sql/commit", `{"transaction":"ID"}`, ""},
		{"GET", "/v1/backup", "", "backup download"},
		{"GET", "/debug/pprof/goroutine", "", "profile goroutine"},
		{"HEAD", "/debug/pprof/goroutine", "", ""},
		{"DELETE", "/v1/cluster/members/n1", "", ""},
	} {
		a := f.do(c.method, c.path, strings.ReplaceAll(c.body, `"ID"`, `"`+begun.Transaction+`"`), ann)
		if c.path == "/v1/sql/begin" && json.Unmarshal([]byte(a.body), &begun) != nil {
			t.Fatal(a.body)
		}
		var got []string
		for _, line := range log.take(t, "audit") {
			if line["audit"] != true || line["sub"] != subject || line["outcome"] != "done" {
				t.Errorf("%s: %v", c.path, line)
			}
			got = append(got, fmt.Sprint(line["action"], " ", line["target"]))
			if line["transaction"] == begun.Transaction {
				got[len(got)-1] += " ID"
			}
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("%s %s %s answers %d %.200q and logs %q, want %q", c.method, c.path, c.body, a.status, a.body, got, c.want)
		}
	}

	f.get("/v1/state/k").want(t, 401, "unauthorized")
	f.do("GET", "/v1/state/k", "", headers{"X-API-Key": "secret"}).want(t, 401, "unauthorized")
	if lines := log.take(t, "audit"); len(lines) != 1 || lines[0]["action"] != "refuse_key" {
		t.Errorf("refusals: %v", lines)
	}
}

func TestRefusalsAreThinnedOut(t *testing.T) {
	t.Parallel()
	var l refusalLog
	var logged []int
	start := time.Now()
	for i := range 11 {
		if omitted, ok := l.admit(start.Add(refusalPeriod * time.Duration(i) / 10)); ok {
			logged = append(logged, omitted)
		}
	}
	if !slices.Equal(logged, []int{0, 0, 0, 7}) {
		t.Errorf("the lines report %v omitted ones", logged)
	}
}
