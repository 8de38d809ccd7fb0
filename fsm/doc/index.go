// Package doc searches documents. A document is an item of the key-value state, under the key
// doc:{collection}:{id}. The Index is updated with every change of the state. It can be rebuilt
// from the state, so snapshots and checksums do not contain it. Only the goroutine that applies
// entries writes to it.
//
// To search, obtain a Reader or Keys while holding the lock that excludes changes; this takes
// constant time. The search itself needs no lock and sees the documents as they were at that
// moment, so searches do not delay writes.
//
// A collection is a sequence of rows in segments. Writing a document appends a row and marks the
// document's previous row as dead. When most rows of a segment are dead, its live rows are appended
// again and the segment is dropped. Rows never change, so an index of a segment stays valid. The
// index of a field is built when a filter first names the field, and is kept in the node's cache.
// If the cache has no room, the rows are scanned instead. A find prefers an ordered index from
// package state, from which it reads only the requested page.
//
//	index.go    the index: all collections
//	segment.go  rows, and the segments they are in
//	reader.go   a collection at one offset, and the rows that match a filter
//	find.go     finds, which read an ordered index or sort the matching rows
//	page.go     the first documents of an order, and the position at which a page begins
//	search.go   a ranked search; package search has the ranking
//	memory.go   the size of the rows, and freeing replaced documents
//	keys.go     the read-only docidx: keys, for compatibility with RustKissVDB
package doc

import (
	"strings"
	"unsafe"

	"github.com/kissvdb/kissvdb/fsm/cache"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/fsm/tree"
)

// Index is the index of all documents.
type Index struct {
	// collections holds all collections that have documents. Each map key is the collection's name followed
	// by a colon, so that collections sort in the same order as the keys of their documents.
	collections tree.Map[*collection]
	live        int
	cache       *cache.Cache
	store       *state.Store

	// minSorted and minFiltered are the collection sizes from which finds use an ordered index. They equal
	// minSortedDocuments and minFilteredDocuments, unless a test has lowered them.
	minSorted, minFiltered int
}

// New returns the index of the documents in s. The indexes that searches build are charged to the cache c.
// If c is nil, their memory is unlimited.
func New(s *state.Store, c *cache.Cache) *Index {
	x := &Index{
		collections: tree.NewMap[*collection](), cache: c, store: s,
		minSorted: minSortedDocuments, minFiltered: minFilteredDocuments,
	}
	if c != nil {
		s.SetCache(c)
	}
	for item := range s.All(record.DocumentPrefix) {
		x.Replace(0, nil, item)
	}
	return x
}

// Len returns the number of documents, including expired ones that were not deleted
// yet.
func (x *Index) Len() int { return x.live }

// LenOf is like Len, but counts only the documents of the given collection.
func (x *Index) LenOf(collection string) int {
	if c, ok := x.collections.Get(collection + ":"); ok {
		return c.live
	}
	return 0
}

// Size returns a function that computes the approximate size of the index in bytes. The returned function
// may run concurrently with changes to the index.
func (x *Index) Size() func() int64 {
	var (
		segments    []*segment
		collections []*collection
		rows        int64
	)
	x.collections.Scan(func(_ string, c *collection) bool {
		collections = append(collections, c)
		for _, s := range c.segments {
			segments = append(segments, s)
			rows += int64(cap(s.rows))
		}
		return true
	})
	return func() int64 {
		n := rows * int64(unsafe.Sizeof(row{}))
		for _, s := range segments {
			n += int64(unsafe.Sizeof(*s)) + s.index.Bytes()
		}
		for _, c := range collections {
			n += c.vocabulary.Bytes()
		}
		return n
	}
}

// Replace updates the index after item has replaced old in the state; either may be nil. offset is the
// offset of the last event of the entry that made the change. Items that are not documents are ignored. The
// caller must hold the lock that excludes readers.
func (x *Index) Replace(offset uint64, old, item *state.Item) {
	name, ok := collectionOf(old, item)
	if !ok {
		return
	}
	c, known := x.collections.Get(name)
	if !known {
		c = &collection{cache: x.cache}
		x.collections.Set(strings.Clone(name), c)
	}
	if old != nil {
		c.remove(offset, old)
		x.live--
	}
	if item != nil {
		c.add(item)
		x.live++
	}
	if c.live == 0 {
		x.collections.Delete(name)
	}
}

// collectionOf returns the collection name, followed by a colon, of the document that changes from old to
// item. ok is false if the item is not a document.
func collectionOf(old, item *state.Item) (name string, ok bool) {
	if item == nil {
		item = old
	}
	if item == nil {
		return "", false
	}
	key := item.Key()
	collection, id, ok := record.SplitDocumentKey(key)
	if !ok {
		return "", false
	}
	end := len(key) - len(id)
	return key[end-len(collection)-1 : end], true
}
