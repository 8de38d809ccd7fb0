package vector

import (
	"fmt"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/kissvdb/kissvdb/fsm/cache"
	"github.com/kissvdb/kissvdb/fsm/tree"
	"github.com/kissvdb/kissvdb/internal/durable"
	"github.com/kissvdb/kissvdb/internal/space"
)

// Config holds the settings of the store.
type Config struct {
	// Dir contains a directory for each collection. If it is empty, the store is kept in memory only.
	Dir string
	// Workers is the number of goroutines that build a graph. Zero means one per core, up to 4.
	Workers int
	// OpenFiles is the number of collections whose file may be open at a time. Zero means 256.
	OpenFiles int
	// MinGraphRows is the minimum number of rows for which a graph is built. Zero means 4096.
	MinGraphRows int
	// NoIndex is for a store that is never searched. Such a store neither quantizes vectors nor builds
	// graphs, but keeps the graphs that it restores.
	NoIndex bool
	// Deferred makes the store load restored collections only when they are needed, and without their
	// graphs. It requires Dir and NoIndex. Such a store may be used only by its writer, and must not take
	// snapshots.
	Deferred bool
	// Resident is the initial memory budget for vectors, in bytes; SetResident changes it. Vectors beyond
	// the budget are read from the files. Zero means 768 MiB.
	Resident int64
	// Cache limits the memory of the metadata indexes. Nil means no limit.
	Cache *cache.Cache
	// Space is the account of the disk, which must have room for a graph or a vacuumed file before it is written. If
	// it is nil, space is not checked.
	Space *space.Account
	// OnGraphSaved is called after a graph was written to disk. A new snapshot then lets the
	// next start load the graph. It must not block. It may be nil.
	OnGraphSaved func()
	// OnVacuum is called after a file was replaced by a smaller one. It must not block.
	// It may be nil.
	OnVacuum func()
	Logger   *slog.Logger
}

// Store holds all vector collections of a node.
//
// Create, Drop, Put, Update, Delete, the batch methods, DeleteMatching, Expire, RequestVacuum, Savepoint,
// Flush, Commit, Abort, Freeze and NewRestore must be called by the writer, the goroutine that applies log
// entries. The caller provides a read-write lock, which it must hold for writing around Commit and
// Restore.Commit, and for reading around Reader, Readers and Get. All other methods are safe for concurrent
// use.
type Store struct {
	cfg        Config
	log        *slog.Logger
	maintainer *maintainer
	files      openFiles
	resident   atomic.Int64 // bytes of vectors that stay in memory
	headroom   atomic.Int64 // bytes that graphs may still allocate

	// mu synchronizes the writer and the maintainer. The writer holds it from the first change of a log
	// entry until the commit, and the maintainer holds it while it installs new data.
	mu sync.Mutex
	// locked is true while the writer holds mu. Only the writer uses it.
	locked bool

	// collections holds the committed collections. It changes only while both mu and the caller's write
	// lock are held, so either lock is sufficient to read it.
	collections tree.Map[*collection]
	// active holds the collections that the maintainer visits, and settled is the memory of all others. Both are
	// guarded by mu. See active.go.
	active  map[*collection]struct{}
	settled usage

	// staged holds the collections that the current log entry has created. A nil value marks a dropped
	// collection.
	staged map[string]*collection
	// touched lists the collections that the current log entry has changed.
	touched []*collection
	// dropped lists the collections that the current log entry has dropped.
	dropped []*collection

	deferred map[string]*restored // collections not loaded yet; see Config.Deferred
	loadErr  error                // the error from loading a deferred collection

	// expiring holds the committed collections that have points with an expiry time. Only the writer uses
	// it.
	expiring tree.Set[*collection]
	// saved is the current savepoint, or nil if there is none.
	saved *savepoint
}

const (
	defaultOpenFiles = 256
	defaultResident  = 768 << 20
)

// These names are used for temporary directories in Config.Dir. They cannot collide with collection names,
// which never begin with a dot.
const (
	restoreDir    = ".restore"
	droppedPrefix = ".dropped-"
)

// Open opens the store. It is empty until a snapshot is restored or the log is applied
// from its start.
func Open(cfg Config) (*Store, error) {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.OnGraphSaved == nil {
		cfg.OnGraphSaved = func() {}
	}
	if cfg.OnVacuum == nil {
		cfg.OnVacuum = func() {}
	}
	if cfg.Cache == nil {
		cfg.Cache = cache.New()
	}
	if cfg.MinGraphRows == 0 {
		cfg.MinGraphRows = minGraph
	}
	if cfg.Resident == 0 {
		cfg.Resident = defaultResident
	}
	if cfg.OpenFiles == 0 {
		cfg.OpenFiles = defaultOpenFiles
	}
	s := &Store{
		cfg: cfg, log: cfg.Logger,
		collections: tree.NewMap[*collection](), active: map[*collection]struct{}{},
		staged: map[string]*collection{}, expiring: newExpiring(),
	}
	s.files.limit = cfg.OpenFiles
	s.resident.Store(cfg.Resident)
	s.headroom.Store(math.MaxInt64)
	if cfg.Dir != "" {
		if err := s.removeTemporary(); err != nil {
			return nil, fmt.Errorf("vector: open: %w", err)
		}
	}
	s.maintainer = newMaintainer(s)
	return s, nil
}

// removeTemporary removes the directories of interrupted restores and dropped collections.
func (s *Store) removeTemporary() error {
	if err := os.MkdirAll(s.cfg.Dir, 0o700); err != nil {
		return err
	}
	entries, err := durable.ReadDir(s.cfg.Dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), ".") {
			if err := durable.RemoveAll(filepath.Join(s.cfg.Dir, e.Name())); err != nil {
				return err
			}
		}
	}
	return nil
}

// Close stops the maintainer and closes the files. It is idempotent.
func (s *Store) Close() error {
	s.maintainer.close()
	s.mu.Lock()
	defer s.mu.Unlock()
	var first error
	for _, c := range s.collections.Scan {
		if err := c.data.Load().file.close(); err != nil && first == nil {
			first = fmt.Errorf("vector: close: %w", err)
		}
	}
	s.clearCollections()
	return first
}

// clearCollections leaves the store without committed collections. The caller must hold s.mu.
func (s *Store) clearCollections() {
	s.collections, s.settled = tree.NewMap[*collection](), usage{}
	clear(s.active)
}

// addCollection adds c to the committed collections. The caller must hold s.mu and lock out readers.
func (s *Store) addCollection(c *collection) {
	s.collections.Set(c.name, c)
	s.activate(c)
	s.scheduleExpiry(c)
}

// Reader returns a view of the named collection. offset must be the store's current offset. The parameter now is
// the store's time, and the view hides the points that have expired by that time.
func (s *Store) Reader(name string, offset uint64, now int64) (*Reader, bool) {
	c, ok := s.collections.Get(name)
	if !ok {
		return nil, false
	}
	return c.reader(offset, now), true
}

// Get returns the point with the given id from the named collection. The two booleans report whether the
// collection and the point exist. The parameter now is the store's time, and a point that has expired by that
// time is not found. Call Point.Load before using the vector.
func (s *Store) Get(name, id string, now int64) (p Point, collection, found bool) {
	c, ok := s.collections.Get(name)
	if !ok {
		return Point{}, false, false
	}
	d := c.data.Load()
	row, ok := d.ids[id]
	if !ok || d.published.expired(row, uint64(max(now, 0))) {
		return Point{}, true, false
	}
	return d.published.get(row), true, true
}

// Readers returns a Reader for each collection, sorted by name. offset and now are as in Store.Reader.
func (s *Store) Readers(offset uint64, now int64) []*Reader {
	readers := make([]*Reader, 0, s.collections.Len())
	for _, c := range s.collections.Scan {
		readers = append(readers, c.reader(offset, now))
	}
	return readers
}

// dirOf returns the directory of a collection.
func (s *Store) dirOf(name string) string {
	if s.cfg.Dir == "" {
		return ""
	}
	return filepath.Join(s.cfg.Dir, name)
}
