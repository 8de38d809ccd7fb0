package api

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"

	"github.com/kissvdb/kissvdb/api/wire"
)

// TestUnknownNames checks that unknown parameters and fields are listed in Kiss-Ignored, and rejected in
// strict mode.
func TestUnknownNames(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	f.post("/v1/vector/docs", `{"dim":1,"metric":"dot"}`)
	for _, tt := range []struct{ method, path, body, ignored, nearest string }{
		{"GET", "/v1/state?limit=1&prefx=a", "", "prefx", "prefix"},
		{"GET", "/v1/state/a?consistancy=linearizable", "", "consistancy", "consistency"},
		{"GET", "/v1/cluster?verbos=1", "", "verbos", ""},
		{"PUT", "/v1/state/a", `{"value":1,"ttl":5,"if_revison":0}`, "ttl, if_revison", "ttl_ms"},
		{"PUT", "/v1/doc/d/1?if_revison=0", `{"anything":1}`, "if_revison", "if_revision"},
		{"POST", "/v1/doc/d/find", `{"fitler":{"a":1}}`, "fitler", "filter"},
		{"POST", "/v1/vector/docs/search", `{"vector":[1],"k":1,"filtres":{}}`, "filtres", "filters"},
		{"POST", "/v1/vector/docs/search", `{"vector":[1],"k":1,"a, b\r\nX: y":0}`, "a%2C+b%0D%0AX%3A+y", ""},
	} {
		a := f.do(tt.method, tt.path, tt.body, nil)
		if got := a.header.Get("Kiss-Ignored"); a.status >= 400 && a.status != 404 || got != tt.ignored {
			t.Errorf("%s %s: %d, ignored %q, want %q", tt.method, tt.path, a.status, got, tt.ignored)
		}
		for _, strict := range []headers{{"Kiss-Strict": "1"}, nil} {
			path := tt.path
			if strict == nil {
				path += map[bool]string{true: "&", false: "?"}[strings.Contains(path, "?")] + "strict=1"
			}
			a := f.do(tt.method, path, tt.body, strict)
			if a.status != 400 {
				t.Errorf("strict %s %s: %d %s", tt.method, path, a.status, a.body)
			} else if tt.nearest != "" && tt.method != "HEAD" {
				a.contains(t, `\"`+tt.nearest+`\"`)
			}
		}
	}
	if a := f.put("/v1/state/a?strict=1", `{"value":1,"ttl_ms":5000}`); a.status != 200 || a.header.Get("Kiss-Ignored") != "" {
		t.Errorf("%d %s, ignored %q", a.status, a.body, a.header.Get("Kiss-Ignored"))
	}
	if a := f.do("HEAD", "/v1/stream?types=state_updated,state_deletd&strict=1", "", nil); a.status != 200 || a.header.Get("Kiss-Ignored") != "state_deletd" {
		t.Errorf("types: %d, ignored %q", a.status, a.header.Get("Kiss-Ignored"))
	}
	f.get("/v1/state?strict=yes").want(t, 400, "invalid_argument")
}

// TestBothSpellings checks that synonyms, such as filter and filters, work on every route that accepts
// either name.
func TestBothSpellings(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	for i := range 3 {
		f.put(fmt.Sprintf("/v1/doc/d/%d", i), fmt.Sprintf(`{"n":%d}`, i))
	}
	f.post("/v1/vector/docs", `{"dim":1,"metric":"dot"}`)
	f.post("/v1/vector/docs/upsert_batch", `{"items":[{"id":"0","vector":[1],"meta":{"n":0}},{"id":"1","vector":[1],"meta":{"n":1}}]}`)
	for _, name := range []string{"filter", "filters"} {
		if ids := f.post("/v1/doc/d/find", `{"`+name+`":{"n":1}}`).ids(t); ids != "1" {
			t.Errorf("find by %s: %s", name, ids)
		}
		f.post("/v1/vector/docs/search", `{"vector":[1],"k":5,"`+name+`":{"n":1}}`).want(t, 200, `{"hits":[{"id":"1","score":1,"meta":null}]}`)
	}
	if ids := f.post("/v1/doc/d/find", `{"filter":{"n":1},"filters":{"n": 1}}`).ids(t); ids != "1" {
		t.Errorf("find by both: %s", ids)
	}
	f.post("/v1/doc/d/find", `{"filter":{"n":1},"filters":{}}`).want(t, 400, "invalid_argument")
	f.post("/v1/doc/d/find", `{"filter":[]}`).want(t, 400, "invalid_argument")
	f.post("/v1/vector/docs/search", `{"vector":[1],"k":5,"filter":"n"}`).want(t, 400, "invalid_argument")

	f.put("/v1/state/a", `{"value":1}`)
	for _, path := range []string{"/v1/state?prefix=a", "/v1/state?key_prefix=a", "/v1/state?key_prefix=a&prefix=a"} {
		f.get(path).want(t, 200, `[{"key":"a","value":1,"revision":1,"expires_at_ms":null}]`)
	}
	f.get("/v1/state?key_prefix=a&prefix=b").want(t, 400, "invalid_argument")

	f.put("/v1/state/a?if_revision=0", `{"value":2}`).want(t, 409, "revision_mismatch")
	f.put("/v1/state/a?if_revision=1", `{"value":2,"if_revision":1}`).want(t, 200, `{"key":"a","revision":2,"expires_at_ms":null}`)
	f.put("/v1/state/a?if_revision=2", `{"value":2,"if_revision":1}`).want(t, 400, "invalid_argument")
	if a := f.put("/v1/state/a?ttl_ms=60000", `{"value":2}`); a.status != 200 || strings.Contains(a.body, "null") {
		t.Errorf("%d %s", a.status, a.body)
	}
}

// TestRoutesMatchDescription checks that each route declares the same query parameters and JSON fields as
// openapi.yaml documents for it.
func TestRoutesMatchDescription(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	for _, rt := range f.server.router.routes {
		if rt.method == "HEAD" {
			continue // A HEAD route is a copy of its GET route.
		}
		op := f.spec.Paths.Value(described(rt.pattern)).GetOperation(rt.method)
		var inQuery []string
		for _, p := range op.Parameters {
			if p.Value.In == "query" && !slices.Contains(commonParams, p.Value.Name) {
				inQuery = append(inQuery, p.Value.Name)
			}
		}
		same(t, rt, "parameters", rt.params, inQuery)
		var inBody []string
		if op.RequestBody != nil && rt.body.Members != nil {
			inBody = properties(op.RequestBody.Value.Content.Get("application/json").Schema.Value)
		}
		same(t, rt, "members", rt.body.Members, inBody)
		if rt.body.Inner != nil {
			sameInner(t, rt, rt.body, op.RequestBody.Value.Content.Get("application/json").Schema.Value)
		}
	}
}

// sameInner compares the fields of the objects nested in a request body with their schemas in openapi.yaml.
func sameInner(t *testing.T, rt *route, outer *wire.Shape, described *openapi3.Schema) {
	t.Helper()
	for name, inner := range outer.Inner {
		object := property(described, name)
		if object.Items != nil {
			object = object.Items.Value
		}
		if inner.ByOp == nil {
			same(t, rt, name, inner.Members, properties(object))
			sameInner(t, rt, inner, object)
		}
		for op := range inner.ByOp {
			if !slices.ContainsFunc(object.OneOf, func(s *openapi3.SchemaRef) bool { return property(s.Value, "op").Enum[0] == op }) {
				t.Errorf("the operation %s is not described", op)
			}
		}
		for _, operation := range object.OneOf {
			op := property(operation.Value, "op").Enum[0].(string)
			if inner.ByOp[op] != nil { // Operations without a shape reject unknown fields themselves.
				same(t, rt, op, inner.ByOp[op].Members, properties(operation.Value))
			}
		}
	}
}

func property(s *openapi3.Schema, name string) *openapi3.Schema {
	if p := s.Properties[name]; p != nil {
		return p.Value
	}
	for _, part := range s.AllOf {
		if p := property(part.Value, name); p != nil {
			return p
		}
	}
	return nil
}

// properties returns the property names of s, including the names in its allOf, anyOf and oneOf schemas.
func properties(s *openapi3.Schema) (names []string) {
	for name := range s.Properties {
		names = append(names, name)
	}
	for _, parts := range []openapi3.SchemaRefs{s.AllOf, s.AnyOf, s.OneOf} {
		for _, part := range parts {
			names = append(names, properties(part.Value)...)
		}
	}
	return names
}

func same(t *testing.T, rt *route, what string, known, described []string) {
	t.Helper()
	known, described = slices.Sorted(slices.Values(known)), slices.Compact(slices.Sorted(slices.Values(described)))
	if !slices.Equal(known, described) {
		t.Errorf("%s %s declares the %s %v, described are %v", rt.method, rt.pattern, what, known, described)
	}
}
