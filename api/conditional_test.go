package api

import (
	"strings"
	"testing"
)

// TestConditionalWrites checks the status of writes with each kind of precondition, on an item at revision
// 2 and on a missing item. A write that fails must change nothing.
func TestConditionalWrites(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	for i, tt := range []struct {
		query         string
		with          headers
		exists, empty int // the expected HTTP statuses for the existing and the missing item
	}{
		{"", headers{ifMatch: `"2"`}, 200, 412},
		{"", headers{ifMatch: `"1"`}, 412, 412},
		{"", headers{ifMatch: `W/"2"`}, 200, 412},
		{"", headers{ifMatch: `W/"1"`}, 412, 412},
		{"", headers{ifMatch: `2`}, 200, 412},
		{"", headers{ifMatch: `"9", "2", "1"`}, 200, 412},
		{"", headers{ifMatch: `"1", "9"`}, 412, 412},
		{"", headers{ifMatch: `"8", "9"`}, 412, 412},
		{"", headers{ifMatch: `*`}, 200, 412},
		{"", headers{ifNoneMatch: `*`}, 412, 200},
		{"", headers{ifNoneMatch: `"1"`}, 400, 400},
		{"", headers{ifMatch: `"2"`, ifNoneMatch: `*`}, 400, 400},
		{"?if_revision=2", headers{ifMatch: `"2"`}, 200, 412},
		{"?if_revision=1", headers{ifMatch: `"2"`}, 400, 400},
		{"?if_revision=1", headers{ifMatch: `*`}, 412, 412},
		{"?if_revision=0", headers{ifMatch: `*`}, 400, 400},
		{"?if_revision=2", headers{ifNoneMatch: `*`}, 400, 400},
		{"?if_revision=1", nil, 409, 409},
	} {
		for _, route := range []string{"PUT /v1/state/", "DELETE /v1/state/", "PUT /v1/doc/c/", "PATCH /v1/doc/c/", "DELETE /v1/doc/c/"} {
			method, path, _ := strings.Cut(route, " ")
			path += method + strings.Repeat("x", i)
			absent := tt.empty
			if method == "PATCH" && absent != 400 {
				absent = 404
			}
			f.put(path, `{"value":1}`)
			f.put(path, `{"value":1}`)
			for target, want := range map[string]int{path: tt.exists, path + "-": absent} {
				before := f.node.Offset()
				a := f.do(method, target+tt.query, `{"value":2}`, tt.with)
				if a.status != want || want != 200 && f.node.Offset() != before || want == 412 && !strings.Contains(a.body, "revision_mismatch") {
					t.Errorf("%s %s%s %v: %d %s, want %d", method, target, tt.query, tt.with, a.status, a.body, want)
				}
			}
		}
	}
	f.put("/v1/state/k", `{"value":1}`)
	for _, tag := range []string{`"abc"`, " ", `"-1"`} {
		f.do("DELETE", "/v1/state/k", "", headers{ifMatch: tag}).want(t, 412, "revision_mismatch")
	}
}

func TestConditionalReplays(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	f.put("/v1/doc/c/1", `1`)
	for _, tt := range []struct {
		method, tag string
		status      int
	}{{"PUT", `"1"`, 200}, {"PUT", `"1", "2"`, 200}, {"PUT", `"7"`, 412}, {"PUT", `*`, 200}, {"DELETE", `*`, 200}} {
		with := headers{ifMatch: tt.tag, "Idempotency-Key": tt.method + tt.tag}
		first, again := f.do(tt.method, "/v1/doc/c/1", `2`, with), f.do(tt.method, "/v1/doc/c/1", `2`, with)
		if first.status != tt.status || again.status != tt.status || again.header.Get("Idempotency-Replayed") == "" ||
			first.header.Get("ETag") != again.header.Get("ETag") {
			t.Errorf("%+v: %+v, then %+v", tt, first, again)
		}
	}
}

func TestETag(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	large := `{"value":"` + strings.Repeat("x", 2*minCompressed) + `"}`
	for _, path := range []string{"/v1/state/k", "/v1/doc/c/1"} {
		f.put(path, large)
		for _, tt := range []struct {
			method string
			with   headers
			status int
		}{
			{"PUT", nil, 200},
			{"GET", headers{"Accept-Encoding": "zstd"}, 200},
			{"HEAD", nil, 200},
			{"GET", headers{ifNoneMatch: `"1"`}, 200},
			{"GET", headers{ifNoneMatch: `"1", W/"2"`}, 304},
			{"GET", headers{ifMatch: `"2"`}, 200},
			{"GET", headers{ifMatch: `"1"`}, 412},
		} {
			if a := f.do(tt.method, path, large, tt.with); a.status != tt.status || a.header.Get("ETag") != `"2"` {
				t.Errorf("%s %+v: %d %v", path, tt, a.status, a.header)
			}
		}
	}
	f.put("/v1/doc/c/2", `{"a":"b"}`)
	if a := f.do("GET", "/v1/state/docidx:c:a:b", "", headers{ifNoneMatch: `"1"`}); a.status != 200 || a.header.Get("ETag") != "" {
		t.Errorf("index key: %+v", a)
	}
	a := f.do("OPTIONS", "/v1/state/k", "", headers{"Origin": "https://a.example"})
	if !strings.Contains(a.header.Get("Access-Control-Allow-Headers"), "If-Match, If-None-Match") ||
		!strings.Contains(a.header.Get("Access-Control-Expose-Headers"), "ETag") {
		t.Error(a.header)
	}
}

// TestPreconditionWithoutRevisions checks that the write routes which cannot compare revisions reject
// conditional headers with 400 instead of ignoring them.
func TestPreconditionWithoutRevisions(t *testing.T) {
	t.Parallel()
	f := newVectorFixture(t, nil)
	fill := strings.NewReplacer("{collection}", "docs", "{id}", "n1")
	for _, rt := range f.server.router.routes {
		if rt.writes() && !rt.revisioned {
			a := f.do(rt.method, fill.Replace(rt.pattern), `{}`, headers{ifMatch: `"1"`})
			a.want(t, 400, "invalid_argument")
			a.contains(t, ifMatch)
		}
	}
	const point = `{"id":"a","vector":[1,0,0]}`
	f.do("POST", "/v1/vector/docs/upsert", point, headers{ifNoneMatch: "*"}).want(t, 400, "invalid_argument")
	f.do("POST", "/v1/vector/docs/add", point, headers{ifNoneMatch: "*"}).want(t, 200, `{"ok":true}`)
	f.do("DELETE", "/v1/vector/docs", "", headers{ifMatch: "*"}).want(t, 200, `{"deleted":true}`)
}

func TestKeepTTL(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	_, expiry, _ := strings.Cut(f.put("/v1/doc/c/1?ttl_ms=600000", `{}`).body, `"expires_at_ms":`)
	if expiry == "" {
		t.Fatal("the answer has no expiry")
	}
	expiry = `"expires_at_ms":` + expiry
	f.tx(`{"op":"doc.put","collection":"d","id":"1","doc":1,"ttl_ms":600000}`).contains(t, `"doc":1,"expires_at_ms":`)
	for _, tt := range []struct{ method, path, body string }{
		{"PUT", "/v1/doc/c/1?keep_ttl=true", `{}`},
		{"PUT", "/v1/state/doc:c:1?keep_ttl=1", `{"value":{}}`},
		{"PUT", "/v1/state/doc:c:1", `{"value":{},"keep_ttl":true,"ttl_ms":null}`},
		{"POST", "/v1/state/batch_put", `{"operations":[{"key":"doc:c:1","value":{},"keep_ttl":true}]}`},
		{"POST", "/v1/tx", `{"operations":[{"op":"state.put","key":"doc:c:1","value":{},"keep_ttl":true}]}`},
		{"POST", "/v1/tx", `{"operations":[{"op":"doc.patch","collection":"c","id":"1","patch":{}}]}`},
		{"POST", "/v1/tx", `{"operations":[{"op":"doc.put","collection":"c","id":"1","doc":{},"keep_ttl":true}]}`},
		{"PATCH", "/v1/doc/c/1", `{}`},
		{"GET", "/v1/doc/c/1", ``},
		{"POST", "/v1/doc/c/find", `{}`},
	} {
		f.do(tt.method, tt.path, tt.body, headers{"Kiss-Strict": "1"}).contains(t, expiry)
	}
	f.put("/v1/doc/c/1?keep_ttl=true&ttl_ms=5", `{}`).want(t, 400, "invalid_argument")
	f.put("/v1/doc/c/1?keep_ttl=yes", `{}`).want(t, 400, "invalid_argument")
	f.post("/v1/state/batch_put", `{"operations":[{"key":"a","value":1,"keep_ttl":true,"ttl_ms":5},{"key":"b","value":1,"keep_ttl":true}]}`).
		contains(t, `}},{"status":"ok","key":"b","revision":1,"expires_at_ms":null}`)
	f.put("/v1/doc/c/1?keep_ttl=false", `{}`).want(t, 200, `{"id":"1","revision":10,"doc":{}}`)
}
