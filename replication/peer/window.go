package peer

import (
	"sync/atomic"
	"time"
)

// MinWindow is the smallest size of a Window in bytes.
const MinWindow = 256 << 10

// maxWindowGrowth is the factor by which one transfer can enlarge a Window.
const maxWindowGrowth = 4

// A Window is the number of bytes to send at a time, so that a transfer takes about a target time. The zero value
// has MinWindow bytes. It is safe for concurrent use.
type Window struct{ bytes atomic.Int64 }

// Bytes returns the current size.
func (w *Window) Bytes() int { return max(int(w.bytes.Load()), MinWindow) }

// Adapt resizes the window after a transfer, so that a full window takes about the target time. sent and
// took are the size and duration of the transfer, and limit is the maximum window size. It ignores a fast
// transfer that left most of the window unused and a slow transfer that was small, because neither says
// anything about the bandwidth.
func (w *Window) Adapt(sent int, took, target time.Duration, limit int) {
	size := w.Bytes()
	factor := min(float64(target)/float64(max(took, 1)), maxWindowGrowth)
	switch {
	case factor >= 1 && sent > size/2:
		size = int(float64(size) * factor)
	case factor < 1 && sent > MinWindow/2:
		size = min(size, int(float64(sent)*factor))
	}
	w.bytes.Store(int64(min(size, limit)))
}

// Reset returns to the smallest size.
func (w *Window) Reset() { w.bytes.Store(0) }
