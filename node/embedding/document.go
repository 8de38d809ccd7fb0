package embedding

import (
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/state"
)

// These limits apply to the parts of a document of which each of its passages has a copy.
const (
	maxFilterBytes = 1 << 10
	maxTitleBytes  = 200
)

// passage is a part of a document's field.
type passage struct {
	id          string // the id of its point; see passage.identify
	field, text string
	title       string // precedes the text for the model and for the words; may be empty
}

// identify returns the id of the passage in the given document.
func (p *passage) identify(document string) string {
	if p.title == "" {
		return digest(document, p.field, p.text)
	}
	return digest(document, p.field, p.text, p.title)
}

// size returns about the length of what the provider gets for p.
func (p *passage) size() int { return len(p.title) + len(p.text) }

// withTitle returns the text of p, preceded by its title.
func (p *passage) withTitle() string {
	if p.title == "" {
		return p.text
	}
	return p.title + "\n\n" + p.text
}

// document is what an index should have for one version of a document.
type document struct {
	owner
	item     *state.Item // nil if the document does not exist
	passages []passage   // without repetitions
	ids      map[string]bool
	excess   string // says which limit the document exceeds, in which case it has no passages
}

// parse splits the document with the given id. item is nil if the document does not exist.
func (x *index) parse(id string, item *state.Item) *document {
	d := &document{owner: owner{ID: id, Filter: []byte("{}")}, item: item, ids: map[string]bool{}}
	if item == nil || id == "" { // A key that ends after the collection is no document.
		return d
	}
	if x.filterFields != nil {
		d.Filter = x.filterFields.Append(nil, item.Value())
	}
	if len(d.Filter) > maxFilterBytes {
		return d.setAside("the filter_fields have more than %d bytes", maxFilterBytes)
	}
	count := 0
	for p := range x.Setting.passagesOf(item.Value()) {
		if count++; count > x.Setting.MaxPassages {
			return d.setAside("the document has more than %d passages (max_passages)", x.Setting.MaxPassages)
		}
		if p.id = p.identify(id); !d.ids[p.id] {
			d.ids[p.id] = true
			d.passages = append(d.passages, p)
		}
	}
	return d
}

func (d *document) setAside(format string, limit int) *document {
	d.passages, d.ids, d.excess = nil, nil, fmt.Sprintf(format, limit)
	return d
}

// passagesOf yields the passages of doc, without their ids. If doc has no text but its title, the title takes the
// place of the text.
func (s *Setting) passagesOf(doc string) iter.Seq[passage] {
	return func(yield func(passage) bool) {
		title, hasText := s.titleOf(doc), false
		for _, field := range s.Fields {
			whole := textAt(doc, field)
			if field == s.TitleField && whole == title {
				continue // The other passages have all of this field.
			}
			for text := range split(whole, s.PassageBytes) {
				hasText = true
				if !yield(passage{field: field, text: text, title: title}) {
					return
				}
			}
		}
		if hasText || title == "" {
			return
		}
		for text := range split(textAt(doc, s.TitleField), s.PassageBytes) {
			if !yield(passage{field: s.TitleField, text: text}) {
				return
			}
		}
	}
}

// hasText reports whether doc has text in one of the fields. Its title does not count.
func (s *Setting) hasText(doc string) bool {
	return slices.ContainsFunc(s.Fields, func(field string) bool { return textAt(doc, field) != "" })
}

// titleOf returns the title that precedes the passages of doc, which may be empty.
func (s *Setting) titleOf(doc string) string {
	if s.TitleField == "" {
		return ""
	}
	title := textAt(doc, s.TitleField)
	if len(title) <= maxTitleBytes {
		return title
	}
	return strings.TrimSpace(title[:runeStart(title, maxTitleBytes)])
}

// textAt returns the text of a field of doc, without the white space around it.
func textAt(doc, field string) string {
	return strings.TrimSpace(strings.Join(filter.StringsAt(doc, field), "\n\n"))
}

// metadata returns the encoded metadata of one of the passages of d.
func (d *document) metadata(p passage) []byte {
	return encode(&metadata{d.owner, p.field, p.title, p.text})
}

// metadataPrefix returns the text with which the metadata of all passages of d begins.
func (d *document) metadataPrefix() string { return strings.TrimSuffix(string(encode(&d.owner)), "}") }

// manifest returns the manifest of d, which must exist.
func (d *document) manifest() *manifest {
	m := &manifest{ID: d.ID, Version: versionOf(d.item)}
	for _, p := range d.passages {
		m.Passages = append(m.Passages, p.id)
	}
	return m
}

// versionOf identifies the content of a document. Unlike a revision, it survives a copy into another cluster.
func versionOf(item *state.Item) string {
	return strconv.FormatUint(xxhash.Sum64String(item.Value()), 36)
}
