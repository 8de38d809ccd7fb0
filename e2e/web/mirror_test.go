package web

import (
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// TestMirror checks that docs/examples/mirror.py keeps its SQLite copy equal to the cluster across its own
// crashes, a gap in the stream, a restore, and a switch to another cluster.
func TestMirror(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	source := startShop(t, "--wal-segment-max-bytes", "1048576", "--wal-retention-segments", "2", "--live-broadcast-capacity", "16")
	m := &mirror{t: t, proxy: harness.StartSwitch(t, source.Process), file: filepath.Join(t.TempDir(), "mirror.db")}
	source.sell()
	m.start()
	m.waitFor(source)
	restored := &shop{startRestored(t, source.Process), source.sales}

	// The mirror advances under constant writes, and a restart applies nothing twice.
	m.query(`CREATE TABLE applied (id)`)
	m.query(`CREATE TRIGGER audit AFTER INSERT ON customers BEGIN INSERT INTO applied VALUES (new.id); END`)
	for range 3 {
		stop := source.keepSelling()
		for range 2 {
			before := m.sales()
			m.waitUntil(func(sales int) bool { return sales > before })
		}
		m.kill()
		stop()
		m.start()
	}
	m.waitFor(source)
	if got := m.query(`SELECT count(*) FROM applied`); got != fmt.Sprint(source.sales-1) {
		t.Errorf("%s documents were applied, want %d", got, source.sales-1)
	}

	// An SQL event lists at most 1,000 changed rows. Insert 1,200 other rows first, so that the event omits
	// the row of the sale. The mirror must still get that row.
	source.sellAfter(1200)
	m.waitFor(source)

	m.kill()
	source.dropHistory(source.sell())
	m.start()
	m.waitFor(source)

	for _, next := range []*shop{restored, startShop(t)} {
		m.proxy.SwitchTo(next.Process)
		m.waitFor(next)
		next.sell()
		m.waitFor(next)
	}
}

// A shop is a cluster in which the totals of the invoices add up to the number of customers.
type shop struct {
	*harness.Process
	sales int
}

func startShop(t *testing.T, flags ...string) *shop {
	s := &shop{Process: harness.StartProcesses(t, 1, append(flags, "--sqlite-enabled")...).Nodes()[0]}
	s.commit(`{"op":"sql.exec","sql":"CREATE TABLE invoices (id INTEGER PRIMARY KEY, total)"}`)
	return s
}

func (s *shop) commit(operations ...string) uint64 {
	body := json.RawMessage(`{"operations":[` + strings.Join(operations, ",") + `]}`)
	offset, err := s.Do(s.T().Context(), "POST", "/v1/tx", body, nil)
	if err != nil {
		s.T().Error(err)
	}
	return offset
}

// sell commits one transaction that adds a customer and replaces the invoice of the previous sale. The total
// of the new invoice is the new number of customers.
func (s *shop) sell() uint64 { return s.sellAfter(0) }

// sellAfter is like sell, but first inserts the given number of empty invoices, which precede the sale in
// the same event.
func (s *shop) sellAfter(empty int) uint64 {
	s.sales++
	const insert = "WITH n(i) AS (SELECT -1 UNION ALL SELECT i-1 FROM n LIMIT ?1) " +
		"INSERT INTO invoices SELECT i, 0 FROM n UNION ALL SELECT ?2, ?2"
	return s.commit(
		fmt.Sprintf(`{"op":"doc.put","collection":"customers","id":"%d","doc":{}}`, s.sales),
		`{"op":"sql.exec","sql":"DELETE FROM invoices WHERE id > 0"}`,
		fmt.Sprintf(`{"op":"sql.exec","sql":%q,"params":[%d,%d]}`, insert, empty, s.sales),
	)
}

// keepSelling sells until stop is called or the test ends.
func (s *shop) keepSelling() (stop func()) {
	ctx, cancel := context.WithCancel(s.T().Context())
	var selling sync.WaitGroup
	selling.Go(func() {
		for pace := time.Tick(10 * time.Millisecond); ctx.Err() == nil; <-pace {
			s.sell()
		}
	})
	s.T().Cleanup(selling.Wait)
	return func() {
		cancel()
		selling.Wait()
	}
}

// dropHistory writes until the event at offset is no longer kept.
func (s *shop) dropHistory(offset uint64) {
	clienttest.WaitFor(s.T(), "a gap", func() error {
		for range 10 {
			s.commit(`{"op":"state.put","key":"filler","value":"` + strings.Repeat("x", 50_000) + `"}`)
		}
		stream, err := s.Stream(s.T().Context(), offset-1)
		if err != nil {
			return err
		}
		defer stream.Close()
		if e, err := stream.Next(); e.Type != "gap" {
			return fmt.Errorf("the stream begins with %q: %w", e.Type, err)
		}
		return nil
	})
}

// A mirror is the mirror.py process under test, together with its SQLite file.
type mirror struct {
	t     *testing.T
	proxy *harness.Switch
	file  string
	cmd   *exec.Cmd
}

func (m *mirror) start() {
	m.cmd = scriptCommand(m.t, "python3", harness.Path("docs/examples/mirror.py"), m.proxy.URL, m.file)
	m.cmd.Stderr = harness.NewLog(m.t)
	startForTest(m.t, m.cmd)
}

func (m *mirror) kill() {
	if err := m.cmd.Process.Kill(); err != nil {
		m.t.Fatal(err)
	}
}

// query runs sql on the mirror's file and returns the first row. It retries until the tables exist.
func (m *mirror) query(sql string) (row string) {
	clienttest.WaitFor(m.t, sql, func() (err error) {
		row, err = firstRow(m.file, sql)
		return err
	})
	return row
}

// firstRow runs sql on an SQLite file and returns the columns of the first row, separated by spaces.
func firstRow(file, sql string) (string, error) {
	db, err := sqlite3.OpenFlags(file, sqlite3.OPEN_READWRITE)
	if err != nil {
		return "", err
	}
	defer db.Close()
	statement, _, err := db.Prepare(sql)
	if err != nil {
		return "", err
	}
	defer statement.Close()
	if !statement.Step() {
		return "", statement.Err()
	}
	columns := make([]string, statement.ColumnCount())
	for i := range columns {
		columns[i] = statement.ColumnText(i)
	}
	return strings.Join(columns, " "), nil
}

// sales returns the number of sales in the mirror's file. It fails the test if the file contains a partial
// transaction.
func (m *mirror) sales() int {
	m.t.Helper()
	var customers, total int
	row := m.query(`SELECT (SELECT count(*) FROM customers), ifnull(sum(total), 0) FROM invoices`)
	if _, err := fmt.Sscan(row, &customers, &total); err != nil || customers != total {
		m.t.Fatalf("the customers and the total are %s", row)
	}
	return total
}

func (m *mirror) waitUntil(done func(sales int) bool) {
	m.t.Helper()
	clienttest.WaitFor(m.t, "the mirror", func() error {
		if sales := m.sales(); !done(sales) {
			return fmt.Errorf("it has %d sales", sales)
		}
		return nil
	})
}

func (m *mirror) waitFor(s *shop) {
	m.t.Helper()
	m.waitUntil(func(sales int) bool { return sales == s.sales })
}
