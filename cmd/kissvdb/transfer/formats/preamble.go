package formats

import (
	"bufio"
	"bytes"
	"regexp"
	"slices"
	"strconv"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// A preamble is the text that reports and data portals put above a table, such as the lines
// "Source,Harbour office" and "Updated,2026-01-05". Its first line can be mistaken for the header.

const (
	maxPreamble = 40 // the most records that a preamble may have
	sampleRows  = 40 // the number of records below a possible header that are examined
)

// period matches the years, months and days that name the columns of a time series.
var period = regexp.MustCompile(`^((1[89]|2[01])\d\d([-/]\d\d){0,2}|\d\d?[./]\d\d?[./](\d\d){1,2})$`)

// sampleRecords parses head, the start of the file, and returns enough records from the given line onward
// to detect a preamble. Leading empty records are skipped.
func (o *tableOptions) sampleRecords(head []byte, d dialect, line int) (sample []record) {
	in := &recordReader{dialect: d, text: bufio.NewReader(bytes.NewReader(head)), line: o.SkipLines}
	for r, err := in.read(); err == nil && len(sample) <= maxPreamble+sampleRows; r, err = in.read() {
		if r.line >= line && (sample != nil || r.filled() > 0) {
			r.cells = slices.Clone(r.cells)
			sample = append(sample, r)
		}
	}
	return sample
}

// skipPreamble returns the index of the header record in sample. The index is 0 if there is no introductory
// text (preamble) above the header.
//
// Sometimes a later record might be the real header, but the evidence is too weak to risk skipping data. The
// second result is the line number of that record, or 0 if there is none.
func (o *tableOptions) skipPreamble(sample []record) (header, doubt int) {
	// These variables describe the records above the candidate header: the number of cells in the widest
	// record, and whether the records already form a table.
	width, isTable := 0, false
	for i := 1; i < min(len(sample), maxPreamble+1) && !o.namesKnownColumns(sample[i-1]); i++ {
		width = max(width, sample[i-1].width())
		isTable = isTable || (i-1 == header || sample[i-2].filled() == 0) && startsTable(sample[i-1:])
		candidate, rows := sample[i], sample[i+1:]
		if !mayBeHeader(candidate, rows) {
			continue
		}
		var (
			extra     = candidate.width() - width
			separated = sample[i-1].filled() == 0
			known     = o.namesKnownColumns(candidate)
			distinct  = differsFromRows(candidate, rows)
			overflows = most(rows, func(r record) bool { return r.width() > len(sample[header].cells) })
			certain   bool
		)
		if extra > 0 {
			// The candidate has more cells than the lines above it, which suggests that it is the header. A
			// single extra cell is weak evidence, though. In files written by the R language, each data row
			// has one more cell than the header, because it begins with a row name.
			certain = (known || separated) && (distinct || overflows) || distinct && extra > 1 ||
				row.FindColumn(candidate.names(), o.ids...) >= 0
		} else {
			certain = known && separated && distinct
		}
		switch {
		case certain && !isTable:
			header, doubt = i, 0
		case doubt == 0 && (certain || separated && distinct || extra > 1 ||
			extra > 0 && (known || separated || distinct)):
			doubt = candidate.line
		}
	}
	return header, doubt
}

// hasPreamble reports whether the start of a file (head), parsed with dialect d, consists of introductory
// text followed by a table. It returns false for a single-column file whose values merely happen to contain
// the delimiter.
func (o *tableOptions) hasPreamble(head []byte, d dialect) bool {
	sample := o.sampleRecords(head, d, 1)
	i, _ := o.skipPreamble(sample)
	return i > 0 &&
		(sample[0].filled() > 1 || o.namesKnownColumns(sample[i]) || differsFromRows(sample[i], sample[i+1:]))
}

// namesKnownColumns reports whether r contains the name of an id column, or consists only of column names
// of the destination SQL table. Such a record is never skipped as part of a preamble.
func (o *tableOptions) namesKnownColumns(r record) bool {
	names := r.names()
	if row.FindColumn(names, row.IDMember, "id") >= 0 || row.FindColumn(names, o.ids...) >= 0 {
		return true
	}
	return o.sql != nil && names != nil && !slices.ContainsFunc(r.cells, func(c cell) bool {
		_, declared := o.sql.columns[syntax.FoldName(c.text())]
		return !declared && c.text() != ""
	})
}

// names returns the cells of r that could be column names. It omits empty cells and integers. An integer
// could be mistaken for the name of the id column: --id-column=2 means the second column, not a column named
// "2".
func (r record) names() (names []string) {
	for _, c := range r.cells {
		if name := c.text(); digits(name) != name {
			names = append(names, name)
		}
	}
	return names
}

// mayBeHeader reports whether r could be the header of the given rows. A header must have at least two names.
// The names must be distinct and must not look like data. Most of the rows must be no wider than the header.
func mayBeHeader(r record, rows []record) bool {
	seen := map[string]bool{}
	for _, c := range r.cells {
		name := c.text()
		if name != "" && seen[name] || dataSyntax.MatchString(name) && !period.MatchString(name) {
			return false
		}
		seen[name] = true
	}
	return r.err == nil && r.filled() > 1 && most(rows, func(row record) bool { return row.width() <= len(r.cells) }) &&
		!resemblesRows(r, rows)
}

// resemblesRows reports whether r looks like a data row because it has a date or a year in a column in
// which most rows do too.
func resemblesRows(r record, rows []record) bool {
	for i, c := range r.cells {
		if period.MatchString(c.text()) &&
			most(rows, func(row record) bool { return period.MatchString(row.text(i)) }) {
			return true
		}
	}
	return false
}

// differsFromRows reports whether r stands out from rows as a header would: it has a word above a column of
// numbers or similar data, or has consecutive years in adjacent cells.
func differsFromRows(r record, rows []record) bool {
	for i, c := range r.cells {
		name := c.text()
		if year, err := strconv.Atoi(name); err == nil &&
			(r.text(i+1) == strconv.Itoa(year+1) || r.text(i+1) == strconv.Itoa(year-1)) {
			return true
		}
		if isWord(name) && most(rows, func(row record) bool { return dataSyntax.MatchString(row.text(i)) }) {
			return true
		}
	}
	return false
}

func isWord(cell string) bool { return cell != "" && !missing[cell] && !dataSyntax.MatchString(cell) }

// startsTable reports whether the records up to the next empty line are a table rather than a
// preamble. A table has several rows, and either more than two columns or a column of numbers.
func startsTable(block []record) bool {
	if end := slices.IndexFunc(block, func(r record) bool { return r.filled() == 0 }); end >= 0 {
		block = block[:end]
	}
	if len(block) <= 2 {
		return false
	}
	header, rows := block[0], block[1:]
	if header.filled() > 2 && most(rows, func(r record) bool { return r.width() > 2 && r.width() <= header.width() }) {
		return true
	}
	for i, c := range header.cells {
		if isWord(c.text()) && holdsNumbers(rows, i) {
			return true
		}
	}
	return false
}

// holdsNumbers reports whether a column has at least two numbers, and otherwise only missing values.
func holdsNumbers(rows []record, column int) bool {
	numbers := 0
	for _, r := range rows {
		text := r.text(column)
		_, point := parseNumber(text, decimalPoint)
		_, comma := parseNumber(text, decimalComma)
		if point || comma {
			numbers++
		} else if text != "" && !missing[text] {
			return false
		}
	}
	return numbers > 1
}

// most reports whether more than half of the rows that have values satisfy a condition.
func most(rows []record, satisfies func(record) bool) bool {
	balance := 0
	for _, r := range rows {
		switch {
		case r.filled() == 0:
		case satisfies(r):
			balance++
		default:
			balance--
		}
	}
	return balance > 0
}
