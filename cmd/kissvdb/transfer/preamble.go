package transfer

import (
	"bufio"
	"bytes"
	"regexp"
	"slices"
	"strconv"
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
func sampleRecords(head []byte, d dialect, line int) (sample []record) {
	in := &recordReader{dialect: d, text: bufio.NewReader(bytes.NewReader(head))}
	for r, err := in.read(); err == nil && len(sample) <= maxPreamble+sampleRows; r, err = in.read() {
		if r.line >= line && (sample != nil || r.filled() > 0) {
			r.cells = slices.Clone(r.cells)
			sample = append(sample, r)
		}
	}
	return sample
}

// skipPreamble returns the index of the header record in sample, which is 0 if there is no preamble. If a
// later record might be the real header, but the evidence is too weak to risk skipping data, doubt is that
// record's line number.
func (o *tableOptions) skipPreamble(sample []record) (header, doubt int) {
	// width is the greatest width of the records above the candidate header, and isTable is true if they
	// already form a table.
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
			// Being just one cell wider than the lines above is weak evidence of a header, because R writes
			// data rows with a leading row name that its header lacks.
			certain = (known || separated) && (distinct || overflows) || distinct && extra > 1 ||
				findColumn(candidate.names(), o.ids...) >= 0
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

// hasPreamble reports whether head, when parsed with dialect d, consists of a preamble followed by a table.
// A single column whose values happen to contain the delimiter does not count as such a table.
func (o *tableOptions) hasPreamble(head []byte, d dialect) bool {
	sample := sampleRecords(head, d, 1)
	i, _ := o.skipPreamble(sample)
	return i > 0 &&
		(sample[0].filled() > 1 || o.namesKnownColumns(sample[i]) || differsFromRows(sample[i], sample[i+1:]))
}

// namesKnownColumns reports whether r contains the name of an id column, or consists only of column names
// of the destination SQL table. Such a record is never skipped as part of a preamble.
func (o *tableOptions) namesKnownColumns(r record) bool {
	names := r.names()
	if findColumn(names, idMember, "id") >= 0 || findColumn(names, o.ids...) >= 0 {
		return true
	}
	return o.sql != nil && names != nil && !slices.ContainsFunc(r.cells, func(c cell) bool {
		_, declared := o.sql.columns[foldName(c.text())]
		return !declared && c.text() != ""
	})
}

// names returns the cells of r that could be column names. It omits empty cells. It also omits integers,
// which would wrongly match a numeric --id-column, where a number means a column's position rather than its
// name.
func (r record) names() (names []string) {
	for _, c := range r.cells {
		if name := c.text(); digits(name) != name {
			names = append(names, name)
		}
	}
	return names
}

// mayBeHeader reports whether r could be the header of rows: it has at least two names, all distinct and
// unlike data, and most rows are no wider than r.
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
