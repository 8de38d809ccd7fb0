package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/kissvdb/kissvdb/e2e/check"
	"github.com/kissvdb/kissvdb/internal/space"
	"github.com/kissvdb/kissvdb/internal/task"
)

// An export reads a row stream slowly but steadily. It never counts as paused, and pins the node's WAL while it runs.

const (
	// exportRowBytes makes a node flush each row at once. A flush by the stream's timer could make the query wait for a
	// mutex, which would stop the simulated time.
	exportRowBytes = 64 << 10
	// exportPause is the time that an export spends on each row.
	exportPause = time.Second
	// exportSQL counts the rows of a growing table anew for each row of its result.
	exportSQL = "SELECT value AS n, (SELECT count(*) FROM audit WHERE value > 0) AS audited, " +
		"hex(zeroblob(%d)) AS padding FROM generate_series(1, %d)"
)

// exportSteadily runs one export after another on random nodes until ctx ends.
func (c *cluster) exportSteadily(ctx context.Context, r *rand.Rand) error {
	for task.Sleep(ctx, exportPause) {
		if err := c.export(ctx, choose(r, c.nodes...), 1+r.IntN(60)); err != nil {
			return err
		}
	}
	return nil
}

// export reads the given number of rows from p. It fails only for a wrong result, not if p refuses or ends the stream.
func (c *cluster) export(ctx context.Context, p *member, rows int) error {
	body := fmt.Sprintf(`{"sql":%q}`, fmt.Sprintf(exportSQL, exportRowBytes/2, rows))
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, p.URL+"/v1/sql/query", strings.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+apiKey)
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Accept", "application/x-ndjson")
	transport := &http.Transport{DialContext: c.dialWithSmallBuffer, DisableCompression: true}
	defer transport.CloseIdleConnections()
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return nil // The node is down.
	}
	defer resp.Body.Close()
	if err := readExport(ctx, json.NewDecoder(resp.Body), rows); err != nil {
		return fmt.Errorf("an export from %v: %w", p, err)
	}
	return nil
}

func (c *cluster) dialWithSmallBuffer(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := c.platform.dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return conn, conn.(interface{ SetReadBuffer(int) error }).SetReadBuffer(exportRowBytes)
}

// readExport checks that all rows come from one version of the database, and that no row is missing without an error.
func readExport(ctx context.Context, lines *json.Decoder, rows int) error {
	var audited int
	for n := 0; n <= rows && task.Sleep(ctx, exportPause); n++ { // Line 0 describes the columns.
		var line struct {
			N, Audited int
			Error      string
		}
		switch err := lines.Decode(&line); {
		case errors.Is(err, io.EOF):
			return fmt.Errorf("it ended without an error before row %d of %d", n, rows)
		case err != nil || line.Error != "":
			return nil //nolint:nilerr // A fault may end the stream, as long as the client can tell.
		case line.N != n || n > 1 && line.Audited != audited:
			return fmt.Errorf("row %d is %+v, after a row that counted %d", n, line, audited)
		}
		audited = line.Audited
	}
	return nil
}

// exportOnTightDisk runs an endless export on p, and rewrites a small table until the pinned WAL would have taken the
// reserve of p's disk. The export must give way, so that p keeps that reserve for writes.
func exportOnTightDisk(c *cluster, p *member, r *rand.Rand) error {
	const endless, tableBytes = 1 << 30, 2 << 20
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	used := usedSpace(p.config.Dir)
	c.limitSpace(p, tightSpace)
	defer c.unlimitSpace(p)
	hasReserve := func(context.Context) error {
		if free := freeSpace(p.config.Dir, used+tightSpace); free < space.Reserve {
			return fmt.Errorf("%v has %d MiB free", p, free>>20)
		}
		return nil
	}
	ended := make(chan error, 1)
	go func() { ended <- c.export(ctx, p, endless) }()
	w := c.newWorker(firstFaultClient+int(c.faultClients.Add(1)), r.Uint64(), workload{})
	// The WAL can also take the space that the node frees.
	for written := uint64(0); written < used+tightSpace-space.Reserve && len(ended) == 0; written += tableBytes {
		time.Sleep(exportPause / 2)
		if err := w.rewriteTable(ctx, tableBytes); err != nil {
			return err
		}
		if err := eventually(recoveryTimeout, "an export to give way", hasReserve); err != nil {
			return err
		}
	}
	cancel()
	return <-ended
}

// rewriteTable creates a table of the given size and drops it. Like churnTables, it leaves the history alone.
func (w *worker) rewriteTable(ctx context.Context, bytes int) error {
	ctx, cancel := context.WithTimeout(ctx, recoveryTimeout)
	defer cancel()
	const rows = 64
	create := fmt.Sprintf("CREATE TABLE IF NOT EXISTS rewritten AS SELECT zeroblob(%d) FROM generate_series(1, %d)",
		bytes/rows, rows)
	for _, sql := range []string{create, "DROP TABLE IF EXISTS rewritten"} {
		if _, outcome, err := w.send(ctx, "/v1/sql/exec", object{"sql": sql}, nil); outcome != check.Done {
			return fmt.Errorf("a write beside an export: %w", err)
		}
	}
	return nil
}
