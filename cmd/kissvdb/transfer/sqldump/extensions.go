package sqldump

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/sqldb"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// A program can extend SQLite with functions, collations and modules, which a cluster lacks. SQLite's errors do
// not name the object that needs an extension, and views and triggers fail only when they are used. The import
// therefore tries each object in an empty in-memory database, which has the same engine as the cluster.

var missingExtension = regexp.MustCompile(`(no such (function|collation sequence|module|tokenizer)|unknown function): .*`)

// lacking returns the part of err that names a missing extension, or "" if err is nil or has another cause.
func lacking(err error) string {
	if err == nil {
		return ""
	}
	return missingExtension.FindString(err.Error())
}

// checkExtensions returns an error that names all tables and indexes of f that cannot be copied, because they need
// an extension.
func (l *Loader) checkExtensions(ctx context.Context, f *sqldb.File) (err error) {
	objects, err := sqldb.ListSchema(ctx, f, "type IN ('table', 'index')")
	if err != nil {
		return err
	}
	var kept []sqldb.Object
	if l.SkipExisting {
		if kept, err = sqldb.ListSchema(ctx, sqldb.Cluster{Client: l.Client}, "true"); err != nil {
			return err
		}
	}
	trial, err := sqldb.OpenMemory()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, trial.Close()) }()
	var problems []string
	for _, obj := range groupByOwner(objects) {
		lacks := lacking(declare(trial, obj))
		// An object that the cluster has is not created, so it is enough that the rows can be read.
		if lacks != "" && (sqldb.FindObject(kept, obj) == nil || !readable(ctx, f, obj.Owner)) {
			problems = append(problems, fmt.Sprintf("the %s %s cannot be imported (%s)", obj.Kind, obj.Name, lacks))
		}
	}
	if problems == nil {
		return nil
	}
	return fmt.Errorf("%s; KissVDB cannot load SQLite extensions: change the schema in the program that wrote the file",
		strings.Join(problems, "; "))
}

// groupByOwner returns the objects so that each table is directly followed by its indexes.
func groupByOwner(objects []sqldb.Object) (grouped []sqldb.Object) {
	owned := map[string][]sqldb.Object{}
	for _, obj := range objects {
		owner := syntax.FoldName(obj.Owner)
		owned[owner] = append(owned[owner], obj)
	}
	for _, obj := range objects {
		grouped = append(grouped, owned[syntax.FoldName(obj.Name)]...)
	}
	return grouped
}

// declare creates an object in a trial database, and keeps it only in the connection's memory. Each CREATE scans
// sqlite_schema, so filling that table would take quadratic time. If a virtual table cannot be created, SQLite may
// reload the schema and thus forget the earlier objects.
func declare(f *sqldb.File, obj sqldb.Object) error {
	if err := f.Exec(obj.SQL); err != nil {
		return err
	}
	return f.Exec("PRAGMA writable_schema=ON; DELETE FROM sqlite_schema; PRAGMA writable_schema=OFF")
}

func readable(ctx context.Context, f *sqldb.File, table string) bool {
	scan, err := f.TableScan(ctx, table)
	return err == nil && compile(f, "SELECT 1 FROM "+scan) == nil
}

// withSchemaWarnings runs load, and then warns about the objects that it has created and that need an extension.
func (l *Loader) withSchemaWarnings(ctx context.Context, load func(context.Context) error) error {
	before, err := sqldb.ListSchema(ctx, sqldb.Cluster{Client: l.Client}, "true")
	if errors.Is(err, client.ErrForbidden) {
		return load(ctx) // A token that may only write can still import an SQLite file.
	}
	if err != nil {
		return err
	}
	if err := load(ctx); err != nil {
		return err
	}
	// The data is written, so a failed check does not fail the import.
	if err := l.warnAboutSchema(ctx, before); err != nil {
		fmt.Fprintf(l.Notes, "warning: the schema was not checked for missing functions: %v\n", err)
	}
	return nil
}

// warnAboutSchema warns about the cluster's objects that need an extension, except for the objects in before.
func (l *Loader) warnAboutSchema(ctx context.Context, before []sqldb.Object) (err error) {
	objects, err := sqldb.ListSchema(ctx, sqldb.Cluster{Client: l.Client}, "true")
	if err != nil || slices.Equal(objects, before) {
		return err
	}
	trial, err := sqldb.OpenMemory()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, trial.Close()) }()
	for _, obj := range objects {
		if obj.Kind != "trigger" {
			_ = declare(trial, obj) // This can fail for sqlite_sequence, which SQLite creates itself.
		}
	}
	existed := map[sqldb.Object]bool{}
	for _, obj := range before {
		existed[obj] = true
	}
	for _, obj := range objects {
		if existed[obj] {
			continue
		}
		if lacks := lacking(use(ctx, trial, obj)); lacks != "" {
			fmt.Fprintf(l.Notes, "warning: the %s %s is imported, but statements that use it can fail: %s\n",
				obj.Kind, obj.Name, lacks)
		}
	}
	return nil
}

// use compiles statements that use a view, a trigger or the defaults of a table, and returns their errors.
func use(ctx context.Context, f *sqldb.File, obj sqldb.Object) error {
	switch name := sqlite3.QuoteIdentifier(obj.Name); obj.Kind {
	case "table":
		return compile(f, "INSERT INTO "+name+" DEFAULT VALUES")
	case "view":
		return compile(f, "SELECT * FROM "+name)
	case "trigger":
		return useTrigger(ctx, f, obj)
	}
	return nil
}

// useTrigger creates a trigger, and compiles every kind of write to its table. It drops a trigger that needs an
// extension, so that the next triggers are not blamed for it.
func useTrigger(ctx context.Context, f *sqldb.File, trigger sqldb.Object) error {
	table := &sqldb.Table{Name: trigger.Owner}
	if err := table.Describe(ctx, f, ""); err != nil {
		return err
	}
	if err := declare(f, trigger); err != nil {
		return err
	}
	name := sqlite3.QuoteIdentifier(table.Name)
	columns := strings.Join(row.QuoteNames(table.Columns), ",")
	values := strings.Join(slices.Repeat([]string{"?"}, len(table.Columns)), ",")
	err := errors.Join(
		compile(f, table.Insert()+" VALUES ("+values+")"),
		compile(f, "UPDATE "+name+" SET ("+columns+") = ("+values+")"),
		compile(f, "DELETE FROM "+name),
	)
	if lacking(err) == "" {
		return nil
	}
	return errors.Join(err, f.Exec("DROP TRIGGER "+sqlite3.QuoteIdentifier(trigger.Name)))
}

// compile returns the error of preparing a statement, which it does not run.
func compile(f *sqldb.File, sql string) error { return f.Exec("EXPLAIN " + sql) }
