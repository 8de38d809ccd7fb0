package api

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/kissvdb/kissvdb/internal/testenv"
)

func TestDocRoundTrip(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	f.put("/v1/doc/c/1", ` { "b" : 1.50, "a" : [ "x y" , null ] } `).want(t, 200, `{"id":"1","revision":1,"doc":{"b":1.50,"a":["x y",null]}}`)
	f.get("/v1/doc/c/1").want(t, 200, `{"id":"1","revision":1,"doc":{"b":1.50,"a":["x y",null]}}`)
	f.get("/v1/state/doc:c:1").want(t, 200, `{"key":"doc:c:1","value":{"b":1.50,"a":["x y",null]},"revision":1,"expires_at_ms":null}`)
	for i, scalar := range []string{`null`, `"text"`, `-0.0`, `false`, `[]`, `{}`} {
		f.put("/v1/doc/c/1", scalar).want(t, 200, fmt.Sprintf(`{"id":"1","revision":%d,"doc":%s}`, i+2, scalar))
	}
	// An id may be any non-empty string.
	for _, id := range []string{"a%2Fb", "a:b", "find", "%C3%B1", "a%22b", "%00"} {
		if a := f.put("/v1/doc/c/"+id, `1`); a.status != 200 || f.get("/v1/doc/c/"+id).body != a.body {
			t.Errorf("%s: %d %s", id, a.status, a.body)
		}
	}
	f.do("DELETE", "/v1/doc/c/1", "", nil).want(t, 200, `{"deleted":true}`)
	f.do("DELETE", "/v1/doc/c/1", "", nil).want(t, 200, `{"deleted":false}`)
	a := f.get("/v1/doc/c/1")
	a.want(t, 404, "not_found")
	if !strings.Contains(a.body, `"message":"document not found"`) || a.header.Get("Kiss-Offset") == "" {
		t.Errorf("%v %s", a.header, a.body)
	}
	// Revisions do not restart when a document is recreated, so a revision never refers to two different
	// contents.
	f.put("/v1/doc/c/1", `1`).want(t, 200, `{"id":"1","revision":8,"doc":1}`)
}

func TestDocConditions(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	f.put("/v1/doc/c/1?if_revision=1", `1`).want(t, 409, "revision_mismatch")
	f.put("/v1/doc/c/1?if_revision=0", `1`).want(t, 200, `{"id":"1","revision":1,"doc":1}`)
	f.put("/v1/doc/c/1?if_revision=0", `1`).want(t, 409, "revision_mismatch")
	f.put("/v1/doc/c/1?if_revision=1", `2`).want(t, 200, `{"id":"1","revision":2,"doc":2}`)
	f.do("DELETE", "/v1/doc/c/1?if_revision=1", "", nil).want(t, 409, "revision_mismatch")
	f.do("DELETE", "/v1/doc/c/1?if_revision=2", "", nil).want(t, 200, `{"deleted":true}`)
	// With a TTL of 0 the document expires at once, but the response to the write still contains it.
	f.put("/v1/doc/c/2?ttl_ms=0", `{"a":"x"}`).contains(t, `{"id":"2","revision":1,"doc":{"a":"x"},"expires_at_ms":`)
	f.get("/v1/doc/c/2").want(t, 404, "not_found")
	f.do("DELETE", "/v1/doc/c/2", "", nil).want(t, 200, `{"deleted":false}`)
	f.find("c", `{}`).want(t, 200, `{"documents":[]}`)
	f.get("/v1/state/docidx:c:a:x").want(t, 404, "not_found")
	if a := f.put("/v1/doc/c/3?ttl_ms=600000", `1`); a.status != 200 || !strings.Contains(f.get("/v1/state/doc:c:3").body, `"expires_at_ms":1`) {
		t.Errorf("%d %s", a.status, a.body)
	}
}

func TestDocRefusals(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	long := strings.Repeat("x", 129)
	for _, c := range []struct {
		method, path, body string
		status             int
		code               string
	}{
		{"PUT", "/v1/doc/a%3Ab/1", `1`, 400, "invalid_argument"},
		{"PUT", "/v1/doc/.a/1", `1`, 400, "invalid_argument"},
		{"PUT", "/v1/doc/" + long[:65] + "/1", `1`, 400, "invalid_argument"},
		{"PUT", "/v1/doc/c/" + long, `1`, 400, "invalid_argument"},
		{"PUT", "/v1/doc/c/%FF", `1`, 400, "invalid_argument"},
		{"PUT", "/v1/doc/c/1?ttl_ms=-1", `1`, 400, "invalid_argument"},
		{"PUT", "/v1/doc/c/1?if_revision=x", `1`, 400, "invalid_argument"},
		{"PUT", "/v1/doc/c/1", ``, 400, "invalid_argument"},
		{"PUT", "/v1/doc/c/1", `{"a":1} x`, 400, "invalid_argument"},
		{"PUT", "/v1/doc/c/1", `{"a":1,"a":2}`, 422, "unprocessable"},
		{"PUT", "/v1/doc/c/1", strings.Repeat("[", 129) + strings.Repeat("]", 129), 422, "unprocessable"},
		{"PUT", "/v1/doc/c/1", `"` + strings.Repeat("x", 65535) + `"`, 413, "payload_too_large"},
		{"GET", "/v1/doc/.a/1", ``, 400, "invalid_argument"},
		{"GET", "/v1/doc/c/" + long, ``, 400, "invalid_argument"},
		{"GET", "/v1/doc/c/1?consistency=x", ``, 400, "invalid_argument"},
		{"DELETE", "/v1/doc/c/1?if_revision=", ``, 400, "invalid_argument"},
		{"POST", "/v1/doc/c/1", `1`, 405, "method_not_allowed"},
		{"GET", "/v1/doc/c", ``, 405, "method_not_allowed"},
		{"PATCH", "/v1/doc/c/1", `{"a":1}`, 404, "not_found"},
		{"PATCH", "/v1/doc/c/1?if_revision=3", `{"a":1}`, 404, "not_found"},
		{"PATCH", "/v1/doc/c/1", `{"a":1,"a":2}`, 422, "unprocessable"},
		{"PATCH", "/v1/doc/c/1", `"` + strings.Repeat("x", 65535) + `"`, 413, "payload_too_large"},
		{"DELETE", "/v1/doc/.a", ``, 400, "invalid_argument"},
		{"POST", "/v1/doc/c/delete", `{}`, 422, "unprocessable"},
		{"POST", "/v1/doc/c/delete", `{"filter":null}`, 422, "unprocessable"},
		{"POST", "/v1/doc/c/delete", `{"filter":{}}`, 400, "invalid_argument"},
		{"POST", "/v1/doc/c/delete", `{"filter":{"a":1},"limit":1}`, 400, "invalid_argument"},
		{"POST", "/v1/doc/c/delete", `{"filter":{"a":{"$near":1}}}`, 400, "invalid_argument"},
		{"POST", "/v1/doc/c/find", `{"sort":1}`, 422, "unprocessable"},
		{"POST", "/v1/doc/c/find", `{"sort":["a",1]}`, 422, "unprocessable"},
		{"POST", "/v1/doc/c/find", `{"sort":"-"}`, 400, "invalid_argument"},
		{"POST", "/v1/doc/c/find", `{"sort":"a","after":"1"}`, 400, "invalid_argument"},
		{"POST", "/v1/doc/c/find", `{"fields":[]}`, 400, "invalid_argument"},
		{"POST", "/v1/doc/c/find", `{"count":1}`, 422, "unprocessable"},
		{"POST", "/v1/tx", `{"operations":[{"op":"doc.patch","collection":"c","id":"1"}]}`, 422, "unprocessable"},
		{"POST", "/v1/tx", `{"operations":[{"op":"doc.patch","collection":"c","id":"1","patch":1}]}`, 404, "not_found"},
		{"POST", "/v1/tx", `{"operations":[{"op":"doc.delete_matching","collection":"c","filter":{}}]}`, 400, "invalid_argument"},
		{"POST", "/v1/tx", `{"operations":[{"op":"doc.delete_matching","collection":"c","filter":{"a":1},"id":"1"}]}`, 400, "invalid_argument"},
		{"POST", "/v1/doc/.a/find", `{}`, 400, "invalid_argument"},
		{"POST", "/v1/doc/c/find", ``, 400, "invalid_argument"},
		{"POST", "/v1/doc/c/find", `[]`, 422, "unprocessable"},
		{"POST", "/v1/doc/c/find", `{"limit":0}`, 400, "invalid_argument"},
		{"POST", "/v1/doc/c/find", `{"filter":"ann"}`, 400, "invalid_argument"},
		{"POST", "/v1/doc/c/find", `{"limit":-1}`, 422, "unprocessable"},
		{"POST", "/v1/doc/c/find", `{"limit":1.5}`, 422, "unprocessable"},
		{"POST", "/v1/doc/c/find", `{"after":1}`, 422, "unprocessable"},
		{"POST", "/v1/doc/c/find", `{"after":"` + strings.Repeat(long, 4) + `"}`, 400, "invalid_argument"},
		{"POST", "/v1/doc/c/find", `{"filter":{"a":{"$near":1}}}`, 400, "invalid_argument"},
		{"POST", "/v1/doc/c/find", `{"filter":{"$where":1}}`, 400, "invalid_argument"},
		{"POST", "/v1/doc/c/find", `{"filter":{"a":"` + strings.Repeat("x", 65536) + `"}}`, 413, "payload_too_large"},
		{"POST", "/v1/doc/c/find", `{"filter":` + strings.Repeat("[", 129) + strings.Repeat("]", 129) + `}`, 422, "unprocessable"},
	} {
		t.Run(c.method+" "+c.path[:min(len(c.path), 40)]+" "+c.body[:min(len(c.body), 40)], func(t *testing.T) {
			f.t = t
			f.do(c.method, c.path, c.body, headers{"Content-Type": "application/json"}).want(t, c.status, c.code)
		})
	}
	if f.node.Offset() != 0 {
		t.Errorf("refused requests left %d events", f.node.Offset())
	}
}

func (f *fixture) find(collection, body string) answer {
	f.t.Helper()
	return f.post("/v1/doc/"+collection+"/find", body)
}

// ids summarizes the response to a find as its document ids and its cursor, such as "1 2 3 next 3".
func (a answer) ids(t testing.TB) string {
	t.Helper()
	if a.status != 200 {
		t.Errorf("%d %s", a.status, a.body)
	}
	documents, next, more := strings.Cut(a.body, `],"next":"`)
	var ids []string
	for _, part := range strings.Split(documents, `{"id":"`)[1:] {
		ids = append(ids, part[:strings.IndexByte(part, '"')])
	}
	if more {
		ids = append(ids, "next", strings.TrimSuffix(next, `"}`))
	}
	return strings.Join(ids, " ")
}

func TestDocFind(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	for id, body := range map[string]string{
		"1": `{"name":"ann","age":30,"tags":["a","b"],"home":{"city":"Quito"}}`,
		"2": `{"name":"bob","age":30.0,"tags":[],"home":{"city":"Lima"}}`,
		"3": `{"name":"ann","age":"30","home":null}`,
		"4": `{"age":1e3}`,
		"5": `"ann"`,
		"6": `{}`,
	} {
		f.put("/v1/doc/people/"+id, body)
	}
	f.put("/v1/doc/people2/7", `{"name":"ann"}`)
	for _, c := range []struct{ body, ids string }{
		{`{}`, "1 2 3 4 5 6"},
		{`{"filter":null,"limit":null,"after":null}`, "1 2 3 4 5 6"},
		{`{"filter":{}}`, "1 2 3 4 6"},
		{`{"limit":1000}`, "1 2 3 4 5 6"},
		{`{"filter":{"name":"ann"}}`, "1 3"},
		{`{"filter":{"name":"ann","age":30}}`, "1"},
		{`{"filter":{"age":30}}`, "1 2"},
		{`{"filter":{"home":null}}`, "3"},
		{`{"filter":{"home":{"city":"Lima"}}}`, "2"},
		{`{"filter":{"home.city":"Quito"}}`, "1"},
		{`{"filter":{"age":{"$gt":30}}}`, "4"},
		{`{"filter":{"age":{"$gte":30,"$lt":1000}}}`, "1 2"},
		{`{"filter":{"age":{"$lte":"30"}}}`, "3"},
		{`{"filter":{"name":{"$ne":"ann"}}}`, "2 4 5 6"},
		{`{"filter":{"name":{"$in":["bob","x"]}}}`, "2"},
		{`{"filter":{"name":{"$nin":["bob","ann"]}}}`, "4 5 6"},
		{`{"filter":{"name":{"$exists":false}}}`, "4 5 6"},
		{`{"filter":{"tags":{"$contains":"b"}}}`, "1"},
		{`{"filter":{"$or":[{"name":"bob"},{"age":1000}]}}`, "2 4"},
		{`{"filter":{"$and":[{"name":"ann"},{"$not":{"age":30}}]}}`, "3"},
		{`{"limit":2}`, "1 2 next 2"},
		{`{"limit":2,"after":"2"}`, "3 4 next 4"},
		{`{"limit":2,"after":"4"}`, "5 6"},
		{`{"limit":100,"after":"45"}`, "5 6"},
		{`{"filter":{"name":"ann"},"limit":1}`, "1 next 1"},
		{`{"filter":{"name":"ann"},"limit":1,"after":"1"}`, "3"},
	} {
		if got := f.find("people", c.body).ids(t); got != c.ids {
			t.Errorf("%s finds %q, want %q", c.body, got, c.ids)
		}
	}
	// A document that is written through /v1/state can have an id longer than MAX_ID_LEN. Such an id must
	// still be accepted as the cursor for the next page.
	long := strings.Repeat("x", 200)
	f.put("/v1/state/doc:long:"+long, `{"value":1}`)
	f.put("/v1/doc/long/y", `1`)
	if got := f.find("long", `{"limit":1}`).ids(t); got != long+" next "+long || f.find("long", `{"after":"`+long+`"}`).ids(t) != "y" {
		t.Errorf("got %q", got)
	}
	f.find("people2", `{}`).want(t, 200, `{"documents":[{"id":"7","doc":{"name":"ann"},"revision":1}]}`)
	f.find("nobody", `{}`).want(t, 200, `{"documents":[]}`)
	a := f.do("POST", "/v1/doc/people/find?consistency=linearizable", `{}`, nil)
	if a.status != 200 || a.header.Get("Kiss-Offset") != "9" {
		t.Errorf("%d %v", a.status, a.header)
	}
	f.do("POST", "/v1/doc/people/find?min_offset=10&wait_ms=1", `{}`, nil).want(t, 503, "stale_read")
}

// TestDocFindMissesNone checks that a find reaches a match at the end of a large collection, and that
// paging returns every match exactly once, in order.
func TestDocFindMissesNone(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	const documents = 500
	for from := 0; from < documents; from += 250 {
		var operations []string
		for i := from; i < from+250; i++ {
			operations = append(operations, fmt.Sprintf(`{"key":"doc:c:%03d","value":{"n":%d,"even":%t}}`, i, i, i%2 == 0))
		}
		f.do("POST", "/v1/state/batch_put", `{"operations":[`+strings.Join(operations, ",")+`]}`, nil)
	}
	if got := f.find("c", `{"filter":{"n":499}}`).ids(t); got != "499" {
		t.Errorf("found %q", got)
	}
	after, found := "", 0
	for {
		ids := strings.Fields(f.find("c", `{"filter":{"even":true},"limit":7,"after":"`+after+`"}`).ids(t))
		more := len(ids) == 9
		if more {
			after, ids = ids[8], ids[:7]
		}
		for _, id := range ids {
			if id != fmt.Sprintf("%03d", 2*found) {
				t.Fatalf("%s is the %dth", id, found)
			}
			found++
		}
		if !more {
			break
		}
	}
	if found != documents/2 {
		t.Errorf("found %d", found)
	}
}

// TestDocIndexKeys checks that the document index can be read and listed as keys with the prefix "docidx:",
// and that these keys cannot be written.
func TestDocIndexKeys(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	f.put("/v1/state/aaa", `{"value":1}`)
	f.put("/v1/state/zzz", `{"value":1}`)
	f.put("/v1/doc/c/2", `{"name":"ann","deep":{"name":"x"},"n":1}`)
	f.put("/v1/doc/c/1", `{"name":"ann","city":"a:b\n"}`)
	f.put("/v1/doc/b/1", `{"name":"ann"}`)
	offset := f.node.Offset()
	f.get("/v1/state/docidx:c:name:ann").want(t, 200, `{"key":"docidx:c:name:ann","value":{"ids":["1","2"]},"revision":1,"expires_at_ms":null}`)
	f.get("/v1/state/docidx:c:name:an").want(t, 404, "not_found")
	f.get("/v1/state/docidx:c:deep:x").want(t, 404, "not_found")
	for query, keys := range map[string]string{
		"":                                   `aaa doc:b:1 doc:c:1 doc:c:2 docidx:b:name:ann docidx:c:city:a:b\n docidx:c:name:ann zzz`,
		"?limit=5":                           `aaa doc:b:1 doc:c:1 doc:c:2 docidx:b:name:ann`,
		"?limit=3&after=docidx:b:name:ann":   `docidx:c:city:a:b\n docidx:c:name:ann zzz`,
		"?prefix=docidx:":                    `docidx:b:name:ann docidx:c:city:a:b\n docidx:c:name:ann`,
		"?prefix=docidx:c:n":                 `docidx:c:name:ann`,
		"?prefix=docidx:c&after=docidx:c:e":  `docidx:c:name:ann`,
		"?prefix=doc:":                       `doc:b:1 doc:c:1 doc:c:2`,
		"?after=docidx:c:name:ann":           `zzz`,
		"?prefix=docidx:d":                   ``,
		"?prefix=docidx:c:name:ann&after=zz": ``,
	} {
		a := f.get("/v1/state" + query)
		var got []string
		for _, part := range strings.Split(a.body, `{"key":"`)[1:] {
			got = append(got, part[:strings.IndexByte(part, '"')])
		}
		if strings.Join(got, " ") != keys {
			t.Errorf("%q lists %q, want %q", query, got, keys)
		}
	}
	f.put("/v1/state/docidx:c:name:ann", `{"value":1}`).want(t, 400, "invalid_argument")
	f.do("DELETE", "/v1/state/docidx:c:name:ann", "", nil).want(t, 400, "invalid_argument")
	if f.node.Offset() != offset {
		t.Error("the index made events")
	}
	f.do("DELETE", "/v1/state/doc:c:1", "", nil)
	f.get("/v1/state/docidx:c:name:ann").want(t, 200, `{"key":"docidx:c:name:ann","value":{"ids":["2"]},"revision":1,"expires_at_ms":null}`)
}

// TestDocWritersShareAValue concurrently writes many documents that have the same value in one field, and
// checks that a find for that value returns all of them.
func TestDocWritersShareAValue(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	const clients, each = 8, 12
	var wg sync.WaitGroup
	for client := range clients {
		wg.Go(func() {
			for i := range each {
				if a := f.put(fmt.Sprintf("/v1/doc/c/%d-%02d", client, i), `{"kind":"same"}`); a.status != 200 {
					t.Errorf("%d %s", a.status, a.body)
				}
			}
		})
	}
	wg.Wait()
	if n := len(strings.Fields(f.find("c", `{"filter":{"kind":"same"},"limit":100}`).ids(t))); n != clients*each {
		t.Errorf("found %d", n)
	}
	// Each write creates one event. Index updates create none.
	if n := f.node.Offset(); n != clients*each {
		t.Errorf("%d events", n)
	}
}

// TestDocExpires checks that an expired document is removed from the index and produces an event.
func TestDocExpires(t *testing.T) {
	f := newFixture(t, nil)
	f.put("/v1/doc/c/1?ttl_ms=50", `{"a":"x"}`)
	testenv.Until(t, func() bool { return f.node.Offset() == 2 })
	f.find("c", `{}`).want(t, 200, `{"documents":[]}`)
	if n, _ := f.node.Docs.Stats(); n != 0 {
		t.Errorf("%d documents", n)
	}
	// The document's events are selected by the stream's collection parameter.
	stream := f.listen("/v1/stream?collection=c", nil)
	for _, want := range []string{`"data":{"collection":"c","expires_at_ms":`, `"data":{"collection":"c","id":"1","key":"doc:c:1","reason":"ttl"}`} {
		if frame := stream.frame(); !strings.Contains(frame, want) {
			t.Errorf("%s lacks %s", frame, want)
		}
	}
}
