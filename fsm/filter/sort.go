package filter

import (
	"cmp"
	"math"
	"strconv"
	"strings"
)

// Sort is an order of documents by the values of fields. Documents without a field sort
// last in both directions. Otherwise null is the lowest value, followed by false, true,
// numbers, strings, and then arrays and objects, which are not compared.
type Sort struct {
	fields []sortField
	// queries holds the path of each sort field, in the form that findAll takes.
	queries []pathQuery
	name    string
	paths   *Fields
	// text is set by SortByScore. Documents are then sorted only by their relevance to this filter.
	text *Filter
}

type sortField struct {
	path       string
	descending bool
}

// maxSort is the maximum number of fields in a Sort.
const maxSort = 8

// ParseSort returns the Sort for the given paths, most significant first. A path with a leading minus sign
// sorts in descending order.
func ParseSort(paths []string) (*Sort, error) { return parseSort(paths, false) }

// ParseSearchSort is like ParseSort, but for a ranked search, where paths may include ByScore. The caller
// must complete each Place with SetScore.
func ParseSearchSort(paths []string) (*Sort, error) { return parseSort(paths, true) }

func parseSort(paths []string, scored bool) (*Sort, error) {
	if len(paths) == 0 || len(paths) > maxSort {
		return nil, invalid("sort must name 1 to %d fields, not %d", maxSort, len(paths))
	}
	s := &Sort{}
	plain := make([]string, len(paths))
	for i, path := range paths {
		var descending bool
		if plain[i], descending = strings.CutPrefix(path, "-"); plain[i] == "" {
			return nil, invalid("sort names an empty field")
		}
		switch {
		case !isOperator(plain[i]) || plain[i] == IDPath || scored && path == ByScore:
		case scored:
			return nil, invalid("sort cannot contain %s; only %s and %s are possible", quote(path), IDPath, ByScore)
		default:
			return nil, invalid("sort cannot contain %s; only %s is possible, or %s alone",
				quote(path), IDPath, ByScore)
		}
		s.add(sortField{path: plain[i], descending: descending})
	}
	var err error
	s.paths, err = ParseFields(plain)
	return s, err
}

// add appends a field to the order.
func (s *Sort) add(field sortField) {
	s.queries = append(s.queries, pathQuery{path: field.path, slot: len(s.fields)})
	s.fields = append(s.fields, field)
	s.name += strconv.Quote(field.String())
}

// String returns the path prefixed with "+" for ascending or "-" for descending order.
func (f sortField) String() string {
	if f.descending {
		return "-" + f.path
	}
	return "+" + f.path
}

// ByScore is the name of the order that SortByScore returns.
const ByScore = "-" + scoreField

const scoreField = "$score"

// SortByScore returns the order by relevance to the text in a filter, best first.
func SortByScore(f *Filter) (*Sort, error) {
	if f == nil || f.texts == nil {
		return nil, invalid("sort by %s needs $text in the filter", ByScore)
	}
	return &Sort{fields: []sortField{{path: scoreField, descending: true}}, name: ByScore, text: f}, nil
}

// IsByScore reports whether s was created by SortByScore. Such an order depends on a filter, so s.String()
// is not enough to identify it.
func (s *Sort) IsByScore() bool { return s != nil && s.text != nil }

// String returns a name that uniquely identifies the sort order, or "" if s is nil.
func (s *Sort) String() string {
	if s == nil {
		return ""
	}
	return s.name
}

// AppendKey appends a JSON object from which PlaceOf, given the same id, can recompute the document's
// position in the sort order.
func (s *Sort) AppendKey(dst []byte, id, doc string) []byte {
	if !s.IsByScore() {
		return s.paths.Append(dst, doc)
	}
	dst = append(dst, `{"`+scoreField+`":`...)
	return append(strconv.AppendFloat(dst, s.text.relevance(id, doc), 'g', -1, 64), '}')
}

// PlaceOf decodes the output of AppendKey.
func (s *Sort) PlaceOf(id, key string) Place {
	if !s.IsByScore() {
		return s.AppendPlace(nil, id, key)
	}
	score, _ := strconv.ParseFloat(find(key, scoreField), 64)
	return Place{placeOfScore(score)}
}

// placeOfScore converts a score to a sort value. Scores are never negative, so their bit patterns sort in
// numeric order.
func placeOfScore(score float64) placeValue {
	return placeValue{class: classNumber, rank: rank(math.Float64bits(score))}
}

// Place is the sort key of a document. It refers to the memory of the document.
type Place []placeValue

type placeValue struct {
	class class
	rank  rank
	text  string // the JSON text, if the value is a number or a string
}

// class determines the order between values of different types.
type class uint8

const (
	classNull class = iota
	classFalse
	classTrue
	classNumber
	classString
	classComposite
	classMissing
)

// AppendPlace appends the sort key of a document to dst. A nil Sort appends nothing.
func (s *Sort) AppendPlace(dst Place, id, doc string) Place {
	switch {
	case s == nil:
		return dst
	case s.text != nil:
		return append(dst, placeOfScore(s.text.relevance(id, doc)))
	}
	for i := range s.fields {
		dst = append(dst, newPlaceValue(valueAt(id, doc, s.fields[i].path)))
	}
	return dst
}

// SetScore writes the score of a ranked search into the given Place. It does nothing unless s comes from
// ParseSearchSort and includes ByScore.
func (s *Sort) SetScore(place Place, score float64) {
	for i := range place {
		if s.fields[i].path == scoreField && s.text == nil {
			place[i] = placeOfScore(score)
		}
	}
}

func newPlaceValue(value string) placeValue {
	switch kindOf(value) {
	case kindNull:
		return placeValue{class: classNull}
	case kindBool:
		if value == "true" {
			return placeValue{class: classTrue}
		}
		return placeValue{class: classFalse}
	case kindNumber:
		return placeValue{class: classNumber, rank: rankOf(canonical(value)), text: value}
	case kindString:
		return placeValue{class: classString, rank: rankOf(canonical(value)), text: value}
	case kindArray, kindObject:
		return placeValue{class: classComposite}
	}
	return placeValue{class: classMissing}
}

// Compare returns a negative number if a sorts before b, zero if they tie, and a positive number otherwise.
// If their lengths differ, the extra values are ignored.
func (s *Sort) Compare(a, b Place) int {
	for i := range min(len(a), len(b)) {
		order := a[i].compare(&b[i])
		if order == 0 {
			continue
		}
		if s.fields[i].descending && a[i].class != classMissing && b[i].class != classMissing {
			return -order
		}
		return order
	}
	return 0
}

func (v *placeValue) compare(w *placeValue) int {
	switch {
	case v.class != w.class:
		return cmp.Compare(v.class, w.class)
	case v.rank != w.rank:
		return cmp.Compare(v.rank, w.rank)
	case v.class == classNumber && v.text != w.text:
		return parseDecimal(v.text).compare(parseDecimal(w.text))
	case v.class == classString:
		return cmp.Compare(textOf(v.text), textOf(w.text))
	}
	return 0
}
