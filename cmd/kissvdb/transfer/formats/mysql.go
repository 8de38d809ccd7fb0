package formats

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
)

// mysqlLargeNumber matches a floating-point number with a positive exponent, which MySQL writes without a sign.
var mysqlLargeNumber = regexp.MustCompile(`^-?[1-9](\.\d+)?e[1-9]\d\d?$`)

// readEscaped returns the next record of a file with backslash escapes. The cells keep their escapes. Only a line
// feed ends a record, because MySQL does not escape the carriage returns in its data.
func (r *recordReader) readEscaped() (record, error) {
	rec := record{line: r.line + 1, cells: r.cells[:0]}
	text, err := r.joinEscapedLines()
	if err != nil {
		return record{}, err
	}
	if endsInEscape(text) {
		rec.err = errors.New("ends with a backslash that escapes nothing, so the file may be incomplete")
	}
	start := 0
	for i := 0; i < len(text); {
		switch {
		case text[i] == '\\':
			i += 2
		case strings.HasPrefix(text[i:], r.delimiter):
			rec.add(cell{raw: text[start:i]})
			i += len(r.delimiter)
			start = i
		default:
			i++
		}
	}
	rec.add(cell{raw: text[start:]})
	r.cells = rec.cells
	return rec, nil
}

// joinEscapedLines returns the text before the next line feed that is not escaped.
func (r *recordReader) joinEscapedLines() (string, error) {
	first := r.line + 1
	var joined strings.Builder
	for joined.Len() <= MaxRecord {
		line, err := r.nextLine()
		if errors.Is(err, io.EOF) && joined.Len() > 0 {
			return joined.String(), nil
		} else if err != nil {
			return "", err
		}
		if text := strings.TrimSuffix(line, "\n"); !endsInEscape(text) {
			return joined.String() + text, nil
		}
		joined.WriteString(line)
	}
	return "", fmt.Errorf("line %d: %w", first, errTooLong)
}

// endsInEscape reports whether text ends with a backslash that is not escaped itself.
func endsInEscape(text string) bool {
	backslashes := len(text) - len(strings.TrimRight(text, `\`))
	return backslashes%2 == 1
}

// unescape replaces the backslash escapes in a cell, which need not be UTF-8.
func unescape(raw string) string {
	const letters, controls = "0bfnrtvZ", "\x00\b\f\n\r\t\v\x1a"
	if !strings.Contains(raw, `\`) {
		return raw
	}
	text := make([]byte, 0, len(raw))
	for i := 0; i < len(raw); i++ {
		b := raw[i]
		if b == '\\' && i+1 < len(raw) {
			i++
			b = raw[i]
			if n := strings.IndexByte(letters, b); n >= 0 {
				b = controls[n]
			}
		}
		text = append(text, b)
	}
	return string(text)
}

// outfileSyntax collects the signs that a file of --dialect mysql has a header, quotes or CRLF. The dialect reads
// all three as data.
type outfileSyntax struct {
	header int   // the line of the first row, if that row consists of the columns' names
	crlf   int   // the line of the first row that ends with a carriage return
	values []int // for each column, the number of cells that are not NULL
	quoted []int // for each column, the number of cells in double quotes
}

// add examines a record that has a cell for each name.
func (s *outfileSyntax) add(r record, names []string) {
	if s.values == nil {
		s.values = make([]int, len(names))
		s.quoted = make([]int, len(names))
		isData := func(c cell) bool { return !row.HasName(names, strings.TrimSpace(c.raw)) }
		if !slices.ContainsFunc(r.cells, isData) {
			s.header = r.line
		}
	}
	if s.crlf == 0 && strings.HasSuffix(r.cells[len(names)-1].raw, "\r") {
		s.crlf = r.line
	}
	for i, c := range r.cells {
		if c.raw != databaseNull {
			s.values[i]++
		}
		if len(c.raw) > 1 && strings.HasPrefix(c.raw, `"`) && strings.HasSuffix(c.raw, `"`) {
			s.quoted[i]++
		}
	}
}

func (s *outfileSyntax) report(notes io.Writer, names []string) {
	if s.header > 0 {
		fmt.Fprintf(notes, "warning: line %d looks like a header, but is read as a row: --skip-lines %[1]d ignores it\n",
			s.header)
	}
	if s.crlf > 0 {
		fmt.Fprintf(notes, "warning: line %d: the row ends with a carriage return, which is stored in the column %s: "+
			"if it is not data, convert the line endings from CRLF to LF\n", s.crlf, names[len(names)-1])
	}
	for i, quoted := range s.quoted {
		if quoted > 0 && quoted == s.values[i] {
			fmt.Fprintf(notes, "warning: column %s: every value is in quotes, which are stored: "+
				"if they are not data, export the table without ENCLOSED BY\n", names[i])
		}
	}
}

const mysqlAdvice = "if the file comes from MySQL's INTO OUTFILE or has COPY's text format, import it with --dialect mysql"

// warnAboutTextFormat warns, once, if a record of --dialect postgres has \N between tabs. The tabs need not be the
// delimiter, which is a comma unless the name of the file ends in .tsv.
func (t *exactTable) warnAboutTextFormat(r record) {
	if t.dialect.escapes || t.warnedAboutNull || t.Null == databaseNull {
		return
	}
	tabs := t.dialect.delimiter == "\t" || len(r.cells) == 1
	for _, c := range r.cells {
		if tabs && !c.quoted && strings.Contains("\t"+c.raw+"\t", "\t"+databaseNull+"\t") {
			fmt.Fprintf(t.notes, "warning: line %d: %s is read as text, not as NULL: %s\n", r.line, databaseNull, mysqlAdvice)
			t.warnedAboutNull = true
			return
		}
	}
}

// A mysqlHint collects the evidence that a file which is read without --dialect needs --dialect mysql.
type mysqlHint struct {
	hasNull    bool   // whether a cell is \N
	difference string // describes the first other cell that the dialect would import differently
}

func (h *mysqlHint) add(r record) {
	for _, c := range r.cells {
		switch {
		case c.quoted:
		case c.raw == databaseNull:
			h.hasNull = true
		case h.difference != "":
		case c.raw == "" && len(r.cells) > 1:
			h.difference = fmt.Sprintf("line %d: an empty cell is read as a missing value, not as empty text", r.line)
		case strings.Contains(c.raw, `\`):
			h.difference = fmt.Sprintf("line %d: the backslash in %s is read as text, not as an escape", r.line, row.Clip(c.raw))
		}
	}
}

// report suggests the dialect if it makes a difference, and either the file or the value of --null has \N.
func (h *mysqlHint) report(notes io.Writer, null string) {
	if h.difference != "" && (h.hasNull || null == databaseNull) {
		fmt.Fprintf(notes, "warning: %s: %s\n", h.difference, mysqlAdvice)
	}
}
