package rowtype

import (
	"regexp"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// A token is a word, a literal, an operator, or a pair of parentheses with their content.
type token struct {
	text  string // in lower case, and with its quotes; "(" for parentheses
	inner phrase
	// isLocal marks a call of an aggregate function that is known to belong to the innermost SELECT around it.
	isLocal bool
}

// A phrase is a sequence of tokens. It comes from SQL that compiles.
type phrase []*token

// longToken matches the numbers, blobs and operators that a syntax.Scanner returns in several pieces.
var longToken = regexp.MustCompile(`^(?i:0x\w+|(\d[\d_]*\.?|\.\d)[\d_]*(e[+-]?[\d_]+)?|x'\w*'|->>?|\|\||<[<=>]|>[>=]|[!=]=)`)

func parse(sql string) phrase {
	scanner := syntax.NewScanner(sql)
	return parseGroup(sql, &scanner)
}

// parseGroup consumes the tokens up to a closing parenthesis or the end.
func parseGroup(sql string, scanner *syntax.Scanner) (p phrase) {
	for text := scanner.Next(); text != "" && text != ")"; text = scanner.Next() {
		start := scanner.Offset() - len(text)
		for end := start + len(longToken.FindString(sql[start:])); scanner.Offset() < end; {
			scanner.Next()
		}
		t := &token{text: syntax.FoldName(sql[start:scanner.Offset()])}
		if text == "(" {
			t.inner = parseGroup(sql, scanner)
		}
		p = append(p, t)
	}
	return p
}

func (t *token) is(texts ...string) bool { return slices.Contains(texts, t.text) }

// name returns the folded name that t stands for.
func (t *token) name() string { return syntax.TokenName(t.text) }

// at returns the token at an index, or an empty token if there is none.
func (p phrase) at(i int) *token {
	if i < 0 || i >= len(p) {
		return &token{}
	}
	return p[i]
}

// next consumes a token.
func (p *phrase) next() *token {
	t := p.at(0)
	*p = (*p)[min(1, len(*p)):]
	return t
}

// accept consumes the next token if it is one of the given ones.
func (p *phrase) accept(texts ...string) bool {
	found := p.at(0).is(texts...)
	if found {
		p.next()
	}
	return found
}

// index returns the position of the first of the given keywords, or len(p).
func (p phrase) index(keywords ...string) int {
	for i, t := range p {
		switch {
		case t.is("from") && p.at(i-1).is("distinct"): // This is a part of IS DISTINCT FROM.
		case t.is("window") && !p.at(i+2).is("as"): // This is a name.
		case t.is(keywords...):
			return i
		}
	}
	return len(p)
}

func (p phrase) has(keywords ...string) bool { return p.index(keywords...) < len(p) }

// cut returns the tokens before and after the first of the given keywords.
func (p phrase) cut(keywords ...string) (before, after phrase) {
	i := p.index(keywords...)
	return p[:i], p[min(i+1, len(p)):]
}

// split returns the parts between the given keywords.
func (p phrase) split(keywords ...string) (parts []phrase) {
	for len(p) > 0 {
		var part phrase
		part, p = p.cut(keywords...)
		parts = append(parts, part)
	}
	return parts
}

// names returns the elements of a list of names.
func (p phrase) names() (names []string) {
	for _, part := range p.split(",") {
		names = append(names, part.at(0).name())
	}
	return names
}

// qualifiedName consumes a name such as main.t.a, and returns its parts.
func (p *phrase) qualifiedName() []string {
	parts := []string{p.next().name()}
	for p.accept(".") {
		parts = append(parts, p.next().name())
	}
	return parts
}

func (p phrase) isQuery() bool { return p.at(0).is("select", "values", "with") }

// String joins the tokens, without the content of parentheses.
func (p phrase) String() string {
	texts := make([]string, len(p))
	for i, t := range p {
		texts[i] = t.text
	}
	return strings.Join(texts, " ")
}
