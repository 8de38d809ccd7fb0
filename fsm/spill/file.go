// Package spill provides ordered sets that are stored either in in-memory B-trees or in a temporary file. A
// node uses the B-trees. A tool that reads a backup uses the file, so that it can apply the same log with
// the same code in a small, fixed amount of memory.
package spill

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"net/url"

	"github.com/ncruces/go-sqlite3"
)

// A File is a temporary file that holds any number of sets. The File and its sets must be used by a single
// goroutine. The methods of a set return no errors: after a failure, reads find nothing, and Err reports
// the failure.
type File struct {
	conn                  *sqlite3.Conn
	get, seek, put, erase *sqlite3.Stmt
	parts                 uint32 // the number of sets in the file
	err                   error
}

// schema sets up the database and begins a transaction. The transaction is never committed, because the
// data is temporary. Memory use is still bounded, because SQLite writes pages to the file when its 8 MiB
// cache is full.
const schema = `PRAGMA journal_mode=OFF; PRAGMA synchronous=OFF; PRAGMA locking_mode=EXCLUSIVE; PRAGMA cache_size=-8192;
	CREATE TABLE entries (key BLOB PRIMARY KEY, value BLOB); BEGIN`

// Create creates a File. The caller removes it after Close.
func Create(path string) (*File, error) {
	conn, err := sqlite3.Open((&url.URL{Scheme: "file", OmitHost: true, Path: path}).String())
	if err != nil {
		return nil, fmt.Errorf("create %s: %w", path, err)
	}
	f := &File{conn: conn, err: conn.Exec(schema)}
	f.get = f.prepare("SELECT value FROM entries WHERE key = ?")
	f.seek = f.prepare("SELECT value, key FROM entries WHERE key >= ? AND key < ? ORDER BY key LIMIT 1")
	f.put = f.prepare("INSERT INTO entries VALUES (?, ?) ON CONFLICT DO UPDATE SET value = excluded.value")
	f.erase = f.prepare("DELETE FROM entries WHERE key = ?")
	if f.err != nil {
		return nil, errors.Join(f.Err(), f.Close())
	}
	return f, nil
}

func (f *File) prepare(sql string) *sqlite3.Stmt {
	stmt, _, err := f.conn.Prepare(sql)
	f.err = cmp.Or(f.err, err)
	return stmt
}

// Err returns the first error. f may be nil.
func (f *File) Err() error {
	if f == nil || f.err == nil {
		return nil
	}
	return fmt.Errorf("access the temporary file that holds the keys: %w", f.err)
}

// Close closes the file. f may be nil.
func (f *File) Close() error {
	if f == nil {
		return nil
	}
	return errors.Join(f.get.Close(), f.seek.Close(), f.put.Close(), f.erase.Close(), f.conn.Close())
}

// run executes stmt and returns the columns of its first row, or nil if there is no row.
func (f *File) run(stmt *sqlite3.Stmt, params ...[]byte) (columns [][]byte) {
	for i, param := range params {
		f.err = cmp.Or(f.err, stmt.BindBlob(i+1, param))
	}
	if f.err != nil {
		return nil
	}
	if stmt.Step() {
		for i := range stmt.ColumnCount() {
			columns = append(columns, stmt.ColumnBlob(i, nil))
		}
	}
	f.err = cmp.Or(stmt.Err(), stmt.Reset())
	return columns
}

// A part stores one set within a File. It consists of the entries whose keys begin with the part's number.
type part struct {
	file   *File
	number uint32
}

const prefixBytes = 4

func (f *File) newPart() part {
	f.parts++
	return part{f, f.parts}
}

// prefix returns the prefix of all keys in the part. Keys that are passed to the other methods must include
// it.
func (p part) prefix() []byte { return binary.BigEndian.AppendUint32(make([]byte, 0, 64), p.number) }

func (p part) get(key []byte) (value []byte, ok bool) {
	if columns := p.file.run(p.file.get, key); columns != nil {
		return columns[0], true
	}
	return nil, false
}

func (p part) put(key, value []byte) { p.file.run(p.file.put, key, value) }

func (p part) delete(key []byte) { p.file.run(p.file.erase, key) }

// ascend calls yield, in key order, for each entry whose key is at least from. It strips the part's prefix
// from the keys. yield may use the file.
func (p part) ascend(from []byte, yield func(key, value []byte) bool) {
	end := part{number: p.number + 1}.prefix()
	for {
		columns := p.file.run(p.file.seek, from, end)
		if columns == nil || !yield(columns[1][prefixBytes:], columns[0]) {
			return
		}
		from = append(columns[1], 0) // Appending a zero byte gives the next possible key.
	}
}
