package access

import (
	"encoding/json/jsontext"
	"fmt"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// Statement is an SQL statement that a token lists. It is immutable, because all requests with the token share it.
type Statement struct {
	text *Text
	// params holds the values that the token sets.
	params map[string]record.SQLValue
	// unusable, if not nil, says why no request can bind the parameters. The token's other statements still work.
	unusable error
}

// HasStatements reports whether the token lists any SQL statements, or names a set of them.
func (t *Token) HasStatements() bool { return t != nil && (len(t.statements) > 0 || t.set != nil) }

// Statement returns the statement that the token lists under the given name, or nil if there is none.
func (t *Token) Statement(name string) *Statement { return t.statements[name] }

func newStatement(name, sql string, params map[string]record.SQLValue) (*Statement, error) {
	parts, err := splitText(name, sql)
	if err != nil {
		return nil, err
	}
	if len(parts) != 1 {
		return nil, fmt.Errorf("the text of %s must be one statement, but has %d", name, len(parts))
	}
	s := &Statement{params: params}
	s.text, s.unusable = newText(name, parts)
	if s.unusable == nil {
		s.unusable = s.text.checkSigned(s.signed)
	}
	return s, nil
}

func (s *Statement) signed(name string) (record.SQLValue, bool) {
	value, ok := s.params[name]
	return value, ok
}

// Bind returns the statement with the values of its parameters, given the JSON object that the bearer has sent, or nil.
// It ignores values that the statement does not use. The caller must not modify the bytes of the text.
func (s *Statement) Bind(object jsontext.Value) (record.SQLStatement, error) {
	if s.unusable != nil {
		return record.SQLStatement{}, fault.New(fault.InvalidArgument, "%v", s.unusable)
	}
	statements, err := s.text.bind(object, nil, s.signed)
	if err != nil {
		return record.SQLStatement{}, err
	}
	return slices.Collect(statements)[0], nil
}
