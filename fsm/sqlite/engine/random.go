package engine

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	mathrand "math/rand/v2"
	"runtime"

	"github.com/kissvdb/kissvdb/fsm/record"
)

// SQLite has one random number generator for three purposes, which must not share any state:
//
//   - The row ids of a table that contains the largest row id must be the same on all nodes. They are derived
//     from the record's seed, like the results of random().
//   - If more than five columns of a view or subquery have the same name, the later columns get a random suffix. A
//     connection caches the columns of a view, so the suffix is derived only from the position of the column.
//   - The salts of the WAL and of journals are drawn at different moments on each node, and come from the
//     operating system.
//
// The host therefore makes the generator ask for a new key for each number, and chooses the key by the purpose.

// hookRandomness replaces the source of the generator's keys. It returns false if that source has an unexpected type.
func (h *Host) hookRandomness(vfs uint32) bool {
	type randomnessFunc = func(vfs, n, out int32) int32
	h.resetGenerator(0)
	return wrap(h, vfs+vfsRandomness, func(randomnessFunc) randomnessFunc {
		return func(_, n, out int32) int32 {
			var caller [1]uintptr
			runtime.Callers(3, caller[:]) // Skip Callers, this function and sqlite3_randomness.
			h.fillKey(h.env.Buf[uint32(out):][:n], functionAt(caller[0]-1))
			h.put32(uint32(out)-generatorKey, 0)
			return n
		}
	})
}

// fillKey computes the key of the random number that the named function of the engine is drawing.
func (h *Host) fillKey(key []byte, caller string) {
	switch caller {
	case "_sqlite3VdbeExec":
		h.fill(key)
	case "_sqlite3ColumnsFromExprList":
		frame := uint32(*h.env.X__stack_pointer())
		clear(key)
		binary.LittleEndian.PutUint32(key, h.get32(frame+localColumns))
		binary.LittleEndian.PutUint32(key[4:], h.get32(frame+localSuffix))
	default:
		drawn := make([]byte, len(key)) // The vDSO must not write to the engine's memory; see Halt.
		rand.Read(drawn)
		copy(key, drawn)
	}
}

// ShareGenerator makes the engine draw the numbers for all purposes from one sequence with the given seed, until
// restore is called. Records before record.FormatSeparateRandomness run that way.
func (h *Host) ShareGenerator(seed uint64) (restore func()) {
	h.resetGenerator(uint32(seed) | 1)
	return func() { h.resetGenerator(0) }
}

func (h *Host) resetGenerator(seed uint32) {
	h.put32(randomSeed, seed)
	h.env.Xsqlite3_randomness(0, 0)
}

// engineRandom returns the first number of the engine's sequence for the given seed.
func (h *Host) engineRandom(seed uint64) uint32 {
	out := h.env.Xsqlite3_malloc(4)
	defer h.env.Xsqlite3_free(out)
	defer h.ShareGenerator(seed)()
	h.env.Xsqlite3_randomness(4, out)
	return h.get32(uint32(out))
}

// Seed determines the random numbers of the following statements. With a secret, they come from ChaCha8Rand
// (https://c2sp.org/chacha8rand), whose key is the SHA-256 of the secret and of number in little endian. Records before
// record.FormatSecrets have no secret, and get the predictable numbers of SplitMix64. Neither sequence may change.
func (h *Host) Seed(secret record.Secret, number uint64) {
	g := &h.generator
	g.secret, g.number, g.state = secret, number, unkeyed
	if secret.IsZero() {
		g.state = predictable
	}
}

// SeedFromSystem gives the following statements random numbers that no other node can compute. It is meant for queries.
func (h *Host) SeedFromSystem() { h.generator.state = unseeded }

// generator is the source of random(), randomblob() and random row ids. Most statements draw no number, so it computes
// its key only at the first draw.
type generator struct {
	state  generatorState
	secret record.Secret
	number uint64
	stream mathrand.ChaCha8
}

type generatorState uint8

const (
	predictable generatorState = iota // number is the state of SplitMix64
	unseeded                          // the secret has yet to be drawn
	unkeyed                           // the stream has yet to get its key
	keyed
)

func (g *generator) next() uint64 {
	if g.state == predictable {
		return g.splitMix()
	}
	if g.state == unseeded {
		g.secret = record.NewSecret()
	}
	if g.state != keyed {
		g.stream.Seed(sha256.Sum256(binary.LittleEndian.AppendUint64(g.secret.Append(nil), g.number)))
		g.state = keyed
	}
	return g.stream.Uint64()
}

func (g *generator) splitMix() uint64 {
	g.number += 0x9e3779b97f4a7c15
	z := g.number
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

// random returns the next number of the generator.
func (h *Host) random() uint64 {
	h.Draws++
	return h.generator.next()
}

func (h *Host) fill(b []byte) {
	var word [8]byte
	for len(b) > 0 {
		binary.LittleEndian.PutUint64(word[:], h.random())
		b = b[copy(b, word[:]):]
	}
}
