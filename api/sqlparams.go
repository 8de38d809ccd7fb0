package api

import (
	"unsafe"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

// minParamQuota is the number of parameters that a request may have on any node.
const minParamQuota = 1 << 20

// paramQuota limits the parameters of all statements of a request. The size of the body is no sufficient limit,
// because a decoded parameter can be 24 times as large as its JSON, and the name ?32766 stands for that many parameters.
type paramQuota struct{ used, limit int }

// newParamQuota returns the quota for a request on a node with the given budget for transfers. The parameters may take
// twice the budget, which is a quarter of the node's memory. A write decodes them again when it is rehearsed and applied.
func newParamQuota(budget int64) *paramQuota {
	return &paramQuota{limit: max(minParamQuota, int(2*budget/int64(unsafe.Sizeof(record.SQLValue{}))))}
}

// take counts the parameters of a statement.
func (q *paramQuota) take(params []record.SQLValue) error {
	if q.used += len(params); q.used > q.limit {
		return fault.New(fault.PayloadTooLarge,
			"the statements have more than %d parameters, which is the limit for this node's memory: "+
				"send them in several requests", q.limit)
	}
	return nil
}

// bindParams returns the statement sql with its parameters, which are given by position or by name.
func bindParams(sql []byte, params jsontext.Value) (s record.SQLStatement, err error) {
	s.SQL = sql
	if params.Kind() != '{' {
		s.Params, err = decodeParams(params)
		return s, err
	}
	text := string(sql)
	keys := syntax.ParamKeys{}
	if err := keys.Add(text); err != nil {
		return s, err
	}
	named, err := wire.DecodeNamedSQLParams(params, keys.Has)
	if err != nil {
		return s, err
	}
	s.Params, err = syntax.NamedParams(text, named)
	return s, err
}

// bindScript sets the parameters of the statements of a script from one object of named parameters.
func bindScript(statements []record.SQLStatement, params jsontext.Value, quota *paramQuota) error {
	keys := syntax.ParamKeys{}
	for _, s := range statements {
		if err := keys.Add(string(s.SQL)); err != nil {
			return err
		}
	}
	named, err := wire.DecodeNamedSQLParams(params, keys.Has)
	if err != nil {
		return err
	}
	for i := range statements {
		s := &statements[i]
		if s.Params, err = syntax.NamedParams(string(s.SQL), named); err != nil {
			return err
		}
		if err := quota.take(s.Params); err != nil {
			return err
		}
	}
	// The statements share their values here, but each statement has its own copy in the log.
	if size := statementBytes(statements); size > node.MaxWriteBytes {
		return fault.New(fault.PayloadTooLarge,
			"the script has %d bytes if each statement's params are counted: at most %d are allowed",
			size, node.MaxWriteBytes)
	}
	return nil
}

// statementBytes returns the total size of the statements' SQL, texts and blobs.
func statementBytes(statements []record.SQLStatement) (size int) {
	for _, s := range statements {
		size += len(s.SQL)
		for _, param := range s.Params {
			size += len(param.Bytes)
		}
	}
	return size
}

func decodeParams(array jsontext.Value) ([]record.SQLValue, error) {
	if wire.IsNull(array) {
		return nil, nil
	}
	if array.Kind() != '[' {
		return nil, wire.Unprocessable("params must be an array, or an object of named parameters")
	}
	var params []record.SQLValue
	for v := range wire.Elements(array) {
		if len(params) == syntax.MaxParams {
			return nil, syntax.TooManyParams()
		}
		p, err := wire.DecodeSQLParam(v)
		if err != nil {
			return nil, err
		}
		params = append(params, p)
	}
	return params, nil
}
