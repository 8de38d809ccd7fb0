package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
)

// Backup writes a backup of all data to w, as a single file for "kissvdb restore". It
// returns the offset of the newest change in it. After an error, the written data is
// not a valid backup.
func (c *Client) Backup(ctx context.Context, w io.Writer) (offset uint64, err error) {
	return c.backup(ctx, w, &request{method: http.MethodGet, path: "/v1/backup"})
}

// BackupChanges is Backup for "kissvdb backup", which adds what is new to a folder or bucket.
// stored is JSON that describes what is there.
func (c *Client) BackupChanges(ctx context.Context, w io.Writer, stored []byte) (offset uint64, err error) {
	return c.backup(ctx, w, &request{method: http.MethodPost, path: "/v1/backup", body: stored})
}

func (c *Client) backup(ctx context.Context, w io.Writer, r *request) (offset uint64, err error) {
	k := &call{Client: c, request: r}
	var res *http.Response
	if err := k.retry(ctx, func(e *endpoint) (err error) {
		res, err = k.openBody(ctx, e, k.header()) //nolint:bodyclose // it is closed below
		return err
	}); err != nil {
		return 0, err
	}
	defer res.Body.Close()
	a, err := newAnswer(res)
	if err != nil {
		return 0, err
	}
	if _, err := io.CopyBuffer(w, res.Body, make([]byte, 512<<10)); err != nil {
		return 0, fmt.Errorf("client: the backup was cut off: %w", errors.Join(err, context.Cause(ctx)))
	}
	return a.offset, nil
}
