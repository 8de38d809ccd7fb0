package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
)

// Backup writes a full backup to w, in the single-file format that "kissvdb restore"
// reads, and returns the offset of the last change that it contains. If it returns an
// error, the data written to w is not a valid backup.
func (c *Client) Backup(ctx context.Context, w io.Writer) (offset uint64, err error) {
	return c.backup(ctx, w, &request{method: http.MethodGet, path: "/v1/backup"})
}

// BackupChanges writes an incremental backup to w, for "kissvdb backup" to add to a directory or bucket.
// The "stored" argument is JSON that describes what the destination already holds.
func (c *Client) BackupChanges(ctx context.Context, w io.Writer, stored []byte) (offset uint64, err error) {
	return c.backup(ctx, w, &request{method: http.MethodPost, path: "/v1/backup", body: stored})
}

func (c *Client) backup(ctx context.Context, w io.Writer, r *request) (offset uint64, err error) {
	res, err := c.openBody(ctx, r, nil)
	if err != nil {
		return 0, err
	}
	defer res.Body.Close()
	head, err := newResponse(res)
	if err != nil {
		return 0, err
	}
	if _, err := io.CopyBuffer(w, res.Body, make([]byte, 512<<10)); err != nil {
		return 0, fmt.Errorf("client: the backup was cut off: %w", errors.Join(err, context.Cause(ctx)))
	}
	return head.offset, nil
}
