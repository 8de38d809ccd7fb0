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
)

// checkpoint is how far an import got. It is kept beside the file until the import is
// complete.
type checkpoint struct {
	Result
	Into     string
	Size     int64 // of the file
	Modified time.Time
	Rows     int    // that are done: written, rejected or expired
	Key      string // of the writes that must not happen twice
	Staged   bool   // the rows are those of a script's result, not its statements

	resumed bool
	path    string // "" = the checkpoint is not kept
}

func openCheckpoint(im *Import, src *source) (*checkpoint, error) {
	at := &checkpoint{Into: im.Into, Key: keyPrefix + rand.Text()}
	if src.origin == nil {
		if im.Resume {
			return nil, &OptionError{"--resume", "needs a file: the standard input is not there again"}
		}
		return at, nil
	}
	at.path, at.Size, at.Modified = im.File+".import", src.origin.Size(), src.origin.ModTime().UTC()
	if !im.Resume {
		return at, nil
	}
	text, err := os.ReadFile(at.path)
	if errors.Is(err, fs.ErrNotExist) {
		return at, nil
	}
	var last checkpoint
	if err == nil {
		err = json.Unmarshal(text, &last)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", at.path, err)
	}
	if last.Into != at.Into || last.Size != at.Size || !last.Modified.Equal(at.Modified) {
		return nil, fmt.Errorf("%s is about an import of another file or to another place: start again without --resume", at.path)
	}
	last.path, last.resumed = at.path, true
	return &last, nil
}

const keyPrefix = "import-"

// idPrefix returns the start of new ids. It is the same after a resumption, so that rows
// that are sent again replace themselves.
func (c *checkpoint) idPrefix() string {
	return fmt.Sprintf("%.12s", strings.ToLower(strings.TrimPrefix(c.Key, keyPrefix)))
}

// save replaces the file. A folder that cannot be written to has none, and the import
// cannot be resumed.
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
