package commands

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/settings"
	"github.com/kissvdb/kissvdb/node/offline"
)

// Inspect describes the contents of a backup or a data directory.
type Inspect struct {
	settings.Backups
	Source settings.BackupTarget `arg:"" help:"A backup, a folder or bucket of backups, or the data folder of a node that is not running; - is the standard input."`
	Moment
	Output results.Format `short:"o" default:"table" help:"How to print it."`
	Scratch
}

// Help returns the long text of --help.
func (*Inspect) Help() string {
	return "Reads all data and compares its checksums, but changes nothing. Example:\n\n  kissvdb inspect monday.backup"
}

// Run reads the source and prints a summary of its contents.
func (c *Inspect) Run(ctx context.Context, p *Program) error {
	to, err := c.Moment.parse()
	if err != nil {
		return err
	}
	return c.withTemp(p, c.Source, func(cfg offline.Config) error {
		contents, err := offline.Inspect(ctx, cfg, c.ArchiveOrStdin(c.Source, p.Stdin), to)
		if err != nil {
			return err
		}
		out := p.printer(c.Output)
		if out.Format != results.CSV {
			return out.Note(contents, "%s", describeContents(contents))
		}
		rows := out.Rows("PART", "COUNT")
		for _, part := range partsOf(contents) {
			if err := rows.Add(nil, part.name, fmt.Sprint(part.count)); err != nil {
				return err
			}
		}
		return rows.Close()
	})
}

// A contentPart is one line in the summary of a backup. It counts the items in the key-value store, a
// collection or a table.
type contentPart struct {
	name         string
	count        int64
	noun, detail string
}

func partsOf(c *offline.Contents) []contentPart {
	parts := []contentPart{{"state", int64(c.Keys), "key", ""}}
	for _, name := range slices.Sorted(maps.Keys(c.Documents)) {
		parts = append(parts, contentPart{"doc/" + name, int64(c.Documents[name]), "document", ""})
	}
	for _, v := range c.Vectors {
		dimensions := results.Count(v.Dim, "dimension")
		parts = append(parts, contentPart{"vector/" + v.Collection, int64(v.Count), "vector", " of " + dimensions})
	}
	for _, name := range slices.Sorted(maps.Keys(c.Tables)) {
		parts = append(parts, contentPart{"sql/" + name, int64(c.Tables[name]), "row", ""})
	}
	return parts
}

// describeContents returns the contents as text.
func describeContents(c *offline.Contents) string {
	var text strings.Builder
	fmt.Fprintln(&text, describeMoment(c.Offset, c.Time))
	fmt.Fprintf(&text, "snapshot at offset %d, log with %s after it\n", c.Snapshot, results.Count(c.Entries, "entry"))
	fmt.Fprintf(&text, "stream history from offset %d, in %s\n", c.Oldest, results.Count(c.Segments, "segment"))
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	for _, part := range partsOf(c) {
		fmt.Fprintf(table, "\n%s\t%s%s", part.name, results.Count(part.count, part.noun), part.detail)
	}
	for _, name := range slices.Sorted(maps.Keys(c.Uncounted)) {
		fmt.Fprintf(table, "\nsql/%s\tnot counted: %s", name, c.Uncounted[name])
	}
	_ = table.Flush() // writing to a strings.Builder cannot fail
	return text.String()
}

// describeMoment formats the offset and time of the store's last change for the user.
func describeMoment(offset uint64, at time.Time) string {
	if at.UnixMilli() == 0 {
		return "offset 0, before the first write"
	}
	return fmt.Sprintf("offset %d, %s", offset, at.UTC().Format(time.RFC3339Nano))
}
