package bulk

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
)

// A Bar is a one-line progress display on a terminal.
type Bar struct {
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

// NewBar returns a bar on the terminal out, which may be nil. The amount of work is unknown until Reset is called.
func NewBar(out io.Writer) *Bar { return &Bar{out: out, start: time.Now()} }

// Reset starts a task with the given amount of work.
func (b *Bar) Reset(size int64) { *b = Bar{out: b.out, size: size, start: time.Now()} }

// Show displays the bytes read and the rows done. Zero rows means that the file is still
// being scanned.
func (b *Bar) Show(read int64, rows int) {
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

// Above returns a writer that clears the bar before it writes to w.
func (b *Bar) Above(w io.Writer) io.Writer { return aboveBar{b, w} }

type aboveBar struct {
	bar *Bar
	w   io.Writer
}

// Write implements io.Writer.
func (a aboveBar) Write(p []byte) (int, error) {
	a.bar.Clear()
	return a.w.Write(p)
}

// Clear erases the bar.
func (b *Bar) Clear() {
	if b.out != nil && !b.last.IsZero() {
		fmt.Fprint(b.out, clearLine)
		b.last = time.Time{}
	}
}
