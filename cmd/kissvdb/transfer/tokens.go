package transfer

import (
	"regexp"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// sqlToken matches a token of SQL. Comments are tokens too.
var sqlToken = regexp.MustCompile(`(?s)--[^\n]*|/\*.*?(?:\*/|$)|(?:'[^']*')+|(?:"[^"]*")+|(?:` + "`[^`]*`" +
	`)+|\[[^\]]*\]|[\w$\x{80}-\x{10ffff}]+|\S`)

// tokens is SQL text, split into tokens without comments.
type tokens struct {
	sql   string
	spans [][]int
}

func tokenize(sql string) tokens {
	return tokens{sql, slices.DeleteFunc(sqlToken.FindAllStringIndex(sql, -1), func(span []int) bool {
		return strings.HasPrefix(sql[span[0]:], "--") || strings.HasPrefix(sql[span[0]:], "/*")
	})}
}

// is reports whether token i exists and equals one of words, ignoring case. words must be lowercase.
func (t tokens) is(i int, words ...string) bool {
	return i >= 0 && i < len(t.spans) && slices.Contains(words, foldName(t.sql[t.spans[i][0]:t.spans[i][1]]))
}

// texts returns the text of each token. Unquoted tokens are converted to lowercase.
func (t tokens) texts() (texts []string) {
	for _, span := range t.spans {
		text := t.sql[span[0]:span[1]]
		if !strings.ContainsAny(text, `'"`) {
			text = foldName(text)
		}
		texts = append(texts, text)
	}
	return texts
}

// find returns the index of the first token at or after i that equals one of words, or the number of tokens
// if there is none.
func (t tokens) find(i int, words ...string) int {
	for i < len(t.spans) && !t.is(i, words...) {
		i++
	}
	return i
}

// name returns token i as a folded name, or "" if a list or the text ends there.
func (t tokens) name(i int) string {
	if i < 0 || i >= len(t.spans) || t.is(i, ",", ")") {
		return ""
	}
	return syntax.TokenName(t.sql[t.spans[i][0]:t.spans[i][1]])
}

// withoutFinalComment removes comments from the end of a statement, where they could swallow a semicolon.
func withoutFinalComment(sql string) string {
	if !strings.Contains(sql, "--") && !strings.Contains(sql, "/*") {
		return sql
	}
	end := 0
	for _, span := range tokenize(sql).spans {
		end = span[1]
	}
	return sql[:end]
}
