package api

import (
	"encoding/json"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/internal/testenv"
	"github.com/kissvdb/kissvdb/node"
	"github.com/kissvdb/kissvdb/node/archive"
	"github.com/kissvdb/kissvdb/node/backup"
)

// TestLongBackup checks that a backup succeeds even if it takes longer than the request timeout.
func TestLongBackup(t *testing.T) {
	n := openNodeWith(t, node.Config{Dir: t.TempDir()})
	f := newFixtureOn(t, n, func(cfg *Config) { cfg.RequestTimeout = time.Millisecond })
	for method, read := range map[string]func(io.Reader) (*archive.Backup, error){"GET": archive.Read, "POST": archive.ReadChanges} {
		req, err := http.NewRequestWithContext(t.Context(), method, "http://"+f.addr+"/v1/backup", strings.NewReader("{}"))
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Content-Type", "application/json")
		res, err := f.client.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		if res.StatusCode != http.StatusOK {
			t.Fatalf("%s: status %d", method, res.StatusCode)
		}
		b, err := read(res.Body)
		if err == nil {
			err = b.Verify()
		}
		if err != nil {
			t.Errorf("%s: %v", method, err)
		}
	}
}

// TestSavedBackups starts a full backup and checks that it appears in the list of backups.
func TestSavedBackups(t *testing.T) {
	t.Parallel()
	refused := newFixture(t, nil).get("/v1/backups")
	if refused.status != http.StatusNotFound {
		t.Errorf("without a continuous backup: %d %s", refused.status, refused.body)
	}
	refused.contains(t, "BACKUP_TO")

	target := archive.Target{Name: t.TempDir() + "/"}
	n := openNodeWith(t, node.Config{Dir: t.TempDir(), Backup: node.ContinuousBackup{To: target, Interval: time.Hour}})
	f := newFixtureOn(t, n, nil)
	f.put("/v1/state/k", `{"value":1}`)
	offset := n.Offset()
	f.post("/v1/backups", "").want(t, 200, `{"running":true}`)
	list := func() (saved backup.Listing) {
		if err := json.Unmarshal([]byte(f.get("/v1/backups").body), &saved); err != nil {
			t.Fatal(err)
		}
		return saved
	}
	testenv.Until(t, func() bool {
		f.put("/v1/state/k", `{"value":2}`) // Give the continuous backup a log entry to save.
		saved := list()
		// The backup of the cluster's initial state may be saved before or after the requested backup.
		isRequested := func(b archive.Saved) bool { return b.Offset >= offset }
		return !saved.Running && slices.ContainsFunc(saved.Backups, isRequested) && saved.Backups[0].LogUntil != ""
	})

	if err := os.WriteFile(target.Name+"KISSVDB-BACKUPS", []byte("something else"), 0o600); err != nil {
		t.Fatal(err)
	}
	f.post("/v1/backups", "").want(t, 200, `{"running":true}`)
	testenv.Until(t, func() bool {
		saved := list()
		return !saved.Running && saved.Error != ""
	})
}
