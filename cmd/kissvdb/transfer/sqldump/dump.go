// Package sqldump exports and imports whole SQL databases. [OfCluster] and [OfFile] yield the statements of a dump, and
// [WriteScript] and [WriteFile] store them. A [Loader] imports a script or a SQLite file.
//
//	dump.go, filedump.go               the dump of a cluster; of a SQLite file
//	rowid.go                           the rowids that a dump must keep
//	load.go, script.go                 importing through a temporary database; splitting a script
//	direct.go, survey.go, cascades.go  running a script in the cluster; how it can remove rows
//	foreignsql.go                      recognizing the scripts of other database systems
//	extensions.go                      schemas that need functions or collations of other programs
package sqldump

import (
	"bufio"
	"context"
	"errors"
	"io"
	"iter"
	"slices"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/formats"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/sqldb"
)

// OfCluster returns the statements that recreate objects, which sqldb.ReadSchema has returned for the same names in only. It
// calls split() if it needs several queries to read the rows, in which case the rows might not come from a
// single snapshot.
func OfCluster(
	ctx context.Context, c sqldb.Cluster, objects []sqldb.Object, split func(), only ...string,
) iter.Seq2[row.Statement, error] {
	if err := addRowids(ctx, c, objects, only == nil); err != nil {
		return func(yield func(row.Statement, error) bool) { yield(row.Statement{}, err) }
	}
	all := dumpSchema(objects, func(tables []*sqldb.Table) iter.Seq2[row.Statement, error] {
		return inserts(func(yield func(sqldb.TableRow, error) bool) {
			for r, err := range omitImpliedRowids(c.RowsInParts(ctx, tables, split)) {
				other := err == nil && only != nil &&
					r.Table.Name == sqldb.SequenceTable && !row.HasName(only, row.Unquote(r.Values[0]))
				if !other && !yield(r, err) {
					return
				}
			}
		})
	})
	if only != nil {
		return all
	}
	return concat(all, dumpVersions(ctx, c))
}

// dumpSchema returns the statements that create the objects of a schema and fill its tables. It gets the
// INSERT statements from the callback. Triggers are created after the INSERTs, so that the INSERTs do not
// fire them.
func dumpSchema(
	objects []sqldb.Object, data func([]*sqldb.Table) iter.Seq2[row.Statement, error],
) iter.Seq2[row.Statement, error] {
	var tables []*sqldb.Table
	var before, settings, after, late, rebuilds []row.Statement
	for _, obj := range objects {
		create := row.Statement{SQL: obj.SQL}
		switch {
		case obj.SQL == "", obj.Name == sqldb.SequenceTable:
		case obj.Table == nil:
			after = append(after, create)
		case !obj.HasRows() && obj.ShadowsAny(objects):
			late = append(late, create)
			late = append(late, obj.Table.FullText.Settings...)
		default:
			before = append(before, create)
			settings = append(settings, obj.Table.FullText.Settings...)
		}
		if obj.HasRows() {
			tables = append(tables, obj.Table)
		} else if obj.Table != nil && obj.Table.FullText.Rebuilds {
			rebuilds = append(rebuilds, row.Statement{SQL: sqldb.Rebuild(obj.Name)})
		}
	}
	// Full-text indexes are rebuilt last, because their content may come from a view.
	return concat(sequence(before), data(tables), sequence(slices.Concat(settings, after, late, rebuilds)))
}

// dumpVersions returns the statements that set user_version and application_id.
func dumpVersions(ctx context.Context, db sqldb.DB) iter.Seq2[row.Statement, error] {
	return func(yield func(row.Statement, error) bool) {
		for _, pragma := range []string{"user_version", "application_id"} {
			for r, err := range db.Query(ctx, "PRAGMA "+pragma) {
				if err != nil {
					yield(row.Statement{}, err)
					return
				}
				if string(r[0]) != "0" && !yield(row.Statement{SQL: "PRAGMA " + pragma + "=" + string(r[0])}, nil) {
					return
				}
			}
		}
	}
}

// inserts returns an INSERT for each row.
func inserts(rows iter.Seq2[sqldb.TableRow, error]) iter.Seq2[row.Statement, error] {
	return func(yield func(row.Statement, error) bool) {
		for r, err := range rows {
			if err != nil {
				yield(row.Statement{}, err)
				return
			}
			if r.Table.Name == sqldb.SequenceTable {
				reset := "DELETE FROM sqlite_sequence WHERE name = " + row.Literal(r.Values[0])
				if !yield(row.Statement{SQL: reset}, nil) {
					return
				}
			}
			if !yield(row.Statement{SQL: r.Table.Insert(), Values: r.Values, Table: r.Table.Name}, nil) {
				return
			}
		}
	}
}

func sequence(stmts []row.Statement) iter.Seq2[row.Statement, error] {
	return func(yield func(row.Statement, error) bool) {
		for _, c := range stmts {
			if !yield(c, nil) {
				return
			}
		}
	}
}

// concat yields the statements of all parts, up to the first error.
func concat(parts ...iter.Seq2[row.Statement, error]) iter.Seq2[row.Statement, error] {
	return func(yield func(row.Statement, error) bool) {
		for _, part := range parts {
			for c, err := range part {
				if !yield(c, err) || err != nil {
					return
				}
			}
		}
	}
}

// WriteScript writes a dump as text.
func WriteScript(to io.Writer, stmts iter.Seq2[row.Statement, error]) error {
	out := bufio.NewWriterSize(to, formats.HeadBytes)
	// A write error is reported by a later write or by Flush.
	_, _ = out.WriteString("PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\n")
	for c, err := range stmts {
		if err != nil {
			return err
		}
		if _, err := out.WriteString(c.Text() + ";\n"); err != nil {
			return err
		}
	}
	_, _ = out.WriteString("COMMIT;\n") // a write error is reported by Flush
	return out.Flush()
}

// WriteFile runs a dump in an empty SQLite file.
func WriteFile(path string, stmts iter.Seq2[row.Statement, error]) (err error) {
	f, err := sqldb.OpenFile(path, "rw")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	const begin = "PRAGMA foreign_keys=OFF; PRAGMA journal_mode=OFF; PRAGMA synchronous=OFF; BEGIN"
	if err := f.Conn.Exec(begin); err != nil {
		return err
	}
	for c, err := range stmts {
		if err == nil {
			err = f.Conn.Exec(c.Text())
		}
		if err != nil {
			return err
		}
	}
	return f.Conn.Exec("COMMIT")
}
