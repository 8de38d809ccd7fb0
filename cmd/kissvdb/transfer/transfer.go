// Package transfer exports data of a cluster to files, and imports files as people save
// them. It uses the API only.
//
//	import.go, export.go               the two directions
//	source.go, unpack.go               files: encodings, compression, signatures
//	csv.go, header.go, table.go        tables: records, names of columns, rows
//	column.go, infer.go, number.go     the types of their columns
//	tablewriter.go, formula.go         tables that are exported
//	lines.go, frame.go                 JSON, and the tables of pandas in it
//	npy.go                             arrays of NumPy
//	sql.go, dump.go, sqlitefile.go     values, schemas and dumps of SQL databases
//	load.go, script.go, filedump.go    scripts and SQLite files that are imported
//	model.go, vectors.go, sqltable.go  what a row is in each part of the store
//	id.go                              the ids of rows
//	write.go, resume.go                transactions, and how far they got
//	progress.go                        the progress bar
package transfer

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"github.com/kissvdb/kissvdb/api/client"
)

// OptionError is an invalid option.
type OptionError struct{ Option, Reason string }

// Error implements error.
func (e *OptionError) Error() string { return e.Option + ": " + e.Reason }

// format is a file format.
type format string

const (
	formatJSONLines format = "jsonl"
	formatJSON      format = "json"
	formatCSV       format = "csv"
	formatTSV       format = "tsv"
	formatNPY       format = "npy"
	formatSQL       format = "sql"
	formatSQLite    format = "sqlite"
)

// isDump reports whether a format has a schema with its rows.
func (f format) isDump() bool { return f == formatSQL || f == formatSQLite }

// extensions are the formats by the end of a file's name.
var extensions = map[string]format{
	".jsonl": formatJSONLines, ".ndjson": formatJSONLines, ".json": formatJSON,
	".csv": formatCSV, ".tsv": formatTSV, ".tab": formatTSV, ".txt": formatCSV,
	".npy": formatNPY,
	".sql": formatSQL, ".sqlite": formatSQLite, ".sqlite3": formatSQLite, ".db": formatSQLite,
}

// findFormat returns the named format, or that of a file's name. The standard input and
// output have JSON Lines, or a dump of the SQL database.
func findFormat(named, path string, m model) (format, error) {
	if named != "" {
		for _, f := range extensions {
			if string(f) == named {
				return f, nil
			}
		}
		return "", &OptionError{"--format", fmt.Sprintf("%q is not known", named)}
	}
	if path == "-" {
		if _, ok := m.(statements); ok {
			return formatSQL, nil
		}
		return formatJSONLines, nil
	}
	f, ok := extensions[strings.ToLower(filepath.Ext(path))]
	if !ok {
		return "", &OptionError{"--format", fmt.Sprintf("is required, because the name %s does not tell the format", path)}
	}
	return f, nil
}

// chooseModel returns the part of the store that a text such as doc/books names. notes
// receives notes and warnings.
func chooseModel(where, metric string, notes io.Writer) (model, error) {
	if metric != "" && metric != string(client.Cosine) && metric != string(client.Dot) {
		return nil, &OptionError{"--metric", "is cosine or dot"}
	}
	kind, name, named := strings.Cut(where, "/")
	switch {
	case kind == "state" && !named:
		return keys{}, nil
	case kind == "doc" && name != "":
		return &documents{name: name}, nil
	case kind == "vector" && name != "":
		return &vectors{name: name, metric: client.Metric(metric), notes: notes}, nil
	case kind == "sql" && !named:
		return statements{}, nil
	case kind == "sql" && name != "":
		return &sqlTable{name: name, notes: notes}, nil
	}
	return nil, &OptionError{where, "is not state, doc/NAME, vector/NAME, sql or sql/TABLE"}
}

// checkFormat refuses a format that a part of the store does not have.
func checkFormat(f format, m model) error {
	_, isVectors := m.(*vectors)
	_, isSQL := m.(statements)
	switch {
	case isSQL && !f.isDump():
		return &OptionError{"--format", "of a whole SQL database is sql or sqlite; sql/TABLE has the others"}
	case f.isDump() && !isSQL:
		return &OptionError{"--format", string(f) + " is for a whole SQL database, which is named sql"}
	case f == formatNPY && !isVectors:
		return &OptionError{"--format", "npy is for vectors"}
	}
	return nil
}
