package speed

import (
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/e2e/harness/sets"
)

// BenchmarkSets compares a node's processor time for a call of a set and for the same statement in a token.
func BenchmarkSets(b *testing.B) {
	nodes := harness.NewProcesses(b, 1, "--sqlite-enabled", "--api-key", harness.APIKey)
	p := nodes.Nodes()[0]
	p.Key = harness.APIKey
	nodes.Start()
	b.Cleanup(nodes.KillAll)
	texts := map[string]string{
		"row":    "SELECT id, body FROM notes WHERE id = :id AND owner = :_me",
		"list":   "SELECT id, body FROM notes WHERE owner = :_me AND id >= :id ORDER BY id LIMIT 20",
		"insert": "INSERT INTO notes (owner, body) VALUES (:_me, :id)",
	}
	script := sets.CreateTable + `CREATE TABLE notes (id INTEGER PRIMARY KEY, owner INTEGER, body TEXT);
		CREATE INDEX by_owner ON notes (owner);
		INSERT INTO notes SELECT value, value % 100, hex(randomblob(20)) FROM generate_series(1, 10000);`
	for name, text := range texts {
		script += "INSERT INTO kissvdb_statements VALUES ('app', '" + name + "', '" + text + "');"
	}
	setup := map[string]any{"sql": script, "script": true}
	if _, err := p.Do(b.Context(), http.MethodPost, "/v1/sql/exec", setup, nil); err != nil {
		b.Fatal(err)
	}
	params := []byte(`{"_me":7}`)
	for _, call := range []struct{ name, route string }{{"row", "query"}, {"list", "query"}, {"insert", "exec"}} {
		b.Run(call.name, func(b *testing.B) {
			listed := map[string]string{call.name: texts[call.name]}
			token := callCost{token: sets.Token(b, access.SQLClaim{Statements: listed, Params: params})}
			set := callCost{token: sets.Token(b, access.SQLClaim{Set: "app", Params: params})}
			// Short turns expose both kinds to the same changes in the speed of the machine.
			const turns = 10
			for range turns {
				token.measure(b, p, call.route, call.name, *duration/turns)
				set.measure(b, p, call.route, call.name, *duration/turns)
			}
			b.ReportMetric(token.microseconds(), "token-us")
			b.ReportMetric(set.microseconds(), "set-us")
		})
	}
}

// callCost adds up the calls with one token, and the processor time that a node has used for them.
type callCost struct {
	token string
	calls atomic.Int64
	cpu   time.Duration
}

func (c *callCost) microseconds() float64 {
	return float64(c.cpu.Microseconds()) / float64(c.calls.Load())
}

// measure lets 16 clients call a statement for the duration d.
func (c *callCost) measure(b *testing.B, p *harness.Process, route, name string, d time.Duration) {
	user := *p.Client
	user.Key = c.token
	body := map[string]any{"sql": "CALL " + name, "params": map[string]int{"id": 507}}
	before, end := cpuTime(p), time.Now().Add(d)
	var clients sync.WaitGroup
	for range 16 {
		clients.Go(func() {
			for ; time.Now().Before(end); c.calls.Add(1) {
				if _, err := user.Do(b.Context(), http.MethodPost, "/v1/sql/"+route, body, nil); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	clients.Wait()
	c.cpu += cpuTime(p) - before
}
