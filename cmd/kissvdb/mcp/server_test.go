package mcp

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	sdk "github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/kissvdb/kissvdb/api"
	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/node"
	"github.com/kissvdb/kissvdb/node/embedding/embeddingtest"
)

const apiKey = "0123456789abcdef0123456789abcdef"

func TestMain(m *testing.M) { testenv.Main(m, 1) }

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// startNode starts a node with SQL and a provider of embeddings, and returns its URL.
func startNode(t *testing.T) string { return startWithProvider(t, embeddingtest.New(64)) }

func startWithProvider(t *testing.T, handler http.Handler) string {
	provider := httptest.NewServer(handler)
	t.Cleanup(provider.Close)
	return clienttest.Start(t, 1, clienttest.Options{
		Node: func(cfg *node.Config) { cfg.SQL.Open = true },
		API:  func(cfg *api.Config) { cfg.APIKey, cfg.EmbedURL = apiKey, provider.URL },
	}).Leader().URL
}

// sign returns a token for ann with further claims, which are given without braces.
func sign(t *testing.T, further string) string {
	claims := jwt.MapClaims{"sub": "ann", "exp": time.Now().Add(time.Hour).Unix()}
	must(t, json.Unmarshal([]byte("{"+further+"}"), &claims))
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(apiKey))
	must(t, err)
	return token
}

// An agent is the SDK's client, connected to its own Server.
type agent struct {
	t       *testing.T
	server  *Server
	session *sdk.ClientSession
}

func connect(t *testing.T, url, credential string, write bool) agent {
	db, err := client.Open(client.Config{Endpoints: []string{url}, APIKey: credential})
	must(t, err)
	server := &Server{Client: db, Credential: func() string { return credential }, Write: write}
	in, requests := io.Pipe()
	responses, out := io.Pipe()
	served := make(chan error, 1)
	go func() { served <- server.Serve(t.Context(), in, out) }()
	streams := &sdk.IOTransport{Reader: responses, Writer: requests}
	session, err := sdk.NewClient(&sdk.Implementation{Name: "test"}, nil).Connect(t.Context(), streams, nil)
	must(t, err)
	t.Cleanup(func() {
		session.Close()
		must(t, <-served)
		db.Close()
	})
	return agent{t, server, session}
}

// call calls a tool, checks that the result is valid and contains all wanted texts, and returns the result.
func (a agent) call(tool, args string, wanted ...string) string {
	a.t.Helper()
	res, err := a.session.CallTool(a.t.Context(), &sdk.CallToolParams{Name: tool, Arguments: json.RawMessage(args)})
	must(a.t, err)
	text := res.Content[0].(*sdk.TextContent).Text
	message, err := json.Marshal(res)
	must(a.t, err)
	wantError := len(wanted) > 0 && strings.HasPrefix(wanted[0], `"error"`)
	if len(message) > 40_000 || !json.Valid([]byte(text)) || res.IsError != wantError {
		a.t.Errorf("%s %.200s: %d bytes, isError %t: %.500s", tool, args, len(message), res.IsError, text)
	}
	for _, want := range wanted {
		if !strings.Contains(text, want) {
			a.t.Errorf("%s %.200s: %.500s lacks %s", tool, args, text, want)
		}
	}
	return text
}

// embed embeds the field body of a collection, and waits for the passages.
func (a agent) embed(collection string, setting client.Embedding) {
	a.t.Helper()
	setting.Model, setting.Fields = "small", []string{"body"}
	docs := a.server.Client.Documents(collection)
	_, err := docs.SetEmbedding(a.t.Context(), setting)
	must(a.t, err)
	_, err = docs.WaitForEmbedding(a.t.Context(), nil)
	must(a.t, err)
}

func TestTools(t *testing.T) {
	t.Parallel()
	a := connect(t, startNode(t), apiKey, true)
	const big = "9007199254740993"
	a.call("put", `{"key":"a/b","value":`+big+`}`, `"revision":1`)
	a.call("put", `{"key":"a/b","value":null,"if_revision":0}`, `"error":"revision_mismatch"`)
	a.call("get", `{"key":"a/b"}`, `"value":`+big)
	a.call("find", `{"prefix":"a"}`, `{"keys":[{"key":"a/b","revision":1,"value":`+big+`}]}`)
	a.call("delete", `{"key":"a/b","if_revision":7}`, `"error":"revision_mismatch"`)
	a.call("delete", `{"key":"a/b"}`, `{"deleted":true}`)
	a.call("get", `{"key":"a/b"}`, `"error":"not_found"`)

	a.call("put", `{"collection":"faq","id":"..","doc":{"body":"Rinse the <filter>.","n":`+big+`}}`)
	a.call("put", `{"collection":"faq","id":"2","doc":{"body":"Close the door.","n":9007199254740992}}`)
	a.call("get", `{"collection":"faq","id":".."}`, big, "<filter>")
	a.call("find", `{"collection":"faq","filter":{"n":`+big+`},"fields":["n"]}`, `"count":1`, `"doc":{"n":`+big+`}`)
	a.call("find", `{"collection":"faq","sort":["body"],"limit":1}`, `"count":2`, `"id":"2"`, `"next_offset":1`)
	a.call("search", `{"collection":"faq","text":"doors","language":"english"}`, `"count":1`, `"id":"2"`)
	a.call("ask", `{"collection":"faq","text":"door"}`, `"error":"not_found"`)
	a.call("describe", `{"collection":"faq"}`, `"count":2`, `"embedding":null`, "Rinse")
	a.embed("faq", client.Embedding{})
	a.call("ask", `{"collection":"faq","text":"door","limit":1,"fields":[]}`, `"passage":"Close the door."`, `"semantic":true`)
	a.call("describe", `{"collection":"faq"}`, `"model":"small"`)
	a.call("find", `{"prefix":"_"}`, `{"keys":[]}`)
	a.call("delete", `{"collection":"faq","id":"2"}`, `{"deleted":true}`)

	a.call("execute", `{"sql":"CREATE TABLE t (n)"}`)
	a.call("query", `{"sql":"SELECT n FROM t"}`, `{"columns":["n"],"rows":[]}`)
	a.call("execute", `{"sql":"INSERT INTO t VALUES (?) RETURNING n","params":[`+big+`]}`, `"rows":[[`+big+`]]`, `"rows_affected":1`)
	a.call("query", `{"sql":"SELECT n, 1 n FROM t WHERE n = :n","params":{"n":`+big+`}}`, `"rows":[[`+big+`,1]]`)
	a.call("describe", `null`, `"documents":[{"collection":"faq","count":1}]`, "CREATE TABLE t (n)", `"vectors":[]`)
}

func TestPutKeepsTheExpiry(t *testing.T) {
	t.Parallel()
	a := connect(t, startNode(t), apiKey, true)
	before, err := a.server.Client.Put(t.Context(), "session", 1, client.TTL(time.Hour))
	must(t, err)
	a.call("put", `{"key":"session","value":2}`, `"revision":2`)
	if after, err := a.server.Client.Get(t.Context(), "session"); err != nil || !after.Expires.Equal(before.Expires) {
		t.Errorf("%+v: %v", after, err)
	}
}

func TestInvalidArguments(t *testing.T) {
	t.Parallel()
	a := connect(t, startNode(t), apiKey, true)
	for _, test := range [][3]string{
		{"query", `{}`, "sql"},
		{"query", `{"sql":"SELECT ?","params":7}`, "params"},
		{"find", `{"collection":"c","where":{"a":1}}`, "where"},
		{"find", `{"collection":"c","filter":"a=1"}`, "filter"},
		{"find", `{"collection":"c","limit":-1}`, "limit must be an integer from 0 to 10000, not -1"},
		{"find", `{"collection":"c","limit":1.5}`, "limit must be an integer"},
		{"find", `{"collection":"c","limit":1e999}`, "limit must be an integer"},
		{"find", `{"collection":"c","sort":"n"}`, "sort must be an array of strings"},
		{"find", `{"collection":"c","prefix":"a"}`, "collection or prefix"},
		{"find", `[]`, "must be an object"},
		{"search", `{"collection":"c","text":null}`, "text must be a string"},
		{"query", `{"sql":"SELECT ?","params":"[7]"}`, "params must be an array or an object"},
		{"put", `{"collection":"c","id":"1","doc":"{}"}`, "doc must be an object"},
		{"put", `{"collection":"c","id":"1","doc":""}`, "an object as doc"},
		{"put", `{"collection":"c","id":"1","doc":{},"value":{"n":1}}`, "value for a key"},
		{"put", `{"key":"k","value":"","doc":{"n":1}}`, "value for a key"},
		{"find", `{"prefix":"","filter":{"a":1}}`, "need a collection"},
		{"find", `{}`, "collection or prefix"},
		{"delete", `{"collection":"c"}`, "collection and id"},
		{"delete", `{"collection":"c","id":"1","key":"k"}`, "either key"},
		{"put", `{"key":"k"}`, "value"},
		{"get", `{"` + strings.Repeat("x", 50_000) + `":1}`, "it takes collection, id, key"},
	} {
		a.call(test[0], test[1], `"error":"invalid_argument"`, test[2])
	}
}

func TestNothingWritesWithoutTheFlag(t *testing.T) {
	t.Parallel()
	url := startNode(t)
	writer, a := connect(t, url, apiKey, true), connect(t, url, apiKey, false)
	writer.call("execute", `{"sql":"CREATE TABLE t AS SELECT 1 n"}`)
	writer.call("put", `{"collection":"c","id":"1","doc":{"n":1}}`)
	for _, name := range []string{"put", "delete", "execute"} {
		if _, err := a.session.CallTool(t.Context(), &sdk.CallToolParams{Name: name}); err == nil {
			t.Errorf("the tool %s exists", name)
		}
	}
	for _, sql := range []string{
		"DELETE FROM t", "UPDATE t SET n = 2 RETURNING n", "SELECT 1; DROP TABLE t", "PRAGMA user_version = 7",
		"WITH x AS (SELECT 1) INSERT INTO t SELECT * FROM x", "BEGIN IMMEDIATE",
	} {
		a.call("query", fmt.Sprintf(`{"sql":%q}`, sql), `"error"`)
	}
	a.call("find", `{"collection":"c/delete?","filter":{"n":1}}`, `"error"`)
	a.call("query", `{"sql":"SELECT n FROM t"}`, `"rows":[[1]]`)
	if got, want := a.server.Client.Offset(), writer.server.Client.Offset(); got != want {
		t.Errorf("the offset has moved from %d to %d", want, got)
	}
}

func TestTokenConfinesTheAgent(t *testing.T) {
	t.Parallel()
	url := startNode(t)
	admin := connect(t, url, apiKey, true)
	admin.call("execute", `{"sql":"CREATE TABLE t AS SELECT 7 n"}`)
	admin.call("put", `{"collection":"notes","id":"1","doc":{"owner":"ann"}}`)
	admin.call("put", `{"collection":"notes","id":"2","doc":{"owner":"bob"}}`)
	admin.call("put", `{"collection":"secrets","id":"1","doc":{}}`)
	const statements = `"statements":{"clear":"DELETE FROM t","total":"SELECT sum(n) FROM t"}`
	token := sign(t, `"sql":{`+statements+`},"rules":[{"resource":"doc/notes","allow":["read"],"where":{"owner":"ann"}}]`)
	a := connect(t, url, token, true)
	a.call("describe", `{}`, `{"documents":[{"collection":"notes","count":1}],`+statements+`,"vectors":[]}`)
	a.call("describe", `{"collection":"notes"}`, `"count":1`)
	a.call("get", `{"collection":"notes","id":"2"}`, `"error":"not_found"`)
	a.call("delete", `{"collection":"notes","id":"1"}`, `"error":"forbidden"`)
	a.call("query", `{"sql":"SELECT * FROM t"}`, `"error":"forbidden"`)
	a.call("query", `{"sql":"CALL clear"}`, `"error"`)
	a.call("query", `{"sql":"CALL total"}`, `"rows":[[7]]`)
	a.call("execute", `{"sql":"CALL clear"}`, `"rows_affected":1`)
	connect(t, url, "wrong", false).call("describe", `{}`, `"error":"unauthorized"`, "env block")
}

func TestStatementSet(t *testing.T) {
	t.Parallel()
	url := startNode(t)
	connect(t, url, apiKey, true).call("execute", `{"sql":"CREATE TABLE kissvdb_statements AS `+
		`SELECT 'app' set_name, 'me' name, 'SELECT :_sub' sql UNION SELECT 'app', 'clear', 'DELETE FROM kissvdb_statements'"}`)
	a := connect(t, url, sign(t, `"sql":{"set":"app"}`), false)
	a.call("describe", `{}`, `"statement_set":"app"`)
	a.call("query", `{"sql":"CALL clear"}`, `"error"`)
	a.call("query", `{"sql":"CALL me"}`, `"rows":[["ann"]]`)
}

func TestPipedRequestsAreAnswered(t *testing.T) {
	t.Parallel()
	server := connect(t, startNode(t), apiKey, false).server
	const requests = `{"jsonrpc":"2.0","id":1,"method":"initialize","params":{"protocolVersion":"2025-06-18"}}
{"jsonrpc":"2.0","method":"notifications/initialized"}
{"jsonrpc":"2.0","id":2,"method":"tools/call","params":{"name":"query","arguments":{"sql":"SELECT 6 * 7"}}}
`
	var out strings.Builder
	must(t, server.Serve(t.Context(), strings.NewReader(requests), &out))
	if strings.Count(out.String(), "\n") != 2 || !strings.Contains(out.String(), "[[42]]") {
		t.Error(out.String())
	}
}
