package limits

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

// TestQueryMemory sends 40 queries at once that need 40 MB each, after the node has learned that their text is cheap.
func TestQueryMemory(t *testing.T) {
	if !*fillMemory {
		t.Skip("needs -fill-memory")
	}
	const limit = 460
	c := harness.NewProcesses(t, 1)
	p := c.Nodes()[0]
	p.AddEnv(fmt.Sprint("GOMEMLIMIT=", limit, "MiB"), "SQLITE_ENABLED=1", "REQUEST_TIMEOUT_SECS=300")
	c.Start()
	values := make([]string, 20)
	for i := range values {
		values[i] = fmt.Sprintf("randomblob(?1 - %d)", i)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	query := func(bytes int) {
		body := map[string]any{"sql": "SELECT max(" + strings.Join(values, ", ") + ") IS NULL", "params": []int{bytes}}
		if _, err := p.Do(ctx, http.MethodPost, "/v1/sql/query", body, nil); err != nil {
			t.Error(err)
		}
	}
	for range 200 {
		query(9)
	}
	var queries sync.WaitGroup
	for range 40 {
		queries.Go(func() { query(2_000_000) })
	}
	queries.Wait()
	checkPeak(p, limit)

	// The same holds for queries that return a large row.
	_, err := p.Exec(t, "CREATE TABLE files AS SELECT randomblob(9) AS body UNION ALL SELECT randomblob(8388000)")
	if err != nil {
		t.Fatal(err)
	}
	read := func(rowid int) {
		body := map[string]any{"sql": "SELECT body FROM files WHERE rowid = ?", "params": []int{rowid}}
		if _, err := p.Do(ctx, http.MethodPost, "/v1/sql/query", body, nil); err != nil {
			t.Error(err)
		}
	}
	for range 200 {
		read(1)
	}
	for range 40 {
		queries.Go(func() { read(2) })
	}
	queries.Wait()
	checkPeak(p, limit)

	// In JSON, a text of control characters is six times as large.
	if _, err := p.Exec(t, "INSERT INTO files VALUES (printf('%.*c', 8388000, char(1)))"); err != nil {
		t.Fatal(err)
	}
	for _, accept := range []string{"application/json", "application/x-ndjson"} {
		p.Header = http.Header{"Accept": {accept}}
		for range 24 {
			queries.Go(func() {
				resp, err := p.RoundTrip(ctx, http.MethodPost, "/v1/sql/query", map[string]any{"sql": "SELECT body FROM files WHERE rowid = 3"})
				if err != nil {
					t.Error(err)
					return
				}
				defer resp.Body.Close()
				if n, err := io.Copy(io.Discard, resp.Body); err != nil || n < 6*8388000 {
					t.Errorf("%s: status %d with %d bytes: %v", accept, resp.StatusCode, n, err)
				}
			})
		}
		queries.Wait()
		checkPeak(p, limit)
	}
}
