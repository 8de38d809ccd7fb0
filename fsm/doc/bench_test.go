package doc_test

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/kissvdb/kissvdb/fsm/doc"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/state"
)

// people returns a store and its index, with n documents in one collection that were written out of id
// order.
func people(b testing.TB, n int) (*state.Store, *doc.Index, *record.Change) {
	b.Helper()
	var (
		store  = state.New()
		index  = doc.New(store, nil)
		change record.Change
		rng    = rand.New(rand.NewPCG(1, 1))
	)
	for _, i := range rng.Perm(n) {
		change.Reset(1, change.Offset)
		write(store, index, &change, i)
	}
	return store, index, &change
}

// write writes a document of about 200 bytes.
func write(store *state.Store, index *doc.Index, change *record.Change, i int) {
	writeAs(store, index, change, i, i)
}

// writeAs writes the content of document i under the given id.
func writeAs(store *state.Store, index *doc.Index, change *record.Change, id, i int) {
	store.Put(change, &record.StatePut{
		Key: []byte(record.DocumentKey("people", fmt.Sprintf("user-%08d", id))),
		Value: fmt.Appendf(nil, `{"name":"Person %d","email":"person%d@example.com","age":%d,"score":%d.%02d,"city":"city%d","active":%t,"tags":["t%d","t%d"],"address":{"street":"Street %d","zip":"%05d"}}`,
			i, i, i%90, i*7919%100000, i%100, i%500, i%3 == 0, i%10, i%7, i%1000, i%99999),
	})
	store.Commit(func(old, item *state.Item) { index.Replace(change.Offset, old, item) })
}

// BenchmarkFind finds a page of 20 among 100,000 documents, with the indexes already built.
func BenchmarkFind(b *testing.B) {
	_, index, change := people(b, 100_000)
	for _, c := range []struct{ name, filter, after string }{
		{"unique", `{"email":"person54321@example.com"}`, ""},
		{"equal", `{"city":"city77"}`, ""},
		{"common", `{"active":true}`, "user-00050000"},
		{"two", `{"city":"city77","active":true}`, ""},
		{"nested", `{"address.zip":"00077"}`, ""},
		{"range narrow", `{"score":{"$gte":500,"$lt":600}}`, ""},
		{"range wide", `{"score":{"$gt":50000}}`, "user-00050000"},
		{"range of few values", `{"age":{"$gte":30,"$lte":40}}`, ""},
		{"contains", `{"tags":{"$contains":"t3"}}`, ""},
		{"none", `{"city":"nowhere"}`, ""},
		{"all", ``, "user-00050000"},
	} {
		b.Run(c.name, func(b *testing.B) {
			q := &doc.Query{After: c.after, Limit: 20}
			if c.filter != "" {
				f, err := filter.Parse([]byte(c.filter))
				if err != nil {
					b.Fatal(err)
				}
				q.Filter = f
			}
			find(b, index, change.Offset, q)
			for b.Loop() {
				find(b, index, change.Offset, q)
			}
		})
	}
}

// BenchmarkSort finds a sorted page of 20 among 100,000 documents, with the ordered index already built.
func BenchmarkSort(b *testing.B) {
	store, index, change := people(b, 100_000)
	for _, c := range []struct {
		name   string
		sort   []string
		filter string
		write  bool
	}{
		{"different numbers", []string{"-score"}, "", false},
		{"few different numbers", []string{"age"}, "", false},
		{"strings", []string{"email"}, "", false},
		{"two fields", []string{"city", "-age"}, "", false},
		{"of a third", []string{"-score"}, `{"active":true}`, false},
		{"of one in 500", []string{"-score"}, `{"city":"city77"}`, false},
		{"after a write", []string{"-score"}, "", true},
	} {
		b.Run(c.name, func(b *testing.B) {
			q := &doc.Query{Limit: 20}
			var err error
			if q.Sort, err = filter.ParseSort(c.sort); err != nil {
				b.Fatal(err)
			}
			if c.filter != "" {
				if q.Filter, err = filter.Parse([]byte(c.filter)); err != nil {
					b.Fatal(err)
				}
			}
			i := 0
			find(b, index, change.Offset, q)
			for ; b.Loop(); i++ {
				if c.write {
					change.Reset(1, change.Offset)
					write(store, index, change, i*7919%100_000)
				}
				if q.After = find(b, index, change.Offset, q); i%100 == 0 {
					q.After = ""
				}
			}
		})
	}
}

// BenchmarkFirstSort measures the first find with a given sort, which has to build the ordered index.
func BenchmarkFirstSort(b *testing.B) {
	store, _, _ := people(b, 100_000)
	sort, err := filter.ParseSort([]string{"-score"})
	if err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		b.StopTimer()
		store.DropIndexes()
		index := doc.New(store, nil)
		b.StartTimer()
		find(b, index, 1, &doc.Query{Sort: sort, Limit: 20})
	}
}

// BenchmarkFirstFind measures the first find that filters on a field, which has to build the field's index.
func BenchmarkFirstFind(b *testing.B) {
	store, _, _ := people(b, 100_000)
	f, err := filter.Parse([]byte(`{"city":"city77"}`))
	if err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		b.StopTimer()
		index := doc.New(store, nil)
		b.StartTimer()
		if _, _, err := index.Reader("people", 1, 1).Find(context.Background(), &doc.Query{Filter: f, Limit: 20}); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkWriteAndFind writes a document before each find.
func BenchmarkWriteAndFind(b *testing.B) {
	store, index, change := people(b, 100_000)
	f, err := filter.Parse([]byte(`{"city":"city77"}`))
	if err != nil {
		b.Fatal(err)
	}
	i := 0
	find := func() {
		change.Reset(1, change.Offset)
		write(store, index, change, i*7919%100_000)
		i++
		if _, _, err := index.Reader("people", change.Offset, 1).Find(context.Background(), &doc.Query{Filter: f, Limit: 20}); err != nil {
			b.Fatal(err)
		}
	}
	find()
	for b.Loop() {
		find()
	}
}

// BenchmarkWrite overwrites documents in a collection that has either no ordered indexes or three.
func BenchmarkWrite(b *testing.B) {
	for name, fields := range map[string][]string{"plain": nil, "indexed": {"-score", "email", "address.zip"}} {
		b.Run(name, func(b *testing.B) {
			const n = 100_000
			store, index, change := people(b, n)
			for _, field := range fields {
				sort, err := filter.ParseSort([]string{field})
				if err != nil {
					b.Fatal(err)
				}
				find(b, index, change.Offset, &doc.Query{Sort: sort, Limit: 20})
			}
			for i := 0; b.Loop(); i++ {
				change.Reset(1, change.Offset)
				writeAs(store, index, change, i*7919%n, n+i)
			}
		})
	}
}

// BenchmarkRestore reads a million documents from a snapshot and builds their index, as a starting node
// does.
func BenchmarkRestore(b *testing.B) {
	store, _, _ := people(b, 1_000_000)
	var blocks [][]byte
	if err := store.Freeze().Encode(func(block []byte) error {
		blocks = append(blocks, bytes.Clone(block))
		return nil
	}); err != nil {
		b.Fatal(err)
	}
	read := func() *state.Store {
		builder := state.NewBuilder()
		for _, block := range blocks {
			items, err := state.DecodeItems(block)
			if err == nil {
				err = builder.Add(block, items)
			}
			if err != nil {
				b.Fatal(err)
			}
		}
		restored, err := builder.Store()
		if err != nil {
			b.Fatal(err)
		}
		return restored
	}
	b.Run("state", func(b *testing.B) {
		for b.Loop() {
			read()
		}
	})
	b.Run("state and index", func(b *testing.B) {
		for b.Loop() {
			doc.New(read(), nil)
		}
	})
}

// BenchmarkKey reads the key "docidx:people:city:city77", which lists the ids of the people in one city.
func BenchmarkKey(b *testing.B) {
	_, index, change := people(b, 100_000)
	read := func() {
		if item, err := indexKey(context.Background(), index.Reader("people", change.Offset, change.Time), "docidx:people:city:city77"); err != nil || item == nil {
			b.Fatal(item, err)
		}
	}
	read()
	for b.Loop() {
		read()
	}
}
