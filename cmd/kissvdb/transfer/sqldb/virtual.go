package sqldb

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/sqlchange"
	"github.com/kissvdb/kissvdb/internal/sqltext"
)

// A VirtualTable is the parsed definition of a virtual table. It is the zero value for any other object.
type VirtualTable struct {
	module  string            // in lower case
	options map[string]string // the options of a full-text table
}

var createVirtual = regexp.MustCompile(`(?i)^\s*CREATE\s+VIRTUAL\b`)

// IsVirtual reports whether sql creates a virtual table.
func IsVirtual(sql string) bool { return createVirtual.MatchString(sql) }

// fullTextOptions are the options that decide what FTS5 stores. FTS5 accepts abbreviations, which it tries in this
// order.
var fullTextOptions = []string{"content", "contentless_delete", "contentless_unindexed", "columnsize"}

// ParseVirtual parses a statement of sqlite_schema.
func ParseVirtual(sql string) (v VirtualTable) {
	if !IsVirtual(sql) {
		return v
	}
	v.module = sqlchange.Parse(sql).Operand
	if !v.isFullText() {
		return v
	}
	v.options = map[string]string{}
	s := syntax.NewScanner(sql)
	for token := s.Next(); token != ""; token = s.Next() {
		if !s.Accept("=") {
			continue
		}
		written := syntax.TokenName(token)
		known := slices.IndexFunc(fullTextOptions, func(name string) bool { return strings.HasPrefix(name, written) })
		if known >= 0 {
			v.options[fullTextOptions[known]] = s.Name()
		}
	}
	return v
}

func (v VirtualTable) isFullText() bool { return v.module == "fts5" }

// ExternalContent returns the table or view whose rows a full-text table indexes, or "" if there is none.
func (v VirtualTable) ExternalContent() string { return v.options["content"] }

// isOnlyIndex reports whether v is a full-text table that is contentless or has external content.
func (v VirtualTable) isOnlyIndex() bool {
	_, ok := v.options["content"]
	return ok
}

// unusedShadows returns the suffixes of the shadow tables that v does without. An ordinary table can have such a name,
// but SQLite takes it for a shadow table, and closes it to writes once v exists.
func (v VirtualTable) unusedShadows() (suffixes []string) {
	if v.isOnlyIndex() && v.options["contentless_unindexed"] != "1" {
		suffixes = append(suffixes, "_content")
	}
	if v.options["columnsize"] == "0" {
		suffixes = append(suffixes, "_docsize")
	}
	return suffixes
}

// ShadowsAny reports whether SQLite takes one of objects for a shadow table of obj, which must then be created last.
func (obj *Object) ShadowsAny(objects []Object) bool {
	return slices.ContainsFunc(ParseVirtual(obj.SQL).unusedShadows(), func(suffix string) bool {
		return FindObject(objects, Object{Name: obj.Name + suffix}) != nil
	})
}

// HasRows reports whether obj is a table whose rows are copied. Other tables derive their rows or do not keep them.
func (obj *Object) HasRows() bool {
	v := ParseVirtual(obj.SQL)
	return obj.Table != nil && !v.isOnlyIndex() && v.module != "fts5vocab"
}

// fullText describes what the copy of a full-text table needs besides its definition and its rows.
type fullText struct {
	Settings []row.Statement // restore the configuration, such as the rank function
	Rebuilds bool            // whether the index can be built from external content
	lost     bool            // whether the index has entries that a copy will lack
}

// readFullText examines obj, and returns the zero value unless it is a full-text table.
func readFullText(ctx context.Context, db DB, obj Object) (f fullText, err error) {
	v := ParseVirtual(obj.SQL)
	if !v.isFullText() {
		return f, nil
	}
	if f.Settings, err = fullTextSettings(ctx, db, obj); err != nil || !v.isOnlyIndex() {
		return f, err
	}
	if f.Rebuilds, err = CanRebuild(ctx, db, obj); err != nil || f.Rebuilds {
		return f, err
	}
	entries := obj.Name + "_docsize"
	if v.options["columnsize"] == "0" {
		entries = obj.Name + "_idx"
	}
	f.lost, err = hasAnyRow(ctx, db, entries)
	return f, err
}

// fullTextSettings returns the statements that restore the configuration of a full-text table.
func fullTextSettings(ctx context.Context, db DB, obj Object) (settings []row.Statement, err error) {
	into := Table{Name: obj.Name, Columns: []string{obj.Name, "rank"}}
	query := "SELECT k, v FROM " + sqlite3.QuoteIdentifier(obj.Name+"_config") + " WHERE k <> 'version'"
	for r, err := range db.Query(ctx, query) {
		if err != nil {
			return nil, err
		}
		setting := row.Statement{SQL: into.Insert(), Values: r}
		settings = append(settings, row.Statement{SQL: setting.Text()})
	}
	return settings, nil
}

// CanRebuild reports whether obj is a full-text table whose external content exists, with all its columns.
func CanRebuild(ctx context.Context, db DB, obj Object) (bool, error) {
	if ParseVirtual(obj.SQL).ExternalContent() == "" {
		return false, nil
	}
	_, err := hasAnyRow(ctx, db, obj.Name)
	if sqltext.IsUnknownName(err) {
		return false, nil
	}
	return err == nil, err
}

func hasAnyRow(ctx context.Context, db DB, table string) (bool, error) {
	rows, err := QueryTexts(ctx, db, "SELECT '' FROM "+sqlite3.QuoteIdentifier(table)+" LIMIT 1")
	return len(rows) > 0, err
}

// Rebuild returns the statement that indexes the content of a full-text table again.
func Rebuild(table string) string {
	name := sqlite3.QuoteIdentifier(table)
	return "INSERT INTO " + name + "(" + name + ") VALUES ('rebuild')"
}

// An IncompleteError reports that a transfer has copied everything except the rows of some full-text tables. Their text
// is not stored, and their index is in shadow tables, which clients cannot write.
type IncompleteError struct{ Tables []string }

// Error implements error.
func (e *IncompleteError) Error() string {
	return fmt.Sprintf("the copy is complete except for the rows of sql/%s: a full-text table that keeps no content, "+
		"or whose content table or column is gone, cannot give its text back; "+
		"insert the rows into the copy again, or restore a whole backup", strings.Join(e.Tables, ", sql/"))
}

// CheckComplete returns an *IncompleteError if a copy of objects lacks the rows of a table.
func CheckComplete(objects []Object) error {
	var tables []string
	for _, obj := range objects {
		if obj.Table != nil && obj.Table.FullText.lost {
			tables = append(tables, obj.Name)
		}
	}
	if tables == nil {
		return nil
	}
	return &IncompleteError{tables}
}
