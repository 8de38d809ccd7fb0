package engine

import (
	"encoding/binary"
	"math"

	"github.com/kissvdb/kissvdb/fsm/sqlite/sqlmath"
)

// This file corrects the floating-point results of FTS5 and Geopoly that depend on the type of processor. Package
// sqlmath does the same for SQL's mathematical functions. Records before record.FormatPortableModules get the results
// of the local processor.

const (
	minScoreWeight = 1e-6 // bm25's weight for a phrase that occurs in at least half of the rows

	polygonHeader = 4 // the number of bytes before the coordinates of a Geopoly blob
	canonicalNaN  = 0x7fc00000
)

// phraseCounts holds the numbers from which bm25() computes the weights of the phrases in a search.
type phraseCounts struct {
	rows    int64
	matches []int64 // the number of rows that contain each phrase
}

// portableScores wraps the functions of FTS5's extension API with which bm25() counts the rows, counts the matches of
// each phrase, and saves the resulting weights. The last wrapper computes the weights again with a portable
// logarithm. No other auxiliary function uses these three functions. portableScores returns nil for other functions.
func (h *Host) portableScores(name string, entry any) any {
	counts := &h.phraseCounts
	if call, ok := entry.(func(int32, int32) int32); ok && name == "_fts5ApiRowCount" {
		return func(cursor, out int32) int32 {
			code := call(cursor, out)
			*counts = phraseCounts{rows: int64(h.get64(out))}
			return code
		}
	}
	if call, ok := entry.(func(int32, int32, int32, int32) int32); ok && name == "_fts5ApiQueryPhrase" {
		return func(cursor, phrase, counter, callback int32) int32 {
			code := call(cursor, phrase, counter, callback)
			counts.matches = append(counts.matches, int64(h.get64(counter)))
			return code
		}
	}
	if call, ok := entry.(func(int32, int32, int32) int32); ok && name == "_fts5ApiSetAuxdata" {
		return func(cursor, data, destructor int32) int32 {
			if !h.NativeFloats {
				h.putWeights(h.get32(uint32(data) + scoreWeights))
			}
			return call(cursor, data, destructor)
		}
	}
	return nil
}

// putWeights stores the inverse document frequency of each phrase in the array at the given address.
func (h *Host) putWeights(array uint32) {
	for i, matches := range h.phraseCounts.matches {
		odds := (float64(h.phraseCounts.rows-matches) + 0.5) / (float64(matches) + 0.5)
		weight := sqlmath.Ln(odds)
		if weight <= 0 {
			weight = minScoreWeight
		}
		h.put64(int32(array)+int32(8*i), math.Float64bits(weight))
	}
}

// portablePolygons wraps the functions of Geopoly that compute coordinates, so that they represent every NaN by the
// same bits. It returns nil for other functions.
func (h *Host) portablePolygons(name string, entry any) any {
	call, ok := entry.(func(int32, int32, int32))
	if !ok || name != "_geopolyXformFunc" && name != "_geopolyRegularFunc" {
		return nil
	}
	return func(ctx, n, args int32) {
		call(ctx, n, args)
		if h.NativeFloats {
			return
		}
		polygon := h.valueAt(h.get32(uint32(ctx) + contextResult)).Bytes
		for at := polygonHeader; at+4 <= len(polygon); at += 4 {
			coordinate := math.Float32frombits(binary.LittleEndian.Uint32(polygon[at:]))
			if math.IsNaN(float64(coordinate)) {
				binary.LittleEndian.PutUint32(polygon[at:], canonicalNaN)
			}
		}
	}
}
