package console

import (
	"strings"
)

// expectEffects waits for a dialog that lists exactly these effects of foreign keys.
func (p console) expectEffects(effects ...string) {
	p.T().Helper()
	p.Expect("[...document.querySelectorAll('dialog .effects li')].map(item => item.textContent).join()", strings.Join(effects, ","))
}

// cascadingDelete deletes a row whose cascade has several levels, a cycle, and rows that two paths reach.
func (p console) cascadingDelete() {
	p.T().Helper()
	const sizes = `SELECT count(*) FROM teams UNION ALL SELECT count(*) FROM projects
		UNION ALL SELECT count(*) FROM tasks UNION ALL SELECT count(reviewer) FROM tasks`
	p.exec(`CREATE TABLE teams(id INTEGER PRIMARY KEY, parent REFERENCES teams ON DELETE CASCADE);
		CREATE TABLE projects(team REFERENCES Teams ON DELETE CASCADE, code TEXT COLLATE NOCASE, PRIMARY KEY (team, code)) WITHOUT ROWID;
		CREATE TABLE tasks(team, code, reviewer REFERENCES teams ON DELETE SET NULL,
			FOREIGN KEY (team, code) REFERENCES projects ON DELETE CASCADE);
		CREATE TABLE reached(team REFERENCES teams ON DELETE CASCADE);
		CREATE TRIGGER archive AFTER DELETE ON projects BEGIN SELECT 1; END;
		CREATE TRIGGER welcome AFTER INSERT ON projects BEGIN DELETE FROM reached; END;
		INSERT INTO teams VALUES (1, 2), (2, 1), (3, NULL);
		INSERT INTO projects VALUES (1, 'a'), (2, 'a'), (3, 'a');
		INSERT INTO tasks SELECT 2, 'A', 1 FROM generate_series(1, 500);
		INSERT INTO tasks VALUES (3, 'a', '2'), (3, 'a', 3)`)
	p.openTable("teams")
	p.openRow(1)
	p.click("Delete")
	p.expectEffects(
		"projects (ON DELETE CASCADE) Rows to delete: 2",
		"tasks.reviewer (ON DELETE SET NULL) Rows to change: 1",
		"teams (ON DELETE CASCADE) Rows to delete: 1",
		"tasks (ON DELETE CASCADE) Rows to delete: 500")
	p.Expect("document.querySelector('dialog .names').textContent", "archive")

	// The confirmation does not cover a row that the dialog has not counted.
	p.exec("INSERT INTO reached VALUES (2)")
	p.click("Delete")
	p.WaitForText(".editor .error", "the number of affected rows has changed")
	p.holds(sizes, "3 3 502 502")
	p.confirm("Delete", "reached (ON DELETE CASCADE) Rows to delete: 1")
	p.holds(sizes, "1 1 2 1")
}

// cascadingUpdate changes a referenced key. Edits that run no action must not ask.
func (p console) cascadingUpdate() {
	p.T().Helper()
	const stored = "SELECT country FROM cities UNION ALL SELECT count(country) FROM shops"
	p.exec(`CREATE TABLE countries(code TEXT COLLATE NOCASE PRIMARY KEY, name TEXT);
		CREATE TABLE cities(id INTEGER PRIMARY KEY, country TEXT UNIQUE REFERENCES countries ON UPDATE CASCADE,
			slug TEXT AS (lower(country)) UNIQUE);
		CREATE TABLE shops(country REFERENCES cities(country) ON UPDATE SET NULL, origin REFERENCES countries ON UPDATE CASCADE);
		CREATE TABLE sites(slug REFERENCES cities(slug) ON UPDATE CASCADE);
		CREATE TABLE streets(city REFERENCES cities ON UPDATE SET NULL);
		INSERT INTO countries VALUES ('pe', ''); INSERT INTO cities VALUES (1, 'pe');
		INSERT INTO shops VALUES ('pe', 'pe'), ('pe', NULL); INSERT INTO sites VALUES ('pe'); INSERT INTO streets VALUES (1)`)
	p.openTable("countries")
	p.openRow(1)
	p.set("name", "Peru")
	p.set("code", "PE")
	p.save()

	p.set("code", "PER")
	p.click("Save")
	p.expectEffects(
		"cities.country (ON UPDATE CASCADE) Rows to change: 1",
		"shops.origin (ON UPDATE CASCADE) Rows to change: 1",
		"shops.country (ON UPDATE SET NULL) Rows to change: 2",
		"sites.slug (ON UPDATE CASCADE) Rows to change: ≤ 1")
	p.click("Cancel")
	p.WaitForText("body:not(:has(dialog))", "")
	p.click("Save")
	p.WaitForText("dialog .effects", "")
	p.exec("INSERT INTO shops VALUES ('pe', NULL)")
	p.click("Save")
	p.WaitForText(".editor .error", "the number of affected rows has changed")
	p.holds(stored, "pe 3")
	p.confirm("Save", "Rows to change: 3")
	p.settled()
	p.holds(stored, "PER 0")
}

// uncountedDelete deletes a row that more foreign keys reference than one query can follow.
func (p console) uncountedDelete() {
	p.T().Helper()
	keys := strings.Repeat(", FOREIGN KEY (hub) REFERENCES hubs ON DELETE CASCADE", 500)
	p.exec("CREATE TABLE hubs(id INTEGER PRIMARY KEY); INSERT INTO hubs VALUES (1); CREATE TABLE spokes(hub" + keys + ")")
	p.openTable("hubs")
	p.openRow(1)
	p.confirm("Delete", "spokes (ON DELETE CASCADE) Rows to delete: ?")
	p.holds("SELECT count(*) FROM hubs", "0")
	p.exec("DROP TABLE spokes")
}

// costlyCascade updates and deletes a row although counting its cascade makes each write exceed the limit on work.
// The page simulates that refusal, because reaching the limit takes seconds on every node.
func (p console) costlyCascade() {
	p.T().Helper()
	p.exec(`CREATE TABLE firms(id INTEGER PRIMARY KEY); INSERT INTO firms VALUES (1);
		CREATE TABLE plants(firm REFERENCES firms ON UPDATE CASCADE ON DELETE CASCADE); INSERT INTO plants VALUES (1)`)
	p.openTable("firms")
	p.Eval(`{
		const send = fetch;
		const refusal = {error: 'sqlite_error', sqlite_code: 'SQLITE_INTERRUPT', message: 'takes too long'};
		window.fetch = async (url, request) => {
			if (!/(UPDATE|DELETE FROM) ..firms.*RECURSIVE/.test(request?.body)) return send(url, request);
			const {headers} = await send(url, {...request, body: '{"sql":"DELETE FROM firms WHERE 0"}'});
			return Response.json(refusal, {status: 400, headers});
		};
	}`)
	confirmTwice := func(label string) {
		p.click(label)
		for _, count := range []string{": 1", ": ?"} {
			p.WaitForText("dialog .effects", count)
			p.click(label)
		}
		p.WaitForText("body:not(:has(dialog))", "")
	}
	p.openRow(1)
	p.set("id", "2")
	confirmTwice("Save")
	p.settled()
	p.holds("SELECT firm FROM plants", "2")
	confirmTwice("Delete")
	p.holds("SELECT count(*) FROM plants", "0")
}
