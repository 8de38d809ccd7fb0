package commands

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
)

// Get prints the value of a key.
type Get struct {
	Key  string `arg:"" help:"The key."`
	Text bool   `help:"Print a text as it is, without the quotes of JSON."`
	Reading
}

// Help returns the long text of --help.
func (*Get) Help() string {
	return "Prints the value as JSON. With -o json, also its revision and expiry. Example:\n\n  kissvdb get job:1"
}

// Run gets the key.
func (c *Get) Run(ctx context.Context, s *Session) error {
	item, err := s.Get(ctx, c.Key)
	if err != nil {
		return err
	}
	var text *string
	if c.Text && json.Unmarshal(item.Value, &text) == nil && text != nil {
		return s.printText(*text)
	}
	return s.Out.Value(itemJSON(item), item.Value)
}

// printText prints text, escaped for a terminal and verbatim otherwise. It adds a final
// newline only if there is none, so that a stored text file is reproduced exactly.
func (s *Session) printText(text string) error {
	text = strings.TrimSuffix(text, "\n")
	if s.Out.Width > 0 {
		return s.Out.Text(text)
	}
	_, err := fmt.Fprintln(s.Out.Out, text)
	return err
}

// item is the JSON output for a key, in the same shape as the HTTP API uses.
type item struct {
	Key      string          `json:"key"`
	Value    json.RawMessage `json:"value,omitempty"`
	Revision uint64          `json:"revision"`
	Expires  *int64          `json:"expires_at_ms"`
}

func itemJSON(i client.Item) item {
	return item{Key: i.Key, Value: i.Value, Revision: i.Revision, Expires: millis(i.Expires)}
}

// Put writes a key.
type Put struct {
	Key   string `arg:"" help:"The key."`
	Value string `arg:"" help:"JSON, or a text that needs no quotes. With -, the standard input."`
	Creation
	Text bool `help:"Write the value as a text, even if it looks like JSON."`
}

// Help returns the long text of --help.
func (*Put) Help() string {
	return "Examples:\n\n" +
		"  kissvdb put job:1 '{\"state\":\"waiting\"}' --ttl 12h\n" +
		"  kissvdb put motd - --text < motd.txt"
}

// Run puts the key.
func (c *Put) Run(ctx context.Context, s *Session) error {
	value, err := s.value("<value>", c.Value, c.Text)
	if err != nil {
		return err
	}
	options, err := c.options()
	if err != nil {
		return err
	}
	written, err := s.Put(ctx, c.Key, value, options...)
	if err != nil {
		return err
	}
	written.Value = nil
	return s.printWritten(itemJSON(written), c.Key, written.Revision)
}

func (s *Session) printWritten(object any, name string, revision uint64) error {
	return s.Out.Note(object, "%s: revision %d", name, revision)
}

// Del deletes a key, or all keys with a prefix.
type Del struct {
	Key    string  `arg:"" optional:"" help:"The key."`
	Prefix *string `placeholder:"TEXT" help:"Delete all keys that begin with this instead, except documents."`
	Condition
}

// Help returns the long text of --help.
func (*Del) Help() string {
	return "A prefix has no wildcards, and kissvdb list shows what it matches. " +
		"Its keys are deleted in batches, not atomically. Examples:\n\n" +
		"  kissvdb del job:1\n" +
		"  kissvdb del --prefix job:"
}

// Run deletes the key or keys. It returns client.ErrNotFound if there was nothing to delete.
func (c *Del) Run(ctx context.Context, s *Session) error {
	switch {
	case (c.Key == "") == (c.Prefix == nil):
		return usage.Invalid("<key>, --prefix", "give one of them")
	case c.Prefix == nil:
		deleted, err := s.Delete(ctx, c.Key, c.deleteOptions()...)
		return s.printDeleted(deleted, err, c.Key)
	case *c.Prefix == "":
		return usage.Invalid("--prefix", "is empty, which would delete all keys")
	case c.IfRevision != nil:
		return usage.Invalid("--if-revision", "is for a single key")
	case isDocumentKey(*c.Prefix):
		return usage.Invalid("--prefix", "does not delete documents; kissvdb doc del does")
	}
	deleted, err := s.deletePrefix(ctx, *c.Prefix)
	switch {
	case err != nil && deleted > 0:
		return fmt.Errorf("%s deleted, but then: %w", results.Count(deleted, "key"), err)
	case err == nil && deleted == 0:
		return notFound(fmt.Sprintf("no key begins with %q", *c.Prefix))
	}
	return s.printDeletedCount(deleted, err, "key")
}

// deleteBatch is the number of keys that one transaction deletes.
const deleteBatch = 200

// deletePrefix deletes all keys that begin with prefix, except the keys of documents, and returns how many
// it deleted.
func (s *Session) deletePrefix(ctx context.Context, prefix string) (deleted int, err error) {
	var tx client.Tx
	var batch []*client.Deleted
	commit := func() error {
		if len(batch) == 0 {
			return nil
		}
		if err := s.Commit(ctx, &tx); err != nil {
			return err
		}
		for _, result := range batch {
			if result.Deleted {
				deleted++
			}
		}
		tx, batch = client.Tx{}, nil
		return nil
	}
	for item, err := range s.List(ctx, prefix) {
		if err == nil && !isDocumentKey(item.Key) {
			if batch = append(batch, tx.Delete(item.Key)); len(batch) == deleteBatch {
				err = commit()
			}
		}
		if err != nil {
			return deleted, err
		}
	}
	err = commit()
	return deleted, err
}

// isDocumentKey reports whether a key belongs to the documents or their index.
func isDocumentKey(key string) bool {
	return strings.HasPrefix(key, "doc:") || strings.HasPrefix(key, indexPrefix)
}

// notFound returns a client.ErrNotFound error with the given message, as if a node had reported it.
func notFound(message string) error {
	return &client.Error{Code: client.ErrNotFound, Message: message, Operation: -1}
}

// printDeleted prints the result of deleting one item, or returns err.
func (s *Session) printDeleted(deleted bool, err error, name string) error {
	if err != nil {
		return err
	}
	if !deleted {
		return notFound("there was nothing to delete")
	}
	return s.Out.Note(deletion{1}, "%s: deleted", name)
}

// List prints keys.
type List struct {
	Prefix string `arg:"" optional:"" help:"What the keys begin with. Without it, all are listed."`
	Limit  int64  `min:"0" max:"1000000000" default:"0" help:"How many keys to list; 0 = all."`
	Reading
}

// Help returns the long text of --help.
func (*List) Help() string {
	return "Keys are in byte order. Documents are keys too, which begin with doc: and the name of their collection. " +
		"Example:\n\n" +
		"  kissvdb list job: --limit 10"
}

// indexPrefix is the prefix of the keys that index documents.
const indexPrefix = "docidx:"

// Run lists the keys.
func (c *List) Run(ctx context.Context, s *Session) error {
	rows := s.Out.Rows("KEY", "REVISION", "EXPIRES", "VALUE")
	left := c.Limit
	for i, err := range s.List(ctx, c.Prefix) {
		if err != nil {
			return err
		}
		if strings.HasPrefix(i.Key, indexPrefix) && !strings.HasPrefix(c.Prefix, indexPrefix) {
			// Skip the "docidx:" keys, which are derived from the documents. They are listed only if the
			// user's prefix asks for them.
			continue
		}
		revision := strconv.FormatUint(i.Revision, 10)
		if err := rows.Add(itemJSON(i), i.Key, revision, s.formatTime(i.Expires), string(i.Value)); err != nil {
			return err
		}
		left--
		if left == 0 {
			break
		}
	}
	return rows.Close()
}
