package sqlite_test

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cespare/xxhash/v2"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite"
)

// startTime is the store's time of the first entry, Unix ms.
const startTime = 1_700_000_000_123

// replica is a store that is driven as the state machine drives it.
type replica struct {
	*sqlite.Store
	sqlite.Runner
	t      testing.TB
	path   string
	change record.Change
	index  uint64
	offset uint64
	format uint64 // record format
}

// newReplica opens a store in dir, or in memory if dir is empty.
func newReplica(t testing.TB, dir string) *replica {
	t.Helper()
	r := &replica{t: t, format: record.Format}
	if dir != "" {
		r.path = filepath.Join(dir, "sqlite", "test.db")
	}
	r.open()
	t.Cleanup(r.close)
	return r
}

func (r *replica) open() {
	r.t.Helper()
	s, err := sqlite.Open(sqlite.Config{Path: r.path})
	if err != nil {
		r.t.Fatal(err)
	}
	r.Store, r.Runner = s, s.Runner()
}

func (r *replica) close() {
	r.t.Helper()
	if err := r.Store.Close(); err != nil {
		r.t.Error(err)
	}
}

// stmt returns a statement with parameters.
func stmt(sql string, params ...any) record.SQLStatement {
	s := record.SQLStatement{SQL: []byte(sql)}
	for _, p := range params {
		switch v := p.(type) {
		case nil:
			s.Params.Add(record.SQLValue{})
		case int:
			s.Params.Add(record.SQLValue{Type: record.SQLInteger, Int: int64(v)})
		case float64:
			s.Params.Add(record.SQLValue{Type: record.SQLReal, Real: v})
		case string:
			s.Params.Add(record.SQLValue{Type: record.SQLText, Bytes: []byte(v)})
		case []byte:
			s.Params.Add(record.SQLValue{Type: record.SQLBlob, Bytes: v})
		default:
			panic(fmt.Sprintf("parameter of type %T", p))
		}
	}
	return s
}

// rec encodes one record of statements.
func rec(statements ...record.SQLStatement) []byte {
	return record.NewSQLExec(statements...).Append(nil)
}

// sql encodes a record of one statement.
func sql(text string, params ...any) []byte { return rec(stmt(text, params...)) }

// apply applies an entry of records and returns their results.
func (r *replica) apply(records ...[]byte) []record.Result {
	r.t.Helper()
	results, err := r.try(records...)
	if err != nil {
		r.t.Fatal(err)
	}
	return results
}

func (r *replica) exec(rec []byte) (record.Result, error) {
	r.change.Format = r.format
	return r.Exec(&r.change, r.index, rec)
}

func (r *replica) try(records ...[]byte) ([]record.Result, error) {
	r.index++
	r.change.Reset(startTime+int64(r.index)*1000, r.offset)
	var results []record.Result
	for _, rec := range records {
		res, err := r.exec(rec)
		if err != nil {
			return nil, err
		}
		results = append(results, res)
	}
	if err := r.Flush(); err != nil {
		return nil, err
	}
	if err := r.Commit(r.index); err != nil {
		return nil, err
	}
	r.offset = r.change.Offset
	return results, r.Next()
}

// must applies an entry, and fails the test if any of its records is refused.
func (r *replica) must(records ...[]byte) []record.Result {
	r.t.Helper()
	results := r.apply(records...)
	for i, res := range results {
		if res.Fault != nil {
			r.t.Fatalf("record %d, %q: %v", i, records[i], res.Fault)
		}
	}
	return results
}

// validate validates a statement for the log.
func (r *replica) validate(s record.SQLStatement) error {
	return r.Queries.Validate(r.t.Context(), record.NewSQLExec(s), sqlite.Allowed{})
}

// rows applies a statement and formats its rows.
func (r *replica) rows(text string, params ...any) string {
	r.t.Helper()
	var b strings.Builder
	for i, row := range r.must(sql(text, params...))[0].SQL[0].Rows {
		if i > 0 {
			b.WriteByte('\n')
		}
		for j, v := range row {
			if j > 0 {
				b.WriteByte('|')
			}
			b.WriteString(format(v))
		}
	}
	return b.String()
}

func format(v record.SQLValue) string {
	switch v.Type {
	case record.SQLInteger:
		return fmt.Sprint(v.Int)
	case record.SQLReal:
		return fmt.Sprintf("%v", v.Real)
	case record.SQLText:
		return string(v.Bytes)
	case record.SQLBlob:
		return fmt.Sprintf("x'%x'", v.Bytes)
	}
	return "NULL"
}

// digest returns the hash of the replicated state.
func (r *replica) digest() string {
	r.t.Helper()
	z, err := r.Freeze(false)
	if err != nil {
		r.t.Fatal(err)
	}
	d := xxhash.New()
	err = z.Digest(r.t.Context(), record.ChecksumStoredColumns, func(b []byte) error {
		_, err := d.Write(b)
		return err
	})
	if err != nil {
		r.t.Fatal(err)
	}
	if err := z.Release(); err != nil {
		r.t.Fatal(err)
	}
	return fmt.Sprintf("%016x", d.Sum64())
}

// snapshot is an encoded snapshot.
type snapshot struct {
	index, offset uint64
	blocks        [][]byte
	attached      [][]byte // the content of each file
}

// size returns the size of the attached files.
func (s snapshot) size() (n int) {
	for _, file := range s.attached {
		n += len(file)
	}
	return n
}

// reader returns the attached files as one stream.
func (s snapshot) reader() io.Reader {
	var files []io.Reader
	for _, file := range s.attached {
		files = append(files, bytes.NewReader(file))
	}
	return io.MultiReader(files...)
}

func (r *replica) snapshot() snapshot {
	r.t.Helper()
	z, err := r.Freeze(true)
	if err != nil {
		r.t.Fatal(err)
	}
	s := r.persist(z)
	s.index, s.offset = r.index, r.offset
	return s
}

// persist encodes and releases z. The replica may apply entries concurrently.
func (r *replica) persist(z *sqlite.Frozen) (s snapshot) {
	r.t.Helper()
	err := z.Encode(func(block []byte) error {
		s.blocks = append(s.blocks, bytes.Clone(block))
		return nil
	})
	if err != nil {
		r.t.Fatal(err)
	}
	err = z.Attach(func(f *os.File, size int64) error {
		part := make([]byte, size)
		s.attached = append(s.attached, part)
		_, err := f.ReadAt(part, 0)
		return err
	})
	if err != nil {
		r.t.Fatal(err)
	}
	if err := z.Release(); err != nil {
		r.t.Fatal(err)
	}
	return s
}

// restore restores a snapshot and reports whether the store used its own file.
func (r *replica) restore(s snapshot) (local bool) {
	r.t.Helper()
	x := r.NewRestore()
	for _, block := range s.blocks {
		if err := x.Add(block); err != nil {
			r.t.Fatal(err)
		}
	}
	attached := s.reader()
	local = x.Local()
	if err := x.Read(attached); err != nil {
		r.t.Fatal(err)
	}
	if left, _ := io.Copy(io.Discard, attached); left != 0 {
		r.t.Errorf("%d bytes of what was attached are left", left)
	}
	if err := x.Commit(); err != nil {
		r.t.Fatal(err)
	}
	r.index, r.offset = s.index, s.offset
	return local
}
