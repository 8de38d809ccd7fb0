package transfer

import (
	"fmt"
	"io"
	"strings"
	"time"
)

// bar shows the progress on a terminal, in one line.
type bar struct {
	out   io.Writer // nil = nothing is shown
	size  int64     // 0 = unknown
	began time.Time
	last  time.Time
}

const (
	barWidth    = 30
	barInterval = 100 * time.Millisecond
	clearLine   = "\r\x1b[K"
)

func newBar(out io.Writer, size int64) *bar { return &bar{out: out, size: size, began: time.Now()} }

// show shows how many bytes of the file are read, and how many rows are done. Without
// rows, the file is only examined.
func (b *bar) show(read int64, rows int) {
	if b.out == nil || time.Since(b.last) < barInterval {
		return
	}
	b.last = time.Now()
	speed := float64(rows) / time.Since(b.began).Seconds()
	line := fmt.Sprintf("%d rows, %.0f per second", rows, speed)
	if rows == 0 {
		line = "examining the file"
	}
	if b.size > 0 {
		done := min(float64(read)/float64(b.size), 1)
		full := int(done * barWidth)
		line = fmt.Sprintf("[%s%s] %3.0f %%  %s", strings.Repeat("=", full), strings.Repeat(" ", barWidth-full), 100*done, line)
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

// clear makes room for other text.
func (b *bar) clear() {
	if b.out != nil && !b.last.IsZero() {
		fmt.Fprint(b.out, clearLine)
		b.last = time.Time{}
	}
}
