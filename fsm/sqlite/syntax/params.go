package syntax

import (
	"strconv"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// MaxParams is the highest parameter number.
const MaxParams = 32766

// TooManyParams returns the error for a statement with more than MaxParams parameters.
func TooManyParams() error {
	refused := fault.New(fault.SQLite, "a statement takes at most %d parameters", MaxParams)
	refused.SQLiteCode = "SQLITE_ERROR"
	return refused
}

// ParamKeys is the set of keys under which NamedParams looks up the parameters of some statements.
type ParamKeys map[string]struct{}

// Add adds the keys for the statement sql. It fails if they are too many for a statement.
func (k ParamKeys) Add(sql string) error {
	// Each parameter can have a name and a number, and each of those has two keys.
	limit := len(k) + 4*MaxParams
	l := lexer{text: sql}
	for kind, name := l.next(); kind != tokenEnd; kind, name = l.next() {
		if kind == tokenParam {
			k[name] = struct{}{}
			k[name[1:]] = struct{}{}
		}
		if len(k) > limit {
			return TooManyParams()
		}
	}
	return nil
}

// Has reports whether the set contains key.
func (k ParamKeys) Has(key []byte) bool {
	_, ok := k[string(key)]
	return ok
}

// NamedParams converts named parameter values to positional parameters for sql. In values, the key "a"
// matches :a, @a and $a, and the key "1" matches ?1. Unused values are ignored, because they may belong to
// another statement.
func NamedParams(sql string, values map[string]record.SQLValue) ([]record.SQLValue, error) {
	var params []record.SQLValue
	seen := map[string]bool{}
	l := lexer{text: sql}
	for {
		kind, name := l.next()
		if kind == tokenEnd || kind == tokenUnterminated {
			return params, nil
		}
		if kind != tokenParam || seen[name] {
			continue
		}
		seen[name] = true
		if name == "?" {
			return nil, fault.New(fault.InvalidArgument, "a ? has no name: give params as an array, or write :name")
		}
		value, ok := values[name[1:]]
		if !ok {
			if value, ok = values[name]; !ok {
				return nil, fault.New(fault.InvalidArgument, "params has no %q, which the statement needs for %s",
					name[1:], name)
			}
		}
		at := len(params) + 1
		if strings.HasPrefix(name, "?") {
			n, err := strconv.Atoi(name[1:])
			if err != nil || n < 1 || n > MaxParams {
				return nil, fault.New(fault.InvalidArgument, "%s: a parameter's number is from 1 to %d",
					name, MaxParams)
			}
			at = n
		}
		params = append(params, make([]record.SQLValue, max(at-len(params), 0))...)
		params[at-1] = value
	}
}

// PositionalParam returns the first parameter of sql that has the form ? or ?1.
func PositionalParam(sql string) (param string, ok bool) {
	l := lexer{text: sql}
	for kind, token := l.next(); kind != tokenEnd; kind, token = l.next() {
		if kind == tokenParam && token[0] == '?' {
			return token, true
		}
	}
	return "", false
}
