package sqlite

import (
	"errors"
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// From record.FormatSQLTables on, an event lists a renamed table under both names, and omits internal
// tables: SQLite's own tables, the shadow tables of virtual tables, and temporary tables. A table counts as
// temporary if the record that creates it also drops it; see syntax.InlineTemporary.

// lastDrops maps the lowercase name of each dropped table to the index of the last statement that drops it.
func lastDrops(x *record.SQLExec) map[string]int {
	if x.Len() < 2 {
		return nil
	}
	drops := map[string]int{}
	for i, name := range syntax.DroppedTables(x) {
		drops[syntax.FoldName(name)] = i
	}
	return drops
}

// dropInternal removes the internal tables from l.mayWrite and l.alters. index is the position of s in its
// record.
func (l *changeLog) dropInternal(s *statement, index int) error {
	if name := syntax.FoldName(s.creates); s.creates != "" && l.drops[name] > index {
		_, _, _, _, _, err := l.c.db.TableColumnMetadata("main", s.creates, "")
		switch {
		case errors.Is(err, sqlite3.ERROR): // The table does not exist yet, so this record creates it.
			l.temporary = append(l.temporary, name)
		case err != nil:
			return err
		}
	}
	var err error
	if l.mayWrite, err = l.withoutInternal(s.writes); err != nil || len(s.alters) == 0 {
		return err
	}
	if name, ok := syntax.RenamedTo(s.SQL()); ok {
		l.alters = append(slices.Clone(s.alters), name)
	} else if l.alters, err = l.withoutInternal(s.alters); err != nil || !s.drops {
		return err
	}
	// The table is being dropped or renamed. Stop treating its name as temporary, because a permanent table
	// may reuse that name.
	l.temporary = slices.DeleteFunc(l.temporary, func(name string) bool { return name == syntax.FoldName(s.alters[0]) })
	return nil
}

func (l *changeLog) withoutInternal(tables []string) (kept []string, err error) {
	for _, name := range tables {
		shadow, err := l.isShadow(name)
		if err != nil {
			return nil, err
		}
		if !shadow && !strings.HasPrefix(name, "sqlite_") && !slices.Contains(l.temporary, syntax.FoldName(name)) {
			kept = append(kept, name)
		}
	}
	return kept, nil
}

// isShadow reports whether the named table stores the data of a virtual table. Such tables must be filtered
// out, because the authorizer reports them only if the virtual table connects during compilation, and that
// differs between nodes.
func (l *changeLog) isShadow(name string) (shadow bool, err error) {
	cut := strings.LastIndexByte(name, '_')
	if cut < 0 {
		return false, nil
	}
	// PRAGMA table_list compiles every view that has been reset, so it must not run for ordinary names.
	if l.c.authorizer.rules.resetsViews && !isShadowSuffix(name[cut+1:]) {
		return false, nil
	}
	if virtual, err := l.isVirtual(name[:cut]); !virtual {
		return false, err
	}
	shadow, known := l.shadow[name]
	if known {
		return shadow, nil
	}
	err = l.c.queryEach("PRAGMA main.table_list("+sqlite3.QuoteIdentifier(name)+")", func(row *sqlite3.Stmt) error {
		shadow = row.ColumnText(2) == "shadow"
		return nil
	})
	if err != nil {
		return false, err
	}
	if l.shadow == nil {
		l.shadow = map[string]bool{}
	}
	l.shadow[name] = shadow
	return shadow, nil
}

// isShadowSuffix reports whether any module ends the name of a shadow table with an underscore and suffix.
func isShadowSuffix(suffix string) bool {
	switch syntax.FoldName(suffix) {
	case "config", "content", "data", "docsize", "idx", // FTS5
		"node", "parent", "rowid": // R*Tree and Geopoly
		return true
	}
	return false
}
