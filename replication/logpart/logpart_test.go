package logpart

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"testing"

	"github.com/hashicorp/raft"
)

// TestFormat pins the bytes that backups contain, and reads them back.
func TestFormat(t *testing.T) {
	entries := []*raft.Log{
		{Index: 4, Term: 1, Data: []byte("a")},
		{Index: 5, Term: 2, Type: raft.LogNoop},
		{Index: 6, Term: 2, Data: []byte("bc")},
	}
	store := raft.NewInmemStore()
	if err := store.StoreLogs(entries); err != nil {
		t.Fatal(err)
	}
	if _, err := Read(store, 2, 6, 1); !errors.Is(err, ErrTrimmed) {
		t.Errorf("entries before the log: %v", err)
	}
	first, err := Read(store, 3, 6, 1) // Read returns one entry, although that entry exceeds the limit.
	if err != nil {
		t.Fatal(err)
	}
	rest, err := Read(store, first.Last, 6, 1<<10)
	if err != nil {
		t.Fatal(err)
	}
	if got, want := binary.LittleEndian.Uint32(rest.Data), crc32.Checksum([]byte("\x01\x00\x01a"), crc32.MakeTable(crc32.Castagnoli)); got != want {
		t.Errorf("the checksum of the previous entry is %x, want %x", got, want)
	}
	all := Part{First: first.First, Last: rest.Last, Data: Join(first.Data, rest.Data)}
	if want := "\x00\x00\x00\x00" + "\x01\x00\x01a" + "\x02\x01\x00" + "\x02\x00\x02bc"; string(all.Data) != want {
		t.Fatalf("%q, want %q", all.Data, want)
	}
	n, last := 0, uint32(0)
	err = all.Walk(func(l *raft.Log, sum, previous uint32) error {
		if want := entries[n]; l.Index != want.Index || l.Term != want.Term || l.Type != want.Type || !bytes.Equal(l.Data, want.Data) || previous != last {
			t.Errorf("%+v after checksum %x, want %+v after %x", l, previous, want, last)
		}
		n, last = n+1, sum
		return nil
	})
	if err != nil || n != len(entries) {
		t.Errorf("%d entries, %v", n, err)
	}
}
