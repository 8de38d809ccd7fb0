package node

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"math/rand/v2"
	"strconv"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/idempotency"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// MaxIdempotencyKey is the maximum length of an idempotency key in bytes.
const MaxIdempotencyKey = 255

// Idempotency identifies a write, so that it takes effect once, however often and to
// whichever node the client sends it.
type Idempotency struct {
	principal []byte
	key       string
	part      int // of a request that is several records, each with its own result
	replayed  bool
}

type idempotencyKey struct{}

// WithIdempotency returns a context for one write, on any model. The key is unique for
// a principal.
func WithIdempotency(ctx context.Context, principal []byte, key string) (context.Context, *Idempotency, error) {
	if len(key) == 0 || len(key) > MaxIdempotencyKey {
		return nil, nil, fault.New(fault.InvalidArgument, "an idempotency key has 1 to %d bytes, not %d", MaxIdempotencyKey, len(key))
	}
	i := &Idempotency{principal: principal, key: key}
	return context.WithValue(ctx, idempotencyKey{}, i), i, nil
}

// withoutIdempotency returns a context for the other records that a write needs.
func withoutIdempotency(ctx context.Context) context.Context {
	return context.WithValue(ctx, idempotencyKey{}, nil)
}

// Replayed reports whether the write had been applied earlier and the stored result was
// returned. Call it after the write, on the same goroutine.
func (i *Idempotency) Replayed() bool { return i.replayed }

// wrap returns a record that contains rec and its idempotency key.
func (i *Idempotency) wrap(rec []byte) []byte {
	key := []byte(i.key)
	if i.part > 0 {
		key = strconv.AppendInt(append(key, 0), int64(i.part), 10) // no client can send a zero byte
	}
	return record.Encode(&record.Idempotent{Principal: i.principal, Key: key, Record: rec})
}

// nonce returns a random number for a record. It is the same for each attempt of a write with an
// idempotency key, because their records must be equal.
func nonce(ctx context.Context) uint32 {
	i, _ := ctx.Value(idempotencyKey{}).(*Idempotency)
	if i == nil {
		return rand.Uint32()
	}
	sum := sha256.Sum256(append(record.AppendBytes(nil, i.principal), i.key...))
	return binary.BigEndian.Uint32(sum[:])
}

// Idempotency returns statistics about the stored results.
func (n *Node) Idempotency() (stats idempotency.Stats) {
	n.fsm.View(func(v *fsm.View) { stats = v.Idempotency })
	return stats
}
