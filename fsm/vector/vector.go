// Package vector stores collections of points, each with an id, a float32 vector and optional
// JSON metadata, and searches them by similarity.
//
// All writes come from the writer, the goroutine that applies log entries. Points are stored in
// append-only rows; replacing or deleting a point marks its row as dead as of an event offset.
// A Reader therefore shows a collection at one offset for as long as it is used, and a search
// holds no lock.
//
// New rows are scanned. When there are enough of them, they are added in the background to a
// copy of the HNSW graph, which then replaces the old graph. Graphs are local to a node and are
// not part of any checksum. A search chooses the cheapest method for the number of matching rows,
// finds candidates by their codes (vectors quantized to one byte per dimension), and rescores
// the best candidates exactly. Vectors that do not fit into memory are read from the file for
// rescoring; only their codes stay resident.
//
//	store.go, apply.go, staging.go, savepoint.go    collections, and the effect of each record
//	expiry.go                                       which points expire, and when
//	collection.go, rows.go, reader.go               the rows, and a view of them at one offset
//	ondisk.go, resident.go, usage.go                evicted vectors, and memory accounting
//	search.go, plan.go                              a search, and the choice of its method
//	approximate.go, exact.go, scan.go               the methods
//	crowd.go                                        rows that are too similar for their codes
//	pool.go, rank.go, score.go, group.go            candidates, final scores, groups
//	fusion.go, candidates.go                        hybrid search by vector and text; its two rankings
//	find.go                                         pages of points by filter, in the order of their ids
//	maintainer.go, maintenance.go, workers.go       background work
//	active.go                                       which collections background work visits
//	build.go, rebuild.go, save.go, vacuum.go        building, rebuilding and saving graphs; vacuum
//	file.go, manifest.go, directory.go              vectors.bin, manifest.json and their directory
//	openfiles.go                                    the limit of open files
//	frozen.go, restore.go, restorecommit.go         snapshots
//	deferred.go                                     loading restored collections only when they are needed
//	hnsw, sq8, kernel, memory                       graphs, codes, inner loops, huge pages
package vector

import (
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	textsearch "github.com/kissvdb/kissvdb/fsm/search"
)

// Info describes a collection on this node.
type Info struct {
	Name      string
	Dim       int
	Metric    record.Metric
	CreatedMS int64 // store time of the creation, in Unix milliseconds
	UpdatedMS int64

	Live    uint64 // number of points
	Records uint64 // writes and deletes in the file, since the last vacuum
	Upserts uint64 // writes of points since the collection was created
	Offset  uint64 // offset of the collection's newest event

	Deleted    uint64 // number of dead rows that a vacuum would remove
	Segments   int    // number of graphs, plus one if any rows are in no graph
	Unindexed  uint64 // live points waiting to be added to a graph
	FileBytes  int64  // size of vectors.bin
	IndexBytes int64  // size of the graphs
	Memory     int64  // approximate bytes in memory

	// Scanned is the number of live points that are neither in a graph nor waiting to be added to one, so
	// searches have to scan them. Such points either have extreme values or are too few to be worth indexing.
	// ScannedReason explains the cause to users.
	Scanned       uint64
	ScannedReason string

	Builds       uint64  // graphs built since the node started
	BuildSeconds float64 // total time spent building graphs
}

// Point is a stored point. It must not be modified.
type Point struct {
	ID     string
	Vector []float32 // the vector as it was written
	Meta   string    // metadata as compact JSON; empty means null

	ExpiresAt uint64 // expiry time in Unix milliseconds; zero means never

	// lazyVector locates an evicted vector for Load. It is nil once Vector is set.
	lazyVector *lazyVector
}

// Query searches for the points nearest to a vector.
type Query struct {
	// Vector is the query vector. It must have the collection's dimension.
	Vector []float32
	// K is the number of hits to return. It must be at least 1.
	K int
	// Filter selects points by their metadata. Nil means all points.
	Filter *filter.Filter
	// Exact compares Vector with every point instead of using graphs.
	Exact bool
	// Ef is the number of candidates that a graph search keeps. Zero selects a default based on K.
	Ef int

	// Text makes the search hybrid, unless it is nil or Text.Ranks is false. Points are then also ranked by
	// the relevance of their metadata, and the two rankings are combined by reciprocal rank fusion.
	Text *textsearch.Query
	// TextWeight is the share of the text ranking in fused scores, from 0 to 1. The default is 0.5.
	TextWeight *float64

	// MinScore, if not nil, excludes points with a lower score from the vector ranking.
	MinScore *float64

	// GroupBy is the path of the metadata field by which hits are grouped. Empty means no grouping.
	GroupBy string
	// GroupLimit is the maximum number of hits with the same value of the GroupBy field.
	GroupLimit int

	// WithVectors includes the vectors in the hits.
	WithVectors bool
}

// Hit is a result of a search.
type Hit struct {
	ID string
	// Score is rounded to the precision of a float32, but may be outside its range.
	Score float64
	// Meta is the point's metadata as compact JSON. Empty means null.
	Meta string
	// Vector is nil unless Query.WithVectors is set. It must not be modified.
	Vector []float32
	Parts  ScoreParts
}

// ScoreParts holds the scores of a hit in the two rankings of a hybrid search. A score is nil if
// its ranking lacks the hit, or if the search is not hybrid.
type ScoreParts struct{ Vector, Text *float64 }
