package upgrade

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/e2e/harness/release"
	"github.com/kissvdb/kissvdb/fsm/record"
)

// releaseFormat is the newest record format of the last release.
const releaseFormat = 15

// An exchange pairs a request that the last release accepts with a part of the expected response. Two
// placeholders are available. NAME becomes a name that is unique to each call of mixedCluster.round. TX
// becomes the id of the most recent SQL transaction.
type exchange struct {
	request, answer string
	// ruled is set if the request is sent with a token that has ownerRule and senderRule.
	ruled bool

	step string // the value of the Kiss-Step header
	// draft allows the node to answer the first attempt of an SQL statement before it is in the log.
	draft bool
}

// exchanged is the response that a node has sent to the request of an exchange.
type exchanged struct {
	header http.Header
	body   map[string]any
}

const (
	ownerRule  = `doc/* read,create,update,delete {"owner":"ann"}`
	senderRule = `doc/mail read,create,update {"from.id":"ann"}`
)

// largeCollection is the number of documents in the collection "large". It is too large to be scanned while
// a log entry is applied.
const largeCollection = 2500

var documentExchanges = []exchange{
	{request: `POST /v1/state/batch_put {"atomic":true,"operations":[
		{"key":"doc:NAME:1","value":{"owner":"ann","rank":2}}, {"key":"doc:NAME:2","value":{"owner":"ann","rank":3}},
		{"key":"doc:NAME:3","value":{"owner":"bob","rank":4}}, {"key":"doc:NAME:4","value":{"owner":"bob","rank":1}}]}`},
	{
		request: `POST /v1/doc/NAME/update {"filter":{"owner":"bob"},"sort":["rank"],"set":{"at":{"$now":0}},"add":{"n":1}}`,
		answer:  `{"documents":[{"id":"4","revision":2,"doc":{"n":1}}]}`,
	},
	{
		request: `POST /v1/doc/NAME/update {"filter":{"rank":{"$gt":1}},"sort":["-rank"],"unset":["rank"]}`,
		answer:  `{"documents":[{"id":"2","revision":2}]}`, ruled: true,
	},
	{
		request: `POST /v1/doc/NAME/update {"filter":{"$id":"5"},"upsert":true,"set":{"owner":"ann"}}`,
		answer:  `{"documents":[{"id":"5","revision":1}]}`, ruled: true,
	},
	{request: `PATCH /v1/doc/NAME/1 {"seen":true}`, answer: `{"revision":2}`, ruled: true},
	{request: `PATCH /v1/doc/NAME/1 {"owner":"bob"}`, answer: `{"error":"forbidden"}`, ruled: true},
	{request: `DELETE /v1/doc/NAME/5`, answer: `{"deleted":true}`, ruled: true},
	{request: `POST /v1/doc/NAME/delete {"filter":{"rank":{"$gt":0}}}`, answer: `{"deleted":1}`, ruled: true},
	{
		request: `POST /v1/tx {"operations":[{"op":"doc.update","collection":"NAME","filter":{"rank":4},"set":{"rank":1}},
			{"op":"doc.delete_matching","collection":"NAME","filter":{"rank":1}}, {"op":"state.add","key":"NAME","by":7}]}`,
		answer: `{"results":[{"documents":[{"id":"3"}]},{"deleted":2},{"value":7}]}`,
	},
	{request: `DELETE /v1/doc/NAME`, answer: `{"deleted":1}`},

	{request: `PUT /v1/doc/large/NAME-a {"owner":"ann","round":"NAME","n":-1}`, ruled: true},
	{request: `PUT /v1/doc/large/NAME-b {"owner":"bob","round":"NAME","n":-2}`},
	{
		request: `POST /v1/doc/large/update {"filter":{"round":"NAME"},"sort":["n"],"limit":5,"set":{"tags":["NAME"]}}`,
		answer:  `{"documents":[{"id":"NAME-b"},{"id":"NAME-a"}]}`,
	},
	{
		request: `POST /v1/doc/large/update {"filter":{"tags":{"$contains":"NAME"}},"limit":5,"add":{"n":-5}}`,
		answer:  `{"documents":[{"id":"NAME-a","doc":{"n":-6}}]}`, ruled: true,
	},
	{request: `POST /v1/doc/large/delete {"filter":{"n":{"$lt":0}}}`, answer: `{"deleted":2}`},
}

// strictExchanges exercise the stricter validation of record format 8. Their responses would differ if a node
// wrote the requests to the log in an older format.
var strictExchanges = []exchange{
	{request: `PUT /v1/doc/mail/NAME {"from":{"id":"ann"},"to":[{"id":"bob"}]}`, answer: `{"revision":1}`, ruled: true},
	{request: `PUT /v1/doc/mail/NAME {"from.id":"ann","from":{"id":"bob"}}`, answer: `{"error":"forbidden"}`, ruled: true},
	{request: `PATCH /v1/doc/mail/NAME {"from.id":"ann","from":{"id":"bob"}}`, answer: `{"error":"forbidden"}`, ruled: true},
	{request: `POST /v1/doc/mail {"from.id":"ann","from":{"id":"bob"}}`, answer: `{"error":"forbidden"}`, ruled: true},
	{request: `POST /v1/doc/mail/update {"filter":{"$id":"NAME"},"unset":["to.id"]}`, answer: `{"error":"wrong_type"}`},
}

var sqlExchanges = []exchange{
	{request: `POST /v1/sql/exec {"script":true,"sql":"CREATE TABLE NAME (id INTEGER PRIMARY KEY, parent REFERENCES NAME,` +
		` r DEFAULT (random()), at DEFAULT (datetime('now','subsec'))); INSERT INTO NAME (id) VALUES (1)"}`},
	{request: `POST /v1/sql/begin {"mode":"deferred","timeout_ms":60000}`},
	{request: `POST /v1/sql/query {"transaction":"TX","sql":"SELECT id FROM NAME"}`, answer: `{"rows":[{"id":1}]}`},
	{request: `POST /v1/sql/exec {"transaction":"TX","sql":"INSERT INTO NAME (parent) VALUES (1)"}`, answer: `{"last_insert_id":2}`},
	{request: `POST /v1/sql/exec {"transaction":"TX","sql":"CREATE TEMP VIEW v AS SELECT id FROM NAME"}`},
	{request: `POST /v1/sql/query {"transaction":"TX","sql":"SELECT max(id) AS id FROM v"}`, answer: `{"rows":[{"id":2}]}`},
	{request: `POST /v1/sql/exec {"transaction":"TX","sql":"SAVEPOINT s"}`},
	{request: `POST /v1/sql/exec {"transaction":"TX","sql":"DELETE FROM NAME"}`, answer: `{"rows_affected":2}`},
	{request: `POST /v1/sql/exec {"transaction":"TX","sql":"ROLLBACK TO s"}`},
	{
		request: `POST /v1/sql/exec {"transaction":"TX","sql":"INSERT INTO NAME (parent) VALUES (9)"}`,
		answer:  `{"sqlite_code":"SQLITE_CONSTRAINT_FOREIGNKEY"}`,
	},
	{request: `POST /v1/sql/commit {"transaction":"TX"}`},
	{request: `POST /v1/sql/query {"sql":"SELECT id FROM NAME"}`, answer: `{"rows":[{"id":1},{"id":2}]}`},
	{request: `POST /v1/sql/exec {"script":true,"sql":"PRAGMA foreign_keys=OFF; UPDATE NAME SET parent = 2 WHERE id = 1"}`},
	{
		request: `POST /v1/sql/exec {"script":true,"sql":"PRAGMA foreign_keys=OFF; DELETE FROM NAME WHERE id = 1"}`,
		answer:  `{"sqlite_code":"SQLITE_CONSTRAINT_FOREIGNKEY"}`,
	},
	// This statement is so slow that the nodes run it in the background, instead of while they apply its
	// log entry.
	{
		request: `POST /v1/sql/exec {"sql":"INSERT INTO NAME (id) SELECT max(value) FROM generate_series(1, 100000)"}`,
		answer:  `{"last_insert_id":100000}`,
	},
}

// mixedKey is the API key of a mixedCluster.
const mixedKey = "a-key-of-thirty-two-bytes-or-more"

// mixedCluster is a cluster whose nodes run different versions.
type mixedCluster struct {
	*harness.Processes
	// token has the access rules ownerRule and senderRule. It is sent if exchange.ruled is true.
	token string

	sent, rounds int
	offset       uint64 // the highest offset in any response
	transaction  string
}

// requestsDuringUpdate checks that every mix of two versions, under a leader of either version, answers the
// requests that the older version supports. As long as any member is old, the older version must also be
// able to read the snapshots and the SQL file of the newer version. An SQL transaction is open during every
// restart.
func requestsDuringUpdate(t *testing.T, from, to release.Tree) {
	c := &mixedCluster{Processes: harness.NewProcesses(t, 3, "--sqlite-enabled")}
	for _, p := range c.Nodes() {
		p.SetProgram(from.Program())
		p.Key = mixedKey
		p.AddEnv("RUSTKISS_API_KEY=" + mixedKey)
	}
	c.Start()
	c.token = strings.TrimSpace(c.command(t, from, c.Nodes()[0], "token", "--rule", ownerRule, "--rule", senderRule))
	c.fill(t)
	c.exchange(t, exchange{request: fmt.Sprintf(`POST /v1/sql/exec {"sql":%q}`, createDrafted)})
	for i, p := range c.Nodes() {
		next := c.Nodes()[(i+1)%len(c.Nodes())]
		// Without a newer record format, even the last node can be rolled back.
		final := i == len(c.Nodes())-1 && record.Format > releaseFormat
		tx := c.beginDrafted(t, next)
		c.Replace(p, to.Program())
		if final {
			c.awaitFormat(t, p, from)
		}
		tx.moveTo(t, p)
		tx.commit(t, p)
		for _, leader := range []*harness.Process{p, next} {
			c.command(t, to, p, "cluster", "lead", leader.ID)
			for range c.Nodes() {
				c.round(t)
			}
			c.command(t, from, c.Nodes()[len(c.Nodes())-1], "verify")
			c.command(t, to, p, "verify")
		}
		if !final {
			c.rollBack(t, p, from)
			c.exchange(t, exchange{request: `POST /v1/sql/begin {"timeout_ms":60000}`})
			c.exchange(t, exchange{request: `POST /v1/sql/exec {"transaction":"TX","sql":"INSERT INTO drafted DEFAULT VALUES"}`})
			c.Replace(p, to.Program())
			c.exchange(t, exchange{request: `POST /v1/sql/commit {"transaction":"TX"}`})
		}
	}
	c.CheckNeverRebuilt(t)
}

// awaitFormat waits until the cluster has switched to a record format whose snapshots the older version refuses.
func (c *mixedCluster) awaitFormat(t *testing.T, p *harness.Process, older release.Tree) {
	clienttest.WaitFor(t, "the next record format", func() error {
		backup := filepath.Join(t.TempDir(), "backup")
		c.command(t, older, p, "backup", backup)
		refusal, err := exec.Command(older.Program(), "inspect", backup).CombinedOutput()
		if err == nil {
			return harness.ErrNotYet
		}
		t.Logf("the older version says: %s", refusal)
		return nil
	})
}

// rollBack downgrades the upgraded node p, and checks that the older version can use p's files. It first
// makes p the leader, has p take a snapshot, and sends more writes. The older version thus finds a snapshot,
// and also finds later changes in the log and in the SQL file.
func (c *mixedCluster) rollBack(t *testing.T, p *harness.Process, older release.Tree) {
	c.command(t, older, p, "cluster", "lead", p.ID)
	backup := filepath.Join(t.TempDir(), "backup")
	c.command(t, older, p, "backup", backup)
	c.command(t, older, p, "restore", backup, "--data-dir", t.TempDir())
	c.round(t)
	tx := c.beginDrafted(t, p)
	c.Replace(p, older.Program())
	tx.moveTo(t, p)
	tx.commit(t, p)
	c.round(t)
	c.command(t, older, p, "verify")
}

// command runs the kissvdb program of version v against p, and returns its output.
func (c *mixedCluster) command(t *testing.T, v release.Tree, p *harness.Process, args ...string) string {
	t.Helper()
	cmd := exec.Command(v.Program(), args...)
	cmd.Env = []string{"KISSVDB_ENDPOINTS=" + p.URL, "RUSTKISS_API_KEY=" + mixedKey}
	return harness.Output(t, cmd)
}

// fill writes the large collection.
func (c *mixedCluster) fill(t *testing.T) {
	const batch = 250
	for first := 0; first < largeCollection; first += batch {
		var puts []string
		for n := first; n < first+batch; n++ {
			puts = append(puts, fmt.Sprintf(`{"key":"doc:large:%d","value":{"owner":"ann","n":%d}}`, n, n))
		}
		c.exchange(t, exchange{request: `POST /v1/state/batch_put {"operations":[` + strings.Join(puts, ",") + `]}`})
	}
}

// round sends the requests of documentExchanges, strictExchanges and sqlExchanges, and checks the responses.
// It also commits an SQL transaction that contains a draft (see draftedTx). Each call of round sends a given
// request to a different node than the previous call did.
func (c *mixedCluster) round(t *testing.T) {
	c.rounds++
	for i, e := range slices.Concat(documentExchanges, strictExchanges, sqlExchanges) {
		c.exchangeWith(t, c.Nodes()[(c.rounds+i)%len(c.Nodes())], e)
	}
	p := c.Nodes()[c.rounds%len(c.Nodes())]
	c.beginDrafted(t, p).commit(t, p)
}

func (c *mixedCluster) exchange(t *testing.T, e exchange) {
	t.Helper()
	c.exchangeWith(t, c.Nodes()[c.sent%len(c.Nodes())], e)
}

// exchangeWith sends the request of e to p, and checks the response. It retries during an election. It does
// not retry the error "overloaded", because that is how a node refuses requests that need all members to be
// upgraded.
func (c *mixedCluster) exchangeWith(t *testing.T, p *harness.Process, e exchange) exchanged {
	t.Helper()
	c.sent++
	expand := strings.NewReplacer("NAME", fmt.Sprint("round", c.rounds), "TX", c.transaction).Replace
	sender := *p.Client
	sender.Header = http.Header{"Kiss-Min-Offset": {fmt.Sprint(c.offset)}, "Idempotency-Key": {fmt.Sprint(c.sent)}}
	sender.Received = new(http.Header)
	if e.step != "" {
		sender.Header.Set("Kiss-Step", e.step)
	}
	if e.draft {
		sender.Header.Set("Kiss-Drafts", "allow")
	}
	if e.ruled {
		sender.Key = c.token
	}
	method, rest, _ := strings.Cut(expand(e.request), " ")
	path, text, hasBody := strings.Cut(rest, " ")
	var body any
	if hasBody {
		body = json.RawMessage(text)
	}
	var got, want map[string]any
	var err error
	clienttest.WaitFor(t, "a leader", func() error {
		var offset uint64
		offset, err = sender.Do(harness.RequestContext(t), method, path, body, &got)
		sender.Header.Del("Kiss-Drafts")
		c.offset = max(c.offset, offset)
		if f, ok := errors.AsType[*harness.Failure](err); ok && (f.Code == "no_leader" || f.Status == http.StatusGatewayTimeout) {
			return err
		}
		return nil
	})
	if f, refused := errors.AsType[*harness.Failure](err); refused && e.answer != "" {
		got = map[string]any{"error": f.Code, "sqlite_code": f.SQLiteCode}
	}
	if err := json.Unmarshal([]byte(cmp.Or(expand(e.answer), "{}")), &want); err != nil {
		t.Fatal(err)
	}
	if got == nil || !extends(got, want) {
		t.Fatalf("%s: %s %s %.300s: %v\n got %v\nwant %v", p.ID, method, path, text, err, got, want)
	}
	if path == "/v1/sql/begin" {
		c.transaction = got["transaction"].(string)
	}
	return exchanged{*sender.Received, got}
}
