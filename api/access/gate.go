package access

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
)

const (
	// GateName is the name of the query with which a set decides who may read the documents of a gated collection.
	GateName = "may_read"
	// GateParam is the parameter of that query that names the collection, as in doc/help.
	GateParam = "resource"

	gateColumn = "filter"
)

// ErrGateClosed is the result of a gate that allows no document.
var ErrGateClosed = errors.New("the gate is closed")

// GateRule returns the rule for reading in the result of a gate, and the rule's JSON. Both are nil if all documents may be
// read. Any error other than ErrGateClosed describes a mistake in the gate's query.
func GateRule(res *record.SQLResult) (rule *filter.Filter, text []byte, err error) {
	column, err := filterColumn(res.Columns)
	switch {
	case err != nil:
		return nil, nil, err
	case len(res.Rows) == 0:
		return nil, nil, ErrGateClosed
	case len(res.Rows) > 1:
		return nil, nil, fmt.Errorf("it returns %d rows, but must return at most one", len(res.Rows))
	}
	switch v := res.Rows[0][column]; {
	case v.Type == record.SQLNull, v.Type == record.SQLInteger && v.Int == 0:
		return nil, nil, ErrGateClosed
	case v.Type == record.SQLInteger && v.Int == 1:
		return nil, nil, nil
	case v.Type == record.SQLText:
		return parseGateFilter(v.Bytes)
	}
	return nil, nil, errNoFilter
}

var errNoFilter = errors.New(`its filter must be TRUE, FALSE, NULL or a filter in JSON, such as {"team":"red"}`)

// filterColumn returns the position of the filter among the columns of a gate.
func filterColumn(columns []string) (int, error) {
	isFilter := func(name string) bool { return strings.EqualFold(name, gateColumn) }
	column := slices.IndexFunc(columns, isFilter)
	if column < 0 || slices.ContainsFunc(columns[column+1:], isFilter) {
		return 0, errors.New("it must have exactly one column named filter: select the value AS filter")
	}
	return column, nil
}

func parseGateFilter(text jsontext.Value) (*filter.Filter, []byte, error) {
	if text.Kind() != '{' || !text.IsValid() || text.Compact() != nil {
		return nil, nil, errNoFilter
	}
	// SQL produces these values for a user who has no rows, and as filters they match documents.
	if hasNullOrEmpty(text) {
		return nil, nil, errors.New("its filter contains null or {}, which may stand for missing rows: " +
			"return TRUE for all documents, and no row for none")
	}
	rule, err := parseWhere(text)
	if err != nil {
		return nil, nil, fmt.Errorf("its filter is invalid: %w", err)
	}
	return rule, text, nil
}

// hasNullOrEmpty reports whether the valid JSON in text has null or an empty object at any depth.
func hasNullOrEmpty(text jsontext.Value) bool {
	decoder := jsontext.NewDecoder(bytes.NewBuffer(text), wire.SkipDuplicateCheck)
	for {
		token, err := decoder.ReadToken()
		if err != nil {
			return false
		}
		if token.Kind() == 'n' || token.Kind() == '{' && decoder.PeekKind() == '}' {
			return true
		}
	}
}
