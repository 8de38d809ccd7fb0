// Package vector stores collections of points, each with an id, a float32 vector and optional
// JSON metadata, and searches them by similarity.
//
// One goroutine writes: the one that applies entries. Points are stored in append-only rows;
// replacing or deleting a point marks its row as dead from an offset on. A Reader therefore
// shows a collection at one offset for as long as it is used, and a search holds no lock.
//
// New rows are scanned. When there are enough, a copy of the graph is extended with them in
// the background and replaces it. Graphs are local to a node and are part of no checksum. A
// search chooses the cheapest method for the number of matching rows, finds candidates by
// codes of one byte per dimension, and rescores the best exactly. Vectors that do not fit into
// memory are read from the file for that; only their codes stay resident.
//
//	store.go, apply.go, staging.go, savepoint.go    collections, and the effect of each record
//	expiry.go                                       which points expire, and when
//	collection.go, rows.go, reader.go               the rows, and a view of them at one offset
//	ondisk.go, resident.go, usage.go                evicted vectors, and memory accounting
//	search.go, plan.go                              a search, and the choice of its method
//	approximate.go, exact.go, scan.go               the methods
//	crowd.go                                        rows that are too similar for their codes
//	pool.go, rank.go, score.go, group.go            candidates, final scores, groups
//	fusion.go                                       hybrid search by vector and text
//	find.go                                         pages of points by filter, in the order of their ids
//	maintainer.go, maintenance.go, workers.go       background work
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
	CreatedMS int64 // store time, Unix ms
	UpdatedMS int64

	Live    uint64 // number of points
	Records uint64 // writes and deletes in the file, since the last vacuum
	Upserts uint64 // writes of points since the collection was created
	Offset  uint64 // of the newest event of the collection

	Deleted    uint64 // dead rows
	Segments   int    // graphs, plus one for rows without a graph
	Unindexed  uint64 // live points that wait for a graph
	FileBytes  int64  // size of vectors.bin
	IndexBytes int64  // size of the graphs
	Memory     int64  // approximate bytes in memory

	// Scanned is the number of live points for which no graph is planned, and ScannedReason
	// explains why to users.
	Scanned       uint64
	ScannedReason string

	Builds       uint64  // graphs built since the start
	BuildSeconds float64 // total duration of these builds
}

// Point is a stored point. It must not be modified.
type Point struct {
	ID     string
	Vector []float32 // as it was written
	Meta   string    // compact JSON; empty = null

	ExpiresAt uint64 // Unix ms; 0 = never

	lazyVector *lazyVector // until Load; nil = Vector is complete
}

// Query searches for the points nearest to a vector.
type Query struct {
	Vector []float32      // of the collection's dimension
	K      int            // number of hits, at least 1
	Filter *filter.Filter // on the metadata; nil = all points
	Exact  bool           // compare with every point instead of using graphs
	Ef     int            // number of candidates in a graph; 0 = depends on K

	// Text, if it is not nil and Ranks, also ranks points by the relevance of their metadata. Hits
	// are then the best of both rankings, and their scores are fused ones.
	Text *textsearch.Query
	// TextWeight is the share of the text ranking in fused scores, from 0 to 1. The default is 0.5.
	TextWeight *float64

	MinScore *float64 // leave out points whose score for Vector is lower; nil = none

	GroupBy    string // path in the metadata; empty = no groups
	GroupLimit int    // maximum number of hits with the same value of GroupBy

	WithVectors bool // return the vectors of the hits
}

// Hit is a result of a search.
type Hit struct {
	ID     string
	Score  float64   // has 24 significant bits: a float32, if it is in range
	Meta   string    // compact JSON; empty = null
	Vector []float32 // nil without Query.WithVectors; it must not be modified
	Parts  ScoreParts
}

// ScoreParts holds the scores of a hit in the two rankings of a hybrid search. A score is nil if
// its ranking lacks the hit, or if the search is not hybrid.
type ScoreParts struct{ Vector, Text *float64 }
