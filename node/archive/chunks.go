package archive

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/klauspost/compress/zstd"
)

// A chunk is stored as the zstd-compressed object chunks/ID, in one of 256 subdirectories. A chunk that
// resembles a chunk of the previous backup, called its base, is stored as chunks/ID-BASE instead. That
// object is either compressed with the base as its dictionary, or holds a diff against the base. A base
// never has a base itself.
const chunksPrefix = "chunks/"

// transfers is how many chunks are stored or read at the same time.
const transfers = 8

// id returns the id of the chunk whose SHA-256 is sum. In an encrypted repository the id is an HMAC of sum,
// which cannot be computed without the key. Otherwise it is sum itself.
func (r *Repository) id(sum string) string {
	if r.key == nil {
		return sum
	}
	return hex.EncodeToString(mac(r.key.nameKey, []byte(sum)))
}

func sumOf(data []byte) string {
	hash := sha256.Sum256(data)
	return hex.EncodeToString(hash[:])
}

// chunkName returns the name of the object that holds a chunk.
func chunkName(id, base string) string {
	name := chunksPrefix + id[:min(2, len(id))] + "/" + id
	if base != "" {
		name += "-" + base
	}
	return name
}

// parseChunk is the inverse of chunkName.
func parseChunk(name string) (id, base string) {
	id, base, _ = strings.Cut(name[strings.LastIndex(name, "/")+1:], "-")
	return id, base
}

// inventory maps the id of each available chunk to the id of its base, the chunk against which it was
// compressed. The value is "" for a chunk that is stored whole.
type inventory map[string]string

func (r *Repository) inventory(ctx context.Context) (inventory, error) {
	found, _, err := r.survey(ctx)
	return found, err
}

// survey returns the inventory, and for each base the total size of the deltas against it.
func (r *Repository) survey(ctx context.Context) (found inventory, deltaBytes map[string]int64, err error) {
	found, deltaBytes = inventory{}, map[string]int64{}
	var based [][2]string
	err = r.objects.list(ctx, chunksPrefix, func(name string, size int64) error {
		if id, base := parseChunk(name); base != "" {
			based = append(based, [2]string{id, base})
			deltaBytes[base] += size
		} else {
			found[id] = ""
		}
		return nil
	})
	for _, b := range based {
		_, isWhole := found[b[0]]
		if base, ok := found[b[1]]; !isWhole && ok && base == "" {
			found[b[0]] = b[1]
		}
	}
	return found, deltaBytes, err
}

// buffer holds reusable memory for one chunk.
type buffer struct{ data, compressed []byte }

// buffer returns a buffer that the caller must put back into r.buffers.
func (r *Repository) buffer() *buffer { return r.buffers.Get().(*buffer) }

// load reads the content of a chunk into b.data.
func (r *Repository) load(ctx context.Context, id, base string, b *buffer) (err error) {
	name := chunkName(id, base)
	var dictionary []byte
	if base != "" {
		other := r.buffer()
		defer r.buffers.Put(other)
		if err := r.load(ctx, base, "", other); err != nil {
			return err
		}
		dictionary = other.data
	}
	if b.compressed, err = r.objects.get(ctx, name, b.compressed); err != nil {
		return damaged(name, err)
	}
	b.data, err = r.decompress(b.compressed, dictionary, b.data[:0])
	if err != nil || r.id(sumOf(b.data)) != id {
		return damaged(name, errors.Join(errDamaged, err))
	}
	return nil
}

// damagedError reports that the content of the named object is corrupt.
type damagedError struct {
	name string
	error
}

// Unwrap returns the cause, which wraps errDamaged.
func (d *damagedError) Unwrap() error { return d.error }

func damaged(name string, err error) error {
	err = fmt.Errorf("%s: %w", name, err)
	if errors.Is(err, errDamaged) {
		return &damagedError{name, err}
	}
	return err
}

// compressWith compresses data against dictionary, the content of a similar chunk.
func (r *Repository) compressWith(dictionary, data []byte) ([]byte, error) {
	if delta := diff(dictionary, data); delta != nil {
		return r.encoder.EncodeAll(delta, []byte(diffMagic)), nil
	}
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderDictRaw(1, dictionary), zstd.WithWindowSize(2*maxChunk),
		// Faster levels miss most matches in a large dictionary.
		zstd.WithEncoderLevel(zstd.SpeedBetterCompression),
		zstd.WithEncoderConcurrency(1), zstd.WithLowerEncoderMem(true))
	if err != nil {
		return nil, err
	}
	return encoder.EncodeAll(data, nil), encoder.Close()
}

// decompress returns the content of a chunk. It may reuse the capacity of buf, which must be empty.
// dictionary is the content of the chunk's base, or nil if it has no base.
func (r *Repository) decompress(compressed, dictionary, buf []byte) ([]byte, error) {
	if dictionary == nil {
		return r.decoder.DecodeAll(compressed, buf)
	}
	if compressed, isDiff := bytes.CutPrefix(compressed, []byte(diffMagic)); isDiff {
		delta, err := r.decoder.DecodeAll(compressed, nil)
		if err != nil {
			return nil, err
		}
		return patch(dictionary, delta, buf)
	}
	decoder, err := zstd.NewReader(nil,
		zstd.WithDecoderDictRaw(1, dictionary), zstd.WithDecoderMaxMemory(2*maxChunk), zstd.WithDecoderConcurrency(1))
	if err != nil {
		return nil, err
	}
	defer decoder.Close()
	return decoder.DecodeAll(compressed, buf)
}

// chunkReader reads a sequence of chunks as one stream, and prefetches the next chunks concurrently.
type chunkReader struct {
	repository *Repository
	ctx        context.Context
	cancel     func()
	sums       []string  // the checksums of the chunks that remain to be fetched
	inventory  inventory // nil before the first read
	ahead      []chan loaded
	current    *buffer // nil before the first chunk
	data       []byte  // the unread part of current
	err        error   // the first error, which all later reads return
}

type loaded struct {
	*buffer
	err error
}

// Read implements io.Reader.
func (j *chunkReader) Read(b []byte) (int, error) {
	if j.inventory == nil && j.err == nil {
		j.inventory, j.err = j.repository.inventory(j.ctx)
	}
	for len(j.data) == 0 && j.err == nil {
		for len(j.sums) > 0 && len(j.ahead) < transfers {
			next := make(chan loaded, 1)
			j.ahead = append(j.ahead, next)
			id := j.repository.id(j.sums[0])
			j.sums = j.sums[1:]
			go func() {
				b := j.repository.buffer()
				next <- loaded{b, j.repository.load(j.ctx, id, j.inventory[id], b)}
			}()
		}
		if len(j.ahead) == 0 {
			return 0, io.EOF
		}
		first := <-j.ahead[0]
		j.ahead = j.ahead[1:]
		if j.current != nil {
			j.repository.buffers.Put(j.current)
		}
		j.current, j.data, j.err = first.buffer, first.data, first.err
	}
	if j.err != nil {
		return 0, j.err
	}
	n := copy(b, j.data)
	j.data = j.data[n:]
	return n, nil
}

// Close implements io.Closer.
func (j *chunkReader) Close() error {
	j.cancel()
	for _, next := range j.ahead {
		<-next
	}
	j.ahead, j.sums, j.data = nil, nil, nil
	return nil
}
