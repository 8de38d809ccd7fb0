package storage

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/cespare/xxhash/v2"

	"github.com/kissvdb/kissvdb/internal/durable"
)

// smallFile is the path of a file that holds one JSON value followed by its checksum (xxhash64, little
// endian). Writes are atomic: after a crash the file has either the old or the new value.
type smallFile string

// read verifies the file's checksum and decodes its JSON value into v. It reports whether the file exists.
func (f smallFile) read(v any) (exists bool, err error) {
	b, err := os.ReadFile(string(f))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	n := len(b) - sumBytes
	if n < 0 || xxhash.Sum64(b[:n]) != binary.LittleEndian.Uint64(b[n:]) {
		return true, fmt.Errorf("%s: %w", filepath.Base(string(f)), errSum)
	}
	return true, json.Unmarshal(b[:n], v)
}

// write replaces the value.
func (f smallFile) write(v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return durable.Write(string(f), func(w io.Writer) error {
		_, err := w.Write(binary.LittleEndian.AppendUint64(b, xxhash.Sum64(b)))
		return err
	})
}

// removeUnfinished removes temporary files that a crash has left.
func removeUnfinished(dir string) error {
	var errs []error
	for _, pattern := range []string{"*" + durable.Tmp, "log/*" + durable.Tmp} {
		found, err := fs.Glob(os.DirFS(dir), pattern)
		errs = append(errs, err)
		for _, name := range found {
			errs = append(errs, os.Remove(filepath.Join(dir, name)))
		}
	}
	return errors.Join(errs...)
}
