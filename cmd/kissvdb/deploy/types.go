package deploy

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/internal/durable"
)

// WriteTypes replaces the file at path by the TypeScript declarations for the sets of a database to which a directory
// has been deployed. It leaves a file alone that has these declarations already. [Options.Types] does the same as a
// part of a deployment.
func WriteTypes(ctx context.Context, c *client.Client, path string) error {
	tx, err := c.Linearizable().Begin(ctx, client.SQLTxOptions{Mode: client.ReadOnly})
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback(ctx) }() // The transaction has changed nothing.
	return writeTypes(ctx, tx, path, func() error { return nil })
}

// writeTypes writes the declarations for the sets that tx sees. It calls commit when only the rename of the finished
// file remains, and keeps the previous file if commit fails.
func writeTypes(ctx context.Context, tx *client.SQLTx, path string, commit func() error) error {
	content, err := declareSets(ctx, tx)
	if err != nil {
		return fmt.Errorf("--types: %w", err)
	}
	var refused error
	err = replaceFile(path, content, func() error {
		refused = commit()
		return refused
	})
	if err != nil && refused == nil {
		return fmt.Errorf("--types: %w", err)
	}
	return err
}

// replaceFile atomically gives a file the content, provided that approve succeeds. It follows symbolic links, and
// creates missing directories.
func replaceFile(path string, content []byte, approve func() error) error {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	mode := fs.FileMode(0o644)
	switch info, err := os.Stat(path); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return err
	case !info.Mode().IsRegular():
		return fmt.Errorf("%s is not a regular file", path)
	default:
		mode = info.Mode().Perm()
	}
	if previous, err := os.ReadFile(path); err == nil && bytes.Equal(previous, content) {
		return approve()
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	rename := func(from, to string) error {
		if err := os.Chmod(from, mode); err != nil {
			return err
		}
		if err := approve(); err != nil {
			return err
		}
		return os.Rename(from, to)
	}
	return durable.WriteBy(rename, path, func(w io.Writer) error {
		_, err := w.Write(content)
		return err
	})
}
