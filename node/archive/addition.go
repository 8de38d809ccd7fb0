package archive

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/kissvdb/kissvdb/internal/rawzstd"
)

// Save adds the backup that take returns, which may omit data that is stored already, and closes it.
// It returns how many bytes were stored for it. It replaces a backup of the same offset.
func (r *Repository) Save(
	ctx context.Context, take func(Stored) (*Backup, error),
) (info *Info, stored int64, err error) {
	unlock, err := r.objects.lock(ctx, lockAdd)
	if err != nil {
		return nil, 0, err
	}
	defer unlock()
	info, stored, err = r.save(ctx, take, true)
	if errors.Is(err, errPrefixChanged) {
		var more int64
		info, more, err = r.save(ctx, take, false)
		stored += more
	}
	return info, stored, err
}

// save is Save. Without share, the backup is read completely.
func (r *Repository) save(ctx context.Context, take func(Stored) (*Backup, error), share bool) (*Info, int64, error) {
	a, err := r.begin(ctx)
	if err != nil {
		return nil, 0, err
	}
	var old Stored
	if !share {
		a.files = nil
	}
	for _, f := range a.files {
		old = append(old, f.StoredFile)
	}
	b, err := take(old)
	if err != nil {
		return nil, 0, err
	}
	e := Entry{Created: time.Now().UTC()}
	if err := errors.Join(a.add(ctx, &e, b), b.Close()); err != nil {
		return nil, 0, err
	}
	if e.Empty() { // it must not replace a backup with content, whose log may be pruned
		if exists, err := r.objects.has(ctx, e.name()); exists || err != nil {
			return &e.Info, 0, err
		}
	}
	if same, err := r.entry(ctx, e.name()); err == nil && same.Cluster == e.Cluster {
		e.TimeMS = min(e.TimeMS, same.TimeMS) // it also covers the restore points of the one it replaces
	}
	text, err := json.Marshal(e)
	if err != nil {
		return nil, 0, err
	}
	return &e.Info, a.stored, r.objects.put(ctx, e.name(), text)
}

// addition stores the chunks of a backup.
type addition struct {
	*Repository
	starts, ends map[uint64]string // ids of the chunks of the last backup by their boundary hashes
	files        []oldFile         // of that backup
	lost         map[string]bool   // its chunks that are missing or damaged

	mu     sync.Mutex // guards the fields below
	known  inventory
	intact map[string]bool // chunks that need not be read back
	stored int64           // bytes
}

// begin prepares to add a backup: it takes an inventory of the repository.
func (r *Repository) begin(ctx context.Context) (*addition, error) {
	known, err := r.inventory(ctx)
	if err != nil {
		return nil, err
	}
	a := &addition{Repository: r, known: known, starts: map[uint64]string{}, ends: map[uint64]string{}}
	a.lost, a.intact = map[string]bool{}, map[string]bool{}
	heads, err := r.heads(ctx)
	if err != nil || len(heads) == 0 {
		return a, err
	}
	last := slices.MaxFunc(heads, func(a, b *Entry) int { return a.Created.Compare(b.Created) })
	if len(last.Borders) != len(last.Chunks) {
		return a, nil
	}
	if err := a.scrub(ctx, last); err != nil {
		return nil, err
	}
	start := uint64(0)
	for i, sum := range last.Chunks {
		id := r.id(sum)
		a.starts[start], a.ends[last.Borders[i]] = id, id
		start = last.Borders[i]
	}
	a.files = a.oldFiles(last)
	return a, nil
}

// add stores the chunks of a backup that are missing, and describes it in e.
func (a *addition) add(ctx context.Context, e *Entry, from *Backup) error {
	put, end := a.objects.batch()
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(transfers)
	l := &chunkList{addition: a, chunker: newChunker(), entry: e}
	l.store = func(sum *string, b *buffer, similar []string) {
		group.Go(func() error {
			defer l.buffers.Put(b)
			*sum = sumOf(b.data)
			return a.store(ctx, *sum, b, similar, put)
		})
	}
	readErr := l.read(ctx, from)
	err := errors.Join(readErr, group.Wait())
	for _, sum := range l.sums {
		e.Chunks = append(e.Chunks, *sum)
	}
	e.Info = from.Info
	e.Parts = []int64{l.size}
	return errors.Join(err, end())
}

// chunkList lists the chunks of a backup while they are read and stored.
type chunkList struct {
	*addition
	chunker *chunker
	store   func(sum *string, b *buffer, similar []string) // on another goroutine

	entry *Entry
	sums  []*string // each is known once the chunk is stored
	size  int64
}

func (l *chunkList) read(ctx context.Context, from *Backup) error {
	for i, f := range from.Files {
		n, err := l.beginFile(f, from)
		if err != nil {
			return err
		}
		content := io.Reader(&n.rest)
		if i == 0 && from.Unpack != nil {
			unpacked, err := from.Unpack(content)
			if err != nil {
				return err
			}
			defer unpacked.Close()
			content = unpacked
		}
		if err = l.cut(ctx, content, n.add); err == nil {
			err = n.end()
		}
		if err != nil {
			return err
		}
		l.entry.Files = append(l.entry.Files, n.StoredFile)
	}
	return l.cut(ctx, from, func([]byte) {}) // the whole content, if it is not divided into files
}

// cut splits content into chunks, and calls each with them before they are stored.
func (l *chunkList) cut(ctx context.Context, content io.Reader, each func(chunk []byte)) error {
	l.chunker.r.Reset(content)
	for ctx.Err() == nil {
		b := l.buffer()
		data, boundary, err := l.chunker.next(b.data)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		each(data)
		b.data = data
		l.size += int64(len(data))
		start := uint64(0)
		if n := len(l.entry.Borders); n > 0 {
			start = l.entry.Borders[n-1]
		}
		sum := new(string)
		l.add(sum, boundary)
		l.store(sum, b, []string{l.starts[start], l.ends[boundary]})
	}
	return ctx.Err()
}

// add lists a chunk.
func (l *chunkList) add(sum *string, boundary uint64) {
	l.sums = append(l.sums, sum)
	l.entry.Borders = append(l.entry.Borders, boundary)
}

// store stores a chunk unless an intact copy exists.
func (a *addition) store(ctx context.Context, sum string, b *buffer, similar []string, put putFunc) error {
	id := a.id(sum)
	a.mu.Lock()
	base, exists := a.known[id]
	intact := a.intact[id]
	a.intact[id] = true // so that no other goroutine stores it
	a.mu.Unlock()
	if intact || exists && a.readable(ctx, id, base) {
		return nil
	}
	if exists || a.lost[id] {
		similar = nil // only a whole chunk takes precedence over the damaged one, and can be a base
	}
	compressed, base, err := a.smallest(ctx, b, similar)
	if err != nil {
		return err
	}
	a.mu.Lock()
	a.stored += int64(len(compressed))
	a.mu.Unlock()
	return put(ctx, chunkName(id, base), compressed)
}

// smallest compresses a chunk with the first similar chunk that can be read, or without one if
// that does not save much.
func (a *addition) smallest(
	ctx context.Context, b *buffer, similar []string,
) (compressed []byte, base string, err error) {
	dictionary := a.buffer()
	defer a.buffers.Put(dictionary)
	for _, base = range similar {
		if base == "" {
			continue
		}
		a.mu.Lock()
		if of := a.known[base]; of != "" {
			base = of
		}
		a.mu.Unlock()
		if a.load(ctx, base, "", dictionary) != nil {
			continue
		}
		if compressed, err = a.compressWith(dictionary.data, b.data); err != nil {
			return nil, "", err
		}
		break
	}
	if compressed != nil && len(compressed) < len(b.data)/8 {
		return compressed, base, nil
	}
	if err := a.compress(b); err != nil {
		return nil, "", err
	}
	if compressed != nil && len(compressed) < len(b.compressed)/2 {
		return compressed, base, nil
	}
	return b.compressed, "", nil
}

const (
	samples     = 8
	sampleBytes = 4 << 10
)

// compress compresses a chunk on its own, unless samples show that it would hardly shrink.
func (a *addition) compress(b *buffer) error {
	sample := b.data
	if len(sample) > 2*samples*sampleBytes {
		sample = make([]byte, 0, samples*sampleBytes)
		for i := range samples {
			at := i * len(b.data) / samples
			sample = append(sample, b.data[at:at+sampleBytes]...)
		}
	}
	b.compressed = a.encoder.EncodeAll(sample, b.compressed[:0])
	if len(b.compressed) <= len(sample)/8*7 {
		if len(sample) < len(b.data) {
			b.compressed = a.encoder.EncodeAll(b.data, b.compressed[:0])
		}
		return nil
	}
	frame := bytes.NewBuffer(slices.Grow(b.compressed[:0], len(b.data)+len(b.data)/1024+64))
	raw := rawzstd.NewWriter(frame)
	_, err := raw.Write(b.data)
	err = errors.Join(err, raw.Close())
	b.compressed = frame.Bytes()
	return err
}
