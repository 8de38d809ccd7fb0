package mcp

import (
	"encoding/json"
	"iter"
	"math"
	"unicode/utf8"
)

const (
	// pageSize is the part of maxResult that data may fill. The rest is left for counts and notes.
	pageSize = maxResult - 1500
	// unlimited is the limit of a page that ends only when it is full.
	unlimited = math.MaxInt32

	notePart = "The item exceeds 40 KB, so json is only a part of its JSON text. " +
		"For the next part, repeat the call with next_offset as offset, and check that the revision is the same."
	adviceOffset = "For the rest, repeat the call with next_offset as offset."
	adviceGet    = "The tool get returns an item whole."
	adviceSubstr = "Select fewer columns, or read a long value in parts with substr()."
)

// A page fills the lists of a result with the items that an offset and a limit select, as long as they fit. If it
// leaves out a further item, the result has that item's offset.
type page struct {
	result result
	// more says how to get the items that do not fit, and whole how to get an item that is too large for any page.
	more, whole string

	position, start, end int
	room                 int
}

// newPage adds empty lists to r, and returns a page that fills them.
func newPage(r result, offset, limit int, whole string, lists ...string) *page {
	for _, name := range lists {
		r[name] = []any{}
	}
	return &page{result: r, more: adviceOffset, whole: whole, start: offset, end: offset + limit, room: pageSize - sizeOf(r)}
}

// add offers the next item to a list, and reports whether the page takes further items. The item must be an object or
// an array.
func (p *page) add(list string, item any) bool {
	if p.position < p.start {
		p.position++
		return true
	}
	size := sizeOf(item)
	switch {
	case p.position == p.end:
		p.result["next_offset"] = p.position
		return false
	case size > p.room && p.position > p.start:
		p.result["next_offset"] = p.position
		p.result.markCut("The result is limited to 40 KB. " + p.more)
		return false
	case size > p.room:
		// A shortened item is more useful than none. If it cannot be encoded, neither can the result.
		if short, err := fit(item, p.room, nil); err == nil {
			item = short
		}
		p.result.markCut(noteShortened + " " + p.whole)
	}
	p.result[list] = append(p.result[list].([]any), item)
	p.room -= size
	p.position++
	return true
}

// fill offers items to a list of the page until it takes no more.
func fill[T any](p *page, list string, items iter.Seq2[T, error], convert func(T) result) error {
	for item, err := range items {
		if err != nil || !p.add(list, convert(item)) {
			return err
		}
	}
	return nil
}

// inParts returns the result for one item, whose content is the named member. If the content is too large, the result
// instead has the part of its JSON text that begins at offset.
func inParts(item result, name string, offset int) (result, error) {
	if offset == 0 && sizeOf(item) <= maxResult {
		return item, nil
	}
	content := item[name].(json.RawMessage)
	if offset >= len(content) || !utf8.RuneStart(content[offset]) {
		return nil, errArguments("no part of this item begins at the offset %d; start again without an offset", offset)
	}
	delete(item, name)
	item["bytes"] = len(content)
	end := min(offset+pageSize, len(content))
	for {
		for end < len(content) && !utf8.RuneStart(content[end]) {
			end--
		}
		item["json"] = string(content[offset:end])
		if sizeOf(item) <= pageSize || end-offset < minOuterString {
			break
		}
		end -= (end - offset) / 10
	}
	if end < len(content) {
		item["next_offset"] = end
		item.markCut(notePart)
	}
	return item, nil
}
