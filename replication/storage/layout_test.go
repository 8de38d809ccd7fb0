package storage

import (
	"bytes"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/durable"
)

// TestLayout checks that a received snapshot is split into the same files as on its sender if the files are
// large enough, and that they can be hard-linked while the snapshot is read.
func TestLayout(t *testing.T) {
	dir := t.TempDir()
	large := func(c string) string { return strings.Repeat(c, minPart) }
	sender := openTestSnapshots(t, filepath.Join(dir, "sender"))
	id := takeSnapshot(t, sender, 7, 1, "data", writeFile(t, dir, "a", large("a")), writeFile(t, dir, "b", "small"),
		writeFile(t, dir, "c", "one"), writeFile(t, dir, "d", large("d")+"d"), writeFile(t, dir, "e", "end"))
	content, err := readSnapshot(t, sender, id)
	must(t, err)
	sent, r, err := sender.Open(id)
	must(t, err)
	must(t, r.Close())

	for _, c := range []struct {
		name    string
		layout  []byte
		entry   uint64
		content string // the expected content of the second file, if there is one
	}{
		{"known", sent.Peers, 7, large("a")},
		{"of another entry", sent.Peers, 6, ""},
		{"of a node that sends none", nil, 7, ""},
		{"malformed", []byte("[1,"), 7, ""},
		{"of negative sizes", []byte("[-5,-9000000]"), 7, ""},
		{"larger than the snapshot", []byte("[1000000000000]"), 7, ""},
		{"of very many files", append(bytes.Repeat([]byte("1048576,"), maxLayout/8), ']'), 7, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := openTestSnapshots(t, t.TempDir())
			(&Store{disk: s}).Expect(&raft.InstallSnapshotRequest{LastLogIndex: c.entry, LastLogTerm: 1, Peers: c.layout})
			sink := createSnapshot(t, s, 7, 1)
			if _, err := io.Copy(sink, iotest.HalfReader(strings.NewReader(content))); err != nil {
				t.Fatal(err)
			}
			id := finish(t, sink)
			if got, err := readSnapshot(t, s, id); err != nil || got != content {
				t.Errorf("%d bytes, want %d: %v", len(got), len(content), err)
			}
			if second, _ := os.ReadFile(filepath.Join(s.dir, id, "001.part")); string(second) != c.content {
				t.Errorf("the second file has %d bytes, want %d", len(second), len(c.content))
			}
		})
	}
	if sizes := parts(sent.Peers); len(sizes) != 4 {
		t.Errorf("%v of %s", sizes, sent.Peers)
	}
}

// TestHolesNeedNoRoom checks that zeros in a received snapshot take no disk space, and that the next receiver learns
// of that.
func TestHolesNeedNoRoom(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("this machine does not run Linux, where holes are measured")
	}
	s := openTestSnapshots(t, t.TempDir())
	sent, r, err := s.Open(takeSnapshot(t, s, 7, 1, "data"+string(make([]byte, 4*minPart))))
	must(t, err)
	must(t, r.Close())
	if size := DiskSize(&raft.InstallSnapshotRequest{Size: sent.Size, Peers: sent.Peers}); size == 0 || size > minPart {
		t.Errorf("a snapshot of zeros needs %d of its %d bytes", size, sent.Size)
	}
}

// TestLink checks that the next unread file of a snapshot can be hard-linked, but only if it has exactly
// the requested size.
func TestLink(t *testing.T) {
	dir := t.TempDir()
	s := openTestSnapshots(t, filepath.Join(dir, "snapshots"))
	grown := writeFile(t, dir, "grown", "grown")
	id := takeSnapshot(t, s, 1, 1, "data", writeFile(t, dir, "part", "part"), grown)
	appendFile(t, grown, "more")
	_, r, err := s.Open(id)
	must(t, err)
	defer r.Close()
	to := filepath.Join(dir, "link")
	read := func(want string) {
		t.Helper()
		b := make([]byte, len(want))
		if _, err := io.ReadFull(r, b); err != nil || string(b) != want {
			t.Fatalf("%q, %v", b, err)
		}
	}
	read("da")
	if durable.Link(r, to, 4) {
		t.Error("a file was linked in its middle")
	}
	read("ta")
	if durable.Link(r, to, 3) {
		t.Error("a file of another size was linked")
	}
	if !durable.Link(r, to, 4) {
		t.Error("a file was not linked")
	}
	read("part")
	if got, err := os.ReadFile(to); err != nil || string(got) != "part" {
		t.Errorf("%q, %v", got, err)
	}
	if durable.Link(r, filepath.Join(dir, "other"), 5) {
		t.Error("a file was linked that has grown")
	}
	read("grown")
}

// FuzzParts checks that no layout from another node results in tiny files or negative sizes.
func FuzzParts(f *testing.F) {
	f.Add([]byte("[1,2,3000000]"))
	f.Fuzz(func(t *testing.T, layout []byte) {
		cuts := parts(layout)
		for i, cut := range cuts {
			if cut <= 0 || cut < minPart && i+1 < len(cuts) && cuts[i+1] < minPart {
				text, _ := json.Marshal(cuts)
				t.Fatalf("%s", text)
			}
		}
	})
}
