// Package transfer exports the data of a cluster to files, imports files written by other programs, and
// restores parts of a backup into a running cluster. It uses only the cluster's public API.
package transfer

import (
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
)

// chooseModel returns the model and the target for a location such as doc/books. notes receives notes
// and warnings.
func chooseModel(where, metric, vectorColumn string, notes io.Writer) (Model, Target, error) {
	if !slices.Contains([]client.Metric{"", client.Cosine, client.Dot, client.Euclidean}, client.Metric(metric)) {
		return nil, Target{}, usage.Invalid("--metric", "must be cosine, dot or euclidean")
	}
	kind, name, named := strings.Cut(where, "/")
	switch {
	case kind == "state" && !named:
		return Keys{}, Target{Kind: KindKeys}, nil
	case kind == "doc" && name != "":
		return &Documents{Name: name}, Target{Kind: KindDocuments}, nil
	case kind == "vector" && name != "":
		v := &Vectors{Name: name, Metric: client.Metric(metric), Column: vectorColumn, Notes: notes}
		return v, Target{Kind: KindVectors}, nil
	case kind == "sql" && !named:
		return Statements{}, Target{Kind: KindDatabase}, nil
	case kind == "sql" && name != "":
		table := &sqlTable{DeclaredTable: NewDeclaredTable(name, notes)}
		return table, Target{Kind: KindTable, Table: table.DeclaredTable}, nil
	}
	return nil, Target{}, usage.Invalid(where, "is not state, doc/NAME, vector/NAME, sql or sql/TABLE")
}

// EndedEarly reports whether err has kept a transfer from copying all that can be copied.
func EndedEarly(err error) bool {
	var incomplete *IncompleteError
	return err != nil && !errors.As(err, &incomplete)
}
