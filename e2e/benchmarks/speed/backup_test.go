package speed

import (
	"bufio"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// megabytes sets the amount of test data. A large value turns TestIncrementalBackup into a benchmark:
//
//	KISSVDB_FULL_TESTS=1 go test ./e2e/benchmarks/speed -run IncrementalBackup -v -timeout 2h -megabytes 1000
var megabytes = flag.Int("megabytes", 4, "how much of each kind of data is in a backup")

const (
	backupText = 500 // the bytes of text in each document and row
	backupDim  = 384
)

// backupData writes data of each kind to one node.
type backupData struct {
	t    testing.TB
	dir  string
	node *harness.Process
	rng  *rand.Rand
}

// run runs a kissvdb command against the node and returns its output.
func (d *backupData) run(args ...string) string {
	d.t.Helper()
	bin := harness.Program(d.t)
	cmd := exec.Command(bin, args...)
	_, port, _ := strings.Cut(strings.TrimPrefix(d.node.URL, "http://"), ":")
	cmd.Env = append(os.Environ(), "PORT="+port)
	out, err := cmd.CombinedOutput()
	if err != nil {
		d.t.Fatalf("%q: %v\n%s", args, err, out)
	}
	return string(out)
}

// load creates a file with the content that fill writes, and imports it into the node.
func (d *backupData) load(into, name string, fill func(w io.Writer)) {
	d.t.Helper()
	path := filepath.Join(d.dir, name)
	f, err := os.Create(path)
	if err != nil {
		d.t.Fatal(err)
	}
	w := bufio.NewWriter(f)
	fill(w)
	if err := w.Flush(); err != nil {
		d.t.Fatal(err)
	}
	if err := f.Close(); err != nil {
		d.t.Fatal(err)
	}
	d.run("import", into, path)
	if err := os.Remove(path); err != nil {
		d.t.Fatal(err)
	}
}

func (d *backupData) text() string {
	var b strings.Builder
	for b.Len() < backupText {
		fmt.Fprintf(&b, "word%d ", int(math.Exp(d.rng.Float64()*9)))
	}
	return b.String()
}

func (d *backupData) vector() []float32 {
	v := make([]float32, backupDim)
	for i := range v {
		v[i] = float32(d.rng.NormFloat64())
	}
	return v
}

// change writes a fraction of the documents, keys, rows and vectors. For example, change(1) writes all of
// them, and change(100) writes one in a hundred.
func (d *backupData) change(every int) {
	d.t.Helper()
	texts := *megabytes * 1e6 / backupText
	for _, kind := range []string{"state", "doc/notes"} {
		d.load(kind, "texts.jsonl", func(w io.Writer) {
			for i := 0; i < texts/2; i += every {
				id := i + d.rng.IntN(every)
				if kind == "state" {
					fmt.Fprintf(w, `{"key":"note:%d","value":%q}`+"\n", id*7919, d.text())
				} else {
					fmt.Fprintf(w, `{"_id":"%d","text":%q}`+"\n", id*7919, d.text())
				}
			}
		})
	}
	d.loadVectors(*megabytes*1e6/backupDim/4, every)
	d.insertRows(texts, every, backupText)
}

// loadVectors imports a fraction of the given number of vectors. For example, loadVectors(n, 1) imports n
// vectors, and loadVectors(n, 100) imports n/100 vectors.
func (d *backupData) loadVectors(vectors, every int) {
	d.t.Helper()
	d.load("vector/faces", "vectors.npy", func(w io.Writer) {
		header := fmt.Sprintf("{'descr': '<f4', 'fortran_order': False, 'shape': (%d, %d), }", (vectors+every-1)/every, backupDim)
		fmt.Fprintf(w, "\x93NUMPY\x01\x00\x76\x00%-117s\n", header)
		for i := 0; i < vectors; i += every {
			// The buffered writer reports any error when it is flushed.
			_ = binary.Write(w, binary.LittleEndian, d.vector())
		}
	})
}

// insertRows writes the SQL rows whose ids satisfy id < rows and id%every == 0. Each row has a text of the
// given size in bytes. The first call creates the table.
func (d *backupData) insertRows(rows, every, bytes int) {
	d.t.Helper()
	exec := func(statement string) {
		d.t.Helper()
		if _, err := d.node.Do(harness.RequestContext(d.t), "POST", "/v1/sql/exec", map[string]any{"sql": statement}, nil); err != nil {
			d.t.Fatal(err)
		}
	}
	exec("CREATE TABLE IF NOT EXISTS notes (id INTEGER PRIMARY KEY, text TEXT)")
	// step limits the rows per statement, because statements have a time limit.
	const step = 5000
	for first := 0; first < rows; first += step {
		exec(fmt.Sprintf(`WITH RECURSIVE n(i) AS (SELECT %d UNION ALL SELECT i+1 FROM n WHERE i+1 < %d)
			INSERT OR REPLACE INTO notes SELECT i, hex(randomblob(%d)) FROM n WHERE i %% %d = 0`, first, min(first+step, rows), bytes/2, every))
	}
}

// TestIncrementalBackup changes 1% of the data, scattered over all of it, and checks that each next backup
// stores at most 5% of the full size. It allows another megabyte for the fixed overhead of a
// backup.
func TestIncrementalBackup(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	node := harness.StartProcesses(t, 1, "--sqlite-enabled").Nodes()[0]
	d := &backupData{t: t, dir: t.TempDir(), node: node, rng: rand.New(rand.NewPCG(1, 2))}
	d.change(1)
	backups := filepath.Join(d.dir, "backups")
	first := d.backup(backups)
	for i := range 3 {
		d.change(100)
		if stored := d.backup(backups); stored > first/20+1e6 {
			t.Errorf("the backup after change %d stores %d of %d bytes", i+1, stored, first)
		}
	}
	// The test's cleanup compares the data of all running nodes, which is slow. Kill the node to skip that.
	node.Kill()
	began := time.Now()
	d.run("restore", backups, "--data-dir", filepath.Join(d.dir, "restored"))
	t.Logf("restored in %s", time.Since(began).Round(time.Millisecond))
	d.copySnapshot()
}

// copySnapshot logs how long a plain copy of the restored files takes.
func (d *backupData) copySnapshot() {
	d.t.Helper()
	from, to := filepath.Join(d.dir, "restored", "raft", "snapshots"), filepath.Join(d.dir, "copy")
	began := time.Now()
	if err := os.CopyFS(to, os.DirFS(from)); err != nil {
		d.t.Fatal(err)
	}
	files, _ := filepath.Glob(filepath.Join(to, "*", "*")) // the pattern is valid
	for _, name := range files {
		f, err := os.Open(name)
		if err == nil {
			err = errors.Join(f.Sync(), f.Close())
		}
		if err != nil {
			d.t.Fatal(err)
		}
	}
	d.t.Logf("%d MB copied in %s", dirSize(to)/1e6, time.Since(began).Round(time.Millisecond))
}

// backup takes a backup into the given directory, and returns the number of bytes by which that directory has
// grown.
func (d *backupData) backup(to string) int64 {
	d.t.Helper()
	before, began := dirSize(to), time.Now()
	out := d.run("backup", to+"/")
	grown := dirSize(to) - before
	d.t.Logf("%s%d bytes stored in %s", out, grown, time.Since(began).Round(time.Millisecond))
	return grown
}

// dirSize returns the size of all files below dir.
func dirSize(dir string) (bytes int64) {
	// The error is ignored because dir may not exist.
	_ = filepath.WalkDir(dir, func(_ string, entry os.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			if info, err := entry.Info(); err == nil {
				bytes += info.Size()
			}
		}
		return nil
	})
	return bytes
}
