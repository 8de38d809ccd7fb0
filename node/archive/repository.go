package archive

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/klauspost/compress/zstd"
)

// repositoryFile is the name of the object that marks a directory or bucket as a repository.
const (
	repositoryFile  = "KISSVDB-BACKUPS"
	repositoryMagic = "KissVDB backups 1\n"
	backupsPrefix   = "backups/"
	writersPrefix   = "writers/"
)

// ErrEmpty is wrapped by the error that Open returns for a target that holds no repository yet, and by the error
// that Verify returns for a repository that holds nothing to restore.
var ErrEmpty = errors.New("no backups")

// Repository holds many backups. Each backup is described by an object backups/OFFSET-CLUSTER.json, which lists
// the backup's chunks and is written after them. An interrupted backup therefore leaves the earlier backups
// intact, and the next attempt reuses the chunks that were already stored.
type Repository struct {
	objects    store
	key        *key // nil if the repository is not encrypted
	unlock     func()
	encoder    *zstd.Encoder
	decoder    *zstd.Decoder // the decoder for chunks
	logDecoder *zstd.Decoder
	buffers    sync.Pool // a pool of *buffer
}

// Open opens a repository to read backups.
func Open(ctx context.Context, t Target) (*Repository, error) { return open(ctx, t, lockRead) }

// Create opens a repository to add backups. It creates one if the target is empty.
func Create(ctx context.Context, t Target) (*Repository, error) {
	objects, key, err := t.store()
	if err != nil {
		return nil, err
	}
	switch exists, err := objects.has(ctx, repositoryFile); {
	case err != nil:
		return nil, err
	case !exists:
		err := objects.list(ctx, "", func(name string, _ int64) error {
			if _, ok := parseRun(name); ok || strings.HasPrefix(name, writersPrefix) {
				// Treat the target as empty despite this object. After a target has been emptied, a running node
				// may still write a piece of the log or its writer marker before it notices.
				return nil
			}
			if strings.HasPrefix(name, repositoryFile) {
				return nil // Another node is creating the repository concurrently.
			}
			return fmt.Errorf("%s holds something other than backups: use an empty folder", t.Name)
		})
		if err == nil {
			err = objects.put(ctx, repositoryFile, []byte(key.magic()))
		}
		if err != nil {
			return nil, err
		}
	}
	return open(ctx, t, lockNone)
}

func open(ctx context.Context, t Target, mode lockMode) (*Repository, error) {
	r := &Repository{buffers: sync.Pool{New: func() any { return new(buffer) }}}
	var err error
	if r.objects, r.key, err = t.store(); err != nil {
		return nil, err
	}
	magic, err := r.objects.get(ctx, repositoryFile, nil)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("%s has %w", t.Name, ErrEmpty)
	case errors.Is(err, syscall.ENOTDIR):
		return nil, fmt.Errorf("%s is a file, not a folder of backups: kissvdb inspect shows what is in it", t.Name)
	case err != nil:
		return nil, err
	}
	if err := r.key.check(t.Name, string(magic)); err != nil {
		return nil, err
	}
	if r.encoder, err = zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest)); err != nil {
		return nil, err
	}
	if r.decoder, err = zstd.NewReader(nil, zstd.WithDecoderMaxMemory(maxChunk)); err != nil {
		return nil, err
	}
	if r.logDecoder, err = zstd.NewReader(nil, zstd.WithDecoderMaxMemory(maxRunBytes)); err != nil {
		return nil, err
	}
	r.unlock = func() {}
	if mode != lockNone {
		r.unlock, err = r.objects.lock(ctx, mode)
	}
	return r, err
}

// Close releases the lock of the repository.
func (r *Repository) Close() { r.unlock() }

// Entry is one backup in a repository.
type Entry struct {
	Info
	Created time.Time `json:"created"`
	Chunks  []string  `json:"chunks"`            // the SHA-256 of each chunk
	Borders []uint64  `json:"borders,omitempty"` // the rolling hash at the end of each chunk
	Sizes   []int     `json:"sizes,omitempty"`   // the size of each chunk, or zero if it is unknown
	Files   Stored    `json:"files,omitempty"`   // the files that the chunks make up, in order
}

func (e *Entry) name() string {
	return fmt.Sprintf("%s%020d-%.8s.json", backupsPrefix, e.Offset, e.Cluster)
}

// Empty reports whether this is the backup of a cluster before its first log entry. It has
// no content: the log alone restores the cluster.
func (e *Entry) Empty() bool { return e.Index == 0 && e.Offset == 0 && len(e.Chunks) == 0 }

// entry reads the description of a backup.
func (r *Repository) entry(ctx context.Context, name string) (*Entry, error) {
	text, err := r.objects.get(ctx, name, nil)
	if err != nil {
		return nil, damaged(name, err)
	}
	e := &Entry{}
	if err := json.Unmarshal(text, e); err != nil {
		return nil, damaged(name, fmt.Errorf("%w: %w", errDamaged, err))
	}
	return e, nil
}

// entryNames returns the names of all backups, in the order of their offsets.
func (r *Repository) entryNames(ctx context.Context) (names []string, err error) {
	err = r.objects.list(ctx, backupsPrefix, func(name string, _ int64) error {
		if strings.HasSuffix(name, ".json") { // A crash can leave temporary files behind.
			names = append(names, name)
		}
		return nil
	})
	return names, err
}

// entryCluster returns the cluster id prefix in a backup's name.
func entryCluster(name string) string {
	_, cluster, _ := strings.Cut(name, "-")
	return strings.TrimSuffix(cluster, ".json")
}

// superseded reports whether names contains a later backup of the same cluster as the named backup. A reader can
// skip a superseded backup that has been pruned. If a cluster's newest backup has been pruned, the reader must
// list the backups again to find its successor.
func superseded(name string, names []string) bool {
	return slices.ContainsFunc(names, func(other string) bool {
		return other > name && entryCluster(other) == entryCluster(name)
	})
}

// heads returns each cluster's backup with the highest offset. It omits a cluster if that backup is damaged
// or cannot be decrypted with the key.
func (r *Repository) heads(ctx context.Context) (heads []*Entry, err error) {
	names, err := r.entryNames(ctx)
	if err != nil {
		return nil, err
	}
	seen := map[string]bool{}
	for _, name := range slices.Backward(names) {
		cluster := entryCluster(name)
		if seen[cluster] {
			continue
		}
		seen[cluster] = true
		switch e, err := r.entry(ctx, name); {
		case err == nil:
			heads = append(heads, e)
		case !errors.Is(err, errDamaged) && !errors.Is(err, ErrPublicKey):
			return nil, err
		}
	}
	return heads, nil
}

// Newest returns the newest backup of a cluster; nil if there is none, or it is unreadable.
func (r *Repository) Newest(ctx context.Context, cluster string) (*Entry, error) {
	heads, err := relisting(func() ([]*Entry, error) { return r.heads(ctx) })
	if i := slices.IndexFunc(heads, func(e *Entry) bool { return e.Cluster == cluster }); i >= 0 {
		return heads[i], nil
	}
	return nil, err
}

// List returns all backups, the oldest first.
func (r *Repository) List(ctx context.Context) ([]Entry, error) {
	return relisting(func() ([]Entry, error) { return r.newestEntries(ctx, math.MaxInt) })
}

// newestEntries returns at most limit backups with the highest offsets, oldest first.
func (r *Repository) newestEntries(ctx context.Context, limit int) ([]Entry, error) {
	names, err := r.entryNames(ctx)
	if err != nil {
		return nil, err
	}
	names = names[max(0, len(names)-limit):]
	list := make([]Entry, 0, len(names))
	for _, name := range names {
		e, err := r.entry(ctx, name)
		if errors.Is(err, fs.ErrNotExist) && superseded(name, names) {
			continue
		}
		if errors.Is(err, errDamaged) {
			return nil, fmt.Errorf("%w: kissvdb backup verify --repair removes it", err)
		}
		if err != nil {
			return nil, err
		}
		list = append(list, *e)
	}
	slices.SortStableFunc(list, func(a, b Entry) int { return a.Created.Compare(b.Created) })
	return list, nil
}

// Saved is the machine-readable summary of a backup in a repository.
type Saved struct {
	Time    string `json:"time"`
	Offset  uint64 `json:"offset"`
	Bytes   int64  `json:"bytes"`
	Cluster string `json:"cluster"`
	// LogUntil is the time at which the log after the backup ends. Any moment until then can be restored.
	LogUntil string `json:"log_until,omitempty"`
}

// Saved describes at most limit backups with the highest offsets, oldest first.
func (r *Repository) Saved(ctx context.Context, limit int) ([]Saved, error) {
	list, err := relisting(func() ([]Entry, error) { return r.newestEntries(ctx, limit) })
	if err != nil {
		return nil, err
	}
	ends, err := relisting(func() ([]*Run, error) { return r.logEnds(ctx, list) })
	if err != nil {
		return nil, err
	}
	saved := make([]Saved, len(list))
	for i, e := range list {
		saved[i] = Saved{Time: formatMillis(e.TimeMS), Offset: e.Offset, Bytes: e.Size(), Cluster: e.Cluster}
		if ends[i] != nil {
			// The first entries of a new cluster have no time.
			saved[i].LogUntil = formatMillis(cmp.Or(ends[i].TimeMS, e.TimeMS))
		}
	}
	return saved, nil
}

func formatMillis(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.RFC3339) }

// Open opens the backup that e describes. Closing the backup does not close the repository.
func (r *Repository) Open(ctx context.Context, e *Entry) *Backup {
	ctx, cancel := context.WithCancel(ctx)
	return &Backup{Info: e.Info, ReadCloser: &chunkReader{repository: r, ctx: ctx, cancel: cancel, sums: e.Chunks}}
}

// Sign stores a marker saying that the node named writer writes to this repository. Other nodes look for
// the marker with Target.Signed to check that they share the repository.
func (r *Repository) Sign(ctx context.Context, writer string) error {
	return r.objects.put(ctx, writersPrefix+writer, []byte("this node has written here\n"))
}

// Signed reports whether Sign was called with writer for the repository at t.
func (t Target) Signed(ctx context.Context, writer string) (bool, error) {
	objects, _, err := t.store()
	if err != nil {
		return false, err
	}
	return objects.has(ctx, writersPrefix+writer)
}
