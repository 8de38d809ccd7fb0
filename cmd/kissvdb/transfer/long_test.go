package transfer

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/bulk"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/sqldb"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// TestAbortAndResume checks that an import stops without rejecting rows when an operator aborts its SQL
// statement, and that the import can then be resumed.
func TestAbortAndResume(t *testing.T) {
	t.Parallel()
	c, ctx, file := startSQL(t), t.Context(), filepath.Join(t.TempDir(), "t.csv")
	_, err := c.Script(ctx, `CREATE TABLE t(a); CREATE TRIGGER endless AFTER INSERT ON t BEGIN
		SELECT max(i) FROM (WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT i FROM n); END`, nil)
	if err := errors.Join(err, os.WriteFile(file, []byte("a\n1\n"), 0o600)); err != nil {
		t.Fatal(err)
	}
	im, ended := &Import{Client: c, Into: "sql/t", File: file, Report: io.Discard, Resume: true}, make(chan error, 1)
	go func() {
		_, err := im.Run(ctx)
		ended <- err
	}()
	testenv.WaitFor(t, func() error {
		if aborted, err := c.AbortSQL(ctx); !aborted {
			return errors.Join(errors.New("nothing was aborted"), err)
		}
		return nil
	})
	if err := <-ended; !sqldb.WasAborted(err) {
		t.Fatalf("got %v, want an abort", err)
	}
	if _, err := c.Exec(ctx, "DROP TRIGGER endless"); err != nil {
		t.Fatal(err)
	}
	if done, err := im.Run(ctx); err != nil || done != (bulk.Result{Written: 1}) {
		t.Errorf("%+v, %v", done, err)
	}
}
