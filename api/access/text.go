package access

import (
	"cmp"
	"encoding/json/jsontext"
	"fmt"
	"iter"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/nocopy"
)

// maxTextStatements limits the statements of a text. A write may have 1,024 statements, and the node needs the first
// to check that the text is still current.
const maxTextStatements = 1023

// Text is the SQL that a call runs, split into its statements. It is immutable.
type Text struct {
	name  string
	parts []textPart
	// used holds the names of all parameters without their prefixes, in ascending order.
	used []string
	// isPublic is true if the text is a query, and has no parameter that only a token can set.
	isPublic bool
}

// textPart is one statement of a Text.
type textPart struct {
	sql []byte
	// params lists the parameters by position. Each name includes its prefix of one byte, such as a colon.
	params []string
}

// signedParams returns the value that a token gives to a parameter whose name begins with an underscore.
type signedParams func(name string) (value record.SQLValue, ok bool)

// ParseText checks and splits the text that has the given name in a set. A text is one query, or statements that read
// and change rows, of which at least one writes. ParseText does not compile the statements.
func ParseText(name, sql string) (*Text, error) {
	if n := syntax.Count(sql); n == 0 || n > maxTextStatements {
		return nil, fmt.Errorf("the text of %s must have 1 to %d statements, but has %d", name, maxTextStatements, n)
	}
	statements, err := splitText(name, sql)
	if err != nil {
		return nil, err
	}
	for _, s := range statements {
		switch word := syntax.FirstWord(string(s.SQL)); word {
		case "SELECT", "VALUES", "WITH", "INSERT", "REPLACE", "UPDATE", "DELETE":
		default:
			return nil, fmt.Errorf("the text of %s may only read and change rows, but has a statement that begins with %q",
				name, wire.Clip(word))
		}
	}
	t, err := newText(name, statements)
	if err != nil {
		return nil, err
	}
	if len(statements) > 1 && !t.Writes() {
		return nil, fmt.Errorf("the text of %s has several queries, but no write: give each query its own name", name)
	}
	unsigned := func(string) (value record.SQLValue, ok bool) { return value, false }
	t.isPublic = !t.Writes() && t.checkSigned(unsigned) == nil
	return t, nil
}

func splitText(name, sql string) ([]record.SQLStatement, error) {
	if !IsStatementName(name) {
		return nil, fmt.Errorf("the statement name %q must be an ASCII letter followed by letters, digits or _",
			wire.Clip(name))
	}
	if !utf8.ValidString(sql) {
		return nil, fmt.Errorf("the text of %s is not valid UTF-8", name)
	}
	statements, err := syntax.Split(sql)
	if err != nil {
		return nil, fmt.Errorf("the statement %s ends inside a quoted text", name)
	}
	return statements, nil
}

// newText fails unless each parameter of the statements can get its value from either a token or a request.
func newText(name string, statements []record.SQLStatement) (*Text, error) {
	t := &Text{name: name}
	for _, s := range statements {
		params, err := namedParams(string(s.SQL))
		if err != nil {
			return nil, fmt.Errorf("the statement %s %w", name, err)
		}
		t.parts = append(t.parts, textPart{s.SQL, params})
		for _, param := range params {
			t.used = append(t.used, param[1:])
		}
	}
	slices.Sort(t.used)
	return t, nil
}

// namedParams returns the parameters of one statement by position.
func namedParams(sql string) ([]string, error) {
	// SQLite numbers named parameters too, so ?1 can be a second name for a parameter that the token sets.
	if param, ok := syntax.PositionalParam(sql); ok {
		return nil, fmt.Errorf("has the parameter %s, but may only have named parameters such as :item", param)
	}
	params := syntax.ParamNames(sql)
	if len(params) > syntax.MaxParams {
		return nil, fmt.Errorf("has more than %d parameters", syntax.MaxParams)
	}
	for _, param := range params {
		if name := param[1:]; !isSignedParam(name) && !isBearerParam(name) {
			return nil, fmt.Errorf("has the parameter %s, whose name must begin with an ASCII letter or _", param)
		}
	}
	return params, nil
}

// Writes reports whether any statement of t changes rows.
func (t *Text) Writes() bool {
	return slices.ContainsFunc(t.parts, func(part textPart) bool {
		class, err := syntax.Classify(string(part.sql))
		return err == nil && class.Verb == syntax.VerbWrite
	})
}

// statements yields the statements of t. values must have a value for the name of each parameter, without its prefix.
func (t *Text) statements(values syntax.NamedValues) iter.Seq[record.SQLStatement] {
	return func(yield func(record.SQLStatement) bool) {
		for _, part := range t.parts {
			s := record.SQLStatement{SQL: part.sql}
			for _, param := range part.params {
				value, _ := values(param[1:])
				s.Params.Add(value)
			}
			if !yield(s) {
				return
			}
		}
	}
}

// checkSigned returns an error if t has a parameter that only a token may set, and the token does not.
func (t *Text) checkSigned(signed signedParams) error {
	for _, part := range t.parts {
		for _, param := range part.params {
			name := param[1:]
			if _, ok := signed(name); !ok && isSignedParam(name) {
				return fmt.Errorf("the statement %s needs %s, but the token's params have no %q", t.name, param, name)
			}
		}
	}
	return nil
}

// bind returns the statements with the values of their parameters, given the JSON object that the bearer has sent, or
// nil. It ignores values that t does not use. signed must have passed checkSigned. upload, if not nil, is the value of BodyParam.
func (t *Text) bind(object jsontext.Value, upload *record.SQLValue, signed signedParams) (iter.Seq[record.SQLStatement], error) {
	sent, err := t.decodeSent(object)
	if err != nil {
		return nil, err
	}
	values := func(name string) (record.SQLValue, bool) {
		if isSignedParam(name) {
			return signed(name)
		}
		if upload != nil && name == BodyParam {
			return *upload, true
		}
		return sent.Get(name)
	}
	for _, part := range t.parts {
		for _, param := range part.params {
			if _, ok := values(param[1:]); !ok {
				return nil, fault.New(fault.InvalidArgument,
					"params has no %q, which the statement %s needs for %s", param[1:], t.name, param)
			}
		}
	}
	return t.statements(values), nil
}

// decodeSent decodes the values that t uses. It refuses the names that a bearer may not set, even if t does not use them.
func (t *Text) decodeSent(object jsontext.Value) (*wire.NamedSQLParams, error) {
	var refused error
	sent, err := wire.DecodeCallParams(object, func(name []byte) bool {
		if refused == nil && !isBearerParam(name) {
			refused = fault.New(fault.InvalidArgument,
				"the name %q in params must begin with an ASCII letter: only the token sets parameters that begin with _",
				wire.Clip(name))
		}
		_, used := slices.BinarySearch(t.used, nocopy.String(name))
		return used && refused == nil
	})
	return sent, cmp.Or(refused, err)
}

// IsStatementName reports whether name is an ASCII letter followed by letters, digits and underscores.
func IsStatementName(name string) bool {
	for _, c := range []byte(name) {
		if !isLetter(c) && c != '_' && (c < '0' || c > '9') {
			return false
		}
	}
	return name != "" && isLetter(name[0])
}

// isSignedParam reports whether only the token may set the named parameter.
func isSignedParam(name string) bool { return strings.HasPrefix(name, "_") }

// isBearerParam reports whether a request may set the named parameter.
func isBearerParam[T string | []byte](name T) bool { return len(name) > 0 && isLetter(name[0]) }

func isLetter(c byte) bool { return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' }
