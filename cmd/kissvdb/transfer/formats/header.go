package formats

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
)

// delimiters are the characters that delimiter detection tries.
const delimiters = ",;\t|"

// delimiterLine matches Excel's "sep=" line.
var delimiterLine = regexp.MustCompile(`^(?i)sep=([,;\t|])[,;\t|]*\r?\n`)

// parseDelimiter returns the delimiter that a value of --delimiter names.
func parseDelimiter(named string) (string, error) {
	switch {
	case named == `\t`, named == "tab":
		return "\t", nil
	case utf8.RuneCountInString(named) > 1, strings.ContainsAny(named, "\"\r\n\uFFFD"):
		return "", usage.Invalidf("--delimiter", "must be one character or tab, not %q", named)
	}
	return named, nil
}

// chooseDelimiter returns the delimiter given by --delimiter or a "sep=" line. Otherwise it picks the
// delimiter that gives the most consistent number of cells per record in head, the start of the file.
func chooseDelimiter(head []byte, o *tableOptions) (string, error) {
	if o.Delimiter != "" {
		return parseDelimiter(o.Delimiter)
	}
	if m := delimiterLine.FindSubmatch(head); m != nil {
		return string(m[1]), nil
	}
	best, bestShare, tie := ",", 0.0, false
	for delimiter := range strings.SplitSeq(delimiters, "") {
		switch width, share := commonWidth(head, dialect{delimiter: delimiter, noQuotes: o.Quotes == quotesNone}); {
		case width < 2, share < bestShare:
		case share == bestShare:
			tie = true
		default:
			best, bestShare, tie = delimiter, share, false
		}
	}
	if tie {
		return "", fmt.Errorf("line %d: the delimiter is ambiguous: specify it with --delimiter", o.SkipLines+1)
	}
	// No delimiter fits a majority of the lines. That can happen if the text above the table (the preamble)
	// is as long as the table, so look for a preamble with each delimiter.
	if bestShare == 0 && o.columnNames == nil {
		for delimiter := range strings.SplitSeq(delimiters, "") {
			if o.hasPreamble(head, dialect{delimiter: delimiter, noQuotes: o.Quotes == quotesNone}) {
				return delimiter, nil
			}
		}
	}
	return best, nil
}

// warnAboutDelimiter warns if the first row seems to have another delimiter than the one that the file is read with,
// which a dialect or the name of the file may have implied.
func (t *table) warnAboutDelimiter(first record) {
	var text strings.Builder
	for _, c := range first.cells {
		if !c.quoted || first.err != nil {
			text.WriteString(c.raw)
		}
	}
	best, most := "", len(first.cells)-1
	for other := range strings.SplitSeq(delimiters, "") {
		if n := strings.Count(text.String(), other); n > most && other != t.dialect.delimiter {
			best, most = other, n
		}
	}
	if best == "" {
		return
	}
	name := "'" + best + "'"
	if best == "\t" {
		name = "tab"
	}
	fmt.Fprintf(t.notes, "warning: line %d is read as %s: if %s separates the columns, pass --delimiter %[3]s\n",
		first.line, results.Count(len(first.cells), "column"), name)
}

// commonWidth returns the number of cells that more than half of the records in head have, and the fraction
// of records that have it. If there is no such majority, it returns 1 and 0.
func commonWidth(head []byte, d dialect) (width int, share float64) {
	in := &recordReader{dialect: d, text: bufio.NewReader(bytes.NewReader(head))}
	widths, records := map[int]int{}, 0
	for r, err := in.read(); err == nil; r, err = in.read() {
		if !r.blank() {
			records++
			widths[len(r.cells)]++
		}
	}
	for n, count := range widths {
		if 2*count > records {
			return n, float64(count) / float64(records)
		}
	}
	return 1, 0
}

// findHeader finds the header row below any title or preamble, and stores it in t.header. The header has no
// cells if the file is empty.
func (t *table) findHeader(head []byte) (err error) {
	width, _ := commonWidth(head, t.dialect)
	if t.header, err = skipTitle(t.in, width); err != nil {
		return err
	}
	sample := t.sampleRecords(head, t.dialect, t.header.line)
	i, doubt := t.skipPreamble(sample)
	if t.preamble, t.otherHeader = i > 0, doubt; t.preamble {
		t.header = sample[i]
	}
	return nil
}

// reportHeader tells the user which lines above the header are skipped, and warns if the wrong line may
// have been chosen as the header.
func (t *table) reportHeader() {
	switch line := t.header.line; {
	case line <= t.SkipLines+1:
	case line == 2:
		fmt.Fprintln(t.notes, "The table starts in line 2. Line 1 is skipped.")
	default:
		fmt.Fprintf(t.notes, "The table starts in line %d. Lines 1 to %d are skipped.\n", line, line-1)
	}
	if t.otherHeader > 0 {
		fmt.Fprintf(t.notes, "warning: line %d is read as the header, but line %d looks like a header too: "+
			"if the table starts there, pass --skip-lines %d\n", t.header.line, t.otherHeader, t.otherHeader-1)
	}
	if cell := dataCell(t.header); cell != "" && !t.preamble {
		fmt.Fprintf(t.notes, "warning: line %d is read as the header, but %s looks like data: "+
			"--columns names the columns of a file without a header\n",
			t.header.line, row.Clip(cell))
	}
}

// skipTitle skips title lines, which have a single non-empty cell, and returns the record that is probably
// the header. width is the usual number of cells per record.
func skipTitle(in *recordReader, width int) (record, error) {
	var first, previous record
	for {
		r, err := in.read()
		if errors.Is(err, io.EOF) {
			return first, nil
		} else if err != nil {
			return record{}, err
		}
		if errors.Is(r.err, errTooWide) {
			return record{}, fmt.Errorf("line %d: %w", r.line, r.err)
		}
		r.cells = slices.Clone(r.cells)
		switch filled := r.filled(); {
		case filled == 0:
		case filled == 1 && r.line == previous.line+1 && row.FindColumn(previous.names(), row.IDMember, "id") >= 0:
			// The previous line names an id column, so it is a header rather than a title.
			return previous, nil
		case filled == 1 && width > 1:
			previous = r
			if first.cells == nil && len(r.cells) == width {
				first = r
			}
			// A line such as ",price" is the header of an unnamed index column and one named column.
			if width == 2 && len(r.cells) == 2 && r.cells[0].text() == "" {
				return r, nil
			}
		case len(previous.cells) == width && dataCell(r) != "" && (width == 2 || previous.cells[width-1].text() != ""):
			// This line already holds data, so the previous line is a header that names only one column.
			return previous, nil
		default:
			return r, nil
		}
	}
}

// dataSyntax matches numbers, dates, times, booleans, JSON, UUIDs, mail addresses and URLs.
var dataSyntax = regexp.MustCompile(`(?i)^([-+.$€£]?\d[-+\d.,:/ TZ%]*|true|false|\{".*\}|\[[-\d"].*\]` +
	`|[\da-f]{8}-[-\da-f]{27}|\S+@\S+\.\w+|https?://.*)$`)

// dataCell returns the first cell of r that looks like data rather than a column name, or "" if there is
// none.
func dataCell(r record) string {
	for _, c := range r.cells {
		if dataSyntax.MatchString(c.text()) {
			return c.text()
		}
	}
	return ""
}

// nameColumns sets the column names and finds the id column. An unnamed column is named
// by its number if it has values, and is dropped otherwise.
func (t *table) nameColumns(columns []column) error {
	t.names = slices.Clone(t.columnNames)
	for _, c := range t.header.cells {
		t.names = append(t.names, t.unmark(strings.TrimSpace(c.raw)))
	}
	t.findID()
	t.anonymousID = t.id >= 0 && t.names[t.id] == ""
	for i := range t.names {
		if t.names[i] == "" && columns[i].used {
			t.names[i] = fmt.Sprintf("column %d", i+1)
		}
		if t.names[i] != "" {
			t.used = append(t.used, t.names[i])
		}
	}
	return t.checkNames()
}

// findID sets t.id to the column that has the name or the number of an id column.
func (t *table) findID() {
	if t.id = row.FindColumn(t.names, t.ids...); t.id < 0 && len(t.ids) == 1 {
		if n, err := strconv.Atoi(t.ids[0]); err == nil && n >= 1 && n <= len(t.names) {
			t.id = n - 1
		}
	}
}

func (t *table) checkNames() error {
	fail := func(err error) error {
		if t.columnNames != nil {
			return usage.Invalid("--columns", err.Error())
		}
		return fmt.Errorf("line %d: %w", t.header.line, err)
	}
	seen := map[string]bool{}
	for _, name := range t.used {
		if seen[name] {
			return fail(fmt.Errorf("two columns are named %s", name))
		}
		seen[name] = true
	}
	if t.sql != nil {
		if err := checkColumnNames(t.used); err != nil {
			return fail(err)
		}
	}
	all := strings.Join(t.used, ", ")
	for name := range t.types {
		if name != "" && !seen[name] {
			return usage.Invalidf("--types", "there is no column %s; there are %s", name, all)
		}
	}
	if len(t.ids) > 0 && len(t.names) > 0 && t.id < 0 {
		return fail(fmt.Errorf("none of the columns %s has the id: "+
			"--id-column gives its name or its number from 1, and --new-ids makes ids", all))
	}
	return nil
}
