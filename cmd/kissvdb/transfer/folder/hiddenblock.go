package folder

import (
	"regexp"

	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/parser"
	"github.com/yuin/goldmark/text"
)

// hiddenBlocks has the first and the last line of each kind of comment, code or formula that a Markdown text can have
// besides fences and indented code.
var hiddenBlocks = []struct{ first, last *regexp.Regexp }{
	{regexp.MustCompile(`^\s*<!--`), regexp.MustCompile(`-->`)},
	{regexp.MustCompile(`(?i)^\s*<(?:pre|script|style|textarea)[\s>]`), regexp.MustCompile(`(?i)</(?:pre|script|style|textarea)>`)},
	// MDX
	{regexp.MustCompile(`^\s*\{\s*/\*`), regexp.MustCompile(`\*/`)},
	{regexp.MustCompile("^export const \\w+ = `|^\\s*(?:<[A-Z][^`]*)?\\{`"), regexp.MustCompile("(?:^|[^\\\\])`")},
	// Liquid and Hugo
	{regexp.MustCompile(`^\s*\{%-?\s*(?:comment|highlight)\b`), regexp.MustCompile(`\{%-?\s*end(?:comment|highlight)\b`)},
	{regexp.MustCompile(`^\s*\{\{[<%]\s*highlight\b`), regexp.MustCompile(`\{\{[<%]\s*/\s*highlight\b`)},
	// Obsidian
	{regexp.MustCompile(`^\s*%%`), regexp.MustCompile(`%%`)},
	// TeX, whose formulas have no empty line
	{regexp.MustCompile(`^\s*\$\$\s*`), regexp.MustCompile(`\$\$|^\s*\n`)},
}

// A hiddenBlock is one of the hiddenBlocks in a parsed text.
type hiddenBlock struct {
	ast.CodeBlock
	last *regexp.Regexp
}

// A hiddenBlockParser makes the Markdown parser skip the hiddenBlocks that have several lines.
type hiddenBlockParser struct{}

func (hiddenBlockParser) Trigger() []byte { return []byte("<{e%$") }

func (hiddenBlockParser) Open(_ ast.Node, reader text.Reader, _ parser.Context) (ast.Node, parser.State) {
	line, _ := reader.PeekLine()
	for _, kind := range hiddenBlocks {
		if first := kind.first.Find(line); first != nil && !kind.last.Match(line[len(first):]) {
			reader.AdvanceToEOL()
			return &hiddenBlock{last: kind.last}, parser.NoChildren
		}
	}
	return nil, parser.NoChildren
}

func (hiddenBlockParser) Continue(node ast.Node, reader text.Reader, _ parser.Context) parser.State {
	line, _ := reader.PeekLine()
	reader.AdvanceToEOL()
	if node.(*hiddenBlock).last.Match(line) {
		return parser.Close
	}
	return parser.Continue | parser.NoChildren
}

func (hiddenBlockParser) Close(ast.Node, text.Reader, parser.Context) {}

func (hiddenBlockParser) CanInterruptParagraph() bool { return true }

func (hiddenBlockParser) CanAcceptIndentedLine() bool { return false }
