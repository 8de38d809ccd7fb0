package results

import (
	"bufio"
	"strings"
)

const (
	gap = "  " // the separator between two columns
	// sampleRows is the number of rows buffered to determine the column widths.
	sampleRows = 1000
	// minWidth is the width below which a column is not truncated.
	minWidth = 8
)

// Rows prints a table incrementally. It must be closed.
type Rows struct {
	printer  *Printer
	out      *bufio.Writer
	header   []string
	buffered [][]string // rows held back until the column widths are known
	widths   []int      // the column widths, or nil until they are known
	count    int
}

// Rows starts a table with the given columns.
func (p *Printer) Rows(columns ...string) *Rows {
	r := &Rows{printer: p, out: bufio.NewWriterSize(p.Out, 64<<10), header: columns}
	if p.Format == CSV && len(columns) > 0 {
		// A bufio.Writer remembers its error, so a later write or Close reports it.
		_ = r.line(p.record(columns))
	}
	return r
}

// Add prints one row, which the caller supplies in two forms. The JSON formats print the given object, and
// all other formats print the given cells.
func (r *Rows) Add(object any, cells ...string) error {
	r.count++
	if r.printer.structured() {
		return r.object(object)
	}
	if r.printer.Format == CSV {
		return r.line(r.printer.record(cells))
	}
	for i := range cells {
		cells[i] = Printable(cells[i])
	}
	switch {
	case !r.printer.Tabular():
		return r.line(strings.Join(cells, "\t"))
	case r.widths != nil:
		return r.line(r.align(cells))
	}
	r.buffered = append(r.buffered, cells)
	if len(r.buffered) < sampleRows {
		return nil
	}
	return r.flushSample()
}

// Close flushes the output. A table without rows prints only its header.
func (r *Rows) Close() error {
	if r.printer.Format == JSON {
		end := "\n]"
		if r.count == 0 {
			end = "[]"
		}
		if err := r.line(end); err != nil {
			return err
		}
	}
	if r.printer.Tabular() && r.widths == nil {
		if err := r.flushSample(); err != nil {
			return err
		}
	}
	return r.out.Flush()
}

func (r *Rows) object(object any) error {
	text, err := encode(object)
	if err != nil {
		return err
	}
	if r.printer.Format == JSONLines {
		return r.line(text)
	}
	before := ",\n"
	if r.count == 1 {
		before = "[\n"
	}
	_, err = r.out.WriteString(before + text)
	return err
}

func (r *Rows) line(text string) error {
	_, err := r.out.WriteString(text + "\n")
	return err
}

// flushSample fixes the column widths, and prints the header and the buffered rows.
func (r *Rows) flushSample() error {
	if len(r.header) == 0 {
		return nil
	}
	for i := range r.header {
		r.header[i] = Printable(r.header[i])
	}
	r.widths = make([]int, len(r.header))
	for _, cells := range append([][]string{r.header}, r.buffered...) {
		for i, cell := range cells {
			r.widths[i] = max(r.widths[i], width(cell))
		}
	}
	r.fit()
	for _, cells := range append([][]string{r.header}, r.buffered...) {
		if err := r.line(r.align(cells)); err != nil {
			return err
		}
	}
	r.buffered = nil
	return nil
}

// fit narrows the widest columns until the table fits the terminal.
func (r *Rows) fit() {
	if r.printer.Width == 0 {
		return
	}
	available, widest := r.printer.Width-len(gap)*(len(r.widths)-1), 0
	for _, w := range r.widths {
		widest = max(widest, w)
	}
	for total := available + 1; total > available && widest >= minWidth; widest-- {
		total = 0
		for i := range r.widths {
			r.widths[i] = min(r.widths[i], widest)
			total += r.widths[i]
		}
	}
}

func (r *Rows) align(cells []string) string {
	var b strings.Builder
	for i, cell := range cells {
		if r.printer.Width > 0 {
			cell = truncate(cell, r.widths[i])
		}
		b.WriteString(cell)
		if i < len(cells)-1 {
			b.WriteString(strings.Repeat(" ", max(r.widths[i]-width(cell), 0)) + gap)
		}
	}
	return strings.TrimRight(b.String(), " ")
}
