package sqltx

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
	"github.com/kissvdb/kissvdb/fsm/sqlite/readergap"
)

// A transaction that reads has a pin on every node, wherever it has begun. A node that needs a moment without pins to
// restart its WAL therefore asks all nodes for a pause, during which they propose no such transactions. The request is
// only advice, and changes neither the replicated state nor any result. It is encoded as the withdrawal of a waiter with
// an even id. No request has such a waiter, so a release that does not know of pauses ignores it.

// The two lowest bits of a waiter's id say whether it begins or ends a pause. The other bits identify the pause.
const (
	pauseMask   = 0b11
	pauseBegins = 0b10
	pauseEnds   = 0b00
)

// NewPause returns the records that begin and end a pause. Without the second record, the pause ends after
// readergap.MaxWait.
func NewPause() (begin, end *record.SQLAdvance) {
	id := rand.Uint64()&^pauseMask | 1<<63
	return &record.SQLAdvance{Withdraw: id | pauseBegins}, &record.SQLAdvance{Withdraw: id | pauseEnds}
}

// pauses holds the pauses that are in effect on this node. It is safe for concurrent use.
type pauses struct {
	mu     sync.Mutex
	timers map[uint64]*time.Timer // the timer that ends each pause, by id
	over   chan struct{}          // closed when the last pause ends; nil without a pause
}

func (p *pauses) begin(id uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.over == nil {
		p.timers, p.over = map[uint64]*time.Timer{}, make(chan struct{})
	}
	p.timers[id] = time.AfterFunc(readergap.MaxWait, func() { p.end(id) })
}

func (p *pauses) end(id uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	timer := p.timers[id]
	if timer == nil {
		return
	}
	timer.Stop()
	if delete(p.timers, id); len(p.timers) == 0 {
		close(p.over)
		p.over = nil
	}
}

// notePause begins or ends a pause if the withdrawn waiter was made by NewPause.
func (tb *Table) notePause(waiter uint64) {
	switch id := waiter &^ pauseMask; waiter & pauseMask {
	case pauseBegins:
		tb.pauses.begin(id)
		tb.db.WAL.ShareGap()
	case pauseEnds:
		tb.pauses.end(id)
	}
}

// YieldBegin waits until no pause is in effect, within the limits of sqlite.WithGapTimeout. It is called before a
// transaction is proposed that does not take the write lock at once.
func (tb *Table) YieldBegin(ctx context.Context) {
	tb.pauses.mu.Lock()
	over := tb.pauses.over
	tb.pauses.mu.Unlock()
	if over == nil {
		return
	}
	ctx, cancel := sqlite.WithGapTimeout(ctx)
	defer cancel()
	select {
	case <-over:
	case <-ctx.Done():
	}
}
