package api

import (
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/record"
)

func TestDocPatch(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	f.put("/v1/doc/c/1?ttl_ms=600000", `{"b":1.50,"a":{"x":1e2,"y":"\u00e9"},"c":[1]}`)
	expires := f.get("/v1/state/doc:c:1").body
	expires = expires[strings.Index(expires, `"expires_at_ms"`):]
	f.do("PATCH", "/v1/doc/c/1?if_revision=1", ` {"d" : 2.0, "a" : {"x" : null, "z" : 0}, "c" : null} `, headers{"Content-Type": "application/merge-patch+json"}).
		want(t, 200, `{"id":"1","revision":2,"doc":{"b":1.50,"a":{"y":"\u00e9","z":0},"d":2.0},`+expires)
	if now := f.get("/v1/state/doc:c:1").body; !strings.HasSuffix(now, expires) || strings.Contains(expires, "null") {
		t.Errorf("%s, want %s", now, expires)
	}
	f.do("PATCH", "/v1/doc/c/1?if_revision=1", `{}`, nil).want(t, 409, "revision_mismatch")
	// Each patch is within the size limit, but the document with both patches is not.
	half := strings.Repeat("x", 40<<10)
	f.do("PATCH", "/v1/doc/c/1", `{"e":"`+half+`"}`, nil)
	f.do("PATCH", "/v1/doc/c/1", `{"f":"`+half+`"}`, nil).want(t, 413, "payload_too_large")
	f.do("PATCH", "/v1/doc/c/1", `[1]`, nil).want(t, 200, `{"id":"1","revision":4,"doc":[1],`+expires)

	f.post("/v1/tx", `{"operations":[
		{"op":"doc.patch","collection":"c","id":"1","patch":{"a":1},"if_revision":4},
		{"op":"doc.patch","collection":"c","id":"1","patch":{"b":2}},
		{"op":"doc.put","collection":"c","id":"2","doc":{"a":1}},
		{"op":"doc.delete_matching","collection":"c","filter":{"a":1,"b":{"$exists":false}}}]}`).
		want(t, 200, `{"results":[{"id":"1","revision":5,"doc":{"a":1},`+expires+`,{"id":"1","revision":6,"doc":{"a":1,"b":2},`+expires+
			`,{"id":"2","revision":1,"doc":{"a":1}},{"deleted":1}]}`)
}

// putMany writes n documents with the ids 00000, 00001 and so on. Document i is {"n": i%10}.
func (f *fixture) putMany(collection string, n int) {
	f.t.Helper()
	for i := 0; i < n; {
		var b record.StateBatch
		for ; i < n && len(b.Puts) < 5000; i++ {
			b.Puts = append(b.Puts, record.StatePut{Key: fmt.Appendf(nil, "doc:%s:%05d", collection, i), Value: fmt.Appendf(nil, `{"n":%d}`, i%10)})
		}
		if _, err := f.node.State.Batch(f.t.Context(), b, nil); err != nil {
			f.t.Fatal(err)
		}
	}
}

func TestDeleteDocuments(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	f.get("/v1/doc").want(t, 200, `{"collections":[]}`)
	const many = 2*record.MaxDocDelete + 2000
	f.putMany("many", many)
	f.put("/v1/doc/a-b/1", `1`)
	f.put("/v1/doc/a/1", `1`)
	f.put("/v1/doc/a/2?ttl_ms=0", `1`)
	f.put("/v1/doc/gone/2?ttl_ms=0", `1`)
	f.get("/v1/doc").want(t, 200, `{"collections":[{"collection":"a","count":1},{"collection":"a-b","count":1},{"collection":"many","count":22000}]}`)

	f.post("/v1/doc/many/delete", `{"filter":{"n":3}}`).want(t, 200, `{"deleted":2200}`)
	f.post("/v1/doc/many/delete", `{"filters":{"n":3}}`).want(t, 200, `{"deleted":0}`)
	f.post("/v1/tx", `{"operations":[{"op":"doc.delete_matching","collection":"many","filter":{"n":{"$lt":9}}}]}`).want(t, 400, "invalid_argument")
	f.post("/v1/doc/many/delete", `{"filter":{"n":{"$lt":9}}}`).want(t, 200, `{"deleted":10000,"more":true}`)
	f.find("many", `{"limit":1,"filter":{"n":1}}`).want(t, 200, `{"documents":[{"id":"12501","doc":{"n":1},"revision":1}],"next":"12501"}`)

	f.post("/v1/doc/many/delete?limit=1", `{"filter":{"n":1}}`).want(t, 400, "invalid_argument")

	// A large collection is still being deleted in the background when its drop is answered. A retry with
	// the same idempotency key must get the same response, and must not delete documents written since.
	f.putMany("many", many)
	named := headers{"Idempotency-Key": "drop"}
	f.do("DELETE", "/v1/doc/many", "", named).want(t, 200, `{"deleted":22000}`)
	f.put("/v1/doc/many/1", `1`)
	again := f.do("DELETE", "/v1/doc/many", "", named)
	again.want(t, 200, `{"deleted":22000}`)
	if again.header.Get("Idempotency-Replayed") != "true" {
		t.Errorf("%v", again.header)
	}
	f.do("DELETE", "/v1/doc/many", "", nil).want(t, 200, `{"deleted":1}`)
	f.do("DELETE", "/v1/doc/many", "", nil).want(t, 200, `{"deleted":0}`)
	f.get("/v1/doc").want(t, 200, `{"collections":[{"collection":"a","count":1},{"collection":"a-b","count":1}]}`)
}

// TestDropTakesNoFilter checks that a request to drop a collection is rejected if it has a filter, because
// its sender does not mean to delete everything.
func TestDropTakesNoFilter(t *testing.T) {
	t.Parallel()
	f := newVectorFixture(t, nil)
	f.put("/v1/doc/docs/1", `{"n":1}`)
	for path, done := range map[string]string{"/v1/doc/docs": `{"deleted":1}`, "/v1/vector/docs": `{"deleted":true}`} {
		f.do("DELETE", path, `{"filter":{"n":2}}`, nil).want(t, 400, "invalid_argument")
		f.do("DELETE", path, "filter=2", headers{"Content-Type": "application/x-www-form-urlencoded"}).want(t, 400, "invalid_argument")
		f.do("DELETE", path+`?filters=%7B%22n%22%3A2%7D`, "", nil).want(t, 400, "invalid_argument")
		f.do("DELETE", path, " {}\n", nil).want(t, 200, done)
	}
}

// TestText checks that a $text filter matches documents by their words, ignoring case and accents, in
// finds, in pages sorted by score, and in deletes.
func TestText(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	for id, body := range map[string]string{
		"1": `{"title":"Pasado mañana, con más palabras","tags":["café"]}`,
		"2": `{"title":"Mañana","tags":["Café"]}`,
		"3": `{"title":"Hoy","tags":["cafe","MAN\u0303ANA"],"n":1}`,
		"4": `{"manana":"cafe"}`,
	} {
		f.put("/v1/doc/p/"+id, body)
	}
	for _, c := range []struct{ body, want string }{
		{`{"filter":{"$text":"manana CAFÉ"}}`, "1 2 3"},
		{`{"filter":{"$text":"manana cafe"},"sort":"-$score"}`, "2 3 1"},
		{`{"filter":{"$text":"manana","n":null}}`, ""},
		{`{"filter":{"title":{"$text":"manana"}}}`, "1 2"},
		{`{"filter":{"$not":{"$text":"manana"}}}`, "4"},
	} {
		if got := f.find("p", c.body).ids(t); got != c.want {
			t.Errorf("%s finds %s, want %s", c.body, got, c.want)
		}
	}
	pages := ""
	for after, more := "", true; more; {
		var id string
		page := f.find("p", `{"filter":{"$text":"manana"},"sort":["-$score"],"limit":1,"after":"`+after+`"}`)
		id, after, more = strings.Cut(page.ids(t), " next ")
		pages += id
	}
	if pages != "231" {
		t.Errorf("the pages have %s", pages)
	}
	f.find("p", `{"sort":"-$score"}`).want(t, 400, "invalid_argument")
	f.find("p", `{"filter":{"$text":"manana"},"sort":["-$score","n"]}`).want(t, 400, "invalid_argument")
	f.post("/v1/doc/p/delete", `{"filter":{"$text":"hoy"}}`).want(t, 200, `{"deleted":1}`)
	f.post("/v1/tx", `{"operations":[{"op":"doc.delete_matching","collection":"p","filter":{"$text":"PASADO"}}]}`).want(t, 200, `{"results":[{"deleted":1}]}`)
	if got := f.find("p", `{}`).ids(t); got != "2 4" {
		t.Errorf("%s are left", got)
	}
}

func TestFindOptions(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	for id, body := range map[string]string{
		"1": `{"name":"ann","age":30,"home":{"city":"Quito","zip":1}}`,
		"2": `{"name":"bob","age":4e1,"home":{"zip":2}}`,
		"3": `{"name":"cem","age":30.0}`,
		"4": `{"name":"ann"}`,
		"5": `"x"`,
	} {
		f.put("/v1/doc/p/"+id, body)
	}
	for _, c := range []struct{ body, want string }{
		{`{"sort":"-age"}`, "2 1 3 4 5"},
		{`{"sort":["age"]}`, "1 3 2 4 5"},
		{`{"sort":["-name","age"]}`, "3 2 1 4 5"},
		{`{"sort":"home.city"}`, "1 2 3 4 5"},
		{`{"sort":null,"fields":null,"count":null}`, "1 2 3 4 5"},
		{`{"filter":{"name":"ann"},"sort":"-age"}`, "1 4"},
	} {
		if got := f.find("p", c.body).ids(t); got != c.want {
			t.Errorf("%s finds %s, want %s", c.body, got, c.want)
		}
	}
	f.find("p", `{"fields":["name","home.city"],"limit":2,"count":true}`).
		want(t, 200, `{"documents":[{"id":"1","doc":{"name":"ann","home":{"city":"Quito"}},"revision":1},{"id":"2","doc":{"name":"bob"},"revision":1}],"count":5,"next":"2"}`)
}

// TestPagesDuringWrites reads sorted pages during concurrent writes. Each unchanged document must appear
// exactly once, and in order.
func TestPagesDuringWrites(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	const documents = 6000 // The documents span more than one index segment.
	f.putMany("c", documents)
	stop, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		for i := 0; ; i++ {
			select {
			case <-stop:
				return
			default:
			}
			// Every third document is repeatedly updated, deleted and recreated.
			id := url.PathEscape(fmt.Sprintf("%05d", i*3%documents))
			if i%5 == 0 {
				f.do("DELETE", "/v1/doc/c/"+id, "", nil)
			} else {
				f.put("/v1/doc/c/"+id, fmt.Sprintf(`{"n":%d}`, i%11))
			}
		}
	}()
	for _, sort := range []string{"n", "-n"} {
		var got []string
		for after := ""; ; {
			body, err := json.Marshal(map[string]any{"sort": sort, "after": after, "limit": 100})
			if err != nil {
				t.Fatal(err)
			}
			var page struct {
				Documents []struct {
					ID  string
					Doc struct{ N int }
				}
				Next string
			}
			if err := json.Unmarshal([]byte(f.find("c", string(body)).body), &page); err != nil {
				t.Fatal(err)
			}
			for _, d := range page.Documents {
				if i, err := strconv.Atoi(d.ID); err != nil {
					t.Fatal(err)
				} else if i%3 != 0 {
					got = append(got, fmt.Sprintf("%d %s", d.Doc.N, d.ID))
				}
			}
			if after = page.Next; after == "" {
				break
			}
		}
		var want []string
		for n := range 10 {
			if sort == "-n" {
				n = 9 - n
			}
			for i := n; i < documents; i += 10 {
				if i%3 != 0 {
					want = append(want, fmt.Sprintf("%d %05d", n, i))
				}
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("by %s: %d documents, want %d in order", sort, len(got), len(want))
		}
	}
	close(stop)
	<-stopped
}
