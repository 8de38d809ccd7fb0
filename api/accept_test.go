package api

import (
	"net/http"
	"strings"
	"testing"
)

func TestAcceptsNDJSON(t *testing.T) {
	t.Parallel()
	// A line break separates two headers.
	for accept, want := range map[string]bool{
		"":                                      false,
		"*/*":                                   false,
		"application/*":                         false,
		"text/html":                             false,
		"application/json, text/plain, */*":     false,
		"text/html, *; q=.2, */*; q=.2":         false,
		"application/json;q=0.9, */*":           false,
		"application/json;q=0.5, application/*": false,
		"application/json;q=0, */*":             false,

		"application/x-ndjson":                               true,
		"Application/X-NDJSON; charset=utf-8":                true,
		"application/x-ndjson;q=0.1":                         true,
		"application/x-ndjson, */*":                          true,
		"application/json,application/x-ndjson":              true,
		"application/json\napplication/x-ndjson":             true,
		"application/json;q=0.5, application/x-ndjson;q=0.5": true,
		"application/json;q=0.5, application/x-ndjson":       true,
		"application/x-ndjson;q=0.5, application/*;q=0, */*": true,
		"application/x-ndjson;q=0, application/x-ndjson":     true,

		"application/x-ndjson;q=0":                               false,
		"application/x-ndjson;q=0.000, */*":                      false,
		"application/x-ndjson;q=0.1, application/json":           false,
		"application/x-ndjson;q=0.1\napplication/json":           false,
		"application/x-ndjson;q=0.9, */*":                        false,
		"application/x-ndjson;q=0.9, application/*":              false,
		"application/x-ndjson ; v=1 ; Q = 0.1, application/json": false,
		`application/x-ndjson;v="a,b;q=1";q=0`:                   false,
		`application/json;v="\",application/x-ndjson,"`:          false,
		"application/x-ndjson-seq":                               false,

		"application/x-ndjson;q=high, application/json": true,
		"application/x-ndjson;q=NaN, application/json":  true,
		"application/x-ndjson;q, application/json;q=7":  true,
		",;,application/x-ndjson;;,":                    true,
		`application/x-ndjson;v="\`:                     true,
		"application/x-ndjson;q=-1":                     false,
	} {
		if got := acceptsNDJSON(http.Header{"Accept": strings.Split(accept, "\n")}); got != want {
			t.Errorf("%q: got %t, want %t", accept, got, want)
		}
	}
}

func TestQueryObeysWeights(t *testing.T) {
	t.Parallel()
	f := newSQLFixture(t)
	const query = `{"sql":"SELECT 1 AS n"}`
	a := f.do("POST", "/v1/sql/query", query, headers{"Accept": "application/json, application/x-ndjson;q=0.1"})
	a.want(t, 200, `{"rows":[{"n":1}],"columns":["n"]}`)
	a = f.do("POST", "/v1/sql/query", query, headers{"Accept": "application/json, application/x-ndjson"})
	a.contains(t, "\n{\"n\":1}\n")
}

func FuzzAccept(f *testing.F) {
	f.Add(`application/x-ndjson;v="a,\"b";q=0.5, */*;q=0.1`)
	f.Fuzz(func(t *testing.T, accept string) {
		a := acceptanceOf(http.Header{"Accept": {accept}}, ndjsonType[0])
		if !(a.weight >= 0 && a.weight <= 1) {
			t.Errorf("the weight is %v", a.weight)
		}
	})
}
