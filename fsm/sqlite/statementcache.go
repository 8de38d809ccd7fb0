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
	// maxCachedBytes limits the compiled programs in the cache. A short text can have a program of megabytes, for
	// example if it uses a view or the parameter ?32766.
	maxCachedBytes = 16 << 20
	// maxBound is how many bytes of bound parameters a cached statement may retain.
	maxBound = 64 << 10
)

// statementCache holds the compiled client statements that a connection may reuse.
type statementCache struct {
	c      *conn
	byText map[string]*statement
	bytes  int // the size of the programs in byText
}

// prepare returns a compiled statement for a client's text, from the cache if possible.
func (k *statementCache) prepare(text []byte) (*statement, error) {
	if s := k.byText[string(text)]; s != nil {
		if k.c.host.KeepsHistory || k.isPristine(s) {
			return s, nil
		}
		delete(k.byText, s.SQL())
		k.bytes -= s.size
		_ = s.Close()
	}
	sql := string(text)
	s, err := k.c.newStatement(sql)
	if err != nil {
		return nil, err
	}
	if len(sql) <= maxCachedLen && !s.schema && !s.once {
		isLarge := k.bytes+s.size > maxCachedBytes && !k.c.host.KeepsHistory
		if len(k.byText) == maxCached || isLarge {
			k.clear()
		}
		k.byText[sql] = s
		k.bytes += s.size
	}
	return s, nil
}

// isPristine reports whether s still has the program that was compiled without parameter values, and whether that
// program is still valid.
func (k *statementCache) isPristine(s *statement) bool {
	return s.Status(sqlite3.STMTSTATUS_REPREPARE, false) == 0 && !k.c.host.IsExpired(s.program)
}

// release must be called after each use of a statement.
func (k *statementCache) release(s *statement) {
	_ = s.Reset() // Reset only repeats the error of the statement's last Step.
	if k.byText[s.SQL()] != s {
		_ = s.Close()
	} else if s.bound > maxBound {
		_ = s.ClearBindings()
		s.bound = 0
	}
}

// clear closes the cached client statements.
func (k *statementCache) clear() {
	for _, s := range k.byText {
		_ = s.Close()
	}
	clear(k.byText)
	k.bytes = 0
}

// forgetPrograms ensures that every statement of a client or of a virtual table is compiled again before it runs.
func (k *statementCache) forgetPrograms() {
	k.clear()
	k.c.host.ExpireModulePrograms()
}
