package deploy

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/node"
)

func TestMain(m *testing.M) { testenv.Main(m, 2) }

var dryRun = Options{DryRun: true, Timeout: time.Hour}

// files maps the paths in a directory to their contents.
type files map[string]string

// absent is the content that removes a file of an earlier layer.
const absent = "(absent)"

// writeFiles returns a new directory with the files of all layers.
func writeFiles(t *testing.T, layers ...files) string {
	t.Helper()
	dir := t.TempDir()
	for _, layer := range layers {
		for name, content := range layer {
			path := filepath.Join(dir, name)
			must(t, os.MkdirAll(filepath.Dir(path), 0o700))
			must(t, os.WriteFile(path, []byte(content), 0o600))
			if content == absent {
				must(t, os.Remove(path))
			}
		}
	}
	return dir
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// database is a cluster, with the files that have been deployed to it.
type database struct {
	t        *testing.T
	c        *client.Client
	deployed []files

	foreign  bool     // true if the migrations are passed as another tool's folder
	options  Options  // the baseline and the allowed files
	report   *Report  // the result of the last deployment
	warnings []string // the warnings of the last attempt
}

func startCluster(t *testing.T, nodes int) *clienttest.Cluster {
	return clienttest.Start(t, nodes, clienttest.Options{Node: func(cfg *node.Config) { cfg.SQL.Open = true }})
}

func start(t *testing.T) *database {
	t.Parallel()
	return &database{t: t, c: startCluster(t, 1).Client()}
}

// try deploys the files so far with the given changes.
func (db *database) try(changes files, options Options) (*Report, error) {
	dir, folder := writeFiles(db.t, append(db.deployed, changes)...), ""
	if db.foreign {
		folder = filepath.Join(dir, migrationsDir)
	}
	db.warnings = nil
	options.Warn = func(message string) { db.warnings = append(db.warnings, message) }
	options.Allow, options.Baseline = db.options.Allow, db.options.Baseline
	d, err := Read(dir, folder)
	if err != nil {
		return nil, err
	}
	return d.Deploy(db.t.Context(), db.c, options)
}

// deploy checks that a dry run writes nothing, and reports the same as the deployment that follows it.
func (db *database) deploy(changes files) string {
	db.t.Helper()
	before := db.offset()
	planned, err := db.try(changes, dryRun)
	must(db.t, err)
	db.expectOffset(before)
	done, err := db.try(changes, Options{Timeout: time.Hour})
	must(db.t, err)
	db.deployed = append(db.deployed, changes)
	db.report = done
	planned.DryRun = false
	if !reflect.DeepEqual(planned, done) {
		db.t.Errorf("the dry run reports %v, and the deployment %v", planned, done)
	}
	return fmt.Sprint(done.Migrations, done.Sets)
}

// expectWarnings checks that each warning of the last attempt contains the corresponding text.
func (db *database) expectWarnings(want ...string) {
	db.t.Helper()
	if !slices.EqualFunc(db.warnings, want, strings.Contains) {
		db.t.Errorf("got the warnings %q, want %q", db.warnings, want)
	}
}

func (db *database) expectSkipped(want ...string) {
	db.t.Helper()
	if !slices.EqualFunc(db.report.Skipped, want, func(s Skip, file string) bool { return s.File == file }) {
		db.t.Errorf("the skipped files are %v, want %q", db.report.Skipped, want)
	}
}

func (db *database) expectDeleted(want string) {
	db.t.Helper()
	if got := fmt.Sprint(db.report.Deleted); got != "["+want+"]" {
		db.t.Errorf("the deleted rows are %s, want [%s]", got, want)
	}
}

// refuse checks that the changes fail with the given text and write nothing, with and without a dry run.
func (db *database) refuse(changes files, want string) {
	db.t.Helper()
	before := db.offset()
	for _, dry := range []bool{true, false} {
		_, err := db.try(changes, Options{DryRun: dry, Timeout: time.Hour})
		if err == nil || !strings.Contains(err.Error(), want) {
			db.t.Errorf("dry run %t: got %v, want %s", dry, err, want)
		}
	}
	db.expectOffset(before)
}

func (db *database) offset() uint64 {
	db.t.Helper()
	db.expect("SELECT 1", "[1]")
	return db.c.Offset()
}

func (db *database) expectOffset(want uint64) {
	db.t.Helper()
	if got := db.offset(); got != want {
		db.t.Fatalf("the offset has moved from %d to %d", want, got)
	}
}

func (db *database) run(script string) {
	db.t.Helper()
	_, err := db.c.Script(db.t.Context(), script, nil)
	must(db.t, err)
}

// expect compares the rows of a query, as JSON arrays with spaces between them.
func (db *database) expect(sql, want string) {
	db.t.Helper()
	rows, err := db.c.Linearizable().Arrays().Query(db.t.Context(), sql)
	must(db.t, err)
	if got := fmt.Sprintf("%s", rows.Rows); got != "["+want+"]" {
		db.t.Errorf("%s: got %s, want [%s]", sql, got, want)
	}
}
