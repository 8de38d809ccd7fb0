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
	"strings"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/internal/durable"
)

// reviewTypes returns an error if the declarations would replace a file that somebody else has written. It warns if
// TypeScript would not read them.
func reviewTypes(r *review, path string) error {
	if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
		content, err := os.ReadFile(path)
		if err != nil {
			return fmt.Errorf("--types: %w", err)
		}
		// Other tools may put a license above the mark.
		mark, _, _ := strings.Cut(declarationsFile, "\n")
		if len(bytes.TrimSpace(content)) > 0 && !bytes.Contains(content, []byte(mark)) {
			return fmt.Errorf("--types: kissvdb has not generated %s, and does not replace it; name another file, such as %s",
				path, filepath.Join(filepath.Dir(path), "kissvdb-calls.d.ts"))
		}
	}
	stem, isDeclaration := strings.CutSuffix(path, ".d.ts")
	for _, source := range []string{stem + ".ts", stem + ".tsx"} {
		if _, err := os.Stat(source); isDeclaration && err == nil {
			r.warn(fmt.Errorf("--types: TypeScript ignores %s, because it takes it for the output of %s; choose another name", path, source))
		}
	}
	return nil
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
