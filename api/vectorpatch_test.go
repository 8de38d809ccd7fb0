package api

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
)

// TestMetaPatchEqualsDocumentPatch checks that a merge patch changes a point's metadata exactly as it
// changes a document, both in a standalone update and in a transaction.
func TestMetaPatchEqualsDocumentPatch(t *testing.T) {
	f := newVectorFixture(t, nil)
	f.put("/v1/doc/docs/a", `null`)
	f.post("/v1/vector/docs/upsert_batch", `{"items":[{"id":"a","vector":[1,0,0]},{"id":"b","vector":[1,0,0]}]}`)
	for _, patch := range []string{
		`{"a":{"b":1.50,"c":null}, "n":9007199254740993}`, `{}`, `{"a":{"d":[null]},"ñ":"<"}`, `{"a":{"b":null},"x":null}`, `{"a":7}`, `[1]`, `{"a":null}`, `"text"`,
	} {
		_, doc, _ := strings.Cut(f.do("PATCH", "/v1/doc/docs/a", patch, headers{"Content-Type": mergePatchType}).body, `"doc":`)
		f.post("/v1/vector/docs/update?strict=1", `{"id":"a","meta_patch":`+patch+`}`).want(t, 200, done)
		f.post("/v1/tx?strict=1", `{"operations":[{"op":"vector.update","collection":"docs","id":"b","meta_patch":`+patch+`}]}`).want(t, 200, `{"results":[`+done+`]}`)
		for _, id := range []string{"a", "b"} {
			f.get("/v1/vector/docs/get?id="+id).want(t, 200, `{"id":"`+id+`","vector":[1,0,0],"meta":`+doc)
		}
	}
}

func TestMetaPatchRefusals(t *testing.T) {
	f := newVectorFixture(t, nil)
	half := strings.Repeat("x", 40_000)
	f.post("/v1/vector/docs/add", `{"id":"a","vector":[1,0,0],"meta":{"a":"`+half+`"}}`)
	for _, c := range []struct {
		route, members string
		status         int
		message        string
	}{
		{"update", `"id":"a","meta_patch":{},"meta":null`, 400, "meta and meta_patch exclude each other"},
		{"update", `"id":"a","meta_patch":[{"op":"remove","path":"/a"}]`, 400, "this is a JSON Patch"},
		{"update", `"id":"a","meta_patch":{"b":"` + half + `"}`, 413, "the patched meta would have 80015 bytes"},
		{"update", `"id":"a","meta_patch":{"a":"` + half + half + `"}`, 413, "meta_patch"},
		{"update", `"id":"a","meta_patch":{"b":1},"vector":[1]`, 400, "vector has 1 values"},
		{"update", `"id":"b","meta_patch":{"b":1}`, 404, "id not found"},
		{"upsert", `"id":"a","meta_patch":{"b":1},"vector":[1,0,0]`, 400, "meta_patch has no effect here"},
	} {
		for path, body := range map[string]string{
			"/v1/vector/docs/" + c.route: "{" + c.members + "}",
			"/v1/tx": fmt.Sprintf(`{"operations":[{"op":"vector.update","collection":"docs","id":"a","meta_patch":{"z":1}},
				{"op":"vector.update","collection":"docs","id":"a","meta_patch":{"z":null},"vector":[0,1,0]},{"op":"vector.%s","collection":"docs",%s}]}`, c.route, c.members),
		} {
			if a := f.post(path, body); a.status != c.status || !strings.Contains(a.body, c.message) {
				t.Errorf("%s %.60s: %d %s, want %d %s", path, c.members, a.status, a.body, c.status, c.message)
			}
		}
	}
	f.post("/v1/vector/docs/update", `{"id":"a","meta_patch":null}`).want(t, 200, done)
	a := f.get("/v1/vector/docs/get?id=a")
	a.want(t, 200, `{"id":"a","vector":[1,0,0],"meta":{"a":"`+half+`"}}`)
	a.wantOffset(t, "2")
}

// TestMetaPatchInStreams checks that a filtered stream delivers a point when a patch makes its metadata
// match the filter, and reports it as "unmatched" when another patch undoes that.
func TestMetaPatchInStreams(t *testing.T) {
	f := newVectorFixture(t, nil)
	f.post("/v1/vector/docs/add", `{"id":"a","vector":[1,0,0],"meta":{"n":1},"ttl_ms":3600000}`)
	_, expiry, _ := strings.Cut(f.get("/v1/vector/docs/get?id=a").body, `{"n":1}`)
	l := f.listen("/v1/stream?since=2&collection=docs&filter="+url.QueryEscape(`{"open":true}`), nil)
	// The point matches the filter neither before nor after this patch.
	f.post("/v1/vector/docs/update", `{"id":"a","meta_patch":{"n":2}}`)
	f.post("/v1/tx", `{"operations":[{"op":"vector.update","collection":"docs","id":"a","vector":[0,1,0],"meta_patch":{"open":true}},
		{"op":"vector.update","collection":"docs","id":"a","meta_patch":{"open":null}}]}`)
	for _, want := range []string{`"meta":{"n":2,"open":true}`, `"reason":"unmatched"`} {
		if frame := l.frame(); !strings.Contains(frame, want) {
			t.Errorf("%s lacks %s", frame, want)
		}
	}
	f.get("/v1/vector/docs/get?id=a").want(t, 200, `{"id":"a","vector":[0,1,0],"meta":{"n":2}`+expiry)
}
