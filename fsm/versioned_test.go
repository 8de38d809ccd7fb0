package fsm_test

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
)

func versioned(r record.Record) record.Record {
	return &record.Versioned{Format: 6, Record: record.Encode(r)}
}

func unversioned(r record.Record) record.Record { return r }

func transaction(operations ...record.Record) *record.Tx {
	var tx record.Tx
	for _, op := range operations {
		tx.Operations = append(tx.Operations, record.Encode(op))
	}
	return &tx
}

func statement(sql string) *record.SQLExec {
	return record.NewSQLExec(record.SQLStatement{SQL: []byte(sql)})
}

// TestCountersInTransaction checks the SQL functions last_insert_rowid(), changes() and total_changes(). Their
// values must carry over from one statement to the next only within a transaction, and only if that transaction
// is wrapped in a record.Versioned. The same must hold when the log is replayed, and when a rollback forces the
// statements of a log entry to run again.
func TestCountersInTransaction(t *testing.T) {
	t.Parallel()
	note := statement("INSERT INTO seen VALUES (last_insert_rowid() || ' ' || changes() || ' ' || total_changes()) RETURNING x")
	insert := statement("INSERT OR REPLACE INTO t VALUES (6), (7)")
	order := transaction(insert, put("k", "1"), note)
	entries := [][]byte{
		entry(storeTime, statement("CREATE TABLE t(id INTEGER PRIMARY KEY)"), statement("CREATE TABLE seen(x)"), statement("CREATE VIRTUAL TABLE words USING fts5(x)")),
		entry(storeTime,
			versioned(order), versioned(note), order, versioned(transaction(note)),
			versioned(transaction(insert, statement("INSERT OR ROLLBACK INTO t VALUES (7)"))),
			versioned(transaction(note)),
			versioned(&record.Idempotent{Key: []byte("once"), Record: record.Encode(order)}),
			versioned(transaction(statement("INSERT INTO words(rowid, x) VALUES (40, 'a'), (41, 'b'), (42, 'c')"),
				statement("INSERT INTO seen VALUES (last_insert_rowid() || ' ' || changes())"))),
		),
		entry(storeTime, statement("UPDATE seen SET x = x RETURNING x"), &record.Idempotent{Key: []byte("once"), Record: record.Encode(order)}),
	}
	dir := t.TempDir()
	var first []byte
	for run := range 2 {
		f := open(t, onDisk(dir))
		if run == 0 {
			apply(t, f, 1, entries[0])
			first = snapshot(t, f)
		} else if err := f.Restore(bytes.NewReader(first)); err != nil {
			t.Fatal(err)
		}
		apply(t, f, 2, entries[1])
		results := apply(t, f, 3, entries[2])
		var seen []string
		for _, row := range results[0].SQL[0].Rows {
			seen = append(seen, string(row[0].Bytes))
		}
		if want := []string{"7 2 2", "0 0 0", "0 0 0", "0 0 0", "0 0 0", "7 2 2", "42 3"}; !slices.Equal(seen, want) {
			t.Errorf("run %d: %q, want %q", run, seen, want)
		}
		if !results[1].Replayed {
			t.Errorf("the request is another one without its version: %v", results[1].Fault)
		}
		closeFSM(t, f)
	}
}

// TestDeleteByWordsOfItsFormat checks that a delete splits words according to its record format. It uses
// the Thai words for "news" and "rice", which differ only by a tone mark.
func TestDeleteByWordsOfItsFormat(t *testing.T) {
	t.Parallel()
	texts := []string{`{"a":["ข่าว"]}`, `{"a":["ข้าว"]}`}
	for _, filter := range []string{`{"$text":"ข่าว"}`, `{"a":{"$elemMatch":{"$text":"ข่าว"}}}`} {
		docs := record.DocDelete{Collection: []byte("c"), Filter: []byte(filter), Text: true}
		points := record.VectorDeleteMatching(docs)
		for _, del := range []record.Record{&docs, &points, transaction(&docs), transaction(&points)} {
			for want, wrap := range map[uint64]func(record.Record) record.Record{1: versioned, 2: unversioned} {
				f := opened(t, inMemory())
				apply(t, f, 1, entry(storeTime, &record.VectorCreate{Collection: []byte("c"), Dim: 1, Metric: record.Cosine}))
				for i, text := range texts {
					point := record.VectorPut{Collection: []byte("c"), ID: fmt.Append(nil, i), Vector: []byte{0, 0, 0x80, 0x3f}, Meta: []byte(text)}
					apply(t, f, uint64(2+i), entry(storeTime, put(fmt.Sprint("doc:c:", i), text), &point))
				}
				before := f.Offset()
				apply(t, f, 4, entry(storeTime, wrap(del)))
				var format uint64
				f.View(func(v *fsm.View) { format = v.Format })
				if got := f.Offset() - before; got != want || format != 7-want {
					t.Errorf("%T of %s in format %d deletes %d, want %d", del, filter, format, got, want)
				}
			}
		}
	}
}
