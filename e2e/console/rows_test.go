package console

import (
	"flag"
	"fmt"
	"net/url"
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/e2e/harness/browser"
)

var tableEditor = flag.Bool("table-editor", false, "run the slow tests of the console's table editor")

// TestConsoleRows browses and edits SQL tables in the console, and kills the node of the page during a save.
func TestConsoleRows(t *testing.T) {
	if !*tableEditor {
		t.Skip("needs -table-editor")
	}
	t.Parallel()
	c := harness.StartProcesses(t, 3, "--sqlite-enabled")
	leader, followers := c.Roles()
	p := console{browser.Start(t).Open(followers[0].URL + "/"), leader}
	p.browseRows()
	p.filterRows()
	p.filterMixedTypes()
	p.filterTimes()
	p.leaveLoadingTable()
	p.readOnlyRows()
	p.movedRows()
	p.exactValues()
	p.insertRows()
	p.typeIntoFields()
	p.rowIdentity()
	p.replacedRow()
	p.refreshForm()
	p.rowConflicts()
	p.cascadingDelete()
	p.cascadingUpdate()
	p.uncountedDelete()
	p.costlyCascade()
	p.constraintsAndTriggers()
	p.lostResponse()
	p.liveRows()
	p.killDuringSave(followers[0])
	p.check(c.Nodes())
}

// cells is a JavaScript expression that lists the cells of a column of the open table, counted from 0.
func cells(column int) string {
	return fmt.Sprintf(`[...document.querySelectorAll('td[data-field="%d"]')].map(cell => cell.textContent).join()`, column)
}

func (p console) openTable(name string) {
	p.T().Helper()
	p.open("sql?table=" + url.QueryEscape(name))
	p.WaitForText(".rows[aria-busy=false]", "")
}

// choose picks an option of a menu.
func (p console) choose(selector, value string) {
	p.T().Helper()
	p.WaitForText(selector+":enabled", "")
	p.Eval(fmt.Sprintf(`{
		const menu = document.querySelector(%q);
		menu.value = %q;
		for (const type of ['input', 'change']) menu.dispatchEvent(new Event(type, {bubbles: true}));
	}`, selector, value))
}

// browseRows pages and sorts a table, opens a long cell, and follows a foreign key.
func (p console) browseRows() {
	p.T().Helper()
	p.exec(`CREATE TABLE shelves(room TEXT, number INT, label, PRIMARY KEY (number DESC, room)) WITHOUT ROWID;
		INSERT INTO shelves VALUES ('a', 1, '7'), ('b', 1, 7), ('007', 2, NULL), ('7', 2, x'00ff'), ('5%', 3, '');
		CREATE TABLE books(id INTEGER PRIMARY KEY, "1" TEXT, room, shelf, FOREIGN KEY (shelf, room) REFERENCES Shelves);
		CREATE INDEX by_room ON books(room);
		INSERT INTO books SELECT value, 200 - value, 'b', 1 FROM generate_series(1, 52);
		UPDATE books SET "1" = 'a' || replace(hex(zeroblob(500)), '0', 'ñ') WHERE id = 2;
		CREATE TABLE gone(a); CREATE VIEW broken AS SELECT a FROM gone; DROP TABLE gone`)
	p.open("sql")
	p.WaitForText(".sql summary", "broken")
	p.tick("[data-name=broken] summary")
	p.WaitForText("[data-name=broken] .error", "no such table")
	p.exec("DROP VIEW broken") // SQLite renames no column while a view is broken.
	p.tick("[data-name=books] a")
	p.WaitForText(".count", "Rows 1–50")
	p.WaitForText(".cell", "ññ…")
	p.tick(`tr:nth-child(2) [data-field="1"]`)
	p.Expect("document.activeElement.value?.length", "1001")
	p.click("Next page")
	p.Expect(cells(0), "51,52")
	p.WaitForText("[title='Next page']:disabled", "")
	p.click("1TEXT")
	p.Expect(cells(0)+".slice(0, 6)", "52,51,")
	p.click("1TEXT")
	p.Expect(cells(0)+".slice(0, 6)", "2,1,3,")
	p.click("Indexes")
	p.WaitForText("dialog", "CREATE INDEX by_room ON books(room)")
	p.click("Close")
	p.tick(".rows .reference")
	p.Expect(cells(0), "b")
}

// rowCondition is a condition on the open table, with the first cells of the rows that match it.
type rowCondition struct{ column, operator, value, want string }

func (p console) tryConditions(conditions []rowCondition) {
	p.T().Helper()
	p.click("Add a condition")
	for _, condition := range conditions {
		p.choose("[aria-label=Column]", condition.column)
		p.choose("[aria-label=Comparison]", condition.operator)
		if condition.value != "" {
			p.change(".conditions input", condition.value)
		}
		p.WaitForText(".rows[aria-busy=false]:not(:has(.error))", "")
		p.Expect(cells(0), condition.want)
	}
}

// pagePlan is a JavaScript expression for the query plan of the open page of a table.
const pagePlan = `import('./console/session.js').then(async ({session}) => {
	const {sql, params} = session.last.call.body;
	return (await session.background.query('EXPLAIN QUERY PLAN ' + sql, params)).map(row => row.detail).join();
})`

// filterMixedTypes filters columns whose affinity differs from the storage class of their values.
func (p console) filterMixedTypes() {
	p.T().Helper()
	p.exec(`CREATE TABLE checks(id INTEGER PRIMARY KEY, ok BOOLEAN, at TIMESTAMP, n INT);
		INSERT INTO checks VALUES (1, true, '2021-05-01 10:00', 9), (2, false, '2031-01-01', 10),
			(3, 'true', NULL, 'n/a'), (4, NULL, x'00', '')`)
	p.openTable("checks")
	p.tryConditions([]rowCondition{
		{"ok", "=", "true", "1,3"},
		{"ok", "!=", "FALSE", "1,3,4"},
		{"at", ">", "2030", "2"},
		{"at", "<", "2023", "1"},
		{"at", ">=", "2021-06", "2"},
		{"at", "<=", "x'01'", "4"},
		{"n", ">", "9 ", "2"},
		{"n", "<", "99999999999999999999", "1,2"},
		{"id", "<", "two", ""},
		{"id", "<", "2", "1"},
	})
	p.Expect(pagePlan, "SEARCH t USING INTEGER PRIMARY KEY (rowid<?)")
}

// filterTimes filters a column that has the same two times in each form: the rows 11 to 19 are of 2021, and the rows 21
// to 29 of 2031. Row 1 is of 1971, and row 2 of 1960.
func (p console) filterTimes() {
	p.T().Helper()
	p.exec(`CREATE TABLE times(id INTEGER PRIMARY KEY, at DATETIME); CREATE INDEX by_time ON times(at);
		WITH moments(n, t) AS (VALUES (10, '2021-05-01 10:00:00'), (20, '2031-05-01 10:00:00'))
		INSERT INTO times SELECT n + value, CASE value
			WHEN 1 THEN unixepoch(t) * 1000 WHEN 2 THEN unixepoch(t) WHEN 3 THEN unixepoch(t) * 1000000
			WHEN 4 THEN unixepoch(t) * 1000000000 WHEN 5 THEN julianday(t) WHEN 6 THEN t
			WHEN 7 THEN strftime('%FT%H:%M:%f+00:00', t) WHEN 8 THEN strftime('%FT%T-11:00', t, '-11 hours')
			ELSE t || ' +0000 UTC' END FROM moments, generate_series(1, 9);
		INSERT INTO times VALUES (1, unixepoch('1971-06-01') * 1000), (2, unixepoch('1960-06-01') * 1000), (3, NULL), (4, 'never'),
			(5, 2025)`)
	const early, late = "11,12,13,14,15,16,17,18,19", "21,22,23,24,25,26,27,28,29"
	p.openTable("times")
	p.tryConditions([]rowCondition{
		{"at", ">", "2030", late},
		{"at", "<", "2023", "1,2," + early},
		{"at", "<", "1970", "2"},
		{"at", ">", "2031-5-1T9:00", late},
		{"at", ">=", "2021-06", "5," + late},
		{"at", "<=", "2021-05-01 10:01", "1,2," + early},
		{"at", "<", "2021-05-01 10:00", "1,2"},
		{"at", ">", "2025-01-02", late},
		{"at", "=", "2021-05-01T12:00+02:00", "11,12,13,14,15,16,17,18"},
		{"at", "!=", "2031-05-01 10:00:00.000", "1,2,3,4,5," + early + ",29"},
		{"at", "=", "never", "4"},
		{"at", "=", "1619863200000", "11,16,17,18"},
		{"at", ">", "1900000000000", "13,14,21,23,24,26,27,28,29"},
		{"at", "=", "2031-05-01 10:00", "21,22,23,24,25,26,27,28"},
	})
	p.Expect(pagePlan+".then(plan => plan.includes('by_time') && !plan.includes('SCAN'))", "true")

	p.exec(`CREATE TABLE zoned_times(id INTEGER PRIMARY KEY, at DATETIME); INSERT INTO zoned_times(at) VALUES
		('2021-05-01T10:00:00+0000'), ('2021-05-01T12:00:00.000+0200'), ('2021-05-01T10:00:00 UTC')`)
	p.openTable("zoned_times")
	p.tryConditions([]rowCondition{
		{"at", "<", "2021-05-01T11:00", "1,2,3"},
		{"at", "=", "2021-05-01T10:00:00+0000", "1,2"},
		{"at", ">", "2021-05-01T09:00", "1,2,3"},
	})

	p.exec(`CREATE TABLE odd_times(id INTEGER PRIMARY KEY, at DATETIME); INSERT INTO odd_times(at) VALUES
		('2021-05-01 10:00:00.123100'), ('2021-05-01 10:00:00.123400'), ('2021-05-01T12:00:00.1236+02:00'), (1619863200123600),
		(1619863200123600001), ('2021-05-01 10:00:00.999900'), ('9999-12-31'), ('2021-03-02'), (20310501), (1619863200000)`)
	p.openTable("odd_times")
	p.tryConditions([]rowCondition{
		{"at", "=", "2021-05-01 10:00:00.123600", "3,4"},
		{"at", ">", "2021-05-01 10:00:00.123600", "5,6,7,9"},
		{"at", "<=", "2021-05-01 10:00:00.1234", "1,2,8,10"},
		{"at", "=", "2021-05-01 10:00:00.9999", "6"},
		{"at", "=", "1619863200.1234", "2"},
		{"at", "=", "1619863200123600", "3,4"},
		{"at", "=", "9999-12-31", "7"},
		{"at", "=", "2021-02-30", ""},
		{"at", ">", "1600", "1,2,3,4,5,6,7,8,9,10"},
		{"at", ">", "2030", "7,9"},
		{"at", "=", "2021-5-1 12:00+0200", "10"},
		{"at", "<", "2021-04", "8"},
	})
	p.change(".conditions input", "2021-02-30")
	p.WaitForText(".rows .error", "The calendar has no time 2021-02-30.")
}

// leaveLoadingTable changes the address while the console still shows a table, which then changes its own parameters
// before the event hashchange arrives. It uses the tables that filterTimes and filterMixedTypes have created.
func (p console) leaveLoadingTable() {
	p.T().Helper()
	p.openTable("times")
	p.Eval(`location.hash = '#/sql?table=checks'; document.querySelector('.rows .column').click()`)
	p.Expect(cells(0), "1,2,3,4")

	// Here the table is still loading, as it is just after a reload. pushState causes no event, so the test sends it later.
	p.Eval(`new Promise(resolve => {
		addEventListener('hashchange', () => {
			history.pushState(null, '', '#/sql?table=checks');
			resolve();
		}, {once: true});
		location.hash = '#/sql?table=times';
	})`)
	p.WaitForText(".count", "Rows 1–23")
	p.Eval("dispatchEvent(new Event('hashchange'))")
	p.Expect(cells(0), "1,2,3,4")
}

// filterRows uses the table that browseRows has created.
func (p console) filterRows() {
	p.T().Helper()
	p.openTable("shelves")
	p.Expect(cells(0), "5%,007,7,a,b")
	// The statement of the page must follow the index of the key, or a large table would open slowly.
	p.Expect(pagePlan, "SCAN t")
	p.tryConditions([]rowCondition{
		{"room", "=", "007", "007"},
		{"room", "=", "' OR 1 --", ""},
		{"room", "contains", "%", "5%"},
		{"label", "=", "7", "a,b"},
		{"label", "!=", "7", "5%,007,7"},
		{"label", "=", "x'00ff'", "7"},
		{"number", "<", "2", "a,b"},
		{"label", "null", "", "007"},
		{"label", "empty", "", "5%"},
	})
	p.exec("UPDATE shelves SET label = '' WHERE room = 'a'")
	p.WaitForText(".pager .live[hidden]", "")
	p.click("Refresh")
	p.Expect(cells(0), "5%,a")
}

// readOnlyRows opens the kinds of tables whose rows cannot be changed safely. The view never ends, so it
// opens only if the console reads no more than a page.
func (p console) readOnlyRows() {
	p.T().Helper()
	p.exec(`CREATE VIEW endless AS WITH RECURSIVE n(a) AS (VALUES (1) UNION ALL SELECT a + 1 FROM n) SELECT a FROM n;
		CREATE VIRTUAL TABLE words USING fts5(a); INSERT INTO words VALUES (1), (2);
		CREATE TABLE shadowed(a, rowid, _rowid_, OID); INSERT INTO shadowed VALUES (1, 0, 0, 0), (2, 0, 0, 0)`)
	for _, table := range []string{"endless", "words", "words_content", "shadowed"} {
		p.openTable(table)
		p.openRow(2)
		p.Expect("document.querySelector('.field textarea:read-only')?.value", "2")
		p.WaitForText(".editor footer[hidden]", "")
		p.WaitForText(".tools:not(:has(.primary))", "")
	}
}

// movedRows opens rows of a view after an insert has shifted them. The form must not show a neighbor.
func (p console) movedRows() {
	p.T().Helper()
	p.exec(`CREATE TABLE log(line); INSERT INTO log VALUES (hex(zeroblob(100))), ('short');
		CREATE VIEW recent AS SELECT line FROM log ORDER BY rowid DESC`)
	p.openTable("recent")
	p.openRow(2)
	p.Expect(fieldValue("line")+".length", "200")
	p.exec("INSERT INTO log VALUES ('latest')")
	p.openRow(1)
	p.Expect(fieldValue("line"), "short")
	p.tick(".rows tr:nth-child(2) .name")
	p.WaitForText(".editor .error", "changed or moved")
}

// liveRows checks that the page follows changes of rows and columns, keeps the edits of an open form, and
// closes its connection while the tab is hidden.
func (p console) liveRows() {
	p.T().Helper()
	p.exec("CREATE TABLE scores(id INTEGER PRIMARY KEY, name TEXT); INSERT INTO scores VALUES (2, 'b'), (3, 'c')")
	p.openTable("scores")
	p.WaitForText(".pager .live:not([hidden])", "")
	p.openRow(1)
	p.set("name", "typ")
	p.exec("INSERT INTO scores VALUES (1, 'a'); UPDATE scores SET name = 'B' WHERE id = 2; DELETE FROM scores WHERE id = 3")
	p.Expect(cells(1), "a,B")
	p.Type("ed")
	p.Expect(fieldValue("name"), "typed")

	// All nodes count, because the page leaves a node that is slow to answer.
	const connections = `import('./console/session.js').then(async ({MEMBERS}) => {
		let sum = 0;
		for (const {urls} of MEMBERS) {
			const metrics = await fetch(urls[0] + '/v1/metrics').then(response => response.text());
			sum += Number(/^kissvdb_sql_live_connections\S* (\d+)/m.exec(metrics)[1]);
		}
		return sum;
	})`
	p.Expect(connections, "1")
	p.SetWindow("minimized")
	p.Expect(connections, "0")
	p.exec("DELETE FROM scores WHERE id = 1")
	p.SetWindow("normal")
	p.Expect(cells(1), "B")
	p.Expect(connections, "1")

	p.exec("ALTER TABLE scores ADD points DEFAULT 10")
	p.Expect(cells(2), "10")
	p.Expect(fieldValue("name"), "typed")
	p.exec("ALTER TABLE scores RENAME name TO player")
	p.WaitForText(".stranded", "typed")
	p.set("points", "11")
	p.exec("ALTER TABLE scores RENAME id TO number")
	p.WaitForText(".editor .error", "no such column")
	p.Expect("[...document.querySelectorAll('.stranded code')].map(edit => edit.textContent).join()", "11,typed")
	p.exec("ALTER TABLE scores RENAME number TO id")
	p.discard()
	p.exec("DROP TABLE scores")
	p.WaitForText(".view .error", "There is no table scores")
}

// TestConsoleTurnedOff checks that the views of disabled modules name the setting and offer no actions.
func TestConsoleTurnedOff(t *testing.T) {
	t.Parallel()
	c := harness.StartProcesses(t, 1, "--docstore-enabled=false")
	p := console{Page: browser.Start(t).Open(c.Nodes()[0].URL + "/")}
	p.WaitForText(".role", "leader")
	for view, setting := range map[string]string{"sql": "SQLITE_ENABLED", "sql?table=t": "SQLITE_ENABLED", "documents": "DOCSTORE_ENABLED"} {
		p.open(view)
		p.WaitForText(".first-step", setting+"=1")
		p.WaitForText("main:not(:has(button))", "")
	}
	p.check(c.Nodes())
}
