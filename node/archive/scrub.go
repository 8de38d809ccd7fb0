package archive

import (
	"context"
	"math/rand/v2"
	"slices"

	"golang.org/x/sync/errgroup"
)

// A backup that refers to a damaged chunk cannot be restored, although its data was available.
// So an addition reads back the chunks that it shares, and stores damaged ones again. Of the
// chunks of the last backup it reads a random sample, which bounds the cost for large data.

// scrubChunks is the size of that sample.
const scrubChunks = 256

// scrub sorts the chunks of the last backup into intact and lost ones, and removes the lost
// ones from the inventory.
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

// readable reports whether a chunk has its content. Without the secret key, it is assumed to.
func (r *Repository) readable(ctx context.Context, id, base string) bool {
	if r.key != nil && r.key.secret == nil {
		return true
	}
	b := r.buffer()
	defer r.buffers.Put(b)
	return r.load(ctx, id, base, b) == nil
}
