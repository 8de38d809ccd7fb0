package console

import (
	"fmt"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

// openRow opens the form of a row of the page, counted from 1.
func (p console) openRow(position int) {
	p.T().Helper()
	row := fmt.Sprintf(".rows[aria-busy=false] tbody tr:nth-child(%d) .name", position)
	p.WaitForText(row, "")
	p.tick(row)
	p.WaitForText(".field", "")
}

// fieldValue is a JavaScript expression for the text of a column in the open form.
func fieldValue(column string) string {
	return fmt.Sprintf("document.querySelector('.field [aria-label=%s]')?.value", column)
}

// set types the value of a column into the open form.
func (p console) set(column, text string) {
	p.T().Helper()
	p.fill(fmt.Sprintf(".field [aria-label=%q]:read-write", column), text)
}

// setKind chooses the type of a column's value in the open form.
func (p console) setKind(column, kind string) {
	p.T().Helper()
	p.choose(fmt.Sprintf("[aria-label='Type of %s']", column), kind)
}

// settled waits until the form shows a stored row without edits.
func (p console) settled() {
	p.T().Helper()
	p.WaitForText(".editor footer .danger:enabled:not([hidden])", "Delete")
	p.WaitForText(".unsaved[hidden]", "")
}

func (p console) save() {
	p.T().Helper()
	p.click("Save")
	p.settled()
}

// confirm clicks a button, and then the button with the same label in its dialog, which must show the text.
func (p console) confirm(label, text string) {
	p.T().Helper()
	p.click(label)
	p.WaitForText("dialog", text)
	p.click(label)
	p.WaitForText("body:not(:has(dialog))", "")
}

func (p console) discard() {
	p.T().Helper()
	p.confirm("Discard", "Discard your changes")
	p.settled()
}

// exactValues edits values that a browser or JSON would change. Each save also sends all old values back,
// and succeeds only if they are exact.
func (p console) exactValues() {
	p.T().Helper()
	p.exec(`CREATE TABLE odd(big INT, whole, tiny REAL, huge REAL, inf, missing TEXT, empty TEXT, misfit INT, bytes BLOB, none BLOB,
			crlf TEXT, nul TEXT, invalid TEXT, bom TEXT, long TEXT, __proto__, "a""b ?1", twice AS (whole * 2));
		INSERT INTO odd VALUES (-9223372036854775808, 1.0, 5e-324, 1234567890123456789, -9e999, NULL, '', 'n/a', x'00ff', x'',
			char(97, 13, 10, 98), char(97, 0, 13, 98), CAST(x'61ff' AS TEXT), char(65279, 97), hex(zeroblob(40000)), '1', 0.1 + 0.2);
		CREATE TRIGGER untouched BEFORE UPDATE OF tiny, huge, inf, none, bom, long ON odd BEGIN SELECT RAISE(ABORT, 'written'); END`)
	p.openTable("odd")
	p.openRow(1)
	p.WaitForText(".field [aria-label=twice]:read-only", "")
	p.Expect("[...document.querySelectorAll('.field [wrap=off]')].map(field => field.ariaLabel).join()", "long")
	for _, edit := range []struct{ column, shown, typed string }{
		{"big", "-9223372036854775808", "9223372036854775807"},
		{"whole", "1.0", "2.0"},
		{"misfit", "n/a", "none"},
		{"bytes", "00ff", "00 FE"},
		{"crlf", "a\nb", "a\nc"},
		{"nul", `"a\u0000\rb"`, `"a\u0000\rc"`},
		{"invalid", "61ff", "62ff"},
		{"__proto__", "1", "2"},
	} {
		p.Expect(fieldValue(edit.column), edit.shown)
		p.set(edit.column, edit.typed)
	}
	p.set(`a"b ?1`, "3")
	p.setKind("missing", "text")
	p.setKind("empty", "null")
	p.save()
	p.Expect(fieldValue("twice"), "4.0")
	p.holds(`SELECT concat_ws(' ', big, quote(whole), quote(missing), quote(empty), misfit, quote(bytes), hex(crlf), hex(nul),
		hex(invalid), typeof(invalid), quote(__proto__), quote("a""b ?1")) FROM odd`,
		"9223372036854775807 2.0 '' NULL none X'00FE' 610D0A63 61000D63 62FF text '2' 3")

	p.set("big", "9223372036854775808")
	p.set("whole", "1,5")
	p.set("bytes", "0")
	p.click("Save")
	for _, message := range []string{"does not fit in 64 bits", "Write a number", "two hexadecimal digits"} {
		p.WaitForText(".field .error", message)
	}
	p.discard()
}

// insertRows inserts rows with defaults, changes a key, and deletes a row that another table references.
func (p console) insertRows() {
	p.T().Helper()
	const table = `"` + hostile + `"`
	p.exec(`CREATE TABLE ` + table + `(id INTEGER PRIMARY KEY, plan TEXT DEFAULT 'pro', ` + table + ` TEXT);
		CREATE TABLE logins(account REFERENCES ` + table + ` ON DELETE CASCADE)`)
	p.openTable(hostile)
	p.click("New row")
	p.save()
	p.click("New row")
	p.setKind("plan", "null")
	p.set(hostile, hostile)
	p.save()
	p.Expect(cells(2), "NULL,"+hostile)
	p.set("id", "9007199254740993")
	p.save()
	p.WaitForText(".editor h2", "id 9007199254740993")
	p.holds("SELECT id || quote(plan) FROM "+table, "1'pro' 9007199254740993NULL")
	p.exec("INSERT INTO logins VALUES (9007199254740993)")
	p.confirm("Delete", "logins (ON DELETE CASCADE)")
	p.Expect(cells(0), "1")
}

// typeIntoFields types into columns without a type, and presses Enter in fields with one line and with two.
func (p console) typeIntoFields() {
	p.T().Helper()
	p.exec(`CREATE TABLE owners(id INTEGER PRIMARY KEY, code TEXT UNIQUE); INSERT INTO owners VALUES (2, '2');
		CREATE TABLE pets(name, owner REFERENCES owners, code REFERENCES owners(code), age, chip, chosen)`)
	p.openTable("pets")
	p.click("New row")
	p.setKind("chosen", "text")
	p.set("chip", "007")
	for _, column := range []string{"owner", "code", "age", "chosen", "name"} {
		p.set(column, "2")
	}
	p.Type("pac")
	p.Press("Enter")
	p.settled()
	p.holds("SELECT json_array(name, owner, code, age, chip, chosen) FROM pets", `["2pac",2,"2",2,"007","2"]`)

	p.set("name", "Rex")
	const shift = 8
	p.Send("Input.dispatchKeyEvent", map[string]any{"type": "keyDown", "key": "Enter", "text": "\r", "modifiers": shift})
	p.Press("Enter")
	p.save()
	p.Expect(cells(0), "Rex↵↵")
}

// rowIdentity edits the second of two rows that are hard to tell apart.
func (p console) rowIdentity() {
	p.T().Helper()
	for i, table := range []struct{ definition, first, second string }{
		{"(a, v)", "1", "1"},
		{"(RowID, v)", "1", "1"},
		{"(a TEXT PRIMARY KEY, v)", "NULL", "NULL"},
		{"(a PRIMARY KEY, v)", "1", "'1'"},
		{"(a TEXT COLLATE NOCASE, v, PRIMARY KEY (a COLLATE BINARY))", "'A'", "'a'"},
		{"(a, b, v, PRIMARY KEY (a, b)) WITHOUT ROWID", "0.5, zeroblob(200)", "0.5, zeroblob(201)"},
	} {
		name := fmt.Sprint("twins", i)
		p.exec(fmt.Sprintf("CREATE TABLE %s%s; INSERT INTO %[1]s VALUES (%[3]s, 'old'), (%s, 'old')", name, table.definition, table.first, table.second))
		p.openTable(name)
		p.openRow(2)
		p.set("v", "new")
		p.save()
		p.holds("SELECT v FROM "+name, "old new")
	}
}

// replacedRow saves a row whose key or rowid another row has taken over.
func (p console) replacedRow() {
	p.T().Helper()
	for i, key := range []string{"INTEGER PRIMARY KEY", "INTEGER"} {
		name := fmt.Sprint("users", i)
		stored := "SELECT name || admin FROM " + name
		p.exec(fmt.Sprintf("CREATE TABLE %s(id %s, name, admin); INSERT INTO %[1]s VALUES (1, 'Bob', 0)", name, key))
		p.openTable(name)
		p.openRow(1)
		p.set("admin", "1")
		p.exec(fmt.Sprintf("DELETE FROM %s; INSERT INTO %[1]s VALUES (1, 'Eve', 0)", name))
		p.Expect(cells(1), "Eve")
		// Reading the row again must not move the edit to Eve.
		p.click("Refresh")
		p.WaitForText(".editor .news:not([hidden])", "Somebody else has changed this")
		p.click("Save")
		p.WaitForText(".compare .differs", "Eve")
		p.holds(stored, "Eve0")

		// The choice applies only to the version that the dialog shows.
		p.exec("UPDATE " + name + " SET name = 'Zoe'")
		p.click("Keep mine")
		p.WaitForText(".compare .differs", "Zoe")
		p.Expect("[...document.querySelectorAll('.compare td:first-child')].map(line => line.textContent).join()", "id: 1,name: 'Bob',admin: 1")
		p.click("Keep mine")
		p.settled()
		p.holds(stored, "Bob1")
	}
}

// refreshForm refreshes a form without edits after its row was changed, and after it was deleted.
func (p console) refreshForm() {
	p.T().Helper()
	p.exec("CREATE TABLE notes(body); INSERT INTO notes VALUES ('old')")
	p.openTable("notes")
	p.openRow(1)
	p.exec("UPDATE notes SET body = 'new'")
	p.Expect(cells(0), "new")
	p.click("Refresh")
	p.Expect(fieldValue("body"), "new")
	p.exec("DELETE FROM notes")
	p.Expect(cells(0), "")
	p.click("Refresh")
	p.WaitForText(".editor:not(:has(.field)):has(footer[hidden]) .error", "The row does not exist")
}

// rowConflicts saves and deletes a row that somebody else changes meanwhile.
func (p console) rowConflicts() {
	p.T().Helper()
	const stored = "SELECT city || ' ' || n FROM people"
	p.exec("CREATE TABLE people(id INTEGER PRIMARY KEY, city TEXT COLLATE NOCASE, n); INSERT INTO people VALUES (1, 'Lima', 0)")
	p.openTable("people")
	p.openRow(1)
	p.set("city", "Quito")
	p.exec("UPDATE people SET n = 1")
	p.click("Save")
	p.click("Merge")
	p.Expect(fieldValue("n"), "1")
	p.holds(stored, "Lima 1")
	p.save()
	p.holds(stored, "Quito 1")

	for _, conflict := range []struct{ column, mine, theirs, shown, choice, want string }{
		{"n", "5", "UPDATE people SET n = 1.0", "n: 1.0", "Take the stored one", "Quito 1.0"},
		{"city", "Cusco", "UPDATE people SET city = 'QUITO', n = 2", "QUITO", "Keep mine", "Cusco 1.0"},
		{"city", "Loja", "DELETE FROM people", "(deleted)", "Keep mine", "Loja 1.0"},
	} {
		p.set(conflict.column, conflict.mine)
		p.exec(conflict.theirs)
		// The draft must remember the version on which it is based.
		p.click("Close")
		p.tick(".unsaved a")
		p.click("Save")
		p.WaitForText(".compare .differs", conflict.shown)
		p.click(conflict.choice)
		p.settled()
		p.holds(stored, conflict.want)
	}

	p.exec("UPDATE people SET n = 3")
	p.confirm("Delete", "Delete id 1?")
	p.WaitForText(".editor .error", "so it was not deleted")
	p.Expect(fieldValue("n"), "3")
	p.holds(stored, "Loja 3")
}

// constraintsAndTriggers checks that a save replaces no other row, and that triggers keep their meaning.
func (p console) constraintsAndTriggers() {
	p.T().Helper()
	p.exec(`CREATE TABLE tags(name TEXT UNIQUE ON CONFLICT REPLACE); INSERT INTO tags VALUES ('a'), ('b');
		CREATE TABLE posts(tag TEXT); INSERT INTO posts VALUES ('a');
		CREATE TRIGGER collect AFTER UPDATE ON posts BEGIN INSERT OR IGNORE INTO tags VALUES (new.tag), ('c'); END;
		CREATE TRIGGER veto BEFORE UPDATE ON posts WHEN new.tag = 'spam' BEGIN SELECT RAISE(IGNORE); END`)
	p.openTable("tags")
	p.openRow(2)
	p.set("name", "a")
	p.click("Save")
	p.WaitForText(".editor .error", "UNIQUE")
	p.discard()

	p.openTable("posts")
	p.openRow(1)
	p.set("tag", "spam")
	p.click("Save")
	p.WaitForText(".editor .error", "Nothing was written")
	p.set("tag", "b")
	p.save()
	p.holds("SELECT name FROM tags", "a b c")
}

// withholdResponse lets the next SQL write of the page take effect, but keeps the response from the page. It
// then defines the JavaScript function breakConnection, which makes the request fail.
func (p console) withholdResponse() {
	p.T().Helper()
	p.Eval(`{
		const original = fetch;
		window.fetch = async (url, init) => {
			const response = await original(url, init);
			if (!String(url).includes('/v1/sql/exec')) return response;
			window.fetch = original;
			return new Promise((_, reject) => { window.breakConnection = () => reject(new TypeError('Failed to fetch')); });
		};
	}`)
}

// startVisit saves a new row of the table visits, and returns when it is stored but the page does not know yet.
func (p console) startVisit(name string) {
	p.T().Helper()
	p.openTable("visits")
	p.click("New row")
	p.set("name", name)
	p.withholdResponse()
	p.click("Save")
	p.Expect("typeof breakConnection", "function")
}

// lostResponse reloads the page during a save. Saving again must not insert a second row, so the page must
// ask first if the credential has changed or much time has passed.
func (p console) lostResponse() {
	p.T().Helper()
	p.exec("CREATE TABLE visits(id INTEGER PRIMARY KEY, name TEXT)")
	p.startVisit("Ann")
	p.Reload()
	p.WaitForText(".editor .news:not([hidden])", "It is not known whether the row was saved")
	p.WaitForText(".field [aria-label=name]:read-only", "")
	p.Eval("import('./console/session.js').then(({session}) => { window.grants = session.grants; })")
	for _, change := range []struct{ do, undo string }{
		{"grants.claims = {sub: 'bob', write: ['sql']}", "grants.claims = undefined"},
		{"window.now = Date.now; Date.now = () => now() + 3600_000", "Date.now = now"},
	} {
		// The change lasts only for the click, so that it does not disturb other requests.
		p.WaitForText("body:not(:has(dialog)) .editor .primary:enabled", "")
		p.Eval(change.do + "; document.querySelector('.editor .primary').click(); " + change.undo)
		p.WaitForText("dialog", "may be inserted twice")
		p.click("Cancel")
	}
	p.WaitForText("body:not(:has(dialog))", "")
	p.save()
	p.holds("SELECT name FROM visits", "Ann")
}

// killDuringSave kills the node of the page between the commit of a save and its response. The save must
// complete on another node without inserting a second row, and the page must stay live.
func (p console) killDuringSave(node *harness.Process) {
	p.T().Helper()
	p.startVisit("Bob")
	node.Kill()
	p.Eval("breakConnection()")
	p.settled()
	p.WaitForText(".editor h2", "id 2")
	p.WaitForText(".pager .live:not([hidden])", "")
	p.exec("INSERT INTO visits(name) VALUES ('Eva')")
	p.Expect(cells(1), "Ann,Bob,Eva")
}
