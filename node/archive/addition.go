package archive

import (
	"bytes"
	"cmp"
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

// Save obtains a backup from the callback, adds it to the repository, and closes the backup. The callback
// receives the list of files that the repository already holds, and may omit their data. An existing backup with
// the same offset is replaced. Save returns the number of bytes that it stored.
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

// save makes one attempt at Save. If share is false, the callback receives an empty list of stored files, so it
// has to provide the whole backup.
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
	// An empty backup can be restored only by replaying the log from its first entry. It must not replace an
	// existing backup with content, because the log before that backup may have been pruned.
	if e.Empty() {
		if exists, err := r.objects.has(ctx, e.name()); exists || err != nil {
			return &e.Info, 0, err
		}
	}
	if same, err := r.entry(ctx, e.name()); err == nil && same.Cluster == e.Cluster {
		// This backup replaces one with the same offset. Keep the earlier of their two times. A restore to a
		// point in time must start from a backup at or before that point, so with the later time, the moments
		// between the two times might no longer be restorable.
		e.TimeMS = min(e.TimeMS, same.TimeMS)
	}
	text, err := json.Marshal(e)
	if err != nil {
		return nil, 0, err
	}
	return &e.Info, a.stored, r.objects.put(ctx, e.name(), text)
}

// addition holds the state of adding one backup to a repository.
type addition struct {
	*Repository
	previous   []oldChunk         // the chunks of the previous backup
	files      map[string]oldFile // the files of the previous backup, by ID
	lost       map[string]bool    // ids of the previous backup's missing or damaged chunks
	deltaBytes map[string]int64   // the total size of the deltas that earlier backups have stored, by the id of their base

	mu     sync.Mutex // guards the fields below
	known  inventory
	intact map[string]bool // ids of the chunks that need no further verification
	stored int64           // the number of bytes stored so far
}

// begin prepares to add a backup: it takes an inventory of the repository.
func (r *Repository) begin(ctx context.Context) (*addition, error) {
	known, deltaBytes, err := r.survey(ctx)
	if err != nil {
		return nil, err
	}
	a := &addition{Repository: r, known: known, deltaBytes: deltaBytes}
	a.lost, a.intact = map[string]bool{}, map[string]bool{}
	heads, err := r.heads(ctx)
	if err != nil || len(heads) == 0 {
		return a, err
	}
	last := slices.MaxFunc(heads, func(a, b *Entry) int { return a.Created.Compare(b.Created) })
	if a.previous = oldChunks(last); a.previous == nil {
		return a, nil
	}
	if err := a.scrub(ctx, last); err != nil {
		return nil, err
	}
	a.files = a.oldFiles(last)
	return a, nil
}

// add reads the given backup, stores the chunks that the repository lacks, and fills in e with the backup's
// description.
func (a *addition) add(ctx context.Context, e *Entry, from *Backup) error {
	put, end := a.objects.batch()
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(transfers)
	l := &chunkList{addition: a, splitter: newSplitter(a.previous), entry: e}
	l.store = func(sum *string, b *buffer, similar string) {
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
	splitter *splitter
	// store hashes and stores a chunk on another goroutine.
	store func(sum *string, b *buffer, similar string)

	entry *Entry
	// sums holds the SHA-256 of each chunk. The values are filled in asynchronously by store.
	sums []*string
	size int64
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
	// If the backup is not divided into files, all of its content is read here.
	return l.cut(ctx, from, func([]byte) {})
}

// cut splits content into chunks and stores them. Before it stores a chunk, it calls each(chunk).
func (l *chunkList) cut(ctx context.Context, content io.Reader, each func(chunk []byte)) error {
	l.splitter.begin(content)
	for ctx.Err() == nil {
		b := l.buffer()
		p, err := l.splitter.next(b.data)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		each(p.data)
		b.data = p.data
		l.size += int64(len(p.data))
		sum := new(string)
		l.add(sum, p.boundary, len(p.data))
		l.store(sum, b, p.similar)
	}
	return ctx.Err()
}

// add appends a chunk's checksum, boundary hash and size to the list.
func (l *chunkList) add(sum *string, boundary uint64, size int) {
	l.sums = append(l.sums, sum)
	l.entry.Borders = append(l.entry.Borders, boundary)
	l.entry.Sizes = append(l.entry.Sizes, size)
}

// store stores the chunk in b, whose SHA-256 is sum, unless the repository has an intact copy. similar is the
// SHA-256 of a chunk against which the new chunk may be compressed, or "".
func (a *addition) store(ctx context.Context, sum string, b *buffer, similar string, put putFunc) error {
	id := a.id(sum)
	a.mu.Lock()
	base, exists := a.known[id]
	intact := a.intact[id]
	// Claim the chunk, so that no other goroutine stores it too.
	a.intact[id] = true
	a.mu.Unlock()
	if intact || exists && a.readable(ctx, id, base) {
		return nil
	}
	if exists || a.lost[id] {
		// This chunk replaces a damaged copy, so store it whole and not as a delta against a base chunk. Only a
		// whole chunk takes precedence over the damaged copy, and only a whole chunk can be the base of other
		// chunks.
		similar = ""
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

// smallest compresses the chunk in b, if that pays off as a delta against a stored chunk, whose id it returns as
// base. similar is the SHA-256 of the candidate, or "". If the chunk is compressed on its own, base is empty.
//
// A delta cannot be a base, so each later version of the chunk repeats the difference from the base. The chunk
// therefore becomes a new base once the deltas against the old base would together be as large as the chunk.
func (a *addition) smallest(
	ctx context.Context, b *buffer, similar string,
) (compressed []byte, base string, err error) {
	delta, base, err := a.delta(ctx, b.data, similar)
	if err != nil {
		return nil, "", err
	}
	// At least the next backup is expected to repeat the delta.
	cost := int64(len(delta)) + max(int64(len(delta)), a.deltaBytes[base])
	if base != "" && cost < int64(len(b.data)/4) { // Few chunks shrink that far, so compressing b is not worth the time.
		return delta, base, nil
	}
	if err := a.compress(b); err != nil {
		return nil, "", err
	}
	if base != "" && cost < int64(len(b.compressed)) {
		return delta, base, nil
	}
	return b.compressed, "", nil
}

// delta compresses data against the chunk whose SHA-256 is similar, or against the base of that chunk. It returns the
// id of the chunk that it has used as base, which is empty if that chunk is not readable.
func (a *addition) delta(ctx context.Context, data []byte, similar string) (delta []byte, base string, err error) {
	if similar == "" {
		return nil, "", nil
	}
	id := a.id(similar)
	a.mu.Lock()
	base = cmp.Or(a.known[id], id)
	a.mu.Unlock()
	dictionary := a.buffer()
	defer a.buffers.Put(dictionary)
	if readable := a.load(ctx, base, "", dictionary) == nil; !readable {
		return nil, "", nil
	}
	delta, err = a.compressWith(dictionary.data, data)
	return delta, base, err
}

const (
	samples     = 8
	sampleBytes = 4 << 10
)

// compress compresses b.data into b.compressed without a dictionary. If samples of the data hardly shrink, it
// writes an uncompressed zstd frame instead.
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
