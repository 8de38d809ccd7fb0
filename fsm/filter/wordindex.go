package filter

import (
	"iter"
	"strconv"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/text"
)

// Words returns the index of the words at a path. It covers the rows below n if the cache has
// room for them.
func (x *Index) Words(path string, n uint32, source Source) text.Blocks {
	return x.words.Blocks(x.Cache, path, n, source.Words(path))
}

// Words returns the function by which a text.Builder gets the words at a path.
func (source Source) Words(path string) func(b *text.Builder, row uint32) {
	return func(b *text.Builder, row uint32) {
		for s := range source.Texts(row, path) {
			b.AddText(s)
		}
	}
}

// Texts yields the strings at a path of a row, and those inside the value there.
func (source Source) Texts(row uint32, path string) iter.Seq[string] {
	id, doc := source(row)
	return texts(valueAt(id, doc, path))
}

// NamedTexts calls visit for the strings of Source.Texts, each with its own path. In that, an
// element of an array is named by its index, and the document itself by the empty path.
func NamedTexts(id, doc, path string, visit func(path []byte, text string)) {
	visitValue := func(name []byte, value string) { namedTexts(&scanner{text: value}, name, visit) }
	switch inner, isSpread := strings.CutPrefix(path, spreadMark); {
	case isSpread:
		spread(doc, inner, nil, visitValue)
	case path == WholeDocument:
		visitValue(nil, doc)
	default:
		visitValue(appendName(nil, path), valueAt(id, doc, path))
	}
}

// namedTexts consumes the value at a path that has a dot before each name.
func namedTexts(s *scanner, path []byte, visit func(path []byte, text string)) {
	switch s.peek() {
	case '{':
		for s.next() {
			namedTexts(s, appendName(path, s.name()), visit)
		}
	case '[':
		for i := int64(0); s.next(); i++ {
			namedTexts(s, strconv.AppendInt(append(path, '.'), i, 10), visit)
		}
	case '"':
		visit(path[min(1, len(path)):], textOf(s.value()))
	default:
		s.value()
	}
}

// CheckPath returns an error unless path is that of a field or of the id. what names it.
func CheckPath(what, path string) error {
	if path == "" || isOperator(path) && path != IDPath {
		return invalid("%s has %s, which is not the path of a field", what, quote(path))
	}
	return nil
}
