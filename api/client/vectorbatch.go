package client

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"
)

// These are the nodes' default values of MAX_VECTOR_BATCH and MAX_BODY_BYTES.
const (
	maxBatchItems = 256
	maxBatchBytes = 16 << 20
)

// UpsertBatch upserts any number of vectors in order, each independently of the others.
// refused is nil if all succeeded; otherwise refused[i] is the error of points[i], or nil.
//
// The points are sent in as many requests as the nodes' limits require. If a request fails,
// the earlier requests stay in effect, and refused holds err for all remaining points. Use
// [Tx.UpsertVectors] to write all points or none.
func (v Vectors) UpsertBatch(ctx context.Context, points []Point) (refused []error, err error) {
	return vectorBatch[Point]{v, "upsert_batch", "items", points}.write(ctx)
}

// DeleteBatch deletes any number of vectors. It sends requests and reports errors as
// [Vectors.UpsertBatch] does.
func (v Vectors) DeleteBatch(ctx context.Context, ids []string) (refused []error, err error) {
	return vectorBatch[string]{v, "delete_batch", "ids", ids}.write(ctx)
}

// A vectorBatch is a list of independent writes to a collection.
type vectorBatch[T any] struct {
	vectors Vectors
	verb    string // the last segment of the route
	member  string // the JSON field of the body that holds the items
	items   []T
}

// write sends the items in parts. It halves the size of the parts whenever a part is too large.
func (b vectorBatch[T]) write(ctx context.Context) (refused []error, err error) {
	b.vectors.client = b.vectors.client.KeepUser()
	for size := maxBatchItems; len(refused) < len(b.items); {
		start := len(refused)
		size = min(size, len(b.items)-start)
		results, err := b.writePart(ctx, start, size)
		switch {
		case err == nil:
			refused = append(refused, results...)
		case size > 1 && batchTooLarge(err):
			size /= 2
		default:
			if failed, ok := errors.AsType[*Error](err); ok && failed.Operation >= 0 {
				failed.Operation += start
			}
			return append(refused, slices.Repeat([]error{err}, len(b.items)-start)...), err
		}
	}
	if errors.Join(refused...) == nil {
		return nil, nil
	}
	return refused, nil
}

// writePart sends b.items[start:start+size] in one request, and returns the error of each item.
func (b vectorBatch[T]) writePart(ctx context.Context, start, size int) (refused []error, err error) {
	r := &request{kind: write, method: http.MethodPost}
	if r.path, err = path("vector", b.vectors.name, b.verb); err != nil {
		return nil, err
	}
	if r.body, err = encode(map[string]any{b.member: b.items[start : start+size]}); err != nil {
		return nil, err
	}
	if size > 1 && len(r.body) > maxBatchBytes {
		return nil, ErrPayloadTooLarge
	}
	var out struct{ Results []json.RawMessage }
	if err := b.vectors.client.forPart(start).do(ctx, r, &out); err != nil {
		return nil, err
	}
	err = eachResult(out.Results, size, func(_ int, result json.RawMessage) error {
		refused = append(refused, resultError(result))
		return nil
	})
	return refused, err
}

// batchTooLarge reports whether a batch was refused for its size and certainly had no effect.
func batchTooLarge(err error) bool {
	tooMany := errors.Is(err, ErrInvalidArgument) && strings.Contains(err.Error(), "(MAX_VECTOR_BATCH)")
	return (tooMany || errors.Is(err, ErrPayloadTooLarge)) && !errors.Is(err, ErrUnknownOutcome)
}
