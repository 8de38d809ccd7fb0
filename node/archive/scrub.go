package archive

import (
	"context"
	"math/rand/v2"
	"slices"

	"golang.org/x/sync/errgroup"
)

// A new backup that reuses a damaged chunk could not be restored, although the node had the correct data.
// Adding a backup therefore reads back the chunks that it reuses, and stores damaged chunks again. To bound
// the cost for large data, only a random sample of the previous backup's chunks is read.

// scrubChunks is how many randomly chosen chunks of the previous backup are verified.
const scrubChunks = 256

// scrub marks each chunk of the previous backup as intact or lost, and removes the lost chunks from a.known. It
// reads at most scrubChunks chunks, and assumes that the remaining chunks are intact if they exist.
func (a *addition) scrub(ctx context.Context, last *Entry) error {
	ids := make([]string, len(last.Chunks))
	for i, sum := range last.Chunks {
		ids[i] = a.id(sum)
	}
	slices.Sort(ids)
	ids = slices.Compact(ids)
	rand.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
	intact := make([]bool, len(ids))
	var group errgroup.Group
	group.SetLimit(transfers)
	for i, id := range ids {
		group.Go(func() error {
			base, exists := a.known[id]
			intact[i] = exists && (i >= scrubChunks || a.readable(ctx, id, base))
			return ctx.Err()
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	for i, id := range ids {
		a.intact[id] = intact[i]
		if !intact[i] {
			a.lost[id] = true
			delete(a.known, id)
		}
	}
	return nil
}

// readable reports whether a chunk can be loaded and matches its checksum. Without the secret key, an
// encrypted chunk is assumed to be intact.
func (r *Repository) readable(ctx context.Context, id, base string) bool {
	if r.key != nil && r.key.secret == nil {
		return true
	}
	b := r.buffer()
	defer r.buffers.Put(b)
	return r.load(ctx, id, base, b) == nil
}
