package commands

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/settings"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
	"github.com/kissvdb/kissvdb/node/archive"
	"github.com/kissvdb/kissvdb/node/offline"
)

// Restore creates the data directory of a new cluster from a backup, or from the data directory of a
// stopped node. With --into, it copies parts of the backup into a running cluster instead.
type Restore struct {
	settings.Storage
	settings.Backups
	Source settings.BackupTarget `arg:"" help:"A backup, a folder or bucket of backups, or the data folder of a node that is not running; - is the standard input."`
	Moment
	Output results.Format `short:"o" default:"table" help:"How to print the result."`

	AcceptDifferences bool `help:"Continue if the replay of the log gives other results than the cluster had, and name the tables to check."`

	IfEmpty  bool            `help:"Do nothing if --data-dir has data."`
	IfExists bool            `help:"Do nothing if the folder or bucket has no backup yet."`
	IfNode   settings.NodeID `placeholder:"ID" help:"Do nothing unless NODE_ID is this, so that all nodes can run the same command."`
	PartialRestore
}

// Moment holds the flags that select a restore point.
type Moment struct {
	To      string `placeholder:"MOMENT" help:"Offset or time (RFC 3339) up to which to go. A continuous backup and a data folder have every moment."`
	Cluster string `placeholder:"ID" help:"Whose backup to take, if a folder or bucket has those of several clusters: the beginning of its id."`
}

// Help returns the long text of --help.
func (*Restore) Help() string {
	return "--data-dir must be empty. The result is a new cluster with one member: start it with its usual settings, " +
		"then start the other nodes with empty folders. They copy the data. " +
		"If the replay of the log gives other results than the cluster had, the restore fails " +
		"and names the last --to that is verified, unless you pass --accept-differences.\n\n" +
		"--only and --into copy parts of the backup into a running cluster instead, and delete no data there. " +
		"If that is interrupted, run it again. kissvdb backup log shows the moments. Examples:\n\n" +
		"  kissvdb restore monday.backup --data-dir new-data\n" +
		"  kissvdb restore data/n3 --data-dir new-data --to 2026-12-18T10:00:00Z\n" +
		"  kissvdb restore /mnt/backups --to 884212 --only doc/books,sql/orders --into localhost:9917"
}

// Run restores the source to the data directory or, with --into, to a running cluster.
func (c *Restore) Run(ctx context.Context, p *Program) error {
	to, err := c.Moment.parse()
	switch {
	case err != nil:
		return err
	case c.Into != nil:
		return c.copyParts(ctx, p, to)
	case c.Only != nil || c.As != nil || c.Overwrite || c.KeepOrphans || c.DryRun:
		return usage.Invalid("--into",
			"is required with --only, --as, --overwrite, --keep-orphans and --dry-run: "+
				"the URL of the cluster to copy to")
	case c.DataDir == "":
		return usage.Invalid("--data-dir (DATA_DIR)", "is required: the empty folder to restore to")
	}
	skipped := map[string]bool{"skipped": true}
	switch node := p.env()["NODE_ID"]; {
	case c.IfNode != "" && node == "":
		return usage.Invalid("--if-node", "needs NODE_ID")
	case c.IfNode != "" && node != string(c.IfNode):
		return p.printer(c.Output).Note(skipped, "this node is not %s: nothing is restored", c.IfNode)
	}
	restored, err := offline.Restore(ctx, offline.Config{
		Dir: string(c.DataDir), Events: c.EventConfig(), ApplyFailpoint: p.ApplyFailpoint,
		Logger: p.offlineLogger(), AcceptDifferences: c.AcceptDifferences,
	}, c.ArchiveOrStdin(c.Source, p.Stdin), to)
	switch {
	case c.IfEmpty && errors.Is(err, offline.ErrNotEmpty):
		return p.printer(c.Output).Note(skipped, "%s has data: nothing is restored", c.DataDir)
	case c.IfExists && errors.Is(err, archive.ErrEmpty):
		return p.printer(c.Output).Note(skipped, "%s has no backups: nothing is restored", c.Source)
	case err != nil:
		return p.askForCluster(err)
	}
	return p.printer(c.Output).Note(restored,
		"%s: restored up to %s%s\nStart this node with its usual settings, then the others with empty data folders.",
		c.DataDir, describeMoment(restored.Offset, restored.Time), describeDifferences(restored.Differences))
}

// describeDifferences returns the lines that follow the summary of a restore which has accepted differences.
func describeDifferences(d *offline.Differences) string {
	if d == nil {
		return ""
	}
	text := fmt.Sprintf("\nThe data may differ from the original. The first unverified offset is %d.", d.FirstUnverified)
	if d.OtherOutcomes {
		text += "\nSome requests appear to have failed or succeeded only in the replay, so writes may be missing or extra."
	}
	if len(d.Tables) == 0 {
		return text + "\nNo SQL table was written from there on: check the keys, documents and vectors."
	}
	return text + "\nCheck these tables: " + strings.Join(d.Tables, ", ")
}

func (m *Moment) parse() (offline.RestorePoint, error) {
	to, err := parseMoment("--to", m.To)
	to.Cluster = m.Cluster
	return to, err
}

// parseMoment parses text as an offset or an RFC 3339 time. Empty text yields the zero RestorePoint. flag
// is the flag name to use in errors.
func parseMoment(flag, text string) (to offline.RestorePoint, err error) {
	if text == "" {
		return to, nil
	}
	if to.Offset, err = strconv.ParseUint(text, 10, 64); err == nil && to.Offset > 0 {
		return to, nil
	}
	to.Offset = 0
	if to.Time, err = time.Parse(time.RFC3339Nano, text); err != nil || to.Time.Unix() < 0 {
		return to, usage.Invalidf(flag, "must be an offset or a time such as 2026-12-18T10:00:00Z, not %q", text)
	}
	if now := time.Now(); to.Time.After(now) {
		return to, usage.Invalidf(flag,
			"%s is in the future: it is %s now. Check the time zone, or leave out %s", text, formatSecond(now), flag)
	}
	return to, nil
}

// askForCluster handles an *archive.AmbiguousError, which means that the source has backups of several
// clusters. It lists those clusters on Stderr and returns a usage error that asks for --cluster. Other
// errors are returned unchanged.
func (p *Program) askForCluster(err error) error {
	var ambiguous *archive.AmbiguousError
	if !errors.As(err, &ambiguous) {
		return err
	}
	table := tabwriter.NewWriter(p.Stderr, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "CLUSTER\tFROM\tUNTIL\tOFFSET\tSIZE")
	for _, c := range ambiguous.Clusters {
		fmt.Fprintf(table, "%s\t%s\t%s\t%d\t%s\n",
			c.ID, formatSecond(c.From), formatSecond(c.Until), c.Offset, megabytes(c.Bytes))
	}
	// An error in writing to Stderr cannot be reported anywhere.
	_ = table.Flush()
	return usage.Invalid("--cluster", "is required: "+ambiguous.Error())
}
