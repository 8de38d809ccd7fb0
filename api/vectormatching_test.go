package api

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/internal/testenv"
)

func TestVectorExpiry(t *testing.T) {
	t.Parallel()
	f := newVectorFixture(t, nil)
	f.post("/v1/vector/docs/upsert", `{"id":"a","vector":[1,0,0],"ttl_ms":3600000}`).want(t, 200, done)
	a := f.get("/v1/vector/docs/get?id=a")
	if !regexp.MustCompile(`^{"id":"a","vector":\[1,0,0\],"meta":null,"expires_at_ms":\d{13}}$`).MatchString(a.body) {
		t.Errorf("%d %s", a.status, a.body)
	}
	// An update does not support ttl_ms, so the expiry must stay unchanged.
	f.post("/v1/vector/docs/update", `{"id":"a","meta":1,"ttl_ms":0}`).want(t, 200, done)
	if again := f.get("/v1/vector/docs/get?id=a"); again.body != strings.Replace(a.body, `"meta":null`, `"meta":1`, 1) {
		t.Errorf("%d %s", again.status, again.body)
	}
	f.post("/v1/vector/docs/upsert", `{"id":"a","vector":[1,0,0],"ttl_ms":null}`).want(t, 200, done)
	f.get("/v1/vector/docs/get?id=a").want(t, 200, `{"id":"a","vector":[1,0,0],"meta":null}`)
	f.post("/v1/vector/docs/upsert", `{"id":"b","vector":[1,0,0],"ttl_ms":-1}`).want(t, 422, "unprocessable")

	f.post("/v1/vector/docs/add", `{"id":"b","vector":[1,0,0],"ttl_ms":1}`).want(t, 200, done)
	f.post("/v1/vector/docs/upsert_batch", `{"items":[{"id":"c","vector":[1,0,0],"ttl_ms":1},{"id":"d","vector":[1,0,0]}]}`).want(t, 200, `{"results":[{"status":"upserted","id":"c"},{"status":"upserted","id":"d"}]}`)
	f.post("/v1/tx", `{"operations":[{"op":"vector.upsert","collection":"docs","id":"e","vector":[1,0,0],"ttl_ms":1}]}`).want(t, 200, `{"results":[{"ok":true}]}`)
	testenv.Until(t, func() bool { return strings.Contains(f.get("/v1/vector/docs").body, `"count":2`) })
	f.post("/v1/vector/docs/search", `{"vector":[1,0,0],"k":9}`).want(t, 200, `{"hits":[{"id":"a","score":1,"meta":null},{"id":"d","score":1,"meta":null}]}`)
	stream := f.listen("/v1/stream?types=vector_deleted", nil)
	for _, id := range []string{"b", "c", "e"} {
		frame := stream.frame()
		f.isRecord(frame)
		if !strings.Contains(frame, fmt.Sprintf(`"data":{"collection":"docs","id":%q,"reason":"ttl"}`, id)) {
			t.Errorf("%s is not about %s", frame, id)
		}
	}
}

func TestVectorDeleteMatching(t *testing.T) {
	t.Parallel()
	f := newVectorFixture(t, nil)
	f.post("/v1/vector/docs/upsert_batch", `{"items":[{"id":"a","vector":[1,0,0],"meta":{"n":1}},{"id":"b","vector":[1,0,0],"meta":{"n":2}},
		{"id":"c","vector":[1,0,0],"meta":{"n":3}},{"id":"d","vector":[1,0,0]}]}`)
	const path = "/v1/vector/docs/delete_matching"
	for body, want := range map[string]string{
		`{}`:                              "filter is missing",
		`{"filters":null}`:                "filter is missing",
		`{"filters":{}}`:                  "filter is empty",
		`{"filters":[1]}`:                 "must be an object",
		`{"filters":{"n":{"$near":1}}}`:   "$near",
		`{"filters":{"n":1},"limit":1}`:   "unknown member",
		`{"filters":{"n":1},"filter":{}}`: "different values",
	} {
		if a := f.post(path, body); a.status/100 != 4 || !strings.Contains(a.body, want) {
			t.Errorf("%s: %d %s, want %s", body, a.status, a.body, want)
		}
	}
	f.post("/v1/vector/none/delete_matching", `{"filters":{"n":1}}`).want(t, 404, "not_found")
	f.post(path, `{"filters":{"n":{"$gte":3}}}`).want(t, 200, `{"deleted":1}`)
	f.post(path, `{"filter":{"n":{"$gte":3}}}`).want(t, 200, `{"deleted":0}`)
	f.post("/v1/tx", `{"operations":[{"op":"vector.delete_matching","collection":"docs","filters":{"n":1}},
		{"op":"vector.upsert","collection":"docs","id":"e","vector":[1,0,0]}]}`).want(t, 200, `{"results":[{"deleted":1},{"ok":true}]}`)
	f.post("/v1/vector/docs/search", `{"vector":[0,0,0],"k":9}`).
		want(t, 200, `{"hits":[{"id":"b","score":0,"meta":null},{"id":"d","score":0,"meta":null},{"id":"e","score":0,"meta":null}]}`)
}

func TestSearchByText(t *testing.T) {
	t.Parallel()
	f := newVectorFixture(t, nil)
	f.post("/v1/vector/docs/upsert_batch", `{"items":[{"id":"a","vector":[1,0,0],"meta":{"t":"uno"}},{"id":"b","vector":[1,1,0],"meta":{"t":"Mañana"}},{"id":"c","vector":[-1,0,0]}]}`)
	const path = "/v1/vector/docs/search"
	f.post(path, `{"vector":[1,0,0],"k":2,"text":"manana"}`).
		want(t, 200, `{"hits":[{"id":"b","score":0.032522473,"vector_score":0.70710677,"text_score":4.904146296932595,"meta":null},{"id":"a","score":0.016393442,"vector_score":1,"meta":null}]}`)
	f.post(path, `{"vector":[1,0,0],"k":1,"text":null}`).want(t, 200, `{"hits":[{"id":"a","score":1,"meta":null}]}`)
	f.post(path, `{"vector":[1,0,0],"k":9,"filter":{"$text":"manana"}}`).want(t, 200, `{"hits":[{"id":"b","score":0.70710677,"meta":null}]}`)
	f.post(path, `{"vector":[1,0,0],"k":1,"text":"","language":"spanish"}`).want(t, 200, `{"hits":[{"id":"a","score":1,"meta":null}]}`)
	f.post(path, `{"vector":[1,0,0],"k":1,"text":"¿Qué hay en las mañanas?","language":"spanish","in":{"t":2}}`).
		want(t, 200, `{"hits":[{"id":"b","score":0.032522473,"vector_score":0.70710677,"text_score":2.9621044002706185,"meta":null}]}`)
	f.post(path, `{"vector":[1,0,0],"k":1,"text":"manana","in":{"other":1}}`).want(t, 200, `{"hits":[{"id":"a","score":0.016393442,"vector_score":1,"meta":null}]}`)
	f.post(path, `{"vector":[1,0,0],"k":1,"language":"es"}`).want(t, 400, "invalid_argument")
	for _, text := range []string{`1`, `["a"]`} {
		f.post(path, `{"vector":[1,0,0],"k":1,"text":`+text+`}`).want(t, 400, "invalid_argument")
	}
	f.post("/v1/vector/docs/delete_matching", `{"filter":{"$text":"MANANA"}}`).want(t, 200, `{"deleted":1}`)
}

func TestSearchBatch(t *testing.T) {
	t.Parallel()
	f := newVectorFixture(t, func(c *Config) { c.MaxVectorBatch = 4 })
	f.post("/v1/vector/docs/upsert_batch", `{"items":[{"id":"a","vector":[1,0,0],"meta":{"n":1}},{"id":"b","vector":[1,1,0]},{"id":"c","vector":[-1,0,0]}]}`)
	const path = "/v1/vector/docs/search_batch"
	f.post(path, `{"searches":[{"vector":[1,0,0],"k":9,"min_score":0.5},{"vector_b64":"AACAPwAAAAAAAAAA","k":1,"include_meta":true},
		{"vector":[1,0,0],"k":3,"filters":{"n":2}},{"vector":[1,0,0],"k":3,"min_score":1.5}]}`).
		want(t, 200, `{"results":[{"hits":[{"id":"a","score":1,"meta":null},{"id":"b","score":0.70710677,"meta":null}]},`+
			`{"hits":[{"id":"a","score":1,"meta":{"n":1}}]},{"hits":[]},{"hits":[]}]}`)
	f.post("/v1/vector/none/search_batch", `{"searches":[{"vector":[1],"k":1}]}`).want(t, 404, "not_found")
	const good = `{"vector":[1,0,0],"k":1}`
	for body, want := range map[string]string{
		`{}`:              "searches must be an array",
		`{"searches":[]}`: "searches required",
		`{"searches":[` + strings.Repeat(good+",", 4) + good + `]}`:                "too many searches: 5",
		`{"searches":[` + good + `,{"vector":[1],"k":1}]}`:                         `"operation":1`,
		`{"searches":[` + good + `,{"vector":[1,0,0]}]}`:                           `"operation":1`,
		`{"searches":[{"vector":[1,0,0],"k":0}]}`:                                  `invalid k: 0`,
		`{"searches":[{"vector":[1,0,0],"k":1,"min_score":"1"}]}`:                  "min_score must be a number",
		`{"searches":[{"vector":[1,0,0],"k":1,"min_score":1e999}]}`:                "min_score is out of range",
		`{"searches":[` + good + `,{"vector":[1,0,0],"k":1,"filters":{"$no":1}}]}`: `"operation":1`,
	} {
		if a := f.post(path, body); a.status/100 != 4 || !strings.Contains(a.body, want) {
			t.Errorf("%s: %d %s, want %s", body, a.status, a.body, want)
		}
	}
}
