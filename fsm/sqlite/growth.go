package sqlite

import (
	"fmt"
)

const (
	// fileSizeMargin is how many bytes the database file may grow beyond maxGrowth. Growth is checked only at
	// intervals, so the margin is larger than what the tables can gain in one interval.
	fileSizeMargin = 4 << 30
	// sqliteMaxPages is the most pages that SQLite supports.
	sqliteMaxPages = 1<<32 - 2
)

// growth measures and limits how much the database grows in one transaction of the writer.
type growth struct {
	c           *conn
	maxPages    int64 // the current value of PRAGMA max_page_count
	usedAtStart int64 // pages in use when the transaction began
	exempting   bool  // the current statement has no limit on its growth; see exempt
	exemptPages int64 // the pages added in this transaction by statements without a growth limit
}

// connect must be called whenever the writer has a new connection.
func (g *growth) connect(c *conn) { g.c, g.maxPages = c, 0 }

// begin must be called after a transaction has begun.
func (g *growth) begin() { g.usedAtStart, g.exemptPages = g.c.host.UsedPages(), 0 }

// pages returns by how many pages the tables have grown in this transaction. It is negative if they have shrunk.
func (g *growth) pages() int64 { return g.c.host.UsedPages() - g.usedAtStart }

// exempt excludes from the limit whatever the tables gain until restore is called.
func (g *growth) exempt() (restore func()) {
	c, before := g.c, g.c.host.UsedPages()
	g.exempting = true
	return func() {
		g.exempting = false
		g.exemptPages += max(c.host.UsedPages()-before, 0)
	}
}

// check returns an error if the tables have grown too much in this entry. Free
// pages do not count: their number depends on the node.
func (g *growth) check() error {
	if !g.exempting && g.pages()-g.exemptPages > maxGrowth/pageSize {
		return errGrowth
	}
	return nil
}

// limitFileSize caps the size of the database file, as a safeguard in case the other limits fail. From
// record.FormatSQLLimits on, it removes the cap, because the diskGuard protects the disk instead.
func (g *growth) limitFileSize(rules rules) error {
	if rules.uncappedFile {
		return g.setMaxPages(sqliteMaxPages)
	}
	row, err := g.c.queryRow("PRAGMA page_count")
	if err != nil {
		return err
	}
	pages, ok := row[0].(int64)
	if !ok {
		return errDiverged
	}
	const step = (maxGrowth + fileSizeMargin) / pageSize
	return g.setMaxPages((pages/step + 2) * step)
}

func (g *growth) setMaxPages(limit int64) error {
	if limit != g.maxPages {
		g.maxPages = limit
		return g.c.db.Exec(fmt.Sprintf("PRAGMA max_page_count=%d", limit))
	}
	return nil
}
