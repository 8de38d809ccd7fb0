// Package formats reads rows from the files of other programs, and writes rows to files. It does not contact a cluster.
// [Open] returns an [Input], whose syntax and types are detected unless [Options] name them. An [Encoder] writes a file
// that yields the same rows when it is read again.
//
//	format.go                         the formats, and the kinds of data that they can hold
//	options.go, encode.go             the entry points for reading and for writing
//	input.go, unpack.go, encoding.go  input files: encodings, compression, signatures
//	id.go                             finding or generating the id of each row
//	csv.go, header.go, table.go       reading CSV and TSV: records, column names, rows
//	preamble.go                       skipping introductory lines above a CSV header
//	column.go, infer.go, number.go    inferring column types
//	ambiguity.go                      suggesting flags for ambiguous columns
//	declared.go                       the column types that an SQL table declares
//	exact.go, exactcolumn.go          reading the files of databases, as --dialect names them
//	postgres.go, mysql.go             the syntax of these files, and recognizing it
//	tablewriter.go, formula.go        writing CSV and TSV
//	postgreswriter.go                 writing PostgreSQL's CSV
//	json.go, dataframe.go             JSON, and pandas DataFrames in JSON
//	records.go, extended.go           records inside a JSON object; MongoDB's Extended JSON
//	npy.go                            NumPy arrays
package formats

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
)

// Format is a file format.
type Format string

// These are the formats, named as the flag --format names them.
const (
	JSONLines Format = "jsonl"
	JSON      Format = "json"
	CSV       Format = "csv"
	TSV       Format = "tsv"
	NPY       Format = "npy"
	SQL       Format = "sql"
	SQLite    Format = "sqlite"
)

// IsDump reports whether the format holds a schema as well as rows.
func (f Format) IsDump() bool { return f == SQL || f == SQLite }

// A Kind is a kind of data in the store.
type Kind int

// These are the kinds of data.
const (
	KindKeys Kind = iota
	KindDocuments
	KindVectors
	KindTable    // the rows of one SQL table
	KindDatabase // the whole SQL database
)

// ids returns the columns that may hold the id, in order of preference, or nil if rows have no id.
func (k Kind) ids() []string {
	switch k {
	case KindKeys:
		return []string{"key"}
	case KindDocuments:
		return []string{row.IDMember, "id"}
	case KindVectors:
		return []string{"id", row.IDMember}
	}
	return nil
}

// stripsID reports whether the named id column is removed from the data. A document keeps every field except _id.
func (k Kind) stripsID(name string) bool { return k != KindDocuments || name == row.IDMember }

// A Target describes the data in the store that a file is imported into, or exported from.
type Target struct {
	Kind  Kind
	Table *DeclaredTable // nil unless Kind is KindTable
}

// extensions maps file name extensions to formats.
var extensions = map[string]Format{
	".jsonl": JSONLines, ".ndjson": JSONLines, ".json": JSON,
	".csv": CSV, ".tsv": TSV, ".tab": TSV, ".txt": CSV,
	".npy": NPY,
	".sql": SQL, ".sqlite": SQLite, ".sqlite3": SQLite, ".db": SQLite,
}

// findFormat returns the format with the given name or, if the name is empty, the format that the extension
// of path implies. Standard input and output default to JSON Lines, or to an SQL dump for the whole SQL
// database.
func findFormat(named, path string, kind Kind) (Format, error) {
	if named != "" {
		for _, f := range extensions {
			if string(f) == named {
				return f, nil
			}
		}
		return "", usage.Invalidf("--format", "%q is not known", named)
	}
	if path == "-" {
		if kind == KindDatabase {
			return SQL, nil
		}
		return JSONLines, nil
	}
	f, ok := extensions[strings.ToLower(filepath.Ext(path))]
	if !ok {
		return "", usage.Invalidf("--format", "is required, because the name %s does not tell the format", path)
	}
	return f, nil
}

// checkFormat returns an error if the format cannot hold this kind of data.
func checkFormat(f Format, kind Kind) error {
	isSQL := kind == KindDatabase
	switch {
	case isSQL && !f.IsDump():
		return usage.Invalid("--format", "must be sql or sqlite for a whole database; use sql/TABLE for other formats")
	case f.IsDump() && !isSQL:
		return usage.Invalid("--format", string(f)+" is for a whole SQL database: specify sql as the data to transfer")
	case f == NPY && kind != KindVectors:
		return usage.Invalid("--format", "npy is for vectors")
	}
	return nil
}

// textExtensions has the extensions of the files that the import of a folder stores.
var textExtensions = []string{".md", ".mdx", ".markdown", ".rst", ".txt"}

// IsTextFileID reports whether the import of a folder stores the file with this relative path: it has the
// extension of a text, and no part of it is hidden.
func IsTextFileID(id string) bool {
	extension := strings.ToLower(filepath.Ext(id))
	return slices.Contains(textExtensions, extension) && !strings.Contains("/"+id, "/.")
}
