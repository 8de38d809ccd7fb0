package node

import (
	"context"
	"sync"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
)

// maxCallTextBytes limits the memory of callTexts. Each text counts with its names and callTextOverhead.
const (
	maxCallTextBytes = 1 << 20
	callTextOverhead = 100
)

// cachedText is like appliedText, but needs no lookup if the sets have not changed since the last.
func (s *SQL) cachedText(ctx context.Context, c *SQLCall) (string, error) {
	if text, ok := s.texts.get(c, s.n.fsm.SetsVersion()); ok {
		return text, nil
	}
	return s.loadText(ctx, c)
}

// loadText is like appliedText, and puts the text into the cache if a change of the text would change the version.
func (s *SQL) loadText(ctx context.Context, c *SQLCall) (string, error) {
	version := s.n.fsm.SetsVersion() // The lookups see at least this version.
	text, err := s.appliedText(ctx, c)
	if err == nil && s.storesSets(ctx) {
		s.texts.put(c, version, text)
	}
	return text, err
}

// storesSets reports whether kissvdb_statements is known to be an ordinary table. The rows of a view or a virtual table,
// which have no root page, can change without an event that names it.
func (s *SQL) storesSets(ctx context.Context) bool {
	const query = "SELECT 1 FROM sqlite_schema WHERE name='kissvdb_statements' COLLATE NOCASE AND type='table' AND rootpage>0"
	reader, _, err := s.reader(ctx)
	if err != nil {
		return false
	}
	defer reader.Close()
	found, err := reader.Query(ctx, &sqlite.Query{SQLStatement: record.SQLStatement{SQL: []byte(query)}})
	return err == nil && len(found.Rows) > 0
}

// callTexts caches the texts of calls for one version of the sets; see fsm.FSM.SetsVersion. The zero value is empty. It
// is safe for concurrent use.
type callTexts struct {
	mu      sync.Mutex
	version uint64
	texts   map[callName]string
	bytes   int
}

type callName struct{ set, name string }

// get returns the text of c, if it is known for the given version.
func (t *callTexts) get(c *SQLCall, version uint64) (text string, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if version != t.version {
		return "", false
	}
	text, ok = t.texts[callName{c.Set, c.Name}]
	return text, ok
}

// put stores the text that c has in the given version. It drops all other texts if they are of another version, or if
// the cache is full.
func (t *callTexts) put(c *SQLCall, version uint64, text string) {
	size := len(c.Set) + len(c.Name) + len(text) + callTextOverhead
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.texts == nil || version != t.version || t.bytes+size > maxCallTextBytes {
		t.version, t.texts, t.bytes = version, map[callName]string{}, 0
	}
	if size <= maxCallTextBytes {
		t.texts[callName{c.Set, c.Name}] = text
		t.bytes += size
	}
}
