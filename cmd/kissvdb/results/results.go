// Package results prints the results of commands as text, tables, CSV or JSON.
//
//	results.go  formats and single values
//	rows.go     tables
//	csv.go      records for spreadsheets
//	text.go     plurals; escaping and truncation for terminals
package results

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
)

// A Format is an output format.
type Format string

// The output formats. The empty Format prints tables to a terminal, and tab-separated
// rows without a header to a pipe or file.
const (
	Table Format = "table"
	// CSV prints rows under a header line. Results that are not rows are printed as plain text.
	CSV       Format = "csv"
	JSON      Format = "json"  // one JSON value
	JSONLines Format = "jsonl" // one JSON object per line
)

// Formats lists the names of the formats.
const Formats = "table|csv|json|jsonl"

// ParseFormat returns the format with the given name.
func ParseFormat(name string) (Format, error) {
	names := strings.Split(Formats, "|")
	if !slices.Contains(names, name) {
		return "", fmt.Errorf("%.40q is not one of %s", name, strings.Join(names, ", "))
	}
	return Format(name), nil
}

// A Printer prints results. It escapes all text, so that data cannot control a terminal.
type Printer struct {
	Out    io.Writer
	Format Format
	Width  int // the terminal width in columns, or 0 if Out is not a terminal
}

// structured reports whether the output is JSON.
func (p *Printer) structured() bool { return p.Format == JSON || p.Format == JSONLines }

// Value prints a single result, which the caller supplies in two forms. The formats JSON and JSONLines print
// the first argument. All other formats print the second argument, indented if it is wider than the terminal.
func (p *Printer) Value(object any, value json.RawMessage) error {
	if p.structured() {
		return p.object(object)
	}
	if p.Width > 0 && width(string(value)) > p.Width {
		var indented bytes.Buffer
		if err := json.Indent(&indented, value, "", "  "); err != nil {
			return err
		}
		value = indented.Bytes()
	}
	return p.Text(string(value))
}

// Note prints object if the output format is JSON or JSONLines, and otherwise the formatted status message.
func (p *Printer) Note(object any, format string, args ...any) error {
	if p.structured() {
		return p.object(object)
	}
	return p.Text(fmt.Sprintf(format, args...))
}

// Text prints lines of text.
func (p *Printer) Text(text string) error {
	_, err := fmt.Fprintln(p.Out, escape(text, "\n\t"))
	return err
}

// Line prints one row of unbounded output, such as a stream, without aligning it.
func (p *Printer) Line(object any, cells ...string) error {
	if p.structured() {
		return p.object(object)
	}
	if p.Format == CSV {
		_, err := fmt.Fprintln(p.Out, p.record(cells))
		return err
	}
	for i := range cells {
		cells[i] = Printable(cells[i])
	}
	line := strings.Join(cells, "\t")
	if p.Tabular() {
		line = strings.TrimRight(truncate(strings.Join(cells, gap), p.Width), " ")
	}
	_, err := fmt.Fprintln(p.Out, line)
	return err
}

// LineHeader prints the column names for subsequent calls to Line. It does nothing unless the format is
// CSV.
func (p *Printer) LineHeader(columns ...string) error {
	if p.Format != CSV {
		return nil
	}
	return p.Line(nil, columns...)
}

// Absent returns the text of a cell whose value is missing: "" in CSV, and placeholder in all other
// formats.
func (p *Printer) Absent(placeholder string) string {
	if p.Format == CSV {
		return ""
	}
	return placeholder
}

// Tabular reports whether rows are aligned under a header.
func (p *Printer) Tabular() bool { return p.Format == Table || p.Format == "" && p.Width > 0 }

func (p *Printer) object(object any) error {
	text, err := encode(object)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(p.Out, text)
	return err
}

// encode returns object as one line of JSON, with unprintable characters escaped.
func encode(object any) (string, error) {
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(object); err != nil {
		return "", err
	}
	return Printable(strings.TrimSuffix(b.String(), "\n")), nil
}
