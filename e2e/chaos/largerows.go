package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/e2e/check"
	"github.com/kissvdb/kissvdb/internal/task"
)

// largeBlob returns the given version of the blob, which has 2.2 to 6 MB. Its base64 fits largestWrite.
func largeBlob(version int) []byte {
	var seed [32]byte
	binary.LittleEndian.PutUint64(seed[:], uint64(version))
	source := rand.NewChaCha8(seed)
	blob := make([]byte, 2_200_000+rand.New(source).IntN(3_800_000))
	_, _ = source.Read(blob) // It cannot fail.
	return blob
}

// storeLargeRows replaces a row of up to 8 MB until ctx ends, and reads each version from another node. Like churnTables, it
// changes only whole tables, so the history need not explain its events.
func (w *worker) storeLargeRows(ctx context.Context) error {
	const create = "CREATE TABLE large AS SELECT ? AS version, ? AS body, randomblob(2000000) AS noise"
	for version := 1; task.Sleep(ctx, between(w.random, time.Second, 8*time.Second)); version++ {
		statements := []object{
			{"sql": "DROP TABLE IF EXISTS large"},
			{"sql": create, "params": []any{version, client.Blob(largeBlob(version))}},
		}
		_, outcome, err := w.send(ctx, "/v1/sql/exec", object{"statements": statements}, nil)
		switch outcome {
		case check.Refused:
			return fmt.Errorf("version %d of the large row: %w", version, err)
		case check.Unknown:
			return nil // The write could still replace a later version.
		case check.Done:
			if err := w.checkLargeRow(ctx, version); err != nil {
				return fmt.Errorf("version %d of the large row: %w", version, err)
			}
		case check.Never:
		}
	}
	return nil
}

// checkLargeRow returns an error if a linearizable read does not find the given version.
func (w *worker) checkLargeRow(ctx context.Context, version int) error {
	var out struct{ Rows [][]client.Blob }
	query := object{"sql": "SELECT body, noise FROM large", "rows": "arrays"}
	_, outcome, err := w.requestWith(ctx, http.Header{}, http.MethodPost, "/v1/sql/query?consistency=linearizable", query, &out)
	switch {
	case outcome == check.Refused:
		return err
	case outcome == check.Done && (len(out.Rows) != 1 || !bytes.Equal(out.Rows[0][0], largeBlob(version))):
		return errors.New("a read returns other bytes")
	}
	return nil
}
