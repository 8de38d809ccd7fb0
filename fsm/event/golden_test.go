package event

import (
	"bytes"
	"flag"
	"os"
	"path/filepath"
	"testing"
)

var update = flag.Bool("update", false, "rewrite the golden files")

const goldenHead = 44

// TestGoldenFormats reads directories and snapshots that earlier versions have written. The newest segment
// is uncompressed in v1, and compressed but unsealed in v2.
func TestGoldenFormats(t *testing.T) {
	t.Parallel()
	m := generator{value: 300}
	if *update {
		writeGolden(t, testConfig(t.TempDir()), m)
	}
	for _, version := range []string{"v1", "v2"} {
		cfg := testConfig(t.TempDir())
		copyDir(t, filepath.Join("testdata", version, "segments"), cfg.Dir)
		l := open(t, cfg)
		wantHistory(t, l, m, 1, goldenHead)
		awaitSealed(t, l)
		fill(t, l, m, goldenHead+9, 3)
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
		wantHistory(t, open(t, cfg), m, 1, goldenHead+9)

		stream, err := os.ReadFile(filepath.Join("testdata", version, "snapshot"))
		if err != nil {
			t.Fatal(err)
		}
		for _, dir := range []string{"", t.TempDir()} {
			other := open(t, testConfig(dir))
			if err := restore(other, bytes.NewReader(stream)); err != nil {
				t.Fatal(err)
			}
			wantHistory(t, other, m, 1, goldenHead)
		}
	}
}

func writeGolden(t *testing.T, cfg Config, m generator) {
	t.Helper()
	l := open(t, cfg)
	fill(t, l, m, goldenHead, 1)
	awaitSealed(t, l)
	f := l.Freeze()
	stream := snapshot(t, f)
	f.Release()
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join("testdata", "v2")
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	copyDir(t, cfg.Dir, filepath.Join(dir, "segments"))
	if err := os.WriteFile(filepath.Join(dir, "snapshot"), stream, 0o644); err != nil {
		t.Fatal(err)
	}
}
