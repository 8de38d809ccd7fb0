package api

import (
	"encoding/json/jsontext"
	"unicode/utf8"

	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

// statementBody is a statement with its parameters. Both are kept as raw JSON and decoded later, because
// their meaning depends on other fields of the request.
type statementBody struct {
	SQL    jsontext.Value `json:"sql"`
	Params jsontext.Value `json:"params"`
}

// writeBody is the JSON form of a statement that writes.
type writeBody struct {
	statementBody
	ExpectRows wire.OptionalUint `json:"expect_rows"`
}

func (b *writeBody) statement(g sqlGrant) (sqlStatement, error) {
	s, err := b.statementBody.statement(g)
	if s.call != nil && b.ExpectRows.Set {
		return s, errCallNotAlone("expect_rows")
	}
	s.ExpectRows = b.ExpectRows.Optional
	return s, err
}

func (b *statementBody) text() ([]byte, error) {
	var sql wire.OptionalText
	if b.SQL != nil {
		if err := sql.UnmarshalJSON(b.SQL); err != nil {
			return nil, wire.NameError(err, "sql")
		}
	}
	return sql, wire.Require("sql", sql)
}

func (b *statementBody) statement(g sqlGrant) (sqlStatement, error) {
	text, err := b.text()
	if err != nil {
		return sqlStatement{}, err
	}
	return g.statement(text, b.Params)
}

type queryBody struct {
	statementBody
	rowFormat
	transactionMember
}

func (b *queryBody) statement(g sqlGrant) (sqlStatement, error) {
	s, err := b.statementBody.statement(g)
	if s.call != nil && b.Transaction != nil {
		return s, errCallNotAlone("an open transaction")
	}
	return s, err
}

// txExecBody is the JSON form of an sql.exec operation in /v1/tx.
type txExecBody struct {
	writeBody
	rowFormat
}

// execBody is the request body of /v1/sql/exec: one statement, a list of statements that run atomically, or
// a script.
type execBody struct {
	writeBody
	transactionMember
	Script jsontext.Value `json:"script"`
	rowFormat
	Statements jsontext.Value `json:"statements"`
}

// exec is a decoded and validated execBody.
type exec struct {
	*record.SQLExec
	call    *node.SQLCall // set if the only statement is a call of a set
	several bool          // whether the body has a "statements" list
	format  rowFormat
	transactionMember
}

func (b *execBody) exec(g sqlGrant) (x exec, err error) {
	var script wire.OptionalBool
	if b.Script != nil {
		if err := script.UnmarshalJSON(b.Script); err != nil {
			return x, wire.NameError(err, "script")
		}
	}
	x.SQLExec = record.NewSQLExec()
	x.format, x.transactionMember, x.several = b.rowFormat, b.transactionMember, hasStatements(b.Statements, b.SQL)
	switch {
	case x.several && b.Statements.Kind() != '[':
		err = wire.Unprocessable("statements must be an array")
	case x.several && (bool(script) || !wire.IsNull(b.SQL)):
		err = wire.Unprocessable("statements cannot be combined with sql or script")
	case (x.several || bool(script)) && b.ExpectRows.Set:
		err = wire.Unprocessable("expect_rows can only be set on a single statement")
	case x.several:
		err = x.addAll(g, b.Statements)
	case bool(script):
		var text []byte
		if text, err = b.text(); err == nil {
			x.SQLExec, err = decodeScript(g, text, b.Params)
		}
	default:
		err = x.add(g, &b.writeBody)
	}
	return x, err
}

// hasStatements reports whether a body is a list of statements. An empty list beside "sql" counts as absent, because
// generated clients send one for a member that is not set.
func hasStatements(statements, sql jsontext.Value) bool {
	return !wire.IsNull(statements) && (wire.IsNull(sql) || !isEmptyArray(statements))
}

// add appends a statement to x.
func (x *exec) add(g sqlGrant, body *writeBody) error {
	s, err := body.statement(g)
	switch {
	case x.call != nil || s.call != nil && x.Len() > 0:
		return errCallNotAlone("another statement")
	case s.call != nil && x.Transaction != nil:
		return errCallNotAlone("an open transaction")
	case err != nil:
		return err
	}
	x.Add(s.SQLStatement)
	x.call = s.call
	return nil
}

// addAll sets the statements of x from a JSON array.
func (x *exec) addAll(g sqlGrant, array jsontext.Value) error {
	values, n := wire.Split(array, node.MaxStatements)
	if n == 0 || n > node.MaxStatements {
		return fault.New(fault.InvalidArgument,
			"statements has %d elements, but must have 1 to %d; a script may have more", n, node.MaxStatements)
	}
	x.Grow(len(array))
	for i, v := range values {
		var body writeBody
		if err := wire.DecodeObject(v, "a statement", &body); err != nil {
			return fault.InOperation(err, i)
		}
		if err := x.add(g, &body); err != nil {
			return fault.InOperation(err, i)
		}
	}
	return nil
}

// decodeScript splits the script in text into statements. params, if present, must be an object of named
// parameters, which all statements share.
func decodeScript(g sqlGrant, text []byte, params jsontext.Value) (*record.SQLExec, error) {
	if err := g.checkUnrestricted("scripts"); err != nil {
		return nil, err
	}
	if !utf8.Valid(text) {
		return nil, wire.ErrNotUTF8(text)
	}
	script := syntax.Script{Text: text}
	if !wire.IsNull(params) {
		if params.Kind() != '{' {
			return nil, wire.Unprocessable("a script takes its params by name: params must be an object")
		}
		named, err := wire.DecodeNamedSQLParams(params, syntax.UsedKeys(text))
		if err != nil {
			return nil, err
		}
		script.Values = named.Get
	}
	size, err := script.Size(g.quota.mostLogged())
	if err != nil {
		return nil, err
	}
	if err := g.quota.takeLogged(size); err != nil {
		return nil, err
	}
	return script.Record(size)
}
