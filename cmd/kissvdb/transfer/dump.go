package transfer

import (
	"bufio"
	"context"
	"errors"
	"io"
	"iter"
	"slices"
)

// dumpCluster returns the statements that recreate objects, which readSchema has returned for the same names in only. It
// calls split() if it needs several queries to read the rows, in which case the rows might not come from a
// single snapshot.
func dumpCluster(
	ctx context.Context, c cluster, objects []schemaObject, split func(), only ...string,
) iter.Seq2[dumpStatement, error] {
	if err := addRowids(ctx, c, objects, only == nil); err != nil {
		return func(yield func(dumpStatement, error) bool) { yield(dumpStatement{}, err) }
	}
	all := dumpSchema(objects, func(tables []*schemaTable) iter.Seq2[dumpStatement, error] {
		return inserts(func(yield func(tableRow, error) bool) {
			for r, err := range omitImpliedRowids(c.rowsInParts(ctx, tables, split)) {
				other := err == nil && only != nil &&
					r.table.name == sequenceTable && !hasName(only, unquote(r.values[0]))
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
	objects []schemaObject, data func([]*schemaTable) iter.Seq2[dumpStatement, error],
) iter.Seq2[dumpStatement, error] {
	var tables []*schemaTable
	var before, settings, after, late, rebuilds []dumpStatement
	for _, obj := range objects {
		create := dumpStatement{sql: obj.sql}
		switch {
		case obj.sql == "", obj.name == sequenceTable:
		case obj.table == nil:
			after = append(after, create)
		case !obj.hasRows() && obj.shadowsAny(objects):
			late = append(late, create)
			late = append(late, obj.table.fullText.settings...)
		default:
			before = append(before, create)
			settings = append(settings, obj.table.fullText.settings...)
		}
		if obj.hasRows() {
			tables = append(tables, obj.table)
		} else if obj.table != nil && obj.table.fullText.rebuilds {
			rebuilds = append(rebuilds, dumpStatement{sql: rebuild(obj.name)})
		}
	}
	// Full-text indexes are rebuilt last, because their content may come from a view.
	return concat(sequence(before), data(tables), sequence(slices.Concat(settings, after, late, rebuilds)))
}

// dumpVersions returns the statements that set user_version and application_id.
func dumpVersions(ctx context.Context, db database) iter.Seq2[dumpStatement, error] {
	return func(yield func(dumpStatement, error) bool) {
		for _, pragma := range []string{"user_version", "application_id"} {
			for r, err := range db.query(ctx, "PRAGMA "+pragma) {
				if err != nil {
					yield(dumpStatement{}, err)
					return
				}
				if string(r[0]) != "0" && !yield(dumpStatement{sql: "PRAGMA " + pragma + "=" + string(r[0])}, nil) {
					return
				}
			}
		}
	}
}

// inserts returns an INSERT for each row.
func inserts(rows iter.Seq2[tableRow, error]) iter.Seq2[dumpStatement, error] {
	return func(yield func(dumpStatement, error) bool) {
		for r, err := range rows {
			if err != nil {
				yield(dumpStatement{}, err)
				return
			}
			if r.table.name == sequenceTable {
				reset := "DELETE FROM sqlite_sequence WHERE name = " + literal(r.values[0])
				if !yield(dumpStatement{sql: reset}, nil) {
					return
				}
			}
			if !yield(dumpStatement{sql: r.table.insert(), values: r.values}, nil) {
				return
			}
		}
	}
}

func sequence(stmts []dumpStatement) iter.Seq2[dumpStatement, error] {
	return func(yield func(dumpStatement, error) bool) {
		for _, c := range stmts {
			if !yield(c, nil) {
				return
			}
		}
	}
}

// concat yields the statements of all parts, up to the first error.
func concat(parts ...iter.Seq2[dumpStatement, error]) iter.Seq2[dumpStatement, error] {
	return func(yield func(dumpStatement, error) bool) {
		for _, part := range parts {
			for c, err := range part {
				if !yield(c, err) || err != nil {
					return
				}
			}
		}
	}
}

// encodeSQL writes a dump as text.
func encodeSQL(to io.Writer, stmts iter.Seq2[dumpStatement, error]) error {
	out := bufio.NewWriterSize(to, headBytes)
	// A write error is reported by a later write or by Flush.
	_, _ = out.WriteString("PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\n")
	for c, err := range stmts {
		if err != nil {
			return err
		}
		if _, err := out.WriteString(c.text() + ";\n"); err != nil {
			return err
		}
	}
	_, _ = out.WriteString("COMMIT;\n") // a write error is reported by Flush
	return out.Flush()
}

// encodeSQLite runs a dump in an empty SQLite file.
func encodeSQLite(path string, stmts iter.Seq2[dumpStatement, error]) (err error) {
	f, err := openSQLite(path, "rw")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.close()) }()
	const begin = "PRAGMA foreign_keys=OFF; PRAGMA journal_mode=OFF; PRAGMA synchronous=OFF; BEGIN"
	if err := f.conn.Exec(begin); err != nil {
		return err
	}
	for c, err := range stmts {
		if err == nil {
			err = f.conn.Exec(c.text())
		}
		if err != nil {
			return err
		}
	}
	return f.conn.Exec("COMMIT")
}
