package sqlite

import (
	"context"
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/fsm/sqlite/dbfile"
	"github.com/kissvdb/kissvdb/fsm/sqlite/readergap"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/fsm/sqlite/watch"
	"github.com/kissvdb/kissvdb/internal/durable"
)

const (
	// defaultReaders is how many queries may run concurrently.
	defaultReaders = 64
	// readerMemory is the memory limit of a query, without its page cache.
	readerMemory = 64 << 20
	// readerSpace is the address space that a read connection reserves.
	readerSpace = readerMemory + 2*maxPageCache
)

// Queries is the pool of connections that read the database. It is safe for concurrent use.
type Queries struct {
	location dbfile.Location
	usage    *dbfile.Usage
	running  chan struct{} // semaphore of running queries

	memory    queryMemory
	gaps      readergap.Tracker
	validated validated
	replaying atomic.Bool // see Replaying
	corrupted atomic.Bool // see CheckCorruption
	// demands counts the attempts to empty the WAL for lack of disk space. Each makes long readers give way.
	demands atomic.Uint64

	streams chan struct{} // semaphore of streaming queries
	// lingering offers the Readers that are in Queries.Linger. It has no buffer, and receiving a Reader ends its stream.
	lingering chan *Reader
	// schemaChanges counts the commits that have changed the schema or the statistics of the planner.
	schemaChanges atomic.Uint64
	// journal tells live queries about commits.
	journal watch.Journal

	mu         sync.Mutex        // guards the fields below
	idle       []*conn           // most recently used last
	pins       map[*Pin]struct{} // the open Pins
	cacheLimit int64             // the memory limit in bytes; see SetCacheLimit
	lent       int64             // bytes of the page caches of running queries
	generation int               // incremented when the database is replaced
	closed     bool
}

func newQueries(loc dbfile.Location, usage *dbfile.Usage, limit int) *Queries {
	limit = readersWithin(addressLimit(), limit)
	return &Queries{
		location:   loc,
		usage:      usage,
		running:    make(chan struct{}, limit),
		streams:    make(chan struct{}, MaxStreams),
		lingering:  make(chan *Reader),
		pins:       map[*Pin]struct{}{},
		cacheLimit: maxCacheLimit,
		memory:     queryMemory{limit: maxCacheLimit},
	}
}

// Reader is a connection that sees the database as it was at one moment. It is used by
// one goroutine, from Queries.Reader to Close.
type Reader struct {
	readers    *Queries
	c          *conn
	use        *readergap.Use
	generation int
	internal   bool  // true if the reader does not count as a running query
	lent       int64 // the size of this reader's page cache, included in Queries.lent
	share      memoryShare
	// borrowed is true if c is the writing connection, which a query uses to see the uncommitted changes of
	// its transaction.
	borrowed bool
	hold     *sqlite3.Stmt // a started query, which keeps the read transaction open
	// schemaChanges is the value of Queries.schemaChanges when the read transaction began.
	schemaChanges uint64
	// version is the version of Queries.journal at the same moment.
	version watch.Version
	// schemaDue is true from Begin until loadSchema has succeeded.
	schemaDue bool
	// spent is the processor time of the queries so far, which counts against an allowance.
	spent time.Duration

	// busy is held while a statement runs, except while a stream passes a row to its Sink.
	busy sync.Mutex

	hasPlace     atomic.Bool  // true while the reader counts in Queries.streams
	scratchBytes atomic.Int64 // the size of a stream's temporary files, as of its latest row
}

// Reader returns a connection for a query. It blocks while too many queries are running, and during the
// checkpoint that restarts the WAL. The query of a client should call YieldQuery first.
func (q *Queries) Reader(ctx context.Context) (*Reader, error) {
	if err := q.awaitConnection(ctx); err != nil {
		return nil, err
	}
	r := &Reader{readers: q, use: q.gaps.Enter(ctx, readergap.Query)}
	if err := r.connect(); err != nil {
		r.Close()
		return nil, err
	}
	return r, nil
}

// Running returns the number of running queries.
func (q *Queries) Running() int { return len(q.running) }

// Replaying reports whether the database is ahead of the other stores, as after a crash.
// It must not be read until the log was replayed or a snapshot restored.
func (q *Queries) Replaying() bool { return q.replaying.Load() }

// CheckCorruption reports whether err means that the database file is corrupt. If so, the node
// must stop: Store.Close quarantines the file, and the next start restores the database from a
// snapshot and the log.
func (q *Queries) CheckCorruption(err error) (corrupted bool) {
	if !IsCorruption(err) {
		return false
	}
	q.corrupted.Store(true)
	return true
}

// view returns a Reader of the current database for internal use. It must be called by the applying
// goroutine, or while that goroutine is locked out. If compiles is set, the Reader is ready for statements.
// Otherwise it only keeps the pages of this version, and does not load the schema.
func (q *Queries) view(compiles bool) (*Reader, error) {
	return durable.Await(func() (*Reader, error) {
		r := q.internalReader(readergap.View)
		err := r.connect()
		if err == nil {
			err = r.Begin(0)
		}
		if err == nil && compiles {
			// The load cannot wait, because a larger connection could not return to this version later.
			err = r.loadSchema()
		}
		if errors.Is(err, errLargeSchema) || err == nil && r.c.host.Memory() > readerMemory/2 {
			err = r.enlarge()
		}
		if err == nil && compiles {
			err = r.loadSchema()
		}
		if err != nil {
			r.Close()
			return nil, err
		}
		return r, nil
	})
}

// internalReader returns a Reader without a connection, which does not count as a running query. It never blocks.
func (q *Queries) internalReader(kind readergap.Kind) *Reader {
	return &Reader{readers: q, internal: true, use: q.gaps.Enter(context.Background(), kind)}
}

// enlarge reopens r on a connection with enough memory for any schema, and begins a new read transaction.
func (r *Reader) enlarge() error {
	if r.c != nil {
		r.drop()
	}
	var err error
	if r.c, err = r.readers.openLargeReader(); err != nil {
		return explainOpen(err)
	}
	return r.Begin(0)
}

// probeFiles is the number of files that explainOpen tries to open, to test whether the process has run out
// of file descriptors.
const probeFiles = 16

// explainOpen joins err with the error of the operating system if the process has run out of
// file descriptors. The engine only reports that it could not open a file.
func explainOpen(err error) error {
	if !errors.Is(err, sqlite3.CANTOPEN) {
		return err
	}
	for range probeFiles {
		f, openErr := os.Open(os.DevNull)
		if openErr != nil {
			return errors.Join(err, openErr)
		}
		defer f.Close()
	}
	return err
}

// connect gives r an idle connection or a new one.
func (r *Reader) connect() (err error) {
	q := r.readers
	q.location.Replacing.RLock()
	defer q.location.Replacing.RUnlock()
	q.mu.Lock()
	r.generation, r.c = q.generation, nil
	if n := len(q.idle); n > 0 {
		r.c, q.idle = q.idle[n-1], q.idle[:n-1]
	}
	q.mu.Unlock()
	if r.c == nil {
		// Load the counter first, because a commit may change the schema while the connection opens.
		changes := q.schemaChanges.Load()
		if r.c, err = q.openPooledReader(); err == nil {
			r.c.schemaChanges = changes
		}
	}
	return explainOpen(err)
}

// Close returns the connection to the pool.
func (r *Reader) Close() {
	if r.c != nil {
		r.release()
	}
	r.readers.gaps.Leave(r.use)
	r.readers.takeBack(r.lent)
	if !r.internal {
		<-r.readers.running
	}
}

func (r *Reader) release() {
	if r.c.host.IOErr != nil || r.hold != nil && r.hold.Reset() != nil {
		r.drop()
		return
	}
	q := r.readers
	defer q.memory.set(&r.share, 0)
	isNeeded := r.share.held > 0 && q.memory.isFull() // Only closing a connection returns its memory.
	q.mu.Lock()
	keep := !isNeeded && !q.closed && q.generation == r.generation &&
		len(q.idle) < min(maxIdleReaders, cap(q.running)) && r.c.host.Memory() <= maxIdleMemory
	if keep {
		q.idle = append(q.idle, r.c)
	}
	q.mu.Unlock()
	if !keep {
		r.drop()
	}
	q.trim()
}

// drop closes the connection, whatever state it is in.
func (r *Reader) drop() {
	c := r.c
	r.c, r.hold, r.schemaDue = nil, nil, false
	if !r.borrowed {
		_ = c.abandon() // Nothing is lost, because the connection only reads.
		r.readers.memory.set(&r.share, 0)
	}
}

func (q *Queries) replaced(generation int) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.generation != generation
}

// invalidate closes the idle connections when the database is replaced. Running queries
// continue with the old file.
func (q *Queries) invalidate() {
	q.mu.Lock()
	idle := q.idle
	q.idle = nil
	q.generation++
	q.mu.Unlock()
	q.journal.Reset()
	for _, c := range idle {
		_ = c.abandon()
	}
}

// close closes the pool. Connections in use are closed when they are returned.
func (q *Queries) close() {
	q.mu.Lock()
	q.closed = true
	q.mu.Unlock()
	q.gaps.Cancel()
	q.invalidate()
}

// openPooledReader opens a read-only connection with the usual memory limit for queries.
func (q *Queries) openPooledReader() (*conn, error) {
	c, err := q.openReader(readerSpace)
	if err != nil {
		return nil, err
	}
	if err = errLargeSchema; c.host.Memory() <= readerMemory {
		err = recovering(func() error { return c.resizeCache(minPageCache) })
	}
	if err != nil {
		return nil, errors.Join(err, c.abandon())
	}
	return c, nil
}

// openLargeReader opens a read-only connection with the same memory limit as the writing connection.
func (q *Queries) openLargeReader() (*conn, error) {
	memory, err := writerSpaceWithin(addressLimit())
	if err != nil {
		return nil, err
	}
	return q.openReader(memory)
}

// openReader opens a read-only connection that may use at most the given number of bytes of memory.
func (q *Queries) openReader(memory int64) (*conn, error) {
	c, err := open(q.location, memory)
	if err != nil {
		return nil, err
	}
	c.scratch.disk = q.usage
	// Disable the checkpoint on close. The last connection to a file would delete the WAL by name, and
	// after a restore that name may belong to the WAL of a new database.
	_, err = c.db.Config(sqlite3.DBCONFIG_NO_CKPT_ON_CLOSE, true)
	if err == nil {
		err = c.db.Exec("PRAGMA query_only=1")
	}
	if err == nil {
		err = c.db.SetAuthorizer(c.authorizer.authorizeRead)
	}
	if err != nil {
		return nil, errors.Join(err, c.close())
	}
	return c, nil
}

// Columns compiles sql, and returns the names and declared types of its result columns. It returns the same
// errors as Query.
func (r *Reader) Columns(ctx context.Context, sql string) (names, types []string, err error) {
	if err := r.loadSchema(); err != nil {
		return nil, nil, err
	}
	left := r.queryBudget(ctx)
	err = r.supervise(left.deadline, func() (err error) {
		names, types, err = r.columns(sql)
		return err
	})
	return names, types, r.explain(left, err)
}

func (r *Reader) columns(sql string) (names, types []string, err error) {
	c := r.c
	// The writing connection compiles the statement as it does for EXPLAIN, which leaves no trace in the transaction.
	c.authorizer.validating = !r.borrowed && syntax.FirstWord(sql) != "PRAGMA"
	defer func() { c.authorizer.validating = false }()
	stmt, err := c.compile(sql)
	if err != nil {
		return nil, nil, err
	}
	defer closeStatement(stmt)
	names, types = (&statement{Stmt: stmt}).columns()
	return names, types, nil
}
