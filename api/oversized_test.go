package api

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/budget"
	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/node"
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
		var got answer
		allocated := allocatedBy(func() { got = f.post("/v1/"+c.path, "{"+c.members+"}") })
		if allocated > 30*size || !strings.Contains(got.body, c.want) {
			t.Errorf("%s: allocated %d MiB, and answered %.200s", name, allocated>>20, got.body)
		}
	}
}

// TestBodiesDoNotMultiply sends bodies whose decoded form could be many times as large as their text. The test is not
// parallel, because it measures the allocations of the process.
func TestBodiesDoNotMultiply(t *testing.T) {
	f := newOrdersFixture(t)
	page, admin := customer(t, 7, nil), headers{"X-API-Key": signingKey}
	const size = 1_000_000
	var members strings.Builder
	for i := 0; members.Len() < size; i++ {
		fmt.Fprintf(&members, `"a%x":1,`, i)
	}
	names := members.String() + `"item":"pen"`
	const sparse = `{"op":"sql.exec","sql":"SELECT ?32766","params":{"32766":1}}`
	for name, c := range map[string]struct {
		with             headers
		path, body, want string
	}{
		"params of a call":   {page, "/v1/sql/exec", `{"sql":"CALL add","params":{` + names + `}}`, `"rows_affected":1`},
		"params of a query":  {admin, "/v1/sql/query", `{"sql":"SELECT :item","params":{` + names + `}}`, `"pen"`},
		"params of a script": {admin, "/v1/sql/exec", `{"script":true,"sql":"SELECT :item","params":{` + names + `}}`, `"pen"`},
		"repeated name":      {page, "/v1/sql/query", `{"sql":"CALL mine","params":{` + names + `,"a0":1}}`, "appears twice"},
		"document":           {admin, "/v1/doc/c", "{" + names + "}", "too large"},
		"unknown to libSQL":  {admin, "/v2/pipeline", `{"requests":[],"x":{` + names + "}}", `"results":[]`},
		"sequence": {
			admin, "/v2/pipeline", `{"requests":[{"type":"sequence","sql":"` + strings.Repeat("A;", size/2) + `"}]}`,
			"at most 65536 statements",
		},
		"shared value": {
			admin, "/v1/sql/exec",
			`{"script":true,"sql":"` + strings.Repeat("SELECT :a;", 40) + `","params":{"a":"` + strings.Repeat("x", size) + `"}}`,
			"payload_too_large",
		},
		"forbidden SQL": {page, "/v1/tx", `{"operations":[` + strings.Repeat(sparse+",", 20) + sparse + "]}", "forbidden"},
	} {
		var got answer
		allocated := allocatedBy(func() { got = f.do("POST", c.path, c.body, c.with) })
		if allocated > 7*size || !strings.Contains(got.body, c.want) {
			t.Errorf("%s: allocated %d MiB, and answered %.200s", name, allocated>>20, got.body)
		}
	}
}

// testQuota returns a quota that never waits for memory.
func testQuota() *quota {
	return &quota{budget: budget.New(1, time.Second), expand: func(int) error { return nil }, minLogged: node.MaxWriteBytes}
}

func TestStatementsShareQuota(t *testing.T) {
	const statement = `{"sql":"SELECT ?1000","params":{"1000":1}}`
	for _, text := range []string{
		`{"statements":[` + statement + "," + statement + `]}`,
		`{"script":true,"sql":"SELECT ?1000; SELECT ?1000","params":{"1000":1}}`,
	} {
		var body execBody
		if err := wire.DecodeObject([]byte(text), "the body", &body); err != nil {
			t.Fatal(err)
		}
		for limit, fits := range map[int]bool{2000: false, 2050: true} {
			q := testQuota()
			q.minLogged = limit
			if _, err := body.exec(sqlGrant{quota: q}); (err == nil) != fits {
				t.Errorf("%s with a limit of %d: %v", text, limit, err)
			}
		}
	}
}

func TestEmptyStoredFilesAreDropped(t *testing.T) {
	stored, err := decodeStoredFiles([]byte(`{"files":[{},null,{"id":"a"},{"id":"b","size":5}]}`))
	if err != nil || len(stored) != 1 || stored[0].ID != "b" {
		t.Errorf("got %+v, %v", stored, err)
	}
}

// allocatedBy returns the number of bytes that the process allocates while run runs.
func allocatedBy(run func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	run()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}
