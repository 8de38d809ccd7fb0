package syntax

import (
	"cmp"
	"iter"
	"slices"
	"strconv"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/internal/nocopy"
)

// MaxParams is the highest parameter number.
const MaxParams = 32766

// TooManyParams returns the error for a statement with more than MaxParams parameters.
func TooManyParams() error {
	refused := fault.New(fault.SQLite, "a statement takes at most %d parameters", MaxParams)
	refused.SQLiteCode = "SQLITE_ERROR"
	return refused
}

// NamedValues looks up the value of a named parameter.
type NamedValues func(key string) (value record.SQLValue, ok bool)

// NamedParams converts named parameter values to positional parameters for sql. In values, the key "a"
// matches :a, @a and $a, and the key "1" matches ?1. Unused values are ignored, because they may belong to
// another statement. The positions that no parameter has are NULL, and take no memory in the returned sequence.
func NamedParams(sql []byte, values NamedValues) (iter.Seq[record.SQLValue], error) {
	var params []positioned
	last := 0
	seen := map[string]bool{}
	l := lexer{text: nocopy.String(sql)}
	for kind, name := l.next(); kind != tokenEnd; kind, name = l.next() {
		if kind != tokenParam || seen[name] {
			continue
		}
		seen[name] = true
		p, err := namedParam(name, last, values)
		if err != nil {
			return nil, err
		}
		// Each parameter can be written both with its name and with its number.
		if p.position > MaxParams || len(seen) > 2*MaxParams {
			return nil, TooManyParams()
		}
		params, last = append(params, p), max(last, p.position)
	}
	return inOrder(params, last), nil
}

// UsedKeys returns a function that reports whether NamedParams may look up a key for any statement of sql. If a script has
// more names than one statement can have, all keys count as used, because a set of its names would outgrow the script.
func UsedKeys(sql []byte) func(key []byte) bool {
	keys := map[string]bool{}
	l := lexer{text: nocopy.String(sql)}
	for kind, name := l.next(); kind != tokenEnd; kind, name = l.next() {
		if kind != tokenParam {
			continue
		}
		if len(keys) > 4*MaxParams {
			return func([]byte) bool { return true }
		}
		keys[name], keys[name[1:]] = true, true
	}
	return func(key []byte) bool { return keys[string(key)] }
}

// positioned is a value with the number of its parameter.
type positioned struct {
	position int
	value    record.SQLValue
}

// namedParam returns the parameter with the given name. last is the highest position so far.
func namedParam(name string, last int, values NamedValues) (p positioned, err error) {
	if name == "?" {
		return p, fault.New(fault.InvalidArgument, "a ? has no name: give params as an array, or write :name")
	}
	value, ok := values(name[1:])
	if !ok {
		if value, ok = values(name); !ok {
			return p, fault.New(fault.InvalidArgument, "params has no %q, which the statement needs for %s",
				name[1:], name)
		}
	}
	if name[0] != '?' {
		return positioned{last + 1, value}, nil
	}
	n, err := strconv.Atoi(name[1:])
	if err != nil || n < 1 || n > MaxParams {
		return p, fault.New(fault.InvalidArgument, "%s: a parameter's number is from 1 to %d", name, MaxParams)
	}
	return positioned{n, value}, nil
}

// inOrder yields a value for each position up to last. If params has several values for a position, the last one counts.
func inOrder(params []positioned, last int) iter.Seq[record.SQLValue] {
	slices.SortStableFunc(params, func(a, b positioned) int { return cmp.Compare(a.position, b.position) })
	return func(yield func(record.SQLValue) bool) {
		rest := params
		for position := 1; position <= last; position++ {
			var value record.SQLValue
			for len(rest) > 0 && rest[0].position == position {
				value, rest = rest[0].value, rest[1:]
			}
			if !yield(value) {
				return
			}
		}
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
