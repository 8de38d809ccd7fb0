package formats

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"
)

// maxQuoted limits a multi-line quoted cell, so that an unclosed quote does not read the
// rest of the file into memory. It equals the nodes' default limit for a request.
const maxQuoted = 16 << 20

// maxCells limits the cells that a record holds, because a cell takes far more memory than its delimiter.
const maxCells = 100_000

var errTooWide = fmt.Errorf("has more than %d cells", maxCells)

const quotesHint = "--quotes none reads quotes as ordinary characters"

// dialect describes the syntax of a CSV file: its delimiter, and whether it uses quoting or escapes.
type dialect struct {
	delimiter string
	noQuotes  bool // quotes are ordinary characters
	escapes   bool // backslash escapes take the place of quoting
}

// cell is a field of a record.
type cell struct {
	raw    string // the text as written, without the enclosing quotes
	quoted bool
	padded bool // whether the cell has leading or trailing whitespace
}

// text returns the cell without the space around it.
func (c cell) text() string {
	if c.padded && !c.quoted {
		return strings.Trim(c.raw, " \t")
	}
	return c.raw
}

// record is one row of a CSV file. It spans several lines if a quoted cell contains line breaks.
type record struct {
	line    int
	cells   []cell
	surplus int   // the number of cells beyond maxCells
	err     error // a syntax error that does not affect later records
}

// add appends a cell. Cells beyond maxCells are only counted, and must be empty.
func (r *record) add(c cell) {
	if len(r.cells) < maxCells {
		r.cells = append(r.cells, c)
		return
	}
	r.surplus++
	if c.text() != "" {
		r.err = errTooWide
	}
}

// count returns the number of cells that the record has in the file.
func (r record) count() int { return len(r.cells) + r.surplus }

// filled returns the number of cells that are not empty.
func (r record) filled() (n int) {
	for _, c := range r.cells {
		if c.text() != "" {
			n++
		}
	}
	return n
}

// width returns the number of cells without the empty cells at the end.
func (r record) width() int {
	n := len(r.cells)
	for n > 0 && r.cells[n-1].text() == "" {
		n--
	}
	return n
}

// text returns the text of cell i, or "" if the record has no such cell.
func (r record) text(i int) string {
	if i >= len(r.cells) {
		return ""
	}
	return r.cells[i].text()
}

// blank reports whether r is a blank line. A data row whose values are all empty does not count as blank.
// Python and this package's Export mark such a data row by quoting only its first cell.
func (r record) blank() bool {
	return r.err == nil && r.filled() == 0 && (!r.cells[0].quoted || len(r.cells) > 1 && r.cells[1].quoted)
}

// recordReader reads RFC 4180 with any delimiter. Unlike encoding/csv, it reports which
// cells are quoted, keeps CRLF inside them, and can ignore quotes.
type recordReader struct {
	dialect
	text   *bufio.Reader
	line   int
	cells  []cell
	quotes quoteUsage
}

// quoteUsage collects evidence of whether a file uses double quotes for CSV quoting or as ordinary
// characters.
type quoteUsage struct {
	bare      bool // whether an unquoted cell contains a quote
	doubled   bool // whether a quoted cell contains a doubled quote
	malformed bool // whether a quoted cell is unclosed or followed by text
	// merging is the line of the first quoted cell that contains both a line break and a delimiter, and so
	// may have swallowed several rows. It is zero if there is no such cell.
	merging int
}

// read returns the next record, which is valid until the next call, or io.EOF.
func (r *recordReader) read() (record, error) {
	if r.escapes {
		return r.readEscaped()
	}
	rest, err := r.nextLine()
	if err != nil {
		return record{}, err
	}
	rec := record{line: r.line, cells: r.cells[:0]}
	for more := true; more; {
		// A run of spaces counts as one delimiter, because columns may be aligned with spaces.
		if r.delimiter == " " {
			rest = strings.TrimLeft(rest, " ")
		}
		var c cell
		if start := strings.TrimLeft(rest, " "); !r.noQuotes && strings.HasPrefix(start, `"`) {
			c.quoted, c.padded = true, len(start) < len(rest)
			opened := r.line
			if c.raw, rest, err = r.quoted(start[1:]); err != nil {
				return record{}, err
			}
			var tail string
			if tail, rest, more = r.cut(rest); strings.Trim(tail, " \t") != "" {
				c.raw = `"` + c.raw + `"` + tail
				rec.err = r.textAfterQuote(opened)
			}
		} else {
			c.raw, rest, more = r.cut(rest)
			c.padded = len(strings.Trim(c.raw, " \t")) < len(c.raw)
			r.quotes.bare = r.quotes.bare || strings.Contains(c.raw, `"`)
		}
		rec.add(c)
	}
	r.cells = rec.cells
	return rec, nil
}

func (r *recordReader) nextLine() (string, error) {
	line, err := ReadLine(r.text)
	if errors.Is(err, io.EOF) {
		return "", err
	}
	r.line++
	if err != nil {
		return "", fmt.Errorf("line %d: %w", r.line, err)
	}
	return string(line), nil
}

// cut splits line around its first delimiter, like strings.Cut. If there is no delimiter, it returns the
// whole line without the trailing line break.
func (r *recordReader) cut(line string) (text, rest string, more bool) {
	if text, rest, more = strings.Cut(line, r.delimiter); !more {
		text = strings.TrimRight(text, "\r\n")
	}
	return text, rest, more
}

// unclosedQuote is the error for a quote that is not closed. Its value is the number of the line with the
// opening quote.
type unclosedQuote int

// Error implements error.
func (line unclosedQuote) Error() string {
	return fmt.Sprintf("line %d: a quote is not closed, so this line and all after it were not read: close it, or %s",
		int(line), quotesHint)
}

// quoted reads a cell, starting after its opening quote. It also returns the rest of the
// line on which the cell ends.
func (r *recordReader) quoted(rest string) (text, after string, err error) {
	opened := r.line
	var all strings.Builder
	for {
		part, after, found := strings.Cut(rest, `"`)
		all.WriteString(part)
		switch {
		case !found:
			if rest, err = r.nextLine(); errors.Is(err, io.EOF) || all.Len() > maxQuoted {
				r.quotes.malformed = true
				return "", "", unclosedQuote(opened)
			} else if err != nil {
				return "", "", err
			}
		case strings.HasPrefix(after, `"`):
			r.quotes.doubled = true
			all.WriteByte('"')
			rest = after[1:]
		default:
			if r.quotes.merging == 0 && r.line > opened && strings.Contains(all.String(), r.delimiter) {
				r.quotes.merging = opened
			}
			return all.String(), after, nil
		}
	}
}

func (r *recordReader) textAfterQuote(opened int) error {
	r.quotes.malformed = true
	if r.line > opened {
		return fmt.Errorf("a quote is not closed properly, so lines %d to %d were not read: close it, or %s",
			opened, r.line, quotesHint)
	}
	return errors.New("a cell has text after its closing quote: " + quotesHint)
}
