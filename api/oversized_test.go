package api

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
)

// TestLongMembers checks that a JSON field with very many elements takes memory in proportion to its
// encoded size. The test is not parallel, because it measures the allocations of the process.
func TestLongMembers(t *testing.T) {
	f := newFixtureOn(t, openSQLNode(t), nil)
	f.put("/v1/doc/c/1", `{"a":"b"}`)
	const size = 1_000_000
	fill := func(part string) string { return strings.Repeat(part, size/len(part)) }
	var different strings.Builder
	for i := 0; different.Len() < size; i++ {
		fmt.Fprintf(&different, "%x,", i)
	}
	object := `{"` + strings.ReplaceAll(different.String()[:size/2], ",", `":1,"`) + `z":1}`
	paths := "[" + fill(`"",`) + `""]`
	for name, c := range map[string]struct{ path, members, want string }{
		"phrase":          {"doc/c/search", `"text":"«` + fill("a ") + `»"`, "text is too long"},
		"many phrases":    {"doc/c/search", `"text":"` + fill("«a»") + `"`, "text is too long"},
		"exclusion":       {"doc/c/search", `"text":"` + fill("-a") + `"`, "text is too long"},
		"different words": {"doc/c/search", `"text":"` + different.String() + `"`, "text is too long"},
		"repeated word":   {"doc/c/search", `"text":"` + fill("b,") + `"`, `"count":1`},
		"stop words":      {"doc/c/search", `"language":"english","text":"` + fill("the,") + `b"`, `"count":1`},
		"long word":       {"doc/c/search", `"text":"` + fill("b") + `"`, `"count":0`},
		"facets":          {"doc/c/search", `"facets":` + paths, "facets names too many"},
		"sort of hits":    {"doc/c/search", `"sort":` + paths, "sort names too many"},
		"sort":            {"doc/c/find", `"sort":` + paths, "sort names too many"},
		"fields":          {"doc/c/find", `"fields":` + paths, "fields names too many"},
		"unset":           {"doc/c/update", `"filter":{"a":1},"unset":` + paths, "unset names too many"},
		"set":             {"doc/c/update", `"filter":{"a":1},"set":` + object, "at most 1024"},
		"params":          {"sql/query", `"sql":"SELECT ?","params":[` + fill("0,") + "0]", "at most 32766 parameters"},
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		got := f.post("/v1/"+c.path, "{"+c.members+"}")
		runtime.ReadMemStats(&after)
		if allocated := after.TotalAlloc - before.TotalAlloc; allocated > 30*size || !strings.Contains(got.body, c.want) {
			t.Errorf("%s: allocated %d MiB, and answered %.200s", name, allocated>>20, got.body)
		}
	}
}
