package commands

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"syscall"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/settings"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/bulk"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/partial"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
	"github.com/kissvdb/kissvdb/node/offline"
)

// PartialRestore holds the flags of a restore into a running cluster.
type PartialRestore struct {
	Only      []string           `placeholder:"PART" group:"Into a running cluster:" help:"What to copy: doc/NAME, vector/NAME, sql/TABLE or state/KEY. A * at the end matches any text."`
	Into      settings.Endpoints `placeholder:"URL,..." group:"Into a running cluster:" help:"Nodes of the cluster to copy to; one is enough."`
	As        *string            `placeholder:"NAME" group:"Into a running cluster:" help:"Copy the one table or collection of --only under this name, without triggers and foreign keys."`
	Overwrite bool               `group:"Into a running cluster:" help:"Replace documents, vectors, rows and keys that exist there, and give existing tables the indexes and triggers of the backup. Otherwise they are kept."`
	DryRun    bool               `group:"Into a running cluster:" help:"Only count what would be copied, and list the changes of schema."`
	APIKey    settings.Secret    `env:"RUSTKISS_API_KEY,API_KEY,KISSVDB_API_KEY" placeholder:"KEY" group:"Into a running cluster:" help:"Its API key, or a token."`
	TLSCA     settings.Path      `name:"tls-ca" env:"TLS_CA" placeholder:"FILE" group:"Into a running cluster:" help:"Authorities to trust instead of the system's, in PEM format. Implies HTTPS."`
	TLSCert   settings.Path      `env:"TLS_CERT" placeholder:"FILE" group:"Into a running cluster:" help:"A certificate to accept for any host, such as that of the node on this machine."`

	KeepOrphans bool `group:"Into a running cluster:" help:"Write SQL rows even if they violate a foreign key."`
	Scratch
}

// restoredParts is the JSON output of a restore into a running cluster.
type restoredParts struct {
	Offset   uint64         `json:"offset"`
	Time     time.Time      `json:"time"`
	Complete bool           `json:"complete"`
	DryRun   bool           `json:"dry_run"`
	Parts    []restoredPart `json:"parts"`

	SchemaChanges []partial.SchemaChange `json:"schema_changes"`
	Differences   *offline.Differences   `json:"differences,omitempty"`
}

// restoredPart counts the items of a collection, a table or a range of keys.
type restoredPart struct {
	Name     string `json:"name"`
	Restored int    `json:"restored"`
	// Kept counts the items that already existed in the cluster and were left unchanged.
	Kept     int `json:"kept"`
	Expired  int `json:"expired"`
	Rejected int `json:"rejected"`

	// Differing counts the kept or overwritten items whose value in the cluster differed from the backup.
	Differing int `json:"differing"`
}

// copyParts copies parts of the backup into a running cluster.
func (c *Restore) copyParts(ctx context.Context, p *Program, to offline.RestorePoint) error {
	restore, err := c.newRestore(p)
	if err != nil {
		return err
	}
	if restore.Client, err = c.connect(ctx); err != nil {
		return err
	}
	defer restore.Client.Close()
	// Catch SIGPIPE, so that the copy continues if standard output is closed.
	ctx, stop := p.notifyContext(ctx, func(os.Signal) bool { return false }, syscall.SIGPIPE)
	defer stop()
	out := p.printer(c.Output)
	lines := c.Output != results.JSON && c.Output != results.JSONLines
	all, rejected := restoredParts{DryRun: c.DryRun, SchemaChanges: []partial.SchemaChange{}}, 0
	var printErr error
	restore.Change = func(change partial.SchemaChange) {
		all.SchemaChanges = append(all.SchemaChanges, change)
		if lines && c.DryRun {
			line := fmt.Sprintf("%s: would %s the %s %s", change.Part, change.Action, change.Type, change.Name)
			printErr = errors.Join(printErr, out.Text(line))
		}
	}
	restore.Done = func(name string, done bulk.Result) {
		if lines {
			printErr = errors.Join(printErr, out.Text(name+": "+c.summarize(done)))
		}
		// A dry run counts existing items as skipped. With --overwrite a real run would replace them, so
		// report them as written.
		if c.Overwrite {
			done.Written, done.Skipped = done.Written+done.Skipped, 0
		}
		part := restoredPart{name, done.Written, done.Skipped, done.Expired, done.Rejected, done.Differing}
		all.Parts = append(all.Parts, part)
		rejected += done.Rejected
	}
	if restore.Bar != nil {
		fmt.Fprintf(p.Stderr, "Reading %s...\n", c.Source)
	}
	err = c.withTemp(p, c.Source, func(cfg offline.Config) error {
		cfg.AcceptDifferences = c.AcceptDifferences
		return offline.Read(ctx, cfg, c.ArchiveOrStdin(c.Source, p.Stdin), to, func(from *offline.Data) error {
			all.Offset, all.Time, all.Complete = from.Offset, from.Time, from.Complete
			all.Differences = from.Differences
			return restore.Run(ctx, from)
		})
	})
	moment, differences := describeMoment(all.Offset, all.Time), describeDifferences(all.Differences)
	switch {
	case err != nil && ctx.Err() != nil:
		return errors.New("interrupted: the same command continues the restore")
	case transfer.EndedEarly(err):
		return err
	case c.DryRun:
		err = errors.Join(err, out.Note(all, "Nothing was written. The backup was read up to %s.%s", moment, differences))
	default:
		err = errors.Join(err, out.Note(all, "Restored from %s.%s", moment, differences))
	}
	if rejected > 0 {
		err = errors.Join(err, fmt.Errorf("the cluster has rejected %d of the items", rejected))
	}
	return errors.Join(printErr, err)
}

// newRestore checks the flags, and returns the restore that they describe.
func (c *Restore) newRestore(p *Program) (*partial.Restore, error) {
	switch {
	case len(c.Only) == 0:
		return nil, usage.Invalid("--only", "is required with --into: what to copy, such as doc/books,sql/orders")
	case c.IfEmpty || c.IfExists || c.IfNode != "" || c.DataDir != "" && p.env()["DATA_DIR"] == "":
		return nil, usage.Invalid("--into", "excludes --data-dir, --if-empty, --if-exists and --if-node")
	}
	restore := &partial.Restore{
		Overwrite: c.Overwrite, KeepOrphans: c.KeepOrphans, DryRun: c.DryRun, Report: p.Stderr, Bar: ifTerminal(p.Stderr),
	}
	for _, text := range c.Only {
		pattern, err := partial.ParsePattern(text)
		if err != nil {
			return nil, err
		}
		restore.Only = append(restore.Only, pattern)
	}
	if c.As == nil {
		return restore, nil
	}
	return restore, restore.SetName(*c.As)
}

// connect returns a client for the target cluster. It sends a test request, so that a wrong address or key
// is reported before the slow work of reading the backup begins.
func (r *PartialRestore) connect(ctx context.Context) (*client.Client, error) {
	cluster := &Cluster{
		Endpoints: r.Into,
		Target:    Target{Endpoint: settings.Endpoint{APIKey: r.APIKey, TLSCert: r.TLSCert}, TLSCA: r.TLSCA},
	}
	into, err := cluster.newClient(transferRetryTimeout)
	if err != nil {
		return nil, err
	}
	if err = into.Call(ctx, http.MethodGet, "/v1/state?limit=1", nil, nil); err != nil {
		into.Close()
		return nil, fmt.Errorf("--into: %w", err)
	}
	return into, nil
}

// summarize formats the item counts for one restored collection, table or range of keys.
func (r *PartialRestore) summarize(done bulk.Result) string {
	restored, existing := "restored", "kept"
	if r.DryRun {
		restored, existing = "to restore", "to keep"
	}
	if r.Overwrite {
		existing = "to overwrite"
	}
	switch {
	case done.Differing == 1:
		existing += " (1 differs from the backup)"
	case done.Differing > 1:
		existing += fmt.Sprintf(" (%d differ from the backup)", done.Differing)
	}
	return fmt.Sprint(done.Written, " ", restored, andCount(done.Skipped, existing),
		andCount(done.Expired, "expired"), andCount(done.Rejected, "rejected"))
}

// andCount returns text such as ", 3 expired" to append to a summary, or "" if n is 0.
func andCount(n int, what string) string {
	if n == 0 {
		return ""
	}
	return fmt.Sprintf(", %d %s", n, what)
}
