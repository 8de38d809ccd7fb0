package console

import (
	"github.com/kissvdb/kissvdb/e2e/harness"
)

// runSelection checks that the SQL editor runs only what the user has selected or confirmed, and runs it once.
func (p console) runSelection() {
	p.T().Helper()
	p.exec("CREATE TABLE t(a); INSERT INTO t VALUES (1)")
	p.fill(".sql textarea", "SELECT * FROM t;\nDELETE FROM t;")
	p.Eval("document.querySelector('.sql textarea').setSelectionRange(0, 16)")
	p.WaitForText(".sql .primary", "Run selection")
	const control = 2
	p.Send("Input.dispatchKeyEvent", map[string]any{"type": "keyDown", "key": "Enter", "modifiers": control})
	p.WaitForText(".sql .facts", "Rows: 1")

	// The selection must stay visible when the editor loses the focus, because the button still runs it.
	p.Eval("document.activeElement.blur()")
	p.Expect("document.querySelector('.source mark')?.textContent", "SELECT * FROM t;")
	p.WaitForText(".sql .primary", "Run selection")
	p.Eval("document.querySelector('.sql textarea').focus()")
	p.WaitForText(".source:not(:has(mark))", "")

	p.Eval("document.querySelector('.sql textarea').setSelectionRange(0, 0)")
	p.click("Run")
	p.WaitForText("dialog .names", "DELETE FROM t")
	p.click("Cancel")
	p.WaitForText("body:not(:has(dialog))", "")
	p.WaitForText("body:not(:has(dialog))", "")
	p.holds("SELECT count(*) FROM t", "1")
	p.confirm("Run", "DELETE FROM t")
	p.WaitForText(".result .news", "Later statements may have changed these rows")

	// One extra click arrives while the statement runs, and the second half of a double click after it.
	p.fill(".sql textarea", "INSERT INTO t VALUES (2), (3)")
	p.Eval("for (const _ of [1, 2]) document.querySelector('.sql .primary').click()")
	p.WaitForText(".sql .facts", "Rows changed: 2")
	p.Eval("document.querySelector('.sql .primary').dispatchEvent(new MouseEvent('click', {detail: 2}))")
	p.WaitForText(".sql .primary:enabled", "")
	p.holds("SELECT count(*) FROM t", "2")
}

// resultValues checks how queries and writes show the values that JSON lacks. It uses the table of runSelection.
func (p console) resultValues() {
	p.T().Helper()
	for statement, want := range map[string]string{
		"SELECT 9e999, -9e999, x'00ff', x'', NULL, 1.0":     "9e999,-9e999,x'00ff',x'',NULL,1.0",
		"INSERT INTO t VALUES (9e999), (x'fe') RETURNING a": "9e999,x'fe'",
	} {
		p.fill(".sql textarea", statement)
		p.click("Run")
		p.Expect("[...document.querySelectorAll('.result td[dir]')].map(cell => cell.textContent).join()", want)
	}

	// The CSV must hold a blob in the form that kissvdb import reads as bytes.
	p.fill(".sql textarea", "SELECT x'00ff' AS photo")
	p.click("Run")
	p.WaitForText(".result th", "photo")
	p.Eval("navigator.clipboard.writeText = async text => { window.copied = text; }")
	p.click("Copy as CSV")
	p.Expect(`window.copied?.split('\r\n')[1]`, `"{""blob"":""AP8=""}"`)
}

// refusedToken checks that the page of a table asks for another token once the nodes refuse the token in use.
// The token may not read the cluster, so polling the status does not reveal that.
func (p console) refusedToken() {
	p.T().Helper()
	p.openTable("t")
	for _, action := range []func(){
		func() { p.click("Refresh") },
		func() { p.open("sql?table=T") },
	} {
		p.WaitForText(".pager .live:not([hidden])", "")
		p.Eval(`import('./console/session.js').then(({session}) => { session.key = 'a.' + btoa('{"exp":1,"read":["sql"]}') + '.b'; })`)
		action()
		p.fill("dialog input", consoleKey)
		p.click("Open")
		p.WaitForText("body:not(:has(dialog)) .cell", "")
	}
	p.ForgetLines("status of 401")
}

// exec runs an SQL script as a second user.
func (p console) exec(script string) {
	p.T().Helper()
	p.post("/v1/sql/exec", map[string]any{"sql": script, "script": true})
}

// holds checks the values of a query with one column, which it joins by spaces.
func (p console) holds(query, want string) {
	p.T().Helper()
	var res struct{ Rows [][]string }
	body := map[string]any{"sql": "WITH q(v) AS (" + query + ") SELECT group_concat(v, ' ') FROM q", "rows": "arrays"}
	if _, err := p.other.Client.Do(harness.RequestContext(p.T()), "POST", "/v1/sql/query?consistency=linearizable", body, &res); err != nil {
		p.T().Fatal(err)
	}
	if got := res.Rows[0][0]; got != want {
		p.T().Fatalf("%s: got %s, want %s", query, got, want)
	}
}

// sets checks that the Access view lists the statement sets, shows their names and SQL as text, and creates a token for one.
func (p console) sets() {
	p.T().Helper()
	p.open("access")
	p.WaitForText(".sets p", "No sets yet")
	p.open("sql")
	p.fill(".sql textarea", `CREATE TABLE kissvdb_statements (set_name, name, sql);
		INSERT INTO kissvdb_statements VALUES ('app', 'b', ''), ('<i>', 'c', 'SELECT a<b>c'), ('app', 'a', 'SELECT :_sub me')`)
	p.click("Run")
	p.WaitForText(".sql .facts", "Rows changed: 3")
	p.open("access")
	p.Expect("[...document.querySelectorAll('.sets :is(h3, summary)')].map(e => e.textContent).join()", "<i>,c,app,a,b")
	p.Eval("document.querySelector('.sets summary').click()")
	p.WaitForText(".sets pre", "SELECT a<b>c")

	p.fill("[name=set]", "app")
	p.click("Make a token")
	p.WaitForText(".panel .error", "must name its bearer")
	p.fill("[name=sub]", "ana")
	p.WaitForText("section.panel code", "--sql-set 'app' --subject 'ana'")
	p.click("Make a token")
	p.WaitForText(".token code", "eyJ")
	p.Expect(`import('./console/session.js').then(async ({session}) => {
		const [row] = await session.db.with({key: document.querySelector('.token code').textContent}).query('CALL a');
		return row.me;
	})`, "ana")
	p.fill("[name=set]", "")
	p.fill("[name=sub]", "")
}
