package transfer

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
)

// A checkpoint records the progress of an import. It is stored next to the input file
// until the import is complete.
type checkpoint struct {
	Result
	Into     string
	Size     int64 // the size of the input file
	Modified time.Time
	Rows     int    // the number of rows processed, whether written or not
	Key      string // prefix of the idempotency keys
	// Staged is true if an SQL script was first run in a temporary SQLite database, and the import reads
	// from that database.
	Staged bool
	// Aborted lists the idempotency keys of requests that an operator has aborted, or that have ended the
	// import by violating a foreign key. A resumed import must not reuse these keys, because the cluster would
	// return the stored error instead of running the request.
	Aborted []string `json:",omitempty"`
	// Dialect and SkipLines are the options of the import that decide which lines count as rows.
	Dialect   string `json:",omitempty"`
	SkipLines int    `json:",omitempty"`

	resumed bool
	path    string // the checkpoint file, or empty if progress is not saved
}

func openCheckpoint(im *Import, src *source) (*checkpoint, error) {
	cp := &checkpoint{Into: im.Into, Key: keyPrefix + rand.Text(), Dialect: im.Dialect, SkipLines: im.SkipLines}
	if src.origin == nil {
		if im.Resume {
			return nil, usage.Invalid("--resume", "needs a file: standard input cannot be read again")
		}
		return cp, nil
	}
	cp.path, cp.Size, cp.Modified = im.File+".import", src.origin.Size(), src.origin.ModTime().UTC()
	if !im.Resume {
		return cp, nil
	}
	text, err := os.ReadFile(cp.path)
	if errors.Is(err, fs.ErrNotExist) {
		return cp, nil
	}
	var last checkpoint
	if err == nil {
		err = json.Unmarshal(text, &last)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", cp.path, err)
	}
	if last.Into != cp.Into || last.Size != cp.Size || !last.Modified.Equal(cp.Modified) {
		return nil, fmt.Errorf("%s belongs to an import with a different file or target: "+
			"start again without --resume", cp.path)
	}
	if last.Dialect != cp.Dialect || last.SkipLines != cp.SkipLines {
		return nil, usage.Invalid("--resume", "needs the same --dialect and --skip-lines as the interrupted import")
	}
	last.path, last.resumed = cp.path, true
	return &last, nil
}

const keyPrefix = "import-"

// idPrefix returns the prefix of the ids that the import generates. A resumed import uses the same prefix,
// so that a row that is sent again replaces its earlier copy instead of being duplicated.
func (c *checkpoint) idPrefix() string {
	return fmt.Sprintf("%.12s", strings.ToLower(strings.TrimPrefix(c.Key, keyPrefix)))
}

// save replaces the checkpoint file. In a read-only directory it does nothing, and the
// import cannot be resumed.
func (c *checkpoint) save() error {
	if c.path == "" {
		return nil
	}
	text, err := json.Marshal(c)
	if err != nil {
		return err
	}
	part := c.path + ".part"
	if err = os.WriteFile(part, text, 0o600); err == nil {
		err = os.Rename(part, c.path)
	}
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS) {
		c.path = ""
		return nil
	}
	return err
}

func (c *checkpoint) remove() error {
	if c.path == "" {
		return nil
	}
	if err := os.Remove(c.path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
