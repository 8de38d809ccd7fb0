package sqldriver

import (
	"database/sql/driver"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/kissvdb/kissvdb/internal/sqltext"
)

// maxParams is the highest parameter number that SQLite allows.
const maxParams = 32766

// A statement is a single SQL statement with the values of its parameters.
type statement struct {
	sqltext.Statement
	params []any // the parameter values, set by bind
}

// split returns the statements of a text.
func split(text string) (all []statement) {
	for _, s := range sqltext.Split(text) {
		all = append(all, statement{Statement: s})
	}
	return all
}

// verb returns the statement's first word, skipping a leading WITH clause.
func (s *statement) verb() string {
	if verb := s.Word(0); verb != "WITH" {
		return verb
	}
	depth := 0
	for i, t := range s.Tokens {
		switch t.Text {
		case "(":
			depth++
		case ")":
			if depth--; depth == 0 && s.Word(i+1) != "," && s.Word(i+1) != "AS" {
				return s.Word(i + 1)
			}
		}
	}
	return ""
}

// replaceCalls replaces each call of the named SQL function in s with the given expression. Only calls
// without arguments are replaced.
func (s *statement) replaceCalls(function, expression string) {
	sql := s.SQL
	for i, t := range slices.Backward(s.Tokens) {
		if strings.EqualFold(t.Text, function) && s.Word(i+1) == "(" && s.Word(i+2) == ")" {
			sql = sql[:t.At] + expression + sql[s.Tokens[i+2].At+1:]
		}
	}
	if sql != s.SQL {
		s.Statement = sqltext.Split(sql)[0]
	}
}

// paramNames returns the names of the parameters, ordered by the numbers that SQLite assigns to them. An
// unused number has an empty name.
func (s *statement) paramNames() (names []string) {
	seen := map[string]bool{}
	for _, t := range s.Tokens {
		switch name := t.Text; {
		case name == "?":
			names = append(names, name)
		case name[0] == '?':
			if n, err := strconv.Atoi(name[1:]); err == nil && n >= 1 && n <= maxParams {
				names = append(names, make([]string, max(n-len(names), 0))...)
				names[n-1] = name
			}
		case len(name) > 1 && strings.IndexByte(":@$", name[0]) >= 0 && !seen[name]:
			names, seen[name] = append(names, name), true
		}
	}
	return names
}

// bind assigns args to the parameters of the statements. A parameter takes the argument with the same name if
// there is one. Otherwise the nth parameter, counted across all statements, takes the nth argument. As an
// exception, if there is only one statement, a numbered parameter such as $2 takes the argument with that
// number, wherever the parameter appears. Surplus arguments are ignored.
func bind(all []statement, args []driver.NamedValue) error {
	named := map[string]int{}
	for i, arg := range args {
		if arg.Name != "" {
			named[arg.Name] = i
		}
	}
	before := 0
	for i := range all {
		names := all[i].paramNames()
		all[i].params = make([]any, len(names))
		for slot, name := range names {
			if name == "" {
				continue
			}
			at, ok := named[name[1:]]
			if !ok {
				at = before + slot
				if n, err := strconv.Atoi(name[1:]); err == nil && n >= 1 && len(all) == 1 {
					at = n - 1
				}
				if at >= len(args) || args[at].Name != "" && name[0] != '?' {
					return fmt.Errorf("kissvdb: no argument for parameter %d, %s", before+slot+1, name)
				}
			}
			var err error
			if all[i].params[slot], err = encodeValue(args[at].Value); err != nil {
				return fmt.Errorf("kissvdb: argument %d: %w", at+1, err)
			}
		}
		before += len(names)
	}
	return nil
}
