package sqlite

import (
	"context"
	"maps"
	"sync/atomic"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/readergap"
)

// maxPins is how many versions of the database a node keeps for transactions. Each takes a
// connection.
const maxPins = 256

// Pin keeps a version of the database readable after later commits. It is safe for concurrent use.
type Pin struct {
	readers *Queries
	reader  chan *Reader // holds the reader while no query uses it
	refs    atomic.Int64
}

// Pin pins the last committed version of the database, or returns nil if this node cannot keep that
// version. The caller owns one reference. Pin must be called by the applying goroutine.
func (s *Store) Pin() *Pin {
	q := s.Queries
	q.mu.Lock()
	pins := len(q.pins)
	q.mu.Unlock()
	if s.replayUntil != 0 || pins >= maxPins {
		return nil
	}
	r := q.internalReader(readergap.Pin)
	err := r.connect()
	if err == nil {
		err = r.Begin(0)
	}
	if err != nil {
		r.Close()
		s.log.Warn("cannot keep a version of the SQL database for its readers", "error", err)
		return nil
	}
	p := &Pin{readers: q, reader: make(chan *Reader, 1)}
	p.reader <- r
	p.refs.Store(1)
	q.mu.Lock()
	defer q.mu.Unlock()
	q.pins[p] = struct{}{}
	return p
}

// revokePins gives up the version of every Pin that no query is using. Later queries of those Pins get ErrOutdated.
func (q *Queries) revokePins() {
	q.mu.Lock()
	pins := maps.Clone(q.pins)
	q.mu.Unlock()
	for p := range pins {
		select {
		case r := <-p.reader:
			r.revoke()
			p.reader <- r
		default:
		}
	}
}

// Retain adds a reference, and returns p. p may be nil.
func (p *Pin) Retain() *Pin {
	if p != nil {
		p.refs.Add(1)
	}
	return p
}

// Release drops a reference. p may be nil.
func (p *Pin) Release() {
	if p != nil && p.refs.Add(-1) == 0 {
		(<-p.reader).Close()
		p.readers.mu.Lock()
		defer p.readers.mu.Unlock()
		delete(p.readers.pins, p)
	}
}

// Query is like Reader.Query, but reads the pinned version. The caller must hold a reference. It returns
// ErrOutdated if p is nil or the version is no longer available.
func (p *Pin) Query(ctx context.Context, q *Query) (record.SQLResult, error) {
	if p == nil {
		return record.SQLResult{}, ErrOutdated
	}
	select {
	case r := <-p.reader:
		defer func() { p.reader <- r }()
		if r.c == nil || r.c.host.IOErr != nil || r.loadSchema() != nil {
			return record.SQLResult{}, ErrOutdated
		}
		res, err := r.queryAt(ctx, q)
		// The connection keeps the memory of its largest query, for which no query may wait until the transaction ends.
		r.countConnection()
		if !p.readers.memory.park(&r.share) {
			r.revoke()
		}
		return res, err
	case <-ctx.Done():
		return record.SQLResult{}, ctx.Err()
	}
}
