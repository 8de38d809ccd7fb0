package console

import (
	"fmt"
	"slices"
	"strings"

	"github.com/getkin/kin-openapi/openapi3"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

// search searches documents, narrows the hits by a facet, and pages through them.
func (p console) search() {
	p.T().Helper()
	put := func(id string, doc map[string]any) map[string]any {
		return map[string]any{"key": "doc:shop:" + id, "value": doc}
	}
	puts := []any{put("odd", map[string]any{"name": "𝄞 <b>lamp</b>", "tags": []string{hostile, "wood"}})}
	for i := range 120 {
		doc := map[string]any{"name": fmt.Sprint("A tall lamp for the desk, size ", i), "tags": []string{"wood", "glass"}[i%2]}
		doc["width"], doc["rooms"] = 320+i%2, [][]string{{"hall", "study"}, {"attic"}, {"attic"}}[i%3]
		puts = append(puts, put(fmt.Sprintf("%03d", i), doc))
	}
	p.post("/v1/state/batch_put", map[string]any{"operations": puts})
	p.open("documents?collection=shop")
	p.WaitForText(".count", "Documents: 121")
	p.WaitForText(".rows .name", "000")

	p.fill(".search [name=text]", `"lamps"`)
	p.WaitForText(".count", "Matches: 0")
	p.fill(".search [name=text]", "which lamps")
	p.Eval("{ const select = document.querySelector('.search select'); select.value = 'english'; select.dispatchEvent(new Event('change')); }")
	p.WaitForText(".count", "Matches: 121")
	p.WaitForText(".rows tr:nth-child(100) mark", "lamp")
	p.Eval("document.querySelector('.rows .end')?.scrollIntoView()")
	p.WaitForText(".rows tr:nth-child(121) .name", "117")

	p.click(hostile + "1")
	p.WaitForText(".rows tr:only-child .name", "odd")
	if got := p.Eval("document.querySelector('.hit .title').innerHTML"); got != "𝄞 &lt;b&gt;<mark>lamp</mark>&lt;/b&gt;" {
		p.T().Errorf("the snippet is %s", got)
	}
	p.fill(".search [name=text]", "desk")
	p.WaitForText(".rows", "No documents match")
	p.click(hostile + "0")
	p.WaitForText(".count", "Matches: 120")
	p.click("wood60")
	p.WaitForText(".count", "Matches: 60")
	p.Expect("[...document.querySelectorAll('.facets [role=group]')].map(facet => facet.ariaLabel).sort().join()", "rooms,tags")
	p.typeAndSort()

	spec, err := openapi3.NewLoader().LoadFromFile(harness.Path("api/openapi.yaml"))
	if err != nil {
		p.T().Fatal(err)
	}
	offered := strings.Fields(p.Eval("[...document.querySelectorAll('.search option')].map(option => option.value).join(' ')"))
	slices.Sort(offered)
	// The menu's first option, which has no value, stands for both null and none.
	known := slices.DeleteFunc(spec.Components.Schemas["Language"].Value.Enum, func(name any) bool { return name == nil || name == "none" })
	if fmt.Sprint(offered) != fmt.Sprint(known) {
		p.T().Errorf("the languages are %v, want %v", offered, known)
	}
}

// typeAndSort searches for an unfinished word, sorts the hits, and filters them by a field whose value is an
// array.
func (p console) typeAndSort() {
	p.T().Helper()
	p.click("wood60")
	p.fill(".search [name=text]", "stu")
	p.WaitForText(".count", "Matches: 40")
	p.WaitForText(".rows tr:first-child .hit .title", "size 0")
	p.WaitForText(".rows tr:first-child .snippet mark", "study")
	change := func(selector, value string) {
		p.T().Helper()
		p.Eval(fmt.Sprintf("{ const e = document.querySelector(%q); e.value = %q; e.dispatchEvent(new Event('change')); }", selector, value))
	}
	change("[name=sort]", "-$id")
	p.WaitForText(".rows tr:first-child .name", "117")

	p.fill(".search [name=text]", "lam")
	change(".filter .code", `{"rooms":"attic"}`)
	p.WaitForText(".rows .empty", `{"rooms":{"$contains":"attic"}}`)
	change(".filter .code", "")
	p.click("Add a condition")
	change(".conditions input", "rooms")
	change(".conditions input:nth-of-type(2)", "attic")
	p.WaitForText(".count", "Matches: 80")
}
