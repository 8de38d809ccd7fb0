package vector

import (
	"fmt"
	"log/slog"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/tidwall/btree"

	"github.com/kissvdb/kissvdb/fsm/cache"
	"github.com/kissvdb/kissvdb/internal/durable"
)

// Config holds the settings of the store.
type Config struct {
	Dir     string // contains a directory for each collection; empty = in memory
	Workers int    // goroutines that build a graph; 0 = one per core, up to 4
	// OpenFiles is how many collections may have an open file; 0 = 256.
	OpenFiles    int
	MinGraphRows int // minimum number of rows for a graph; 0 = 4096
	// NoIndex is for a store that is never searched: it builds no codes and no graphs, but
	// keeps the graphs that it restores.
	NoIndex bool
	// Deferred is for a store in a Dir, with NoIndex, that only its writer uses and that takes no
	// snapshot. It loads restored collections when they are needed, without their graphs.
	Deferred bool
	// Resident is how many bytes of vectors stay in memory, until SetResident. Others are
	// read from the files. 0 = 768 MiB.
	Resident int64
	// Cache holds the indexes of metadata; nil = there is no limit.
	Cache *cache.Cache
	// CheckSpace is called before an optional file of this size is written; an error postpones
	// that. frees is set if the file replaces a larger one. nil = no check.
	CheckSpace func(bytes int64, frees bool) error
	// OnGraphSaved is called after a graph was written to disk. A new snapshot then lets the
	// next start load the graph. It must not block. It may be nil.
	OnGraphSaved func()
	// OnVacuum is called after a file was replaced by a smaller one. It must not block.
	// It may be nil.
	OnVacuum func()
	Logger   *slog.Logger
}

// Store holds all collections of a node.
//
// Create, Drop, Put, Update, Delete, the batches, DeleteMatching, Expire, RequestVacuum,
// Savepoint, Flush, Commit, Abort, Freeze and NewRestore must be called by the writer, the
// goroutine that applies entries. Commit and Restore.Commit must be called with readers
// excluded by a lock; Reader, Readers and Get with the same lock held for reading. All other
// methods are safe for concurrent use.
type Store struct {
	cfg        Config
	log        *slog.Logger
	maintainer *maintainer
	files      openFiles
	resident   atomic.Int64 // bytes of vectors that stay in memory
	headroom   atomic.Int64 // bytes that graphs may still allocate

	// mu excludes the maintainer from the first change of an entry to its commit, and the
	// writer while the maintainer installs new data.
	mu     sync.Mutex
	locked bool // by the current entry; used by the writer

	// collections is what readers see. It changes only with mu held and readers
	// excluded, so either lock is sufficient to read it.
	collections map[string]*collection

	staged  map[string]*collection // created or, if nil, dropped by the current entry
	touched []*collection          // changed by the current entry
	dropped []*collection          // by the current entry

	deferred map[string]*restored // see Config.Deferred
	loadErr  error                // of loading one of them

	expiring *btree.BTreeG[*collection] // published ones with deadlines; used by the writer
	saved    *savepoint                 // nil = there is no savepoint
}

const (
	defaultOpenFiles = 256
	defaultResident  = 768 << 20
)

// Names in Config.Dir that are not collections. Names of collections have no leading
// dot.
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
	if cfg.CheckSpace == nil {
		cfg.CheckSpace = func(int64, bool) error { return nil }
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
		collections: map[string]*collection{}, staged: map[string]*collection{}, expiring: newExpiring(),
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
	for _, c := range s.collections {
		if err := c.data.Load().file.close(); err != nil && first == nil {
			first = fmt.Errorf("vector: close: %w", err)
		}
	}
	clear(s.collections)
	return first
}

// Reader returns a collection at offset, which must be that of the store. now is the
// store's time: points that have expired are left out.
func (s *Store) Reader(name string, offset uint64, now int64) (*Reader, bool) {
	c, ok := s.collections[name]
	if !ok {
		return nil, false
	}
	return c.reader(offset, now), true
}

// Get returns a point unless it has expired at now, the store's time. collection reports
// whether the collection exists. Call Point.Load before using the vector.
func (s *Store) Get(name, id string, now int64) (p Point, collection, found bool) {
	c, ok := s.collections[name]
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

// Readers returns all collections, by name. See Reader.
func (s *Store) Readers(offset uint64, now int64) []*Reader {
	readers := make([]*Reader, 0, len(s.collections))
	for _, name := range slices.Sorted(maps.Keys(s.collections)) {
		readers = append(readers, s.collections[name].reader(offset, now))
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
