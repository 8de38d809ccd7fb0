package folder

import (
	"strings"

	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/parser"
	"github.com/yuin/goldmark/text"
)

// The Markdown parser needs quadratic time in the length of a line or a paragraph, so it gets only parts of long ones.
const (
	maxLineBytes      = 8 << 10
	maxParagraphBytes = 16 << 10
)

// abridgeLines removes the middle of each long line, which is usually the data of an image. The ends keep the markup.
func abridgeLines(body string) []byte {
	source := make([]byte, 0, len(body))
	for line := range strings.Lines(body) {
		if len(line) > maxLineBytes {
			line = strings.ToValidUTF8(line[:maxLineBytes/2]+line[len(line)-maxLineBytes/2:], "")
		}
		source = append(source, line...)
	}
	return source
}

// A paragraphAbridger removes the last lines of a long paragraph before their markup is parsed.
type paragraphAbridger struct{}

func (paragraphAbridger) Transform(paragraph *ast.Paragraph, _ text.Reader, _ parser.Context) {
	lines := paragraph.Lines()
	for i := range lines.Len() {
		if lines.At(i).Start-lines.At(0).Start > maxParagraphBytes {
			lines.SetSliced(0, i)
			return
		}
	}
}
