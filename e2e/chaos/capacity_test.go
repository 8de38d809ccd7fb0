package main

import (
	"os"
	"path/filepath"
	"testing"
)

func TestFreeSpaceFollowsFiles(t *testing.T) {
	const capacity = 1000
	dir := filepath.Join(t.TempDir(), "data")
	file, link := filepath.Join(dir, "file"), filepath.Join(dir, "snapshot", "link")
	for _, step := range []struct {
		name string
		do   func() error
		want uint64
	}{
		{"no directory", nothing, capacity},
		{"empty directories", func() error { return os.MkdirAll(filepath.Dir(link), 0o700) }, capacity},
		{"a file", func() error { return os.WriteFile(file, make([]byte, 300), 0o600) }, 700},
		{"a second link", func() error { return os.Link(file, link) }, 700},
		{"one link removed", func() error { return os.Remove(file) }, 700},
		{"more than fits", func() error { return os.Truncate(link, 2*capacity) }, 0},
		{"both links removed", func() error { return os.Remove(link) }, capacity},
	} {
		if err := step.do(); err != nil {
			t.Fatal(err)
		}
		if got := freeSpace(dir, capacity); got != step.want {
			t.Errorf("%s: %d bytes are free, want %d", step.name, got, step.want)
		}
	}
}
