package transfer

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
)

// A bar is a one-line progress display on a terminal.
type bar struct {
	out   io.Writer // the terminal, or nil to show nothing
	size  int64     // the total amount of work, or 0 if it is unknown
	start time.Time
	last  time.Time
}

const (
	barWidth    = 30
	barInterval = 100 * time.Millisecond
	clearLine   = "\r\x1b[K"
)

// newBar returns a bar on the terminal out, which may be nil. The amount of work is unknown until Reset is called.
func newBar(out io.Writer) *bar { return &bar{out: out, start: time.Now()} }

// reset starts a task with the given amount of work.
func (b *bar) reset(size int64) { *b = bar{out: b.out, size: size, start: time.Now()} }

// show displays the bytes read and the rows done. Zero rows means that the file is still
// being scanned.
func (b *bar) show(read int64, rows int) {
	if b.out == nil || time.Since(b.last) < barInterval {
		return
	}
	b.last = time.Now()
	speed := float64(rows) / time.Since(b.start).Seconds()
	line := fmt.Sprintf("%s, %.0f per second", results.Count(rows, "row"), speed)
	if rows == 0 {
		line = "examining the file"
	}
	if b.size > 0 {
		done := min(float64(read)/float64(b.size), 1)
		full := int(done * barWidth)
		line = fmt.Sprintf("[%s%s] %3.0f %%  %s",
			strings.Repeat("=", full), strings.Repeat(" ", barWidth-full), 100*done, line)
	}
	fmt.Fprint(b.out, clearLine, line)
}

// above returns a writer that clears the bar before it writes to w.
func (b *bar) above(w io.Writer) io.Writer { return aboveBar{b, w} }

type aboveBar struct {
	bar *bar
	w   io.Writer
}

// Write implements io.Writer.
func (a aboveBar) Write(p []byte) (int, error) {
	a.bar.clear()
	return a.w.Write(p)
}

// clear erases the bar.
func (b *bar) clear() {
	if b.out != nil && !b.last.IsZero() {
		fmt.Fprint(b.out, clearLine)
		b.last = time.Time{}
	}
}
