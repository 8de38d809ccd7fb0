package commands

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/settings"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
	"github.com/kissvdb/kissvdb/fsm/event"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/node/offline"
)

// ListChanges prints the changes in a continuous backup.
type ListChanges struct {
	settings.Backups
	Source settings.BackupTarget `arg:"" help:"Folder or bucket of a continuous backup."`
	Prefix string                `arg:"" optional:"" help:"Only keys that begin with this."`

	Since string `placeholder:"MOMENT" help:"Begin after this offset or time (RFC 3339), or so long ago, such as 2h or 7d. Without it, the whole backup is read."`
	Moment
	Drops      bool     `help:"Only drops of collections and tables."`
	Types      []string `placeholder:"TYPE" help:"Only events of these types, such as state_deleted."`
	Collection string   `placeholder:"NAME" help:"Only documents and vectors of this collection."`
	Filter     string   `placeholder:"JSON" help:"With --collection: only documents that match, and vectors by their metadata."`
	Tables     []string `placeholder:"TABLE" help:"Only changes of these SQL tables."`
	Limit      int64    `min:"0" max:"1000000000" default:"0" help:"End after so many events; 0 = never."`

	Output results.Format `short:"o" help:"How to print them; json and jsonl are an object in each line."`
	Scratch
}

// Help returns the long text of --help.
func (*ListChanges) Help() string {
	return "Each line has the offset and time of a change, " +
		"and the --to with which kissvdb restore gets the data as it was just before. Examples:\n\n" +
		"  kissvdb backup log /mnt/backups --drops --since 2h\n" +
		"  kissvdb backup log /mnt/backups --collection books --types state_deleted"
}

// Run prints one line for each change that the flags select.
func (c *ListChanges) Run(ctx context.Context, p *Program) error {
	selection, err := c.selection()
	if err != nil {
		return err
	}
	// Catch SIGPIPE, so that the temporary copy of the data is removed even if a reader such as "head"
	// closes the output.
	ctx, stop := p.notifyContext(ctx, func(os.Signal) bool { return false }, syscall.SIGPIPE)
	defer stop()
	out, left := p.printer(c.Output), c.Limit
	if err := out.LineHeader("OFFSET", "TIME", "BEFORE", "TYPE", "SUBJECT", "DETAIL"); err != nil {
		return err
	}
	return c.withTemp(p, c.Source, func(cfg offline.Config) error {
		var printErr error
		err := offline.Log(ctx, cfg, c.Archive(c.Source), selection, func(change *offline.Change) bool {
			if c.Drops && change.Dropped == nil || isBookkeeping(string(change.Key), c.Prefix) {
				return true
			}
			printErr = printChange(out, change)
			left--
			return printErr == nil && left != 0
		})
		if errors.Is(printErr, syscall.EPIPE) {
			return err
		}
		return errors.Join(err, printErr)
	})
}

func (c *ListChanges) selection() (s offline.Selection, err error) {
	if s.To, err = c.Moment.parse(); err != nil {
		return s, err
	}
	if ago, err := settings.ParseDuration(c.Since, nil); err == nil && ago > 0 {
		s.Since.Time = time.Now().Add(-ago)
	} else if c.Since != "0" && c.Since != "oldest" {
		if s.Since, err = parseMoment("--since", c.Since); err != nil {
			return s, err
		}
	}
	params := event.Params{Types: c.Types, Tables: c.Tables}
	if c.Prefix != "" {
		params.KeyPrefix = []string{c.Prefix}
	}
	if c.Collection != "" {
		params.Collection = []string{c.Collection}
	}
	if c.Filter != "" {
		var compact bytes.Buffer
		if json.Compact(&compact, []byte(c.Filter)) != nil || compact.Bytes()[0] != '{' {
			return s, usage.Invalid("--filter", "is not a JSON object")
		}
		params.Content = compact.Bytes()
	}
	if s.Filter, err = event.ParseFilter(params); err != nil {
		return s, &usage.Error{Reason: err.Error()}
	}
	return s, nil
}

// printChange prints a change in the format of "kissvdb watch", with two additions. The first is an offset
// for "kissvdb restore --to", which restores the data as it was just before the change. The second is the
// list of collections or tables that the change dropped, if any.
func printChange(out *results.Printer, c *offline.Change) error {
	_, data, _ := bytes.Cut(bytes.TrimSpace(c.SSE()), []byte("\ndata: {"))
	object := fmt.Appendf(nil, `{"before":%d,`, c.Before)
	subject, detail := describeEvent(&c.Event.Event)
	if c.Dropped != nil {
		// Marshaling strings cannot fail.
		dropped, _ := json.Marshal(c.Dropped)
		object = fmt.Appendf(object, `"dropped":%s,`, dropped)
		subject, detail = "DROPPED "+strings.Join(c.Dropped, ","), ""
	}
	before := strconv.FormatUint(c.Before, 10)
	if c.Before == 0 {
		// There is no earlier state to restore.
		before = out.Absent("-")
	} else if out.Format != results.CSV {
		before = "--to " + before
	}
	when := time.UnixMilli(c.Time).UTC().Format("2006-01-02T15:04:05.000Z")
	line := json.RawMessage(append(object, data...))
	return out.Line(line, strconv.FormatUint(c.Offset, 10), when, before, c.Type.String(), subject, detail)
}

// describeEvent returns the SUBJECT and DETAIL columns for e: the key, document, vector or tables that
// changed, and a description of the change.
func describeEvent(e *record.Event) (subject, detail string) {
	if e.Changes != nil {
		var rows []string
		for _, row := range e.Changes.Rows {
			text := row.Op.String() + " " + row.Table
			if row.RowID.Set {
				text += " " + strconv.FormatInt(int64(row.RowID.Value), 10)
			}
			rows = append(rows, text)
		}
		if e.Changes.More {
			rows = append(rows, "...")
		}
		return strings.Join(e.Changes.Tables, ","), strings.Join(rows, ", ")
	}
	subject = cmp.Or(string(e.Key), string(e.Collection))
	if collection, id, document := e.Document(); document {
		subject = fmt.Sprintf("%s/%s", collection, id)
	} else if len(e.ID) > 0 {
		subject += "/" + string(e.ID)
	}
	if e.Reason != 0 {
		return subject, e.Reason.String()
	}
	return subject, cmp.Or(string(e.Value), string(e.Meta))
}
