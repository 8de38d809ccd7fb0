package mcp

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/api/client"
)

const cut = `"truncated":true`

// A reply has the members of all results that continue at an offset.
type reply struct {
	Documents, Hits []struct{ ID, Passage string }
	Tables          []struct{ Name string }
	Rows            [][]any
	JSON            string
	Next            *int `json:"next_offset"`
}

// follow repeats a call, whose arguments are given without braces, as long as its result has a next_offset.
func (a agent) follow(tool, args string) (pages []reply) {
	a.t.Helper()
	for offset := new(0); offset != nil; {
		var page reply
		must(a.t, json.Unmarshal([]byte(a.call(tool, fmt.Sprintf(`{%s,"offset":%d}`, args, *offset))), &page))
		pages, offset = append(pages, page), page.Next
	}
	return pages
}

func (a agent) putBody(id any, body string) {
	a.t.Helper()
	_, err := a.server.Client.Documents("c").Put(a.t.Context(), fmt.Sprint(id), map[string]string{"body": body})
	must(a.t, err)
}

func TestFindContinuesAtTheOffset(t *testing.T) {
	t.Parallel()
	a := connect(t, startNode(t), apiKey, true)
	for id, n := range []int{1000, 1000, 1000, 6000, 1, 1000} {
		a.putBody(id, strings.Repeat(`"<ñu `, n))
	}
	var ids string
	for _, page := range a.follow("find", `"collection":"c"`) {
		ids += fmt.Sprint(page.Documents)
	}
	if ids != "[{0 } {1 }][{2 }][{3 }][{4 } {5 }]" {
		t.Errorf("the pages are %s", ids)
	}
	a.call("find", `{"collection":"c","offset":3}`, cut, adviceGet)
	a.call("find", `{"collection":"c","offset":10001}`, `"documents":[]`)
}

func TestGetReturnsALargeItemInParts(t *testing.T) {
	t.Parallel()
	a := connect(t, startNode(t), apiKey, true)
	doc := `{"body":"` + strings.Repeat(`\"ñ\n😀 `, 4000) + `","list":[` + strings.Repeat("9007199254740993,", 700) + `1]}`
	for item, name := range map[string]string{`"key":"k"`: "value", `"collection":"c","id":"1"`: "doc"} {
		a.call("put", fmt.Sprintf(`{%s,%q:%s}`, item, name, doc))
		a.call("get", "{"+item+"}", cut, notePart, `"revision":1`)
		var joined string
		for _, page := range a.follow("get", item) {
			joined += page.JSON
		}
		if joined != doc {
			t.Errorf("the parts have %d bytes, and differ from the %d bytes of the item", len(joined), len(doc))
		}
		a.call("get", "{"+item+`,"offset":999999}`, `"error":"invalid_argument"`)
	}
}

func TestRowsContinueAtTheOffset(t *testing.T) {
	t.Parallel()
	a := connect(t, startNode(t), apiKey, true)
	const numbers = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) "
	a.call("query", `{"sql":"`+numbers+`SELECT i FROM n"}`, cut, adviceOffset, `"rows":[[1],[2],`)
	a.call("query", `{"sql":"SELECT hex(zeroblob(500000)), 7"}`, cut, adviceSubstr, `000…",7]]`)
	a.call("execute", `{"sql":"CREATE TABLE t (i)"}`)
	text := a.call("execute", `{"sql":"`+numbers+`INSERT INTO t SELECT i FROM n LIMIT 9000 RETURNING i"}`, cut, adviceCommitted)
	if strings.Contains(text, "offset") {
		t.Error("the result suggests to repeat a write")
	}
	var rows [][]any
	for _, page := range a.follow("query", `"sql":"SELECT i FROM t"`) {
		rows = append(rows, page.Rows...)
	}
	if len(rows) != 9000 || rows[8999][0] != 9000.0 {
		t.Errorf("the pages have %d rows", len(rows))
	}
}

func TestDescribeContinuesAtTheOffset(t *testing.T) {
	t.Parallel()
	a := connect(t, startNode(t), apiKey, true)
	a.putBody(1, "")
	for _, name := range []string{"a", "b", "c"} {
		a.call("execute", fmt.Sprintf(`{"sql":"CREATE TABLE %s (n DEFAULT '%s')"}`, name, strings.Repeat("x", 15_000)))
	}
	var names string
	for _, page := range a.follow("describe", `"collection":""`) {
		names += fmt.Sprint(len(page.Documents), page.Tables)
	}
	if names != "1 [{a} {b}]0 [{c}]" {
		t.Errorf("the pages are %s", names)
	}
}

func TestLongDocumentsDoNotDisplaceHits(t *testing.T) {
	t.Parallel()
	a := connect(t, startNode(t), apiKey, true)
	filler := strings.Repeat("The “ñu” grazes. ", 1000)
	for id := range 60 {
		a.putBody(id, filler+"The pump is blocked. "+filler)
	}
	a.putBody("short", "A pump.")
	a.call("search", `{"collection":"c","text":"a pump","limit":2}`, `"doc":{"body":"A pump."}`, noteExcerpts, `"next_offset":2`)
	if text := a.call("search", `{"collection":"c","text":"the blocked"}`, cut); strings.Count(text, "The pump is blocked.") != 20 {
		t.Errorf("the excerpts lack the match: %.2000s", text)
	}
	var ids []string
	for _, page := range a.follow("search", `"collection":"c","text":"pump","limit":100`) {
		for _, hit := range page.Hits {
			ids = append(ids, hit.ID)
		}
	}
	if slices.Sort(ids); len(ids) != 61 || len(slices.Compact(ids)) != 61 {
		t.Errorf("the hits are %s", ids)
	}
}

func TestPassagesContinueAtTheOffset(t *testing.T) {
	t.Parallel()
	a := connect(t, startNode(t), apiKey, true)
	for id := range 12 {
		a.putBody(id, fmt.Sprint(id, strings.Repeat(" pump", 1000+id)))
	}
	a.embed("c", client.Embedding{PassageBytes: 6000})
	seen := map[string]bool{}
	for _, page := range a.follow("ask", `"collection":"c","text":"pump","limit":12,"fields":["body"]`) {
		for _, hit := range page.Hits {
			if seen[hit.ID] || len(hit.Passage) < 5000 {
				t.Errorf("the passage of %s is repeated or cut", hit.ID)
			}
			seen[hit.ID] = true
		}
	}
	if len(seen) != 12 {
		t.Errorf("the hits are %v", seen)
	}
}

func TestExcerpt(t *testing.T) {
	const text = "a pump, a pump, a pump. The pump is blocked. Clean it."
	for want, matches := range map[string][][2]int{
		"a pump, a pump, a pu…":  nil,
		"…The pump is blocked.…": {{2, 6}, {10, 14}, {18, 22}, {28, 32}, {36, 43}},
		"…s blocked. Clean it.":  {{51, 53}},
	} {
		if got := excerpt([]rune(text), 20, matches); got != want {
			t.Errorf("the excerpt is %q, want %q", got, want)
		}
	}
}
