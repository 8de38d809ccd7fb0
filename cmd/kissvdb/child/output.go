package child

import (
	"bytes"
	"io"
	"sync"
)

// lockedWriter serializes writes to w, so that several child processes can share it.
type lockedWriter struct {
	mu sync.Mutex
	w  io.Writer
}

// Write implements io.Writer.
func (l *lockedWriter) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.w.Write(b)
}

// prefixWriter writes complete lines with a prefix. It is used by one goroutine.
type prefixWriter struct {
	prefix string
	to     io.Writer
	part   []byte // the buffered start of a line whose newline has not arrived yet
}

// maxLine is the length at which a buffered line is written even though its newline has not arrived.
const maxLine = 64 << 10

// Write implements io.Writer.
func (w *prefixWriter) Write(b []byte) (int, error) {
	w.part = append(w.part, b...)
	for {
		end := bytes.IndexByte(w.part, '\n')
		if end < 0 && len(w.part) < maxLine {
			return len(b), nil
		}
		if end < 0 {
			end = len(w.part) - 1
		}
		line := append([]byte(w.prefix), w.part[:end+1]...)
		w.part = w.part[end+1:]
		if _, err := w.to.Write(line); err != nil {
			return 0, err
		}
	}
}
