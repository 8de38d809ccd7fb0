package machine

import (
	"context"
	"sync"

	"github.com/kissvdb/kissvdb/replication/session"
)

// Watermark is how far the log was applied. Any number of goroutines can wait for it.
type Watermark struct {
	mu      sync.Mutex
	at      session.Position
	changed chan struct{} // closed at the next advance; nil while nobody waits
}

// Position returns the last entry that was applied.
func (w *Watermark) Position() session.Position {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.at
}

// Index returns the index of Position.
func (w *Watermark) Index() uint64 { return w.Position().Index }

// advance moves the watermark, unless it is further already.
func (w *Watermark) advance(to session.Position) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if to.Index <= w.at.Index {
		return
	}
	w.at = to
	if w.changed != nil {
		close(w.changed)
		w.changed = nil
	}
}

// Wait returns once index is applied, or with the cause of ctx.
func (w *Watermark) Wait(ctx context.Context, index uint64) error {
	for {
		w.mu.Lock()
		if w.at.Index >= index {
			w.mu.Unlock()
			return nil
		}
		if w.changed == nil {
			w.changed = make(chan struct{})
		}
		changed := w.changed
		w.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
