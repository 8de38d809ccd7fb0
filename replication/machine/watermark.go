package machine

import (
	"context"
	"sync"

	"github.com/kissvdb/kissvdb/internal/watermark"
	"github.com/kissvdb/kissvdb/replication/session"
)

// Watermark holds the position of the last applied log entry. Any number of goroutines can wait for the watermark
// to reach an index.
type Watermark struct {
	index watermark.Mark

	mu sync.Mutex
	at session.Position
}

// Position returns the last entry that was applied.
func (w *Watermark) Position() session.Position {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.at
}

// Index returns the index of the last entry that was applied.
func (w *Watermark) Index() uint64 { return w.index.Load() }

// advance moves the watermark forward to the given position. It never moves the watermark back.
func (w *Watermark) advance(to session.Position) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if to.Index <= w.at.Index {
		return
	}
	w.at = to
	w.index.Set(to.Index)
}

// Wait blocks until the entry at index is applied. If ctx ends first, it returns the context's cause.
func (w *Watermark) Wait(ctx context.Context, index uint64) error { return w.index.Wait(ctx, index) }
