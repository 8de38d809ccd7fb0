package api

import (
	"regexp"
	"strings"
	"testing"
)

// withoutScores removes the scores from the answer to a search.
func withoutScores(a answer) string {
	return strings.TrimSpace(regexp.MustCompile(`"score":[-.e\d]+,`).ReplaceAllString(a.body, ""))
}

func TestDocSearch(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	f.put("/v1/doc/shop/a", `{"title":"Running shoes","brand":"Ant","sizes":[40,41.0,41]}`)
	f.put("/v1/doc/shop/b", `{"title":"Boots","body":"no shoe for runs","brand":"Bee","sizes":[41]}`)
	f.put("/v1/doc/shop/c", `{"title":"Socks","brand":"Ant"}`)
	f.put("/v1/doc/shop/search", `{"title":"Old shoes"}`)
	f.do("DELETE", "/v1/doc/shop/search", "", nil).want(t, 200, `{"deleted":true}`)
	hits := func(ids string) string {
		var all []string
		for id := range strings.FieldsSeq(ids) {
			all = append(all, `{"id":"`+id+`","doc":{},"revision":1}`)
		}
		return `{"hits":[` + strings.Join(all, ",") + `]`
	}
	for members, want := range map[string]string{
		`"text":"shoes"`: hits("a") + `,"count":1}`,
		`"text":"which shoes are for running?","language":"english"`:            hits("a b") + `,"count":2}`,
		`"text":"shoes","language":"english","in":{"title":0.1,"body":3}`:       hits("b a") + `,"count":2}`,
		`"text":"shoes","language":"english","filter":{"$id":{"$ne":"a"}}`:      hits("b") + `,"count":1}`,
		`"text":"shoes","language":"english","offset":1`:                        hits("b") + `,"count":2}`,
		`"text":"shoes","language":"none"`:                                      hits("a") + `,"count":1}`,
		`"text":"shoes","offset":10000`:                                         hits("") + `,"count":1}`,
		`"text":null,"language":null,"in":null,"facets":null,"highlight":false`: hits("a b c") + `,"count":3}`,
		`"text":"¿?","offset":1,"limit":1`:                                      hits("b") + `,"count":3}`,
		`"text":"ant so","prefix":true`:                                         hits("c a") + `,"count":2}`,
		`"text":"ant so","prefix":true,"match":"all"`:                           hits("c") + `,"count":1}`,
		`"text":"socks ant boots","sort":"-title"`:                              hits("c a b") + `,"count":3}`,
		`"text":"socks ant boots","sort":["-brand","-$score"]`:                  hits("b c a") + `,"count":3}`,
		`"text":"socks ant","sort":["-$score"],"match":"any"`:                   hits("c a") + `,"count":2}`,
		`"sort":["-$score","title"],"offset":1,"match":"all"`:                   hits("a c") + `,"count":3}`,
		`"text":"-boots"`: hits("a c") + `,"count":2}`,
		`"limit":1,"facets":["sizes","brand","no"]`: hits("a") + `,"count":3,"facets":{"brand":[{"value":"Ant","count":2},{"value":"Bee","count":1}],` +
			`"no":[],"sizes":[{"value":41,"count":2},{"value":40,"count":1}]}}`,
		`"text":"sokcs ant","limit":1,"highlight":true`: `{"hits":[{"id":"c","doc":{},"revision":1,"highlights":{"brand":[[0,3]],"title":[[0,5]]}}],"count":2}`,
		`"limit":1,"highlight":true`:                    `{"hits":[{"id":"a","doc":{},"revision":1,"highlights":{}}],"count":3}`,
	} {
		if got := withoutScores(f.do("POST", "/v1/doc/shop/search", `{"fields":["no"],`+members+`}`, nil)); got != want {
			t.Errorf("%s finds\n%s, want\n%s", members, got, want)
		}
	}
	f.do("POST", "/v1/doc/nobody/search", `{"text":"a","facets":["b"]}`, nil).want(t, 200, `{"hits":[],"count":0,"facets":{"b":[]}}`)
	for body, cause := range map[string]string{
		`{"text":7}`: "text", `{"q":"shoes"}`: "text", `{"language":"en"}`: "english", `{"in":["title"]}`: "weights", `{"in":{"title":"3"}}`: "weights",
		`{"in":{"title":-1}}`: "above 0", `{"in":{"title":1e999}}`: "weight", `{"in":{}}`: "1 to 64", `{"offset":10001}`: "10000",
		`{"match":"most"}`: "all", `{"match":true}`: "match", `{"prefix":"yes"}`: "prefix", `{"sort":["$score"]}`: "-$score", `{"sort":[]}`: "sort",
		`{"limit":0}`: "limit", `{"facets":[1]}`: "string", `{"facets":["$score"]}`: "path", `{"filter":{"$id":7}}`: "string",
	} {
		if a := f.do("POST", "/v1/doc/shop/search", body, nil); a.status != 400 && a.status != 422 || !strings.Contains(a.body, cause) {
			t.Errorf("%s: %d %s", body, a.status, a.body)
		}
	}
}

// TestIDInFilters checks that "$id" in a filter selects items by their id in finds, deletes, transactions
// and vector searches, even if a document has a field named "$id".
func TestIDInFilters(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	f.do("POST", "/v1/vector/v", `{"dim":1,"metric":"dot"}`, nil)
	for _, id := range []string{"1", "2", "3", "4"} {
		f.put("/v1/doc/c/"+id, `{"$id":"1"}`)
		f.do("POST", "/v1/vector/v/upsert", `{"id":"`+id+`","vector":[1]}`, nil)
	}
	if got := f.find("c", `{"filter":{"$id":{"$gt":"1"}},"sort":"-$id"}`).ids(t); got != "4 3 2" {
		t.Errorf("found %s", got)
	}
	f.do("POST", "/v1/doc/c/delete", `{"filter":{"$id":{"$in":["1","9"]}}}`, nil).want(t, 200, `{"deleted":1}`)
	f.do("POST", "/v1/vector/v/delete_matching", `{"filter":{"$id":"1"}}`, nil).want(t, 200, `{"deleted":1}`)
	f.do("POST", "/v1/tx", `{"operations":[{"op":"doc.put","collection":"c","id":"5","doc":0},
		{"op":"doc.delete_matching","collection":"c","filter":{"$id":{"$gte":"3"}}},
		{"op":"vector.delete_matching","collection":"v","filter":{"$id":"4"}}]}`, nil)
	if got := f.find("c", `{}`).ids(t); got != "2" {
		t.Errorf("%s are left", got)
	}
	f.do("POST", "/v1/vector/v/search", `{"vector":[1],"k":9,"text":"…","filter":{"$id":{"$ne":"2"}}}`, nil).
		want(t, 200, `{"hits":[{"id":"3","score":1,"meta":null}]}`)
	for _, filter := range []string{`{"$id":{"$ne":2}}`, `{"$id":{"$nin":[2]}}`, `{"$id":{"$not":{"$contains":"2"}}}`, `{"a":{"$elemMatch":{"b":1,"$id":"2"}}}`} {
		f.do("POST", "/v1/doc/c/delete", `{"filter":`+filter+`}`, nil).want(t, 400, "invalid_argument")
	}
}
