package mcp

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"slices"
	"strings"
)

// Strings of up to these numbers of characters are never shortened. The outermost strings include ids and notes.
const minOuterString, minInnerString = 1024, 80

// highlights holds the ranges of the matching words in the strings of a document, as a search reports them.
type highlights = map[string][][2]int

// fit returns an object or an array as JSON, in which the longest values are shortened until it has at most size
// bytes within a message. Its outermost members all stay, even if they alone are larger. If one of them is a document,
// matches may name the words that its strings should keep.
func fit(value any, size int, matches highlights) (json.RawMessage, error) {
	whole, err := marshal(value)
	text := whole
	for length := size; err == nil && length > 0 && sizeInMessage(text) > size; {
		length = length * 3 / 4
		text, err = shorten(whole, length, matches)
	}
	return text, err
}

// shorten limits the strings within a JSON value to length characters, and the nested arrays and objects to length
// elements.
func shorten(value []byte, length int, matches highlights) ([]byte, error) {
	var short bytes.Buffer
	lenient := []jsontext.Options{jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true)}
	in := jsontext.NewDecoder(bytes.NewReader(value), lenient...)
	out := jsontext.NewEncoder(&short, lenient...)
	for {
		for isExcess(in, length) {
			if err := in.SkipValue(); err != nil {
				return nil, err
			}
		}
		token, err := readClipped(in, length, matches)
		if err != nil {
			return nil, err
		}
		if err := out.WriteToken(token); err != nil {
			return nil, err
		}
		if in.StackDepth() == 0 {
			return bytes.TrimSpace(short.Bytes()), nil
		}
	}
}

// isExcess reports whether the next name or value lies beyond the first length elements of a nested array or object.
func isExcess(in *jsontext.Decoder, length int) bool {
	kind, read := in.StackIndex(in.StackDepth())
	if kind == '{' {
		read /= 2 // Names and values are counted separately.
	}
	next := in.PeekKind()
	return in.StackDepth() > 1 && read >= int64(length) && next != '}' && next != ']'
}

// readClipped reads a token, and replaces a long string or number with a string that holds a part of it.
func readClipped(in *jsontext.Decoder, length int, matches highlights) (jsontext.Token, error) {
	token, err := in.ReadToken()
	if err != nil {
		return token, err
	}
	if length = max(length, minInnerString); in.StackDepth() == 1 {
		length = max(length, minOuterString)
	}
	text := token.String()
	if len(text) <= length {
		return token, nil
	}
	// The first step of the path leads to the document.
	_, path, _ := strings.Cut(strings.Join(slices.Collect(in.StackPointer().Tokens()), "."), ".")
	return jsontext.String(excerpt([]rune(text), length, matches[path])), nil
}

// excerpt returns the length characters of text that hold the most of the matches, or else its beginning. It marks
// each cut with an ellipsis.
func excerpt(text []rune, length int, matches [][2]int) string {
	lead := length / 5
	start := max(0, min(densest(text, length-lead, matches)-lead, len(text)-length))
	end := min(start+length, len(text))
	part := string(text[start:end])
	if start > 0 {
		part = "…" + part
	}
	if end < len(text) {
		part += "…"
	}
	return part
}

// densest returns the start of the span of text whose matches weigh the most. Each word counts once, and by its
// length, because short words tend to be common.
func densest(text []rune, span int, matches [][2]int) (start int) {
	word := func(match [2]int) string {
		return strings.ToLower(string(text[min(match[0], len(text)):min(match[1], len(text))]))
	}
	inSpan := map[string]int{}
	weight, best, next := 0, 0, 0
	for i, first := range matches {
		for ; next < len(matches) && (next == i || matches[next][1] <= first[0]+span); next++ {
			entering := word(matches[next])
			if inSpan[entering]++; inSpan[entering] == 1 {
				weight += len(entering)
			}
		}
		if weight > best {
			best, start = weight, first[0]
		}
		leaving := word(first)
		if inSpan[leaving]--; inSpan[leaving] == 0 {
			weight -= len(leaving)
		}
	}
	return start
}
