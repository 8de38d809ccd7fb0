package e2e

import "testing"

// TestConsoleFilters checks that the console lists and deletes only what matches the filter that it shows.
func TestConsoleFilters(t *testing.T) {
	t.Parallel()
	c := startKeyed(t, consoleKey)
	p := console{startChromium(t).open(c.nodes[0].URL + "/"), c.nodes[0]}
	p.wait("dialog input", "")
	p.write(consoleKey)
	p.press("Enter")
	p.wait(".role", "leader")
	for _, metric := range []string{"cosine", "dot", "euclidean"} {
		p.filterVectors(metric)
	}

	const rowsVisibility = "getComputedStyle(document.querySelector('.rows')).visibility"
	p.put("doc:notes:1", `{"tenant":"b"}`)
	p.open("documents")
	p.expect(names, "1")
	p.fill(".filter .code", `{tenant: "a"}`)
	p.press("Enter")
	p.expect(rowsVisibility, "hidden")
	p.fill(".filter .code", `{"tenant": "b"}`)
	p.press("Enter")
	p.expect(rowsVisibility, "visible")
}

func (p console) filterVectors(metric string) {
	p.t.Helper()
	p.post("/v1/vector/"+metric, map[string]any{"dim": 2, "metric": metric})
	for i, id := range []string{"a1", "a2", "b1", "c1"} {
		point := map[string]any{"id": id, "vector": []int{1, i}, "meta": map[string]any{"tenant": id[:1]}}
		p.post("/v1/vector/"+metric+"/upsert", point)
	}
	p.open("vectors?collection=" + metric)
	p.fill("[name=what]", "a1")
	p.fill("[name=filter]", `{"tenant":"a"}`)
	p.click("Search")
	p.wait(".hits .facts", "2 of the 2 best")
	p.fill("[name=what]", "")
	p.wait(".browse:not(.hits)", "")
	p.expect(names, "a1,a2")
	p.eval("document.querySelector('.rows thead input').click()")
	p.click("Delete selected")
	p.click("Delete")
	p.wait(".rows", "Nothing found")

	// A filter applies when the focus leaves it, and one that is malformed lists nothing.
	filter := func(text string) {
		p.fill("[name=filter]", text)
		p.eval("document.activeElement.blur()")
	}
	filter("")
	p.expect(names, "b1,c1")
	filter(`{"tenant":`)
	p.wait(".rows .error", "")
	p.expect(names, "")
	p.fill("[name=k]", "1")
	filter(`{"tenant":{"$ne":"a"}}`)
	p.wait(".count", "There may be more")
	p.expect(names, "b1")
}
