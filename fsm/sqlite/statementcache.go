package sqlite

import "github.com/ncruces/go-sqlite3"

// The result of a statement must not depend on what its connection has compiled before. Two rules ensure that:
//
//   - No connection reuses a plan that SQLite has made for particular parameter values. SQLite 3.54.1 does not
//     always replace such a plan when the values change, and might then search a partial index that lacks the rows.
//   - The writing connection reuses a statement only within one SQLite transaction; see writer.begin. What only some
//     nodes have run, such as a rehearsal or the entries before a restart, therefore leaves no statement behind.
//
// Neither rule applies to records before record.FormatFreshStatements.

const (
	// maxCached is how many compiled client statements a connection caches, and maxCachedLen
	// the maximum length of their text.
	maxCached    = 256
	maxCachedLen = 16 << 10
	// maxBound is how many bytes of bound parameters a cached statement may retain.
	maxBound = 64 << 10
)

// prepare returns a compiled statement for a client's text, from the cache if possible.
func (c *conn) prepare(text []byte) (*statement, error) {
	if s := c.cached[string(text)]; s != nil {
		if c.host.KeepsHistory || c.isPristine(s) {
			return s, nil
		}
		delete(c.cached, s.SQL())
		_ = s.Close()
	}
	sql := string(text)
	s, err := c.newStatement(sql)
	if err != nil {
		return nil, err
	}
	if len(sql) <= maxCachedLen && !s.schema && !s.once {
		if len(c.cached) == maxCached {
			c.clearCache()
		}
		c.cached[sql] = s
	}
	return s, nil
}

// isPristine reports whether s still has the program that was compiled without parameter values, and whether that
// program is still valid.
func (c *conn) isPristine(s *statement) bool {
	return s.Status(sqlite3.STMTSTATUS_REPREPARE, false) == 0 && !c.host.IsExpired(s.program)
}

// release must be called after each use of a statement.
func (c *conn) release(s *statement) {
	c.db.Limit(sqlite3.LIMIT_LENGTH, maxLength)
	_ = s.Reset() // Reset only repeats the error of the statement's last Step.
	if c.cached[s.SQL()] != s {
		_ = s.Close()
	} else if s.bound > maxBound {
		_ = s.ClearBindings()
		s.bound = 0
	}
}

// clearCache closes the cached client statements.
func (c *conn) clearCache() {
	for _, s := range c.cached {
		_ = s.Close()
	}
	clear(c.cached)
}

// forgetPrograms ensures that every statement of a client or of a virtual table is compiled again before it runs.
func (c *conn) forgetPrograms() {
	c.clearCache()
	c.host.ExpireModulePrograms()
}
