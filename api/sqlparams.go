package api

import (
	"encoding/json/jsontext"

	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// bindParams returns the statement sql with its parameters, which are given by position or by name, and counts it in q.
func bindParams(sql []byte, params jsontext.Value, q *quota) (s record.SQLStatement, err error) {
	s.SQL = sql
	if params.Kind() != '{' {
		if s.Params, err = decodeParams(params); err != nil {
			return s, err
		}
		return s, q.takeLogged(s.Size())
	}
	named, err := wire.DecodeNamedSQLParams(params, syntax.UsedKeys(sql))
	if err != nil {
		return s, err
	}
	values, err := syntax.NamedParams(sql, named.Get)
	if err != nil {
		return s, err
	}
	// Count the values before they are copied, because the name ?32766 stands for that many parameters.
	if err := q.takeLogged(s.Size() + record.SizeOfSQLValues(values)); err != nil {
		return s, err
	}
	s.Params = record.CollectSQLParams(values)
	return s, nil
}

func decodeParams(array jsontext.Value) (params record.SQLParams, err error) {
	if wire.IsNull(array) {
		return params, nil
	}
	if array.Kind() != '[' {
		return params, wire.Unprocessable("params must be an array, or an object of named parameters")
	}
	for v := range wire.Elements(array) {
		if params.Len() == syntax.MaxParams {
			return params, syntax.TooManyParams()
		}
		p, err := wire.DecodeSQLParam(v)
		if err != nil {
			return params, err
		}
		params.Add(p)
	}
	return params, nil
}
