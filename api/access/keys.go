package access

import (
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/state"
)

// Keys returns the sorted ranges of keys that the token may read. A listing uses them to skip all other
// keys without reading them.
func (t *Token) Keys() []state.Span {
	if t == nil {
		return state.AllKeys
	}
	return t.keys
}

// keySpans returns the ranges of keys that match any of the patterns, sorted and merged.
func keySpans(patterns []pattern) []state.Span {
	spans := []state.Span{}
	for _, p := range patterns {
		if names, ok := p.within(kindState); ok {
			selected := []state.Span{names.span()}
			for _, prefix := range documentPrefixes {
				selected = subtract(selected, state.Prefix(prefix))
			}
			spans = append(spans, selected...)
		}
		if names, ok := p.within(kindDoc); ok {
			for _, prefix := range documentPrefixes {
				spans = append(spans, pattern{prefix + names.text, names.wildcard}.span())
				if !names.wildcard {
					spans = append(spans, state.Prefix(prefix+names.text+":"))
				}
			}
		}
	}
	slices.SortFunc(spans, func(a, b state.Span) int { return strings.Compare(a.From, b.From) })
	merged := spans[:0]
	for _, s := range spans {
		if n := len(merged); n > 0 && s.From <= merged[n-1].To {
			merged[n-1].To = max(merged[n-1].To, s.To)
		} else {
			merged = append(merged, s)
		}
	}
	return merged
}

// span returns the range of keys that match p.
func (p pattern) span() state.Span {
	if p.wildcard {
		return state.Prefix(p.text)
	}
	return state.Span{From: p.text, To: p.text + "\x00"}
}

// subtract removes the key range given as "out" from spans, and returns the remaining ranges.
func subtract(spans []state.Span, out state.Span) (rest []state.Span) {
	for _, s := range spans {
		rest = append(rest, s.Without(out)...)
	}
	return rest
}
