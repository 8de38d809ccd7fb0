package api

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

// upsertChunks returns an operation that writes n points with the ids 0 to n-1.
func upsertChunks(collection string, n int, members string) string {
	items := make([]string, n)
	for i := range items {
		items[i] = fmt.Sprintf(`{"id":"%d",%s}`, i, members)
	}
	return fmt.Sprintf(`{"op":"vector.upsert_batch","collection":%q,"items":[%s]}`, collection, strings.Join(items, ","))
}

func TestVectorFind(t *testing.T) {
	t.Parallel()
	f := newVectorFixture(t, nil)
	const path = "/v1/vector/docs/find"
	f.post(path, `{"count":true}`).want(t, 200, `{"points":[],"count":0}`)
	f.post("/v1/vector/docs/upsert_batch", `{"items":[{"id":"c","vector":[3,0,0],"meta":{"n":1}},{"id":"b","vector":[2,0,0]},
		{"id":"a","vector":[1,0,0],"meta":{"n":1}},{"id":"expired","vector":[1,0,0],"meta":{"n":1},"ttl_ms":0}]}`)
	f.post(path, `{"limit":2,"count":true}`).want(t, 200, `{"points":[{"id":"a","meta":{"n":1}},{"id":"b","meta":null}],"next":"b","count":3}`)
	f.post(path, `{"filter":{"n":1},"limit":1,"after":"a","count":true,"include_vector":true}`).
		want(t, 200, `{"points":[{"id":"c","vector":[3,0,0],"meta":{"n":1}}],"count":2}`)
	f.post(path, `{"filter":{ },"count":true}`).contains(t, `"count":3`)
	f.post("/v1/vector/none/find", `{}`).want(t, 404, "not_found")
	for member, value := range map[string]string{"limit": "0", "filter": "[]", "after": "1", "count": "1", "include_vector": `"yes"`} {
		if a := f.post(path, fmt.Sprintf(`{%q:%s}`, member, value)); a.status/100 != 4 || !strings.Contains(a.body, member) {
			t.Errorf("%s: %d %s", member, a.status, a.body)
		}
	}
}

func TestTxReplacesChunks(t *testing.T) {
	t.Parallel()
	f := newVectorFixture(t, nil)
	replace := func(batches string) answer {
		return f.post("/v1/tx", `{"operations":[{"op":"vector.delete_matching","collection":"docs","filter":{"file":1}},`+batches+`]}`)
	}
	const chunk = `"vector":[1,2,3],"meta":{"file":1}`
	replace(upsertChunks("docs", 300, chunk)).contains(t, `{"status":"upserted","id":"299"}`)
	offset, one := f.node.Offset(), upsertChunks("docs", 1, chunk)
	withItem := func(item string) string { return strings.TrimSuffix(one, "]}") + "," + item + "]}" }
	for want, batches := range map[string]string{
		"items[1]: vector has 2 values": withItem(`{"id":"x","vector":[1,2]}`),
		"items[1]: id is empty":         withItem(`{"id":"","vector":[1,2,3]}`),
		"items[1]: vector must be":      withItem(`{"id":"x","vector":0}`),
		"collection not found":          upsertChunks("none", 1, chunk),
		"too many items: 10001":         one + "," + upsertChunks("docs", maxTxPoints, chunk),
	} {
		replace(batches).contains(t, want)
	}
	if f.node.Offset() != offset {
		t.Error("a refused transaction has events")
	}
	replace(withItem(`{"id":"x","vector":[4,5,6]}`)).contains(t, `{"deleted":300}`)
	f.post("/v1/vector/docs/find", `{"include_vector":true}`).
		want(t, 200, `{"points":[{"id":"0",`+chunk+`},{"id":"x","vector":[4,5,6],"meta":null}]}`)
}

func TestRulesConfineChunks(t *testing.T) {
	t.Parallel()
	f := newKeyedFixture(t)
	f.do("POST", "/v1/vector/chunks", `{"dim":1,"metric":"dot"}`, headers{"X-API-Key": signingKey})
	ann := ruled(t, nil, `vector/chunks read,create,update {"owner":"ann"}`)
	bob := ruled(t, nil, `vector/chunks read,create,update {"owner":"bob"}`)
	write := func(sender headers, owner string) answer {
		return f.do("POST", "/v1/tx", `{"operations":[`+upsertChunks("chunks", 2, `"vector":[1],"meta":{"owner":"`+owner+`"}`)+`]}`, sender)
	}
	write(bob, "ann").want(t, 403, "forbidden")
	write(ann, "ann").contains(t, "upserted")
	write(bob, "bob").contains(t, "items[0]")
	f.do("POST", "/v1/vector/chunks/find", `{"count":true}`, ann).contains(t, `"count":2`)
	f.do("POST", "/v1/vector/chunks/find", `{"filter":{"owner":"ann"},"count":true}`, bob).want(t, 200, `{"points":[],"count":0}`)
}

func TestHybridWeightAndSyntax(t *testing.T) {
	t.Parallel()
	f := newVectorFixture(t, nil)
	f.post("/v1/vector/docs/upsert_batch", `{"items":[{"id":"c","vector":[1,0,0]},{"id":"b","vector":[1,1,0]},
		{"id":"a","vector":[0,1,0],"meta":"error -4711"}]}`)
	search := func(members string) answer {
		return f.post("/v1/vector/docs/search", `{"vector":[1,0,0],"k":3,"text":"error -4711?",`+members+`}`)
	}
	// V and T mark the hits that have a vector_score and a text_score.
	for members, want := range map[string]string{
		`"syntax":null`:                                      "cV bV aV ",
		`"syntax":"plain"`:                                   "aVT cV bV ",
		`"syntax":"plain","text_weight":0`:                   "cV bV aVT ",
		`"syntax":"plain","text_weight":0.02`:                "cV aVT bV ",
		`"syntax":"plain","text_weight":1`:                   "aVT cV bV ",
		`"syntax":"plain","text_weight":0.6,"min_score":0.9`: "aT cV ",
		`"syntax":"plain","text_weight":0,"min_score":0.9`:   "cV ",
	} {
		var result struct{ Hits []map[string]any }
		if err := json.Unmarshal([]byte(search(members).body), &result); err != nil {
			t.Fatal(err)
		}
		var got strings.Builder
		for _, hit := range result.Hits {
			fmt.Fprint(&got, hit["id"], map[bool]string{true: "V"}[hit["vector_score"] != nil], map[bool]string{true: "T"}[hit["text_score"] != nil], " ")
		}
		if got.String() != want {
			t.Errorf("%s finds %q, want %q", members, &got, want)
		}
	}
	search(`"syntax":"plain","text_weight":0.5`).want(t, 200, search(`"syntax":"plain"`).body)
	for _, bad := range []string{`"text_weight":1.1`, `"text_weight":-1`, `"text_weight":"1"`, `"syntax":"Plain"`, `"syntax":true`} {
		a := search(bad)
		a.want(t, 400, "invalid_argument")
		a.contains(t, strings.Split(bad, `"`)[1])
	}
}

// TestEmptySearchFilter checks that an empty "filter" selects points without metadata, unlike an empty "filters".
func TestEmptySearchFilter(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	f.post("/v1/vector/v", `{"dim":1,"metric":"dot"}`)
	f.post("/v1/vector/v/upsert", `{"id":"a","vector":[1]}`)
	const all, none = `{"hits":[{"id":"a","score":1,"meta":null}]}`, `{"hits":[]}`
	for filter, want := range map[string]string{
		`"filter":{ }`: all, `"options":{"filter":{}}`: all, `"filter":{},"filters":null`: all,
		`"filters":{}`: none, `"options":{"filters":{}}`: none, `"filters":{},"filter":{}`: none,
	} {
		search := `{"vector":[1],"k":1,` + filter + `}`
		f.post("/v1/vector/v/search", search).want(t, 200, want)
		f.post("/v1/vector/v/search_batch", `{"searches":[`+search+`]}`).want(t, 200, `{"results":[`+want+`]}`)
	}
}

// TestEmptyBatchInTx checks that a batch without items changes nothing, and needs its collection like any other batch.
func TestEmptyBatchInTx(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	const empty = `{"operations":[{"op":"vector.upsert_batch","collection":"v","items":[ ]}`
	f.post("/v1/tx", empty+`]}`).want(t, 404, "not_found")
	f.post("/v1/vector/v", `{"dim":1,"metric":"dot"}`)
	f.post("/v1/vector/v/upsert", `{"id":"a","vector":[1],"meta":{}}`)
	f.post("/v1/tx", empty+`]}`).want(t, 200, `{"results":[{"results":[]}]}`)
	f.post("/v1/tx", empty+`,{"op":"vector.delete","collection":"v","id":"a"}]}`).
		want(t, 200, `{"results":[{"results":[]},{"deleted":true}]}`)
}
