package mcp

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/node/embedding/embeddingtest"
)

func TestSlipsAreNotSilent(t *testing.T) {
	t.Parallel()
	a := connect(t, startNode(t), apiKey, true)
	a.call("put", `{"collection":"c","id":"1","doc":{"body":"pump","total":1,"tags":["go"],"items":[{"n":1}],"a b":2}}`)
	a.call("put", `{"collection":"c","id":"2","doc":{"body":"pump","total":2,"home":{"city":"Oslo"},"a b":1,"x.y":1}}`)
	a.embed("c", client.Embedding{})
	for _, sort := range []string{`"total desc"`, `"total:-1"`, `"+total"`, `"body,total"`, `"body","total DESC"`} {
		a.call("find", `{"collection":"c","sort":[`+sort+`]}`, `"error":"invalid_argument"`, "-total")
	}
	for _, test := range [][3]string{
		{"find", `"sort":["-totl"]`, `has the fields [\"totl\"]`},
		{"find", `"fields":["total","price"]`, `has the fields [\"price\"]`},
		{"find", `"filter":{"id":"1"}`, `has the fields [\"id\"]`},
		{"find", `"filter":{"$or":[{"total":1},{"$not":{"totl":1}}]}`, `has the fields [\"totl\"]`},
		{"find", `"filter":{"items.n":1}`, "does not descend"},
		{"find", `"filter":{"tags":"go"}`, "hold arrays"},
		{"find", `"filter":{"tags":{"$nin":["go"]}}`, "hold arrays"},
		{"search", `"text":"pump","filter":{"totl":1}`, "totl"},
		{"search", `"text":"pump","fields":["totl"]`, "totl"},
		{"ask", `"text":"pump","fields":["totl"]`, "totl"},
	} {
		a.call(test[0], `{"collection":"c",`+test[1]+`}`, test[2])
	}
	for _, args := range []string{
		`"sort":["a b","-$id"]`, `"sort":["home.city"],"fields":["total","x.y"]`, `"filter":{"total":7}`, `"offset":9`,
		`"filter":{"tags":{"$contains":"go"}}`, `"filter":{"tags":["go"]}`, `"filter":{"$text":"pump"},"sort":["-$score"]`,
		`"filter":{"tags":{"$ne":"go","$not":{"$contains":"go"}}}`, `"filter":{"items":{"$elemMatch":{"n":1}}}`,
	} {
		if text := a.call("find", `{"collection":"c",`+args+`}`); strings.Contains(text, `"note"`) {
			t.Errorf("%s has a note: %s", args, text)
		}
	}
}

func TestNamesThatAreNotDocuments(t *testing.T) {
	t.Parallel()
	url := startNode(t)
	a := connect(t, url, apiKey, true)
	a.call("execute", `{"sql":"CREATE TABLE t (n)"}`)
	must(t, a.server.Client.Vectors("v").Create(t.Context(), 3, client.Cosine))
	for name, note := range map[string]string{"t": noteTable, "v": noteVectors, "typo": noteNoDocuments} {
		a.call("describe", fmt.Sprintf(`{"collection":%q}`, name), note)
		a.call("find", fmt.Sprintf(`{"collection":%q,"sort":["a b"]}`, name), note)
		a.call("search", fmt.Sprintf(`{"collection":%q,"text":"pump"}`, name), note)
		a.call("get", fmt.Sprintf(`{"collection":%q,"id":"1"}`, name), `"error":"not_found"`, note)
		a.call("delete", fmt.Sprintf(`{"collection":%q,"id":"1"}`, name), note)
		a.call("ask", fmt.Sprintf(`{"collection":%q,"text":"pump"}`, name), `"error":"not_found"`, note)
	}
	const vectors = `"vectors":{"count":0,"dim":3,"metric":"cosine"}`
	connect(t, url, sign(t, `"read":["vector/v"]`), false).call("describe", `{"collection":"v"}`, vectors)
	a.call("put", `{"collection":"v","id":"1","doc":{}}`)
	a.call("describe", `{"collection":"v"}`, vectors, `"id":"1"`)
}

func TestDescribeShowsTheEmbeddingUnderARule(t *testing.T) {
	t.Parallel()
	provider := embeddingtest.New(64)
	url := startWithProvider(t, provider)
	admin := connect(t, url, apiKey, true)
	admin.call("put", `{"collection":"c","id":"1","doc":{"tenant":"acme","body":"pump"}}`)
	a := connect(t, url, sign(t, `"rules":[{"resource":"doc/c","allow":["read"],"where":{"tenant":"acme"}}]`), false)
	a.call("describe", `{"collection":"c"}`, `"embedding":null`)
	admin.embed("c", client.Embedding{FilterFields: []string{"tenant"}})
	before := provider.Passages()
	a.call("describe", `{"collection":"c"}`, `"embedding":{"filter_fields":["tenant"]`)
	if provider.Passages() != before {
		t.Error("describe has called the provider")
	}
}

func TestAdviceFitsTheCause(t *testing.T) {
	t.Parallel()
	provider := embeddingtest.New(64)
	url := startWithProvider(t, provider)
	a := connect(t, url, apiKey, true)
	a.call("put", `{"collection":"c","id":"1","doc":{"body":"pump"}}`)
	a.call("put", `{"collection":"c","id":"2","doc":{}}`)
	a.call("ask", `{"collection":"c","text":"pump"}`, `"error":"not_found"`, "search needs no embedding")
	a.embed("c", client.Embedding{})
	a.call("ask", `{"collection":"c","text":"pump","filter":{"$id":"2"}}`, "no text in the embedded fields")
	provider.Fail(embeddingtest.Faults{Status: http.StatusUnauthorized})
	a.call("ask", `{"collection":"c","text":"zebra","filter":{"$id":"3"}}`, "No document matches the filter")
	if text := a.call("ask", `{"collection":"c","text":"zebra"}`, "only words were compared"); strings.Contains(text, "filter") {
		t.Errorf("the advice blames the filter: %s", text)
	}

	a.call("query", `{"sql":"CREATE TABLE t (n)"}`, `"error"`, "with execute")
	connect(t, url, apiKey, false).call("query", `{"sql":"CREATE TABLE t (n)"}`, `"error"`, "without --write")
	late, cancel := context.WithDeadline(t.Context(), time.Time{})
	defer cancel()
	if got := describeError(a.server.explain(late, late.Err())); got["error"] != client.ErrTimeout {
		t.Errorf("a slow call fails with %v", got)
	}
}
