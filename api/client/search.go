package client

import (
	"bytes"
	"context"
	"encoding/json"
	"strconv"
	"strings"
)

// A TextSearch is a ranked search of documents. All fields are optional.
type TextSearch struct {
	// Text is the query as people type it. Any word may match; "a phrase" must occur, -word
	// must not, and wor* is a prefix. Without a word, all documents match, in id order.
	Text      string             `json:"text"`
	Language  string             `json:"language,omitzero"`  // such as "english", for stemming and stop words
	In        map[string]float64 `json:"in,omitzero"`        // the fields to search, with their weights; nil = all
	Prefix    bool               `json:"prefix,omitzero"`    // the last word may be unfinished
	Match     Match              `json:"match,omitzero"`     // empty = MatchAny
	Filter    Filter             `json:"filter,omitzero"`    // nil = all
	Sort      []string           `json:"sort,omitzero"`      // as for SortBy, but "-$score" may be among fields
	Fields    []string           `json:"fields,omitzero"`    // the fields to return; nil = all
	Limit     int                `json:"limit,omitzero"`     // maximum number of hits; 0 = 20
	Offset    int                `json:"offset,omitzero"`    // hits to skip, at most 10,000
	Facets    []string           `json:"facets,omitzero"`    // fields whose values are counted over all matches
	Highlight bool               `json:"highlight,omitzero"` // report where the words occur
	Syntax    Syntax             `json:"syntax,omitzero"`    // how Text is parsed
}

// Syntax says how the text of a search is parsed. With the zero value, quotes, minus signs
// and stars are operators.
type Syntax string

// SyntaxPlain gives quotes, minus signs and stars no meaning. Use it for questions and
// pasted text.
const SyntaxPlain Syntax = "plain"

// Match says which words of a text a document must have.
type Match string

// The values of Match. A word also counts in another form or with a typo.
const (
	MatchAny Match = "any"
	MatchAll Match = "all"
)

// A SearchResult is one page of the matches of a [TextSearch].
type SearchResult struct {
	Hits   []DocumentHit           // best first, unless sorted
	Count  int                     // number of all matches
	Facets map[string][]FacetValue // by field: up to 100 values, most frequent first
}

// A FacetValue is a value of a field, and the number of matches that have it.
type FacetValue struct {
	Value json.RawMessage `json:"value"`
	Count int             `json:"count"`
}

// A DocumentHit is a document that matches a [TextSearch].
type DocumentHit struct {
	Document
	Score float64 `json:"score"`

	// Highlights holds the half-open ranges of the matching words, by field. They count
	// runes, not bytes: use [DocumentHit.Fragments] to get their text.
	Highlights map[string][][2]int `json:"highlights,omitzero"`
}

// Search returns the documents that are most relevant to a text.
func (d Documents) Search(ctx context.Context, s TextSearch) (SearchResult, error) {
	var out struct {
		SearchResult
		Hits []struct {
			DocumentHit
			ExpiresAt *int64 `json:"expires_at_ms"`
		}
	}
	if err := d.client.post(ctx, read, s, &out, "doc", d.name, "search"); err != nil {
		return SearchResult{}, err
	}
	result := out.SearchResult
	for _, hit := range out.Hits {
		hit.Expires = unixMilli(hit.ExpiresAt)
		result.Hits = append(result.Hits, hit.DocumentHit)
	}
	return result, nil
}

// A Fragment is a part of a string. It is plain text: escape it before use in HTML.
type Fragment struct {
	Text  string `json:"text"`
	Match bool   `json:"match"` // it is highlighted
}

// Fragments splits the string in a field at the boundaries of its highlights. field has
// the form of the keys of Highlights. The result is nil if Doc has no such string.
func (h *DocumentHit) Fragments(field string) (fragments []Fragment) {
	runes, at := []rune(h.text(field)), 0
	advance := func(to int, match bool) {
		if to = min(to, len(runes)); to > at {
			fragments = append(fragments, Fragment{string(runes[at:to]), match})
			at = to
		}
	}
	for _, highlight := range h.Highlights[field] {
		advance(highlight[0], false)
		advance(highlight[1], true)
	}
	advance(len(runes), false)
	return fragments
}

// text returns the string that a key of Highlights names, or "".
func (h *DocumentHit) text(field string) string {
	if field == "$id" {
		return h.ID
	}
	var doc any
	decoder := json.NewDecoder(bytes.NewReader(h.Doc))
	decoder.UseNumber()      // a number may exceed float64
	_ = decoder.Decode(&doc) // an invalid document has no strings
	if text, ok := doc.(string); ok && field == "" {
		return text
	}
	return stringAt(doc, "."+field)
}

// stringAt returns the string at a path that has a dot before each member name or array
// index, or "". Names may contain dots too.
func stringAt(value any, path string) (text string) {
	if path == "" {
		text, _ = value.(string)
	}
	for end := len(path); end > 0 && text == ""; end = strings.LastIndexByte(path[:end], '.') {
		switch value := value.(type) {
		case map[string]any:
			text = stringAt(value[path[1:end]], path[end:])
		case []any:
			if i, err := strconv.Atoi(path[1:end]); err == nil && i >= 0 && i < len(value) {
				text = stringAt(value[i], path[end:])
			}
		}
	}
	return text
}
