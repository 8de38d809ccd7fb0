package api

import (
	"strings"
	"testing"
)

// newItemFixture returns a server with a key, a document and a vector.
func newItemFixture(t *testing.T) *fixture {
	f := newVectorFixture(t, nil)
	f.put("/v1/state/k", `{"value":1}`)
	f.put("/v1/doc/docs/a", `{"n":1}`)
	f.post("/v1/vector/docs/add", `{"id":"a","vector":[1,0,0],"meta":{"n":1}}`)
	return f
}

// TestMistakesChangeNothing sends mistaken requests, such as a delete with a misplaced condition, that
// would destroy more data than intended. Each must be rejected without changing anything.
func TestMistakesChangeNothing(t *testing.T) {
	t.Parallel()
	f := newItemFixture(t)
	head := f.node.Offset()
	tx := func(operation string) string { return `{"operations":[` + operation + `]}` }
	for _, tt := range []struct{ request, body, says string }{
		{"DELETE /v1/vector/docs?id=a", "", "POST /v1/vector/docs/delete "},
		{"DELETE /v1/vector/docs?ids=a&strict=1", "", "POST /v1/vector/docs/delete "},
		{"DELETE /v1/vector/docs", `{"id":"a"}`, "POST /v1/vector/docs/delete "},
		{"DELETE /v1/doc/docs?id=&strict=0", "", "DELETE /v1/doc/docs/{id}"},
		{"DELETE /v1/doc/docs?if_revision=1", "", "DELETE /v1/doc/docs/{id}"},
		{"DELETE /v1/doc/docs?a", "", "POST /v1/doc/docs/delete"},
		{"DELETE /v1/doc/docs?id=a&id=b", "", "given 2 times"},
		{"DELETE /v1/doc/docs?id=a;b", "", "not encoded"},
		{"DELETE /v1/doc/docs/a", `{"if_revision":7}`, "belongs in the query"},
		{"DELETE /v1/state/k", `a=1&if_revision=7`, "belongs in the query"},
		{"DELETE /v1/state/k?ifRevision=7", "", "if_revision"},
		{"DELETE /v1/state/k?if_revison=7", "", "if_revision"},
		{"DELETE /v1/doc/docs/a?filter=%7B%7D", "", "filter has no effect"},
		{"POST /v1/vector/docs/delete", `{"id":"a","filter":{"n":2}}`, "filter has no effect"},
		{"POST /v1/vector/docs/delete_batch", `{"ids":["a"],"filters":{"n":2}}`, "filters has no effect"},
		{"POST /v1/vector/docs/upsert", `{"id":"a","vector":[0,1,0],"if_revision":0}`, "if_revision has no effect"},
		{"POST /v1/state/batch_put?if_revision=0", tx(`{"key":"k","value":2}`), "if_revision has no effect"},
		{"POST /v1/state/batch_put?atomic=true", tx(`{"key":"k","value":2}`), "atomic belongs"},
		{"POST /v1/state/batch_put?strict=1", tx(`{"key":"k","value":2,"ttl":5}`), "ttl_ms"},
		{"POST /v1/tx", `{"if_revision":7,"operations":[{"op":"state.delete","key":"k"}]}`, "if_revision has no effect"},
		{"POST /v1/tx", tx(`{"op":"doc.delete","collection":"docs","id":"a","if_rev":7}`), `"operation":0`},
		{"POST /v1/tx", tx(`{"op":"vector.delete","collection":"docs","id":"a","if_revision":7}`), "if_revision has no effect"},
		{"POST /v1/tx?strict=1", tx(`{"op":"state.put","key":"k","value":2,"if_revison":7}`), "if_revision"},
		{"PATCH /v1/doc/docs/a", `[{"op":"replace","path":"/n","value":2}]`, "merge patch"},
		{"PATCH /v1/doc/docs/a", ` [ {"op":"remove"}, {"path":"/n","op":"remove"} ]`, "merge patch"},
		{"PATCH /v1/doc/docs/a", `[]`, "merge patch"},
		{"POST /v1/tx", tx(`{"op":"doc.patch","collection":"docs","id":"a","patch":[{"op":"remove","path":"/n"}]}`), "merge patch"},
	} {
		method, path, _ := strings.Cut(tt.request, " ")
		a := f.do(method, path, tt.body, nil)
		a.want(t, 400, "invalid_argument")
		a.contains(t, tt.says)
	}
	for _, filter := range []string{
		`{"$or":[{"n":9},{}]}`, `{"$and":[{ }]}`, `{"n":1,"$or":[{"$and":[{"n":9},{}]}]}`, `{"$not":{"$or":[{}]}}`, `{"$not":{"$not":{}}}`,
		`{"a":{"$elemMatch":{"$or":[{"n":9},{}]}}}`, `{"n":{"$or":[{"$eq":9},{}]}}`, `{"\u0024or":[{}]}`, `{"$and":[]}`, `{"$text":" "}`,
	} {
		f.post("/v1/doc/docs/delete", `{"filter":`+filter+`}`).want(t, 400, "invalid_argument")
		f.post("/v1/vector/docs/delete_matching", `{"filters":`+filter+`}`).want(t, 400, "invalid_argument")
		for _, model := range []string{"doc", "vector"} {
			f.tx(`{"op":"`+model+`.delete_matching","collection":"docs","filter":`+filter+`}`).want(t, 400, "invalid_argument")
		}
	}
	f.do("PATCH", "/v1/doc/docs/a", `[]`, headers{"Content-Type": "Application/JSON-Patch+json; charset=utf-8"}).want(t, 415, "unsupported_media_type")
	for _, path := range []string{"/v1/doc/docs/", "/v1/doc/docs/.", "/v1/doc//docs", "/v1/vector/docs/", "/v1/state/"} {
		f.do("DELETE", path, "", nil).want(t, 404, "not_found")
	}
	if f.node.Offset() != head {
		t.Errorf("%d changes were written", f.node.Offset()-head)
	}
}

// TestLookalikesSucceed sends valid requests that resemble the mistakes in TestMistakesChangeNothing.
func TestLookalikesSucceed(t *testing.T) {
	t.Parallel()
	f := newItemFixture(t)
	for _, filter := range []string{`{"n":{}}`, `{"$or":[{"n":{}}]}`, `{"n":{"$in":[{}]}}`, `{"n":{"$eq":{"$or":[{}]}}}`, `{"n":{"$elemMatch":{}}}`, `{"$not":{}}`} {
		f.post("/v1/doc/docs/delete", `{"filter":`+filter+`}`).want(t, 200, `{"deleted":0}`)
	}
	for _, tt := range []struct{ request, body, ignored string }{
		{"POST /v1/doc/docs/find", `{"filter":{"$or":[{}]},"if_revision":1}`, "if_revision"},
		{"PATCH /v1/doc/docs/a", `{"op":"add","path":"/","steps":[{"op":"add","path":"/"}]}`, ""},
		{"PATCH /v1/doc/docs/a", `[{"op":"add"},{"path":"/"},1]`, ""},
		{"PUT /v1/doc/docs/a", `[{"op":"add","path":"/"}]`, ""},
		{"POST /v1/state/batch_put?strict=1", `{"operations":[{"key":"k","value":1,"revision":1},{"key":"l","value":1,"revision":1}]}`, "revision"},
		{"POST /v1/vector/docs/upsert_batch?strict=1", `{"items":[{"id":"b","vector":[1,0,0],"filter":"sepia"}]}`, "filter"},
		{"POST /v1/vector/docs/delete", `{"id":"b","if_revision":null}`, "if_revision"},
		{"POST /v1/tx", `{"atomic":true,"operations":[{"op":"state.put","key":"k","value":1,"ttl":5}]}`, "atomic, ttl"},
		{"DELETE /v1/state/k?t=1", `{"key":"k"}`, "t, key"},
		{"DELETE /v1/doc/docs?consistency=local&min_offset=1&wait_ms=5&strict=1", "", ""},
	} {
		method, path, _ := strings.Cut(tt.request, " ")
		if a := f.do(method, path, tt.body, nil); a.status != 200 || a.header.Get("Kiss-Ignored") != tt.ignored {
			t.Errorf("%+v: %d %s, ignored %q", tt, a.status, a.body, a.header.Get("Kiss-Ignored"))
		}
	}
	f.put("/v1/doc/docs/b", `{}`)
	f.do("PATCH", "/v1/doc/docs/b", `[]`, headers{"Content-Type": mergePatchType}).want(t, 200, `{"id":"b","revision":2,"doc":[]}`)
}

func TestSearchOptions(t *testing.T) {
	t.Parallel()
	f := newItemFixture(t)
	f.post("/v1/vector/docs/add", `{"id":"b","vector":[1,0,0],"meta":{"n":2}}`)
	const hits = `{"hits":[{"id":"b","score":1,"meta":{"n":2}}]}`
	for _, members := range []string{
		`"options":{"filter":{"n":2},"include_meta":true}`,
		`"options":{"include_meta":true,"filters":{ "n": 2 }},"include_meta":null`,
		`"filter":{"n":2},"include_meta":true,"options":{"filter":null,"filters":{"n":2}}`,
		`"filter":{"n":2},"include_meta":true,"options":null`,
	} {
		search := `{` + members + `,"vector":[1,0,0],"k":5}`
		f.post("/v1/vector/docs/search?strict=1", search).want(t, 200, hits)
		f.post("/v1/vector/docs/search_batch?strict=1", `{"searches":[`+search+`]}`).want(t, 200, `{"results":[`+hits+`]}`)
	}
	search := func(query, members string) answer {
		return f.post("/v1/vector/docs/search"+query, `{"vector":[1,0,0],"k":5,`+members+`}`)
	}
	search("", `"filter":{"n":1},"options":{"filter":{"n":2}}`).want(t, 400, "invalid_argument")
	search("", `"options":"n=2"`).want(t, 422, "unprocessable")
	search("?strict=1", `"options":{"filtr":{"n":2}}`).want(t, 400, "invalid_argument")
	if got := search("", `"options":{"min_score":2}`).header.Get("Kiss-Ignored"); got != "min_score" {
		t.Errorf("ignored %q", got)
	}
}
