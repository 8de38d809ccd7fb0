package console

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/e2e/harness/browser"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// TestConsoleFilters checks that the console lists and deletes only what matches the filter that it shows.
func TestConsoleFilters(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := harness.StartKeyed(t, consoleKey)
	p := console{browser.Start(t).Open(c.Nodes()[0].URL + "/"), c.Nodes()[0]}
	p.WaitForText("dialog input", "")
	p.Type(consoleKey)
	p.Press("Enter")
	p.WaitForText(".role", "leader")
	p.filterVectors()
	p.hybridSearch()
	p.filterDocuments()
	p.facetsThroughArrays()
	p.conditionsThroughArrays()
	p.typedValues()
	p.largeConditions()
	p.check(c.Nodes())
}

// change replaces the text of an input field, and moves the focus away from it.
func (p console) change(selector, text string) {
	p.T().Helper()
	p.fill(selector, text)
	p.Eval("document.activeElement.blur()")
}

// tick clicks a checkbox.
func (p console) tick(selector string) {
	p.T().Helper()
	p.Eval(fmt.Sprintf("document.querySelector(%q).click()", selector))
}

// putDocuments stores documents with the ids 0, 1 and so on.
func (p console) putDocuments(collection string, docs ...string) {
	p.T().Helper()
	var puts []any
	for i, doc := range docs {
		puts = append(puts, map[string]any{"key": fmt.Sprint("doc:", collection, ":", i), "value": json.RawMessage(doc)})
	}
	p.post("/v1/state/batch_put", map[string]any{"operations": puts})
}

// refusesFilters checks that malformed filters list nothing.
func (p console) refusesFilters(selector string) {
	p.T().Helper()
	for _, filter := range []string{"null", "7", "[]", `{tenant: "a"}`} {
		p.change(selector, filter)
		p.WaitForText(".rows .error", "The filter")
		p.Expect(names, "")
	}
}

// filterVectors checks that the filter still applies after a vector search is cleared, and that deleting
// all listed vectors, which span two pages, deletes only those that match the filter.
func (p console) filterVectors() {
	p.T().Helper()
	p.post("/v1/vector/chunks", map[string]any{"dim": 2, "metric": "cosine"})
	items := []any{
		map[string]any{"id": "near", "vector": []int{1, 0}, "meta": map[string]any{"tenant": "b", "text": "pumps"}},
		map[string]any{"id": "far", "vector": []int{0, 1}, "meta": map[string]any{"tenant": "b", "text": "error -4711"}},
	}
	for i := range 120 {
		items = append(items, map[string]any{"id": fmt.Sprint("a", i), "vector": []int{1, i}, "meta": map[string]any{"tenant": "a"}})
	}
	p.post("/v1/vector/chunks/upsert_batch", map[string]any{"items": items})
	p.open("vectors?collection=chunks")
	p.WaitForText(".count", "Vectors: 122")
	p.fill("[name=what]", "a1")
	p.change("[name=filter]", `{"tenant":"a"}`)
	p.WaitForText(".hits .facts", "10 of the 10 best")
	p.fill("[name=what]", "")
	p.WaitForText(".count", "Matches: 120")
	p.Eval("document.querySelector('.rows .end')?.scrollIntoView()")
	p.WaitForText(".rows tr:nth-child(120) .name", "a99")
	p.tick(".rows thead input")
	p.click("Delete selected")
	p.click("Delete")
	p.WaitForText(".rows", "Nothing found")
	p.refusesFilters("[name=filter]")
	p.change("[name=filter]", "")
	p.Expect(names, "far,near")
}

// hybridSearch checks that the hits of a combined vector and text search are updated as soon as the syntax
// option or the text weight changes, without submitting the form.
func (p console) hybridSearch() {
	p.T().Helper()
	const inTextRanking = "[...document.querySelectorAll('td.text-score')].map(cell => cell.textContent > 0).join()"
	p.change("[name=what]", "near")
	p.Expect(names, "near,far")
	p.change("[name=text]", "error -4711")
	p.Expect(inTextRanking, "false,false")
	p.tick("[name=syntax]")
	p.Expect(names, "far,near")
	p.Expect(inTextRanking, "true,false")
	p.WaitForText(".hybrid tr:nth-child(2) .vector-score", "1.0000")
	p.change("[name=text_weight]", "")
	p.WaitForText(".rows .error", "from 0 to 1")
	p.change("[name=text_weight]", "0.01")
	p.Expect(names, "near,far")
	p.Reload()
	p.Expect(inTextRanking, "false,true")
	p.change("[name=what]", "")
	p.Expect(names, "far")
}

// filterDocuments checks that the listed rows and the exports match the filter form.
func (p console) filterDocuments() {
	p.T().Helper()
	p.putDocuments("notes", `{"tenant":"a","n":1}`, `{"tenant":"a","n":2}`, `{"tenant":"b","n":2,"text":"error -4711"}`)
	p.open("documents?collection=notes&text=error+-4711")
	p.WaitForText(".count", "Matches: 0")
	p.tick("[name=syntax]")
	p.Expect(names, "2")

	p.open("documents?collection=notes")
	p.refusesFilters(".filter .code")
	p.click("Export")
	p.WaitForText("#notices .error", "The filter")

	// The page has a text field for a JSON filter, and a form for conditions. A condition from the form
	// applies in addition to the JSON filter. Entering a new JSON filter clears the form.
	p.change(".filter .code", `{"tenant":"a"}`)
	p.click("Add a condition")
	p.change(".conditions input", "n")
	p.change(".conditions input:nth-of-type(2)", "2")
	p.Expect(names, "1")
	p.change(".filter .code", `{"tenant":"a"}`)
	p.Expect(names, "0,1")
	p.WaitForText(".conditions:empty", "")

	// A document disappears from the table when it no longer matches the filter after an edit.
	p.click("1")
	p.WaitForText(".editor .facts", "Revision 1")
	p.fill(".editor textarea", `{"tenant":"b"}`)
	p.click("Save")
	p.Expect(names, "0")

	// The export contains the selected documents as they are displayed, even if they have changed since.
	p.tick(".rows thead input")
	p.putDocuments("notes", `{"tenant":"b"}`)
	p.DenyDownloads()
	p.click("Export selected")
	p.WaitForText("#notices", "Exported: 1")
}

// facetsThroughArrays checks that a click on any value of a facet finds as many documents as the facet has counted.
func (p console) facetsThroughArrays() {
	p.T().Helper()
	p.putDocuments("shapes",
		`{"a":{"b":{"c":"Ann"}}}`,
		`{"a":[{"b":{"c":"Ann"}},{"b":{"c":"Bob"}}]}`,
		`{"a":{"b":[{"c":["Ann",7]}]}}`,
		`{"a":[{"b":[{"c":null},{"c":[["Ann",7],{"$x":1}]}]}]}`,
		`{"a":[{"b.c":"Bob"},3],"at":{"$date":"today"}}`,
		strings.Repeat(`{"d":[`, 9)+"1"+strings.Repeat("]}", 9))
	for _, facet := range []struct{ path, button, want string }{
		{"a.b.c", "Ann3", "0,1,2"},
		{"a.b.c", "Bob2", "1,4"},
		{"a.b.c", "null1", "3"},
		{"a.b.c", `["Ann",7]1`, "3"},
		{"a.b.c", `{"$x":1}1`, "3"},
		{"at.$date", "today1", "4"},
		{"$id", "21", "2"},
		{"d.d.d.d.d.d.d.d.d", "11", "5"},
	} {
		p.open("documents?collection=shapes&facets=" + facet.path)
		p.click(facet.button)
		p.Expect(names, facet.want)
	}
}

// conditionsThroughArrays checks that each operator of the filter form finds the right documents when the
// field's path passes through arrays. It uses the documents that facetsThroughArrays has stored.
func (p console) conditionsThroughArrays() {
	p.T().Helper()
	p.open("documents?collection=shapes")
	p.click("Add a condition")
	p.change(".conditions input", "a.b.c")
	for _, condition := range []struct{ operator, value, want string }{
		{"$eq", "Bob", "1,4"},
		{"$ne", "Ann", "3,4,5"},
		{"$gt", "6", "2"},
		{"$exists", "false", "5"},
		{"$in", "7", "2"},
		{"$text", "bob", "1,4"},
	} {
		p.Eval(fmt.Sprintf("document.querySelector('.conditions select').value = %q", condition.operator))
		p.change(".conditions input:nth-of-type(2)", condition.value)
		p.Expect(names, condition.want)
	}
}

// typedValues checks that conditions and the search box find the documents that show the typed text.
func (p console) typedValues() {
	p.T().Helper()
	p.putDocuments("novels",
		`{"id":"1","title":"Harry Potter","isbn":"9780439785969"}`,
		`{"id":1,"title":["Potter"],"isbn":9780439785969}`,
		`{"id":2,"title":["Pottery"],"note":"volume 0"}`,
		`{"title":"3 lives","a":{"b":{"c":{"d":{"e":{"f":{"g":{"h":1}}}}}}}}`)
	p.open("documents?collection=novels")
	p.click("Add a condition")
	for _, condition := range []struct{ field, operator, value, want string }{
		{"title", "$contains", "Potter", "0,1"},
		{"title", "$contains", "harry pot", "0"},
		{"isbn", "$eq", "9780439785969", "0,1"},
		{"isbn", "$eq", `"9780439785969"`, "0"},
		{"id", "$ne", "1", "2,3"},
		{"id", "$in", "1, 2", "0,1,2"},
		{"$id", "$gt", "2", "3"},
		{"$id", "$exists", "true", "0,1,2,3"},
		{"a.b.c.d.e.f.g.h", "$eq", "1", "3"},
	} {
		p.Eval(fmt.Sprintf("document.querySelector('.conditions input').value = %q", condition.field))
		p.Eval(fmt.Sprintf("document.querySelector('.conditions select').value = %q", condition.operator))
		p.change(".conditions input:nth-of-type(2)", condition.value)
		p.Expect(names, condition.want)
	}
	for _, search := range []struct{ params, want, count string }{
		{"text=0", "0,2", "2"},
		{"text=3", "3", "1"},
		{`text=0&filter={"id":2}`, "2", "1"},
	} {
		p.open("documents?collection=novels&" + search.params)
		p.Expect(names, search.want)
		p.WaitForText(".count", "Matches: "+search.count)
	}
}

// largeConditions checks the conditions that fit in a filter only if each value has one reading.
func (p console) largeConditions() {
	p.T().Helper()
	var numbers []string
	for i := range 300 {
		numbers = append(numbers, fmt.Sprint(i))
	}
	words := strings.Join(numbers[:65], " ")
	p.putDocuments("large",
		strings.Repeat(`{"d":[`, 9)+"1"+strings.Repeat("]}", 9), `{"n":299}`, `{"lines":["`+words+`"]}`, `{"n":"7"}`)
	p.open("documents?collection=large")
	p.click("Add a condition")
	for _, condition := range []struct{ field, operator, value, want, note string }{
		{"d.d.d.d.d.d.d.d.d", "$eq", "1", "0", "true"},
		{"n", "$in", strings.Join(numbers, ","), "1", "true"},
		{"d.d.d.d.d.d.d.d.d", "$contains", "1", "0", "true"},
		{"lines", "$contains", words, "2", "true"},
		{"n", "$in", strings.Join(numbers[:255], ","), "3", "false"},
	} {
		p.Eval(fmt.Sprintf("document.querySelector('.conditions input').value = %q", condition.field))
		p.Eval(fmt.Sprintf("document.querySelector('.conditions select').value = %q", condition.operator))
		p.change(".conditions input:nth-of-type(2)", condition.value)
		p.Expect(names, condition.want)
		p.Expect("String(document.querySelector('.filter .news').checkVisibility())", condition.note)
	}
}
