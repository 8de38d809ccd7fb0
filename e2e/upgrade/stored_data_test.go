package upgrade

import (
	"crypto/sha256"
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

var stored = flag.String("stored", "testdata/format-*", "the folders with data.tgz and want.json that TestStoredData opens")

// storedData is the content of want.json: the expected responses at Offset, and the hash of the events up
// to there.
type storedData struct {
	Offset, Since uint64
	Events        int
	Stream        string // SHA-256 of the data of the events
	Asks          []struct {
		Method, Path string
		Body, Answer any
	}
}

// TestStoredData opens data that earlier releases have written. Never regenerate the samples: their logs
// contain records that behave differently in later record formats.
//
//   - format-2 was written by commit 1e10f4e. It has deletes whose filters match words, a call of
//     last_insert_rowid() in a transaction, and a renamed table.
//   - format-3 was written by commit bc4af72. It has an "unset" whose path passes through an array, and a write
//     under an access rule of a JSON field whose name contains a dot. It also has counters, updates by filter,
//     a checksum, and an open SQL transaction.
//   - format-4 was written by commit 20ca275. It has both short and long-running SQL requests, but no
//     record.Schedule that tells them apart. It also has statements that were answered before they were in the
//     log, a temporary table, and writes that only record format 8 and later refuse.
//   - format-5 was written by commit 3d27cda. It has stamps, schedules, an aborted statement, statistics, a random
//     row id, and an INSERT that missed a row because it ran with the plan for earlier parameters.
//   - format-6 was written by commit fb9f638. It has the entry that founds a cluster with record format 13, a partial
//     index that fits only some parameters of a statement, and an update through a view.
//   - format-7 was written by commit 386d0c8. It has record format 14, with updates through nested views before and
//     after an index is added to an analyzed table.
//   - format-8 was written by commit bac8371, also with record format 14. It has an embedded collection with its
//     passages, a deployment, and values of random() and randomblob() from a plain write, a transaction and a slow write.
//   - format-9 was written by commit 824b76b. It has record format 15, with random values that derive from secrets,
//     passages with titles, an orphan, and writes with foreign keys off that only the check of all tables refuses.
func TestStoredData(t *testing.T) {
	t.Parallel()
	samples, err := filepath.Glob(*stored)
	if err != nil || len(samples) == 0 {
		t.Fatalf("no folder matches %s: %v", *stored, err)
	}
	for i, sample := range samples {
		t.Run(filepath.Base(sample), func(t *testing.T) {
			if i < len(samples)-1 {
				testenv.Long(t)
			}
			t.Parallel()
			openStored(t, sample)
		})
	}
}

// openStored checks the sample in the given directory, which holds the data directories of three killed
// nodes and their backups.
func openStored(t *testing.T, sample string) {
	var want storedData
	text, err := os.ReadFile(filepath.Join(sample, "want.json"))
	if err == nil {
		err = json.Unmarshal(text, &want)
	}
	if err != nil {
		t.Fatal(err)
	}
	c := harness.NewProcesses(t, 3, "--sqlite-enabled")
	dir := filepath.Dir(c.Nodes()[0].Dir)
	harness.Output(t, exec.Command("tar", "xzf", filepath.Join(sample, "data.tgz"), "-C", dir))

	for _, backup := range [][]string{{"file.backup"}, {"continuous/"}, {"encrypted/", "--key-file", "backup.key"}, {"n2"}} {
		t.Run(backup[0], func(t *testing.T) {
			restored := harness.NewProcesses(t, 1, "--sqlite-enabled")
			p := restored.Nodes()[0]
			restore := exec.Command(p.Program(), slices.Concat([]string{"restore", "--data-dir", p.Dir}, backup)...)
			restore.Dir = dir
			harness.Output(t, restore)
			restored.Start()
			want.checkAnswers(t, p)
		})
	}
	startWithLateMember(c)
	for _, p := range c.Nodes() {
		if offset := want.checkAnswers(t, p); offset != want.Offset {
			t.Errorf("%s is at offset %d, want %d", p.ID, offset, want.Offset)
		}
		want.checkStream(t, p)
	}
}

// startWithLateMember starts three nodes, and checks that two of them accept a write before they have heard from the
// third. The write is the start of an SQL transaction, which changes no data, and which the oldest formats lack.
func startWithLateMember(c *harness.Processes) {
	c.T().Cleanup(c.Finish)
	majority := c.Nodes()[:2]
	for _, p := range majority {
		p.Start()
	}
	for _, p := range majority {
		harness.WaitReadyz(c.T(), p.Client, true, "")
		body := map[string]string{"mode": "deferred"}
		if _, err := p.Do(harness.RequestContext(c.T()), http.MethodPost, "/v1/sql/begin", body, nil); err != nil {
			c.T().Errorf("%s refuses a transaction while a member is absent: %v", p.ID, err)
		}
	}
	c.Nodes()[2].Start()
	c.WaitReady()
}

func (want *storedData) checkAnswers(t *testing.T, p *harness.Process) (offset uint64) {
	t.Helper()
	for _, ask := range want.Asks {
		var got any
		var err error
		if offset, err = p.Do(harness.RequestContext(t), ask.Method, ask.Path, ask.Body, &got); err != nil || !extends(got, ask.Answer) {
			t.Errorf("%s: %s %s %v: %v\n got %.500s\nwant %.500s", p.ID, ask.Method, ask.Path, ask.Body, err, fmt.Sprint(got), fmt.Sprint(ask.Answer))
		}
	}
	return offset
}

func (want *storedData) checkStream(t *testing.T, p *harness.Process) {
	t.Helper()
	c, err := client.Open(client.Config{Endpoints: []string{p.URL}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	hash, events := sha256.New(), 0
	for e, err := range c.At(p.URL).Stream(harness.RequestContext(t), client.Events{After: want.Since}) {
		if err != nil {
			t.Fatal(err)
		}
		hash.Write(e.Raw)
		if events++; events == want.Events {
			break
		}
	}
	if got := fmt.Sprintf("%x", hash.Sum(nil)); got != want.Stream {
		t.Errorf("%s: the events have the hash %s, want %s", p.ID, got, want.Stream)
	}
}

// extends reports whether the JSON value equals older, except that its objects may have additional fields.
func extends(value, older any) bool {
	switch older := older.(type) {
	case map[string]any:
		object, ok := value.(map[string]any)
		for name, member := range older {
			got, there := object[name]
			ok = ok && there && extends(got, member)
		}
		return ok
	case []any:
		list, ok := value.([]any)
		return ok && slices.EqualFunc(list, older, extends)
	}
	return reflect.DeepEqual(value, older)
}
