// Package dbfile measures, copies and trims the files of an SQLite database. It relies only on SQLite's documented file
// formats, and never opens a connection.
//
//	location.go                    the names of the files, and their removal
//	usage.go, room.go              the space that the database takes, and what else fits on its disk
//	format.go                      the layout of the database, the WAL and the WAL index
//	image.go                       the pages of a database as of one moment
//	chunkedcopy.go, copyplan.go    the incremental copy that snapshots share, and what an update of it writes
//	patches.go                     changed pages that are appended to the file of a chunk
//	freelist.go                    reading the free list, and turning free pages into holes
//	freeorder.go                   sorting the free list, so that a vacuum is fast
package dbfile
