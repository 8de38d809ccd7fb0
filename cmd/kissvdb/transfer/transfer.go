// Package transfer exports the data of a cluster to files, imports files written by other programs, and
// restores parts of a backup into a running cluster. It uses only the cluster's public API.
//
//	import.go, export.go               the entry points for importing and exporting
//	folder.go, folderwrite.go          importing a folder of texts; writing and deleting its documents
//	textfile.go, title.go              finding and decoding the files of a folder; their titles
//	restore.go, copier.go              copying parts of a backup into a cluster
//	restoreitems.go                    restoring keys, documents and vectors
//	merge.go, mergetable.go            copying tables into a database where they may already exist
//	mergeschema.go, rename.go          schema changes; restoring a table under another name
//	comparetable.go                    comparing rows and their parent rows with the cluster
//	source.go, unpack.go, encoding.go  input files: encodings, compression, signatures
//	row.go, id.go                      rows and their ids
//	csv.go, header.go, table.go        reading CSV and TSV: records, column names, rows
//	exact.go, exactcolumn.go           reading the files of databases, as --dialect names them
//	postgres.go, mysql.go              the syntax of these files, and recognizing it
//	preamble.go                        skipping introductory lines above a CSV header
//	column.go, infer.go, number.go     inferring column types
//	ambiguity.go                       suggesting flags for ambiguous columns
//	tablewriter.go, formula.go         writing CSV and TSV
//	postgreswriter.go                  writing PostgreSQL's CSV
//	json.go, dataframe.go              JSON, and pandas DataFrames in JSON
//	records.go, extended.go            records inside a JSON object; MongoDB's Extended JSON
//	npy.go                             NumPy arrays
//	sql.go, dump.go, sqlitefile.go     SQL values, schemas and dumps
//	virtual.go, rowid.go               virtual tables; rowids
//	tablerows.go                       the query that reads the rows of all tables
//	load.go, script.go, filedump.go    importing SQL scripts and SQLite files
//	direct.go, survey.go, cascades.go  running a script in the cluster; how it can remove rows
//	foreignsql.go                      recognizing the scripts of other database systems
//	extensions.go                      schemas that need functions or collations of other programs
//	model.go, vectors.go, sqltable.go  what a row means for each kind of data
//	write.go, checkpoint.go            batched writes, and resuming them
//	progress.go                        the progress bar
package transfer

import (
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
)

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

// isDump reports whether the format holds a schema as well as rows.
func (f format) isDump() bool { return f == formatSQL || f == formatSQLite }

// extensions maps file name extensions to formats.
var extensions = map[string]format{
	".jsonl": formatJSONLines, ".ndjson": formatJSONLines, ".json": formatJSON,
	".csv": formatCSV, ".tsv": formatTSV, ".tab": formatTSV, ".txt": formatCSV,
	".npy": formatNPY,
	".sql": formatSQL, ".sqlite": formatSQLite, ".sqlite3": formatSQLite, ".db": formatSQLite,
}

// findFormat returns the format with the given name or, if the name is empty, the format that the extension
// of path implies. Standard input and output default to JSON Lines, or to an SQL dump for the whole SQL
// database.
func findFormat(named, path string, m model) (format, error) {
	if named != "" {
		for _, f := range extensions {
			if string(f) == named {
				return f, nil
			}
		}
		return "", usage.Invalidf("--format", "%q is not known", named)
	}
	if path == "-" {
		if _, ok := m.(statements); ok {
			return formatSQL, nil
		}
		return formatJSONLines, nil
	}
	f, ok := extensions[strings.ToLower(filepath.Ext(path))]
	if !ok {
		return "", usage.Invalidf("--format", "is required, because the name %s does not tell the format", path)
	}
	return f, nil
}

// chooseModel returns the model for a location such as doc/books. notes receives notes
// and warnings.
func chooseModel(where, metric string, notes io.Writer) (model, error) {
	if !slices.Contains([]client.Metric{"", client.Cosine, client.Dot, client.Euclidean}, client.Metric(metric)) {
		return nil, usage.Invalid("--metric", "must be cosine, dot or euclidean")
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
	return nil, usage.Invalid(where, "is not state, doc/NAME, vector/NAME, sql or sql/TABLE")
}

// checkFormat returns an error if the model does not support the format.
func checkFormat(f format, m model) error {
	_, isVectors := m.(*vectors)
	_, isSQL := m.(statements)
	switch {
	case isSQL && !f.isDump():
		return usage.Invalid("--format", "must be sql or sqlite for a whole database; use sql/TABLE for other formats")
	case f.isDump() && !isSQL:
		return usage.Invalid("--format", string(f)+" is for a whole SQL database: specify sql as the data to transfer")
	case f == formatNPY && !isVectors:
		return usage.Invalid("--format", "npy is for vectors")
	}
	return nil
}
