package filter

import "testing"

func TestAmbiguousPath(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ filter, doc, want string }{
		{`{"from.id":"ann"}`, `{"from.id":"ann","from":{"id":"bob"}}`, "from.id"},
		{`{"from.id":"ann"}`, `{"from":"bob","from\u002eid":"ann"}`, "from.id"},
		{`{"a.b.c":1}`, `{"a":{"b.c":1,"b":{"c":2}}}`, "a.b.c"},
		{`{"a.b.c":1}`, `{"a.b":{"c":2},"a":{"b":{"c":1}}}`, "a.b.c"},
		{`{"$not":{"x":{"$elemMatch":{"a.b":1}}}}`, `{"x":[{},{"a.b":2,"a":{"b":1}}]}`, "a.b"},
		{`{"from.id":"ann"}`, `{"from":{"id":"ann"},"from.name":"x","fro":1,"from.idx":1}`, ""},
		{`{"from.id":"ann"}`, `{"from.id":"ann"}`, ""},
		{`{"from":"ann"}`, `{"from":"ann","from.id":"bob"}`, ""},
		{`{"a.b":1}`, `[1]`, ""},
	} {
		if got, ok := parsed(t, c.filter).AmbiguousPath(c.doc); got != c.want || ok != (c.want != "") {
			t.Errorf("%s in %s: %q, want %q", c.filter, c.doc, got, c.want)
		}
	}
}
