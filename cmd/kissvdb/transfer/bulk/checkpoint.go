package bulk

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

// A Checkpoint records the progress of an import. It is stored next to the input file
// until the import is complete.
type Checkpoint struct {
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

	Resumed bool   `json:"-"` // whether an earlier run has saved the checkpoint
	path    string // the checkpoint file, or empty if progress is not saved
}

// NewCheckpoint returns a checkpoint at the first row. It is not saved until Attach gives it a file.
func NewCheckpoint() *Checkpoint { return &Checkpoint{Key: keyPrefix + rand.Text()} }

// Attach stores the checkpoint next to the input file at path, which origin describes. origin is nil for a stream.
// If resume is set, attach continues from the checkpoint that is there, which must have the same options.
func (c *Checkpoint) Attach(path string, origin fs.FileInfo, resume bool) error {
	if origin == nil {
		if resume {
			return usage.Invalid("--resume", "needs a file: standard input cannot be read again")
		}
		return nil
	}
	c.path, c.Size, c.Modified = path+".import", origin.Size(), origin.ModTime().UTC()
	if !resume {
		return nil
	}
	text, err := os.ReadFile(c.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	var last Checkpoint
	if err == nil {
		err = json.Unmarshal(text, &last)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", c.path, err)
	}
	if last.Into != c.Into || last.Size != c.Size || !last.Modified.Equal(c.Modified) {
		return fmt.Errorf("%s belongs to an import with a different file or target: "+
			"start again without --resume", c.path)
	}
	if last.Dialect != c.Dialect || last.SkipLines != c.SkipLines {
		return usage.Invalid("--resume", "needs the same --dialect and --skip-lines as the interrupted import")
	}
	last.path, last.Resumed = c.path, true
	*c = last
	return nil
}

const keyPrefix = "import-"

// IDPrefix returns the prefix of the ids that the import generates. A resumed import uses the same prefix,
// so that a row that is sent again replaces its earlier copy instead of being duplicated.
func (c *Checkpoint) IDPrefix() string {
	return fmt.Sprintf("%.12s", strings.ToLower(strings.TrimPrefix(c.Key, keyPrefix)))
}

// save replaces the checkpoint file. In a read-only directory it does nothing, and the
// import cannot be resumed.
func (c *Checkpoint) save() error {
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

// Remove deletes the checkpoint file, once the import is complete.
func (c *Checkpoint) Remove() error {
	if c.path == "" {
		return nil
	}
	if err := os.Remove(c.path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// A Result counts the rows of an import by outcome. Apart from Differing, each row is counted in exactly
// one field.
type Result struct {
	Written  int
	Replaced int // rows replaced by a later row with the same id
	Rejected int
	Expired  int // rows whose expiry is in the past
	Skipped  int // rows that exist already

	// Differing counts the rows that a restore found in the cluster with different values. These rows are
	// also counted in Skipped or, if they were overwritten, in Written.
	Differing int
}

// Add adds the counts of other to r.
func (r *Result) Add(other Result) {
	r.Written += other.Written
	r.Replaced += other.Replaced
	r.Rejected += other.Rejected
	r.Expired += other.Expired
	r.Skipped += other.Skipped
	r.Differing += other.Differing
}
