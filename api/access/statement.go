package access

import (
	"fmt"
	"strings"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// Statement is an SQL statement that a token allows its bearer to call. It is immutable, because all requests with
// the token share it.
type Statement struct {
	name string
	sql  []byte
	// params lists the parameters by position. Each name includes its prefix of one byte, such as a colon.
	params []string
	// keys tells which of the values in a request the statement uses.
	keys syntax.ParamKeys
	// signed holds the values that the token sets.
	signed map[string]record.SQLValue
	// unusable, if not nil, says why no request can bind the parameters. The token's other statements still work.
	unusable error
}

// HasStatements reports whether the token lists any SQL statements.
func (t *Token) HasStatements() bool { return t != nil && len(t.statements) > 0 }

// Statement returns the token's statement with the given name, or nil if there is none.
func (t *Token) Statement(name string) *Statement { return t.statements[name] }

func newStatement(name string, sql []byte, signed map[string]record.SQLValue) *Statement {
	s := &Statement{name: name, sql: sql, signed: signed, keys: syntax.ParamKeys{}}
	s.params, s.unusable = bindableParams(string(sql), signed)
	if s.unusable == nil {
		s.unusable = s.keys.Add(string(sql))
	}
	return s
}

// bindableParams returns the parameters of sql by position, provided that each can get its value from either the
// token or a request.
func bindableParams(sql string, signed map[string]record.SQLValue) ([]string, error) {
	// SQLite numbers named parameters too, so ?1 can be a second name for a parameter that the token sets.
	if param, ok := syntax.PositionalParam(sql); ok {
		return nil, fmt.Errorf("has the parameter %s, but may only have named parameters such as :item", param)
	}
	params := syntax.ParamNames(sql)
	for _, param := range params {
		name := param[1:]
		switch _, hasValue := signed[name]; {
		case hasValue || isBearerParam(name):
		case isSignedParam(name):
			return nil, fmt.Errorf("needs %s, but the token's params have no %q", param, name)
		default:
			return nil, fmt.Errorf("has the parameter %s, whose name must begin with an ASCII letter or _", param)
		}
	}
	return params, nil
}

// Bind returns the statement with the values of its parameters, given the JSON object that the bearer has sent, or nil.
// It ignores values that the statement does not use. The caller must not modify the bytes of the text or of the values.
func (s *Statement) Bind(object jsontext.Value) (record.SQLStatement, error) {
	if s.unusable != nil {
		return record.SQLStatement{}, fault.New(fault.InvalidArgument, "the statement %s %v", s.name, s.unusable)
	}
	for name := range wire.Members(object) {
		if !isBearerParam(name) {
			return record.SQLStatement{}, fault.New(fault.InvalidArgument,
				"the name %q in params must begin with an ASCII letter: only the token sets parameters that begin with _",
				wire.Clip(name))
		}
	}
	sent, err := wire.DecodeNamedSQLParams(object, s.keys.Has)
	if err != nil {
		return record.SQLStatement{}, err
	}
	bound := record.SQLStatement{SQL: s.sql}
	for _, param := range s.params {
		name, source := param[1:], sent
		if isSignedParam(name) {
			source = s.signed
		}
		value, ok := source[name]
		if !ok {
			return record.SQLStatement{}, fault.New(fault.InvalidArgument,
				"params has no %q, which the statement %s needs for %s", name, s.name, param)
		}
		bound.Params = append(bound.Params, value)
	}
	return bound, nil
}

// isSignedParam reports whether only the token may set the named parameter.
func isSignedParam(name string) bool { return strings.HasPrefix(name, "_") }

// isBearerParam reports whether a request may set the named parameter.
func isBearerParam[T string | []byte](name T) bool {
	return len(name) > 0 && ('a' <= name[0] && name[0] <= 'z' || 'A' <= name[0] && name[0] <= 'Z')
}
