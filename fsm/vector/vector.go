// Package vector holds collections of vectors: points with an id, a vector of
// float32 and optional JSON metadata, searched by similarity.
//
// One goroutine writes, the one that applies entries. Points are in rows that
// are only appended; replacing or deleting a point marks its row as dead from an
// offset on. So a Reader shows a collection at one offset for as long as it is
// used, and a search holds no lock.
//
// New rows are compared one by one. When there are enough, a copy of the graph
// is extended by them in the background and replaces it. Graphs belong to a node
// and are in no checksum. A search picks the cheapest way for the number of rows
// that match, finds candidates by codes of one byte per dimension, and computes
// the scores of the best exactly. For that it reads vectors for which there is no room in
// memory from the file: only their codes stay.
//
//	store.go, apply.go, staging.go, savepoint.go  collections, and what each record does
//	expiry.go                                     which points expire, and when
//	collection.go, rows.go, reader.go             the rows, and a view of them at one offset
//	ondisk.go, resident.go, usage.go              rows that are not in memory, and what is
//	search.go, plan.go                            a search, and how it chooses its way
//	approximate.go, exact.go, scan.go             the ways
//	pool.go, rank.go, score.go, group.go          candidates, final scores, groups
//	fuse.go                                       a search by vector and text
//	maintainer.go, build.go, vacuum.go, save.go   maintenance in the background
//	worn.go                                       graphs with many dead rows
//	file.go, manifest.go, folder.go               vectors.bin, manifest.json and their folder
//	frozen.go, restore.go                         snapshots
//	hnsw, sq8, kernel                             graphs, codes, and the inner loops
package vector

import (
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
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
	Unindexed  uint64 // living points that wait for a graph
	FileBytes  int64  // size of vectors.bin
	IndexBytes int64  // size of the graphs
	Memory     int64  // bytes that the collection takes, about

	// Scanned is the living points for which no graph is planned, and ScannedReason
	// tells users why.
	Scanned       uint64
	ScannedReason string

	Builds       uint64  // graphs built since the start
	BuildSeconds float64 // time their building took
}

// Point is a point. It must not be changed.
type Point struct {
	ID     string
	Vector []float32 // as it was sent
	Meta   string    // compact JSON; empty = null

	ExpiresAt uint64 // Unix ms; 0 = never

	unread *unread // until Load; nil = Vector is complete
}

// Query searches for the points nearest to a vector.
type Query struct {
	Vector []float32      // of the collection's dimension
	K      int            // number of hits, at least 1
	Filter *filter.Filter // on the metadata; nil = all points
	Exact  bool           // compare with every point instead of using graphs
	Ef     int            // number of candidates in a graph; 0 = depends on K

	// Text, if it is not nil, makes the search rank points also by how much their metadata
	// is about the $text in it. Hits are the best of both rankings, and have other scores.
	Text *filter.Filter

	MinScore *float64 // leave out points whose score for Vector is lower; nil = none

	GroupBy    string // path in the metadata; empty = no groups
	GroupLimit int    // maximum number of hits with the same value of GroupBy
}

// Hit is a result of a search.
type Hit struct {
	ID    string
	Score float64 // has 24 significant bits: a float32, if it is in range
	Meta  string  // compact JSON; empty = null
}
