package harness

import (
	"bytes"
	"log/slog"
	"sync"
	"testing"
)

// logTail is how much of a log is shown when a test fails.
const logTail = 64 << 10

// Logger returns a logger that writes messages of all levels to b.
func (b *Log) Logger() *slog.Logger {
	return slog.New(slog.NewTextHandler(b, &slog.HandlerOptions{Level: slog.LevelDebug}))
}

// Log keeps the end of what is written to it. It is safe for concurrent use.
type Log struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

// NewLog returns a log that is printed if t fails.
func NewLog(t testing.TB) *Log {
	b := &Log{}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("log:\n%s", b)
		}
	})
	return b
}

// Write implements io.Writer.
func (b *Log) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.buf.Len() > 2*logTail {
		b.buf.Next(b.buf.Len() - logTail)
	}
	return b.buf.Write(p)
}

// Contains reports whether the retained part of the log contains text.
func (b *Log) Contains(text string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return bytes.Contains(b.buf.Bytes(), []byte(text))
}

// String returns the retained part of the log.
func (b *Log) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}

// KeepLines discards all but the last n lines.
func (b *Log) KeepLines(n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for range bytes.Count(b.buf.Bytes(), []byte("\n")) - n {
		b.buf.ReadBytes('\n')
	}
}

// Clear discards all that has been written so far.
func (b *Log) Clear() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.buf.Reset()
}
