// Package transfer exports the data of a cluster to files, and imports files written by other programs. Like the
// packages below it, it uses only the cluster's public API.
//
//	import.go, export.go  the entry points, which connect a file to the data that a location such as doc/books names
//	sqltable.go           inserting into one SQL table, creating it if necessary, and reading it
//
// Each job has a package:
//
//	formats  reading and writing CSV, TSV, JSON and NumPy arrays
//	sqldump  writing SQL dumps; loading scripts and SQLite files
//	partial  restoring parts of a backup into a running cluster
//	folder   importing a folder of texts
//
// They share these packages:
//
//	bulk     writing rows to a cluster in batches, and resuming that
//	sqldb    reading the schema and the rows of a cluster's SQL database or of a SQLite file
//	row      the rows that pass between all of them
//
// The tests that move data between clusters are in this package, because they check one job by means of another.
package transfer

import (
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/bulk"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/formats"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/sqldb"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
)

// chooseModel returns the model and the target for a location such as doc/books. notes receives notes
// and warnings.
func chooseModel(where, metric, vectorColumn string, notes io.Writer) (bulk.Model, formats.Target, error) {
	if !slices.Contains([]client.Metric{"", client.Cosine, client.Dot, client.Euclidean}, client.Metric(metric)) {
		return nil, formats.Target{}, usage.Invalid("--metric", "must be cosine, dot or euclidean")
	}
	kind, name, named := strings.Cut(where, "/")
	switch {
	case kind == "state" && !named:
		return bulk.Keys{}, formats.Target{Kind: formats.KindKeys}, nil
	case kind == "doc" && name != "":
		return &bulk.Documents{Name: name}, formats.Target{Kind: formats.KindDocuments}, nil
	case kind == "vector" && name != "":
		v := &bulk.Vectors{Name: name, Metric: client.Metric(metric), Column: vectorColumn, Notes: notes}
		return v, formats.Target{Kind: formats.KindVectors}, nil
	case kind == "sql" && !named:
		return bulk.Statements{}, formats.Target{Kind: formats.KindDatabase}, nil
	case kind == "sql" && name != "":
		table := &sqlTable{DeclaredTable: formats.NewDeclaredTable(name, notes)}
		return table, formats.Target{Kind: formats.KindTable, Table: table.DeclaredTable}, nil
	}
	return nil, formats.Target{}, usage.Invalid(where, "is not state, doc/NAME, vector/NAME, sql or sql/TABLE")
}

// EndedEarly reports whether err has kept a transfer from copying all that can be copied.
func EndedEarly(err error) bool {
	var incomplete *sqldb.IncompleteError
	return err != nil && !errors.As(err, &incomplete)
}
