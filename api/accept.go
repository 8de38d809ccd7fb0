package api

import (
	"iter"
	"math"
	"net/http"
	"strconv"
	"strings"
)

// acceptance is what the Accept headers of a request say about one media type.
type acceptance struct {
	weight float64 // from 0, which means "not acceptable", to 1
	named  bool    // false if at most a wildcard matches the type
}

// acceptanceOf returns the weight of the most specific media range that matches mediaType (RFC 9110, section 12.5.1).
// Among equally specific ranges, the greatest weight counts. Parameters other than the weight are ignored.
func acceptanceOf(header http.Header, mediaType string) (a acceptance) {
	const anyType, anySubtype, exact = 1, 2, 3
	family, _, _ := strings.Cut(mediaType, "/")
	best := anyType
	for _, line := range header["Accept"] {
		for element := range splitUnquoted(line, ',') {
			name, parameters, _ := strings.Cut(element, ";")
			name = strings.TrimSpace(name)
			prefix, isWildcard := strings.CutSuffix(name, "/*")
			specificity := 0
			switch {
			case strings.EqualFold(name, mediaType):
				specificity = exact
			case isWildcard && strings.EqualFold(prefix, family):
				specificity = anySubtype
			case isWildcard && prefix == "*":
				specificity = anyType
			}
			if specificity > best {
				best, a = specificity, acceptance{named: specificity == exact}
			}
			if specificity == best {
				a.weight = max(a.weight, weightIn(parameters))
			}
		}
	}
	return a
}

// weightIn returns the parameter q of a media range. A weight that is absent or not a number counts as 1.
func weightIn(parameters string) float64 {
	for parameter := range splitUnquoted(parameters, ';') {
		name, value, _ := strings.Cut(parameter, "=")
		if !strings.EqualFold(strings.TrimSpace(name), "q") {
			continue
		}
		if weight, err := strconv.ParseFloat(strings.Trim(value, " \t\""), 64); err == nil && !math.IsNaN(weight) {
			return min(max(weight, 0), 1)
		}
	}
	return 1
}

// splitUnquoted yields the parts of s between the separators that stand outside quoted strings.
func splitUnquoted(s string, separator byte) iter.Seq[string] {
	return func(yield func(string) bool) {
		start, quoted := 0, false
		for i := 0; i < len(s); i++ {
			switch {
			case quoted && s[i] == '\\':
				i++
			case s[i] == '"':
				quoted = !quoted
			case !quoted && s[i] == separator:
				if !yield(s[start:i]) {
					return
				}
				start = i + 1
			}
		}
		yield(s[start:])
	}
}

// acceptsNDJSON reports whether a client wants rows as a stream of lines. The client must name that type, and must not
// prefer one JSON object.
func acceptsNDJSON(header http.Header) bool {
	lines := acceptanceOf(header, ndjsonType[0])
	object := acceptanceOf(header, jsonType[0])
	return lines.named && lines.weight > 0 && lines.weight >= object.weight
}

// prefersJSONToHTML reports whether a client would rather have JSON or NDJSON than a page. A tie selects the page,
// unless the client names only the other type.
func prefersJSONToHTML(header http.Header) bool {
	page := acceptanceOf(header, "text/html")
	for _, mediaType := range []string{jsonType[0], ndjsonType[0]} {
		data := acceptanceOf(header, mediaType)
		winsTie := data.weight > 0 && data.named && !page.named
		if data.weight > page.weight || data.weight == page.weight && winsTie {
			return true
		}
	}
	return false
}
