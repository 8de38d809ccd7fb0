package upgrade

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/e2e/harness/release"
	"github.com/kissvdb/kissvdb/e2e/harness/sets"
	"github.com/kissvdb/kissvdb/internal/task"
)

// createFiles creates a table without a key, so that an upload which is stored twice has two rows, and a download fails.
const createFiles = sets.CreateTable + `CREATE TABLE files (id, body); CREATE INDEX files_by_id ON files (id);
	INSERT INTO kissvdb_statements VALUES
		('app', 'put', 'INSERT INTO files VALUES (:id, :body)'), ('app', 'get', 'SELECT body FROM files WHERE id = :id')`

// isLargeFile reports whether the file with the given id exceeds the limit of 0.9.0 for a row.
func isLargeFile(id int) bool { return id%4 == 0 }

func fileContent(id int) []byte {
	source := rand.NewChaCha8([32]byte{byte(id), byte(id >> 8)})
	size := rand.New(source).IntN(500_000)
	if isLargeFile(id) {
		size += 3_000_000
	}
	content := make([]byte, size)
	source.Read(content)
	return content
}

// uploader stores one file after another, and remembers the outcomes.
type uploader struct {
	mu              sync.Mutex
	stored, refused []int
}

func (u *uploader) run(ctx context.Context, t *testing.T, user *client.Client) {
	for id := 1; task.Sleep(ctx, 50*time.Millisecond); id++ {
		_, err := user.Upload(t.Context(), "put", fileContent(id), "", client.Named{"id": id})
		u.mu.Lock()
		switch {
		case err == nil:
			u.stored = append(u.stored, id)
		case errors.Is(err, client.ErrUnknownOutcome): // The only node with the route is down.
		case strings.Contains(err.Error(), "upgraded"):
			u.refused = append(u.refused, id)
		default:
			t.Errorf("file %d: %v", id, err)
		}
		u.mu.Unlock()
	}
}

// awaitFiles waits until eight further files have been stored.
func (u *uploader) awaitFiles(t *testing.T) {
	t.Helper()
	count := func() int {
		u.mu.Lock()
		defer u.mu.Unlock()
		return len(u.stored)
	}
	want := count() + 8
	clienttest.WaitFor(t, "further uploads", func() error {
		if count() < want {
			return harness.ErrNotYet
		}
		return nil
	})
}

// check downloads all files from p.
func (u *uploader) check(t *testing.T, p *harness.Process, token string) {
	t.Helper()
	user := openWithKey(t, token, p.URL).At(p.URL).Linearizable()
	for _, id := range u.stored {
		if f, err := user.Download(t.Context(), "get", client.Named{"id": id}); err != nil || !bytes.Equal(f.Data, fileContent(id)) {
			t.Errorf("%s has not stored file %d once and whole: %v", p.ID, id, err)
		}
	}
	for _, id := range u.refused {
		if _, err := user.Download(t.Context(), "get", client.Named{"id": id}); !errors.Is(err, client.ErrNotFound) {
			t.Errorf("%s has the refused file %d: %v", p.ID, id, err)
		}
	}
}

func openWithKey(t *testing.T, key string, urls ...string) *client.Client {
	t.Helper()
	c, err := client.Open(client.Config{Endpoints: urls, APIKey: key})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// TestReleaseFiles uploads files while the nodes of the last release are upgraded and killed. Afterwards, all nodes and the
// continuous backup must have each acknowledged file once, and none of the refused files.
func TestReleaseFiles(t *testing.T) {
	before, now := release.BuildLast(t), release.Current(t)
	backup, token := t.TempDir()+"/", sets.Token(t, access.SQLClaim{Set: "app"})
	newCluster := func(nodes int, program string, flags ...string) *harness.Processes {
		c := harness.NewProcesses(t, nodes, append(flags, "--sqlite-enabled", "--api-key", harness.APIKey)...)
		for _, p := range c.Nodes() {
			p.Key = harness.APIKey
			p.SetProgram(program)
		}
		return c
	}
	c := newCluster(3, before.Program(), "--backup-to", backup)
	c.Start()
	harness.WaitFullBackup(t, backup)
	if _, err := openWithKey(t, harness.APIKey, c.URLs()...).Script(t.Context(), createFiles, nil); err != nil {
		t.Fatal(err)
	}

	u, user := &uploader{}, openWithKey(t, token, c.URLs()...)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	stop := func() {
		cancel()
		running.Wait()
	}
	defer stop()
	running.Go(func() { u.run(ctx, t, user) })
	for _, p := range c.Nodes() {
		c.Replace(p, now.Program())
		u.awaitFiles(t)
		leader := c.Leader()
		leader.Kill()
		leader.Start()
		c.WaitReady()
		u.awaitFiles(t)
	}
	stop()
	if !slices.ContainsFunc(u.stored, isLargeFile) || !slices.ContainsFunc(u.refused, isLargeFile) {
		t.Errorf("large files must be refused at first, and then be stored; stored: %v, refused: %v", u.stored, u.refused)
	}
	for _, p := range c.Nodes() {
		u.check(t, p, token)
	}
	c.CheckNeverRebuilt(t)
	c.Verify(backup)

	restored := newCluster(1, now.Program())
	p := restored.Nodes()[0]
	harness.Output(t, exec.Command(p.Program(), "restore", backup, "--data-dir", p.Dir))
	restored.Start()
	u.check(t, p, token)
}
