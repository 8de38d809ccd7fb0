package console

import (
	"fmt"
)

// table imports documents, sorts them, deletes some, and exports the rest.
func (p console) table() {
	p.T().Helper()
	const (
		big    = `{"_id":"big","n":12345678901234567890,"price":1.50,"_geo":[1,2]}` + "\n"
		scalar = `{"_id":"scalar","_doc":12345678901234567891}` + "\n"
	)
	load := func(content string) {
		p.T().Helper()
		p.chooseFile("rows.jsonl", content)
		p.click("Import")
	}
	p.open("documents?collection=rows")
	p.WaitForText(".first-step", "No documents yet")
	p.click("Import")
	p.chooseFile("Ann's rows.csv", "id,n\n1,2\n")
	p.WaitForText("dialog :not([hidden]) > .import-command", `kissvdb import doc/rows 'Ann'\''s rows.csv' --skip-existing --endpoints http`)
	load(`{"id":"early"}` + "\n\n{")
	p.WaitForText("dialog .error", "Line 3: ")
	load(`{"n":{"0":1,"1":2}}`)
	p.WaitForText("dialog .error", "Use the command kissvdb import")
	load(`{"_id":"a"}` + "\n" + `{"_id":{"$oid":"5ca4bbc7a2dd94ee5816238c"}}`)
	p.WaitForText("dialog .error", "Line 2: The console cannot read this kind of file")
	load(big + scalar + `{"id":7,"n":2}` + "\n" + `{"_id":"x","n":1}` + "\n" + `{"_id":"x","n":3}`)
	p.WaitForText(".count", "Documents: 4")
	p.Expect("[...document.querySelectorAll('.rows th:not(.hit)')].map(heading => heading.textContent).join()", ",Id,id,n,price,_geo,Value")

	p.click("n")
	p.Expect(names, "x,7,big,scalar")
	p.click("n")
	p.Expect(names, "big,7,x,scalar")
	p.Eval("for (const name of ['7', 'x']) document.querySelector(`.rows [aria-label='${name}']`).click()")
	p.click("Delete selected")
	p.click("Delete")
	p.WaitForText(".count", "Documents: 2")
	p.WaitForText(".request", "POST /v1/tx")

	p.DenyDownloads()
	p.Eval("{ const create = URL.createObjectURL; URL.createObjectURL = blob => create(window.exported = blob); }")
	p.click("Export")
	p.Expect("window.exported?.text()", big+scalar)
}

// chooseFile picks a file in the open dialog.
func (p console) chooseFile(name, content string) {
	p.T().Helper()
	p.Eval(fmt.Sprintf(`{
		const files = new DataTransfer(), input = document.querySelector('dialog [type=file]');
		files.items.add(new File([%q], %q));
		input.files = files.files;
		input.dispatchEvent(new Event('change'));
	}`, content, name))
}

// folders browses keys as folders. One folder has more keys than the view reads at a time.
func (p console) folders() {
	p.T().Helper()
	puts := []any{map[string]any{"key": "user/a:b", "value": 1}, map[string]any{"key": "user;", "value": 1}}
	for i := range 220 {
		puts = append(puts, map[string]any{"key": fmt.Sprint("user:", i), "value": i})
	}
	p.post("/v1/state/batch_put", map[string]any{"operations": puts})
	p.open("keys")
	p.Expect(names, hostile+",user/,user:,user;")
	p.WaitForText(".rows .value", "Keys: 100+")
	p.click("user/")
	p.click("a:")
	p.Expect(names, "b")
	p.post("/v1/state/batch_put", map[string]any{"operations": []any{map[string]any{"key": "user/a:c", "value": 1}}})
	p.click("Refresh")
	p.Expect(names, "b,c")
}
