package limits

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kissvdb/kissvdb/e2e/harness"
)

// beginExport requests the rows of a query as NDJSON, and returns the unread response.
func beginExport(t *testing.T, p *harness.Process, query string) *http.Response {
	body := strings.NewReader(fmt.Sprintf(`{"sql":%q}`, query))
	req, err := http.NewRequestWithContext(t.Context(), "POST", p.URL+"/v1/sql/query", body)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Accept", "application/x-ndjson")
	req.Header.Set("Accept-Encoding", "identity")
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	return res
}

// TestDiskOutranksExport reads a table slowly but steadily, while updates write more than the disk holds. The export must
// end with an error before any write is refused, and its node must keep its data.
func TestDiskOutranksExport(t *testing.T) {
	for name, start := range map[string]func(*testing.T) (_ *diskCluster, reader *harness.Process, rounds int){
		"tight": func(t *testing.T) (*diskCluster, *harness.Process, int) {
			c := newSQLVolumeCluster(t, 100)
			return c, c.Nodes()[0], 4
		},
		"follower": func(t *testing.T) (*diskCluster, *harness.Process, int) {
			c := newTmpfsCluster(t, 3, 640)
			_, follower, _ := c.startLedByFirst()
			return c, follower, 18
		},
		"volume of follower": func(t *testing.T) (*diskCluster, *harness.Process, int) {
			c := newSQLVolumeCluster(t, 1024, 1024, 100)
			return c, c.Nodes()[2], 4
		},
	} {
		t.Run(name, func(t *testing.T) {
			c, p, rounds := start(t)
			rows := bulkRows("rows")
			c.load(rows, 40)
			c.awaitEqual()
			export := beginExport(t, p, "SELECT * FROM rows")
			defer export.Body.Close()
			var received bytes.Buffer
			for range rounds {
				c.overwrite(rows, rows.count)
				if _, err := io.CopyN(&received, export.Body, 16<<10); err != nil && !errors.Is(err, io.EOF) {
					t.Fatal(err)
				}
			}
			c.awaitEqual()
			rest, err := io.ReadAll(io.MultiReader(&received, export.Body))
			if err != nil || !bytes.Contains(rest, []byte("writes need the disk space")) {
				t.Errorf("the export ends with %q, %v", rest[max(len(rest)-100, 0):], err)
			}
		})
	}
}

// TestDiskOutranksSort checks that a sort that would take the reserve of the SQL volume is refused instead of the writes.
func TestDiskOutranksSort(t *testing.T) {
	c, rows := newSQLVolumeCluster(t, 100), bulkRows("rows")
	c.load(rows, 45)
	c.within(c.patience, "the WAL to shrink", func() error {
		if info, err := os.Stat(filepath.Join(sqlVolumeOf(c.Nodes()[0]), "sql.db-wal")); err != nil || info.Size() > 1<<20 {
			return harness.ErrNotYet
		}
		return nil
	})
	export := beginExport(t, c.Nodes()[0], "SELECT * FROM rows ORDER BY b")
	defer export.Body.Close()
	c.load(rows, 50)
	if export.StatusCode != http.StatusInsufficientStorage {
		t.Errorf("the sort gets %s", export.Status)
	}
}
