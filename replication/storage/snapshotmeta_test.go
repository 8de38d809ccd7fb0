package storage

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

// TestLongSnapshotMeta checks that the metadata may grow with the number of files, and only with that. A long
// address takes the place of the first 195,000 files.
func TestLongSnapshotMeta(t *testing.T) {
	s := openTestSnapshots(t, t.TempDir())
	sink := createSnapshot(t, s, 1, 1)
	sink.meta.Configuration.Servers = []raft.Server{{Address: raft.ServerAddress(strings.Repeat("a", baseMetaBytes-1000))}}
	dir := t.TempDir()
	for i := range 50 {
		must(t, attach(t, sink, writeFile(t, dir, fmt.Sprint(i), "x")))
	}
	id := finish(t, sink)
	path := filepath.Join(s.dir, id, snapshotMetaFile)
	if info, err := os.Stat(path); err != nil || info.Size() <= baseMetaBytes {
		t.Fatalf("the metadata is too short for this test: %v", err)
	}
	if _, err := readSnapshotMeta(s.dir, id); err != nil {
		t.Errorf("the metadata that was written cannot be read: %v", err)
	}
	must(t, os.Truncate(path, 2*baseMetaBytes))
	if err := checkMetaSize(path); !errors.Is(err, errSnapshotDamaged) {
		t.Errorf("a length that the files do not explain is not reported as damage: %v", err)
	}
}

func TestLongestFileDescription(t *testing.T) {
	text, err := json.Marshal(SnapshotFile{
		Name: fmt.Sprintf("%d.part", math.MaxInt32), Size: math.MaxInt64, Sum: math.MaxUint32, ID: rand.Text(),
	})
	if err != nil || len(text) > fileMetaBytes/2 {
		t.Errorf("a file takes %d bytes of metadata, and %d are allowed: %v", len(text), fileMetaBytes/2, err)
	}
}
