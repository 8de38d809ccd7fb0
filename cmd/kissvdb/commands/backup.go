package commands

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"os"
	"strconv"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/settings"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
	"github.com/kissvdb/kissvdb/node/archive"
	"github.com/kissvdb/kissvdb/node/backup"
	"github.com/kissvdb/kissvdb/node/offline"
)

// backupCommands groups the subcommands for backups. The default subcommand takes a backup.
type backupCommands struct {
	Create CreateBackup `cmd:"" default:"withargs" help:"Save all data of the running cluster. This is the default."`
	List   ListBackups  `cmd:"" help:"List the backups in a folder."`
	Log    ListChanges  `cmd:"" help:"List the changes in a continuous backup, to find the moment before a mistake."`
	Verify VerifyBackup `cmd:"" help:"Read backups in full and compare their checksums."`
	Prune  PruneBackups `cmd:"" help:"Remove old backups from a folder."`
	Keygen CreateKey    `cmd:"" help:"Make a key file, with which backups are encrypted."`
}

// Help returns the long text of --help.
func (*backupCommands) Help() string {
	return "Examples:\n\n" +
		"  kissvdb backup monday.backup\n" +
		"  kissvdb backup /mnt/backups/\n" +
		"  kissvdb backup list /mnt/backups/"
}

// CreateBackup saves all data of a running cluster.
type CreateBackup struct {
	Cluster
	settings.Backups
	To settings.BackupTarget `arg:"" name:"target" help:"File to write, - for standard output, or a place for many backups: s3://BUCKET/PREFIX or a folder, whose name ends in a slash if it is new."`
}

// Help returns the long text of --help.
func (*CreateBackup) Help() string {
	return "Asks the node on this machine. The cluster continues to work meanwhile. " +
		"Backups in a folder or bucket share what did not change between them. " +
		"Credentials for a bucket come from the AWS_ variables, a profile, or the role of the pod, " +
		"task or machine. Examples:\n\n" +
		"  kissvdb backup monday.backup\n" +
		"  kissvdb backup /mnt/backups/\n" +
		"  kissvdb backup s3://backups/kissvdb"
}

// Run downloads a backup from the cluster and saves it to the target.
func (c *CreateBackup) Run(ctx context.Context, p *Program) error {
	node, err := c.newClient(-1)
	if err != nil {
		return err
	}
	defer node.Close()
	// Do not fall back to other nodes. The user may want the data of this particular node, for example
	// after it has halted.
	if len(c.Endpoints) == 1 {
		node = node.At(c.Endpoints[0])
	}
	to := c.Archive(c.To)
	if c.To != "-" && to.IsRepository() {
		return addBackup(ctx, to, p.Stdout, node)
	}
	r := fetchBackup(func(w io.Writer) (uint64, error) { return node.Backup(ctx, w) })
	defer r.Close()
	if c.To == "-" {
		_, err := archive.Copy(to, p.Stdout, r)
		return err
	}
	saved, err := archive.Save(to, r)
	if err != nil {
		return err
	}
	file, err := os.Stat(to.Name)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(p.Stdout, "%s: offset %d, %s\n", c.To, saved.Offset, megabytes(file.Size()))
	return err
}

// fetchBackup runs fetch in the background and returns a reader of the backup that it downloads. Closing
// the reader cancels the download.
func fetchBackup(fetch func(w io.Writer) (offset uint64, err error)) io.ReadCloser {
	r, w := io.Pipe()
	go func() {
		_, err := fetch(w)
		w.CloseWithError(err)
	}()
	return r
}

// addBackup streams a backup from the cluster into a repository (a directory or bucket of backups), and
// prints a summary to out.
func addBackup(ctx context.Context, to archive.Target, out io.Writer, from *client.Client) error {
	repository, err := archive.Create(ctx, to)
	if err != nil {
		return err
	}
	defer repository.Close()
	b, stored, err := repository.Save(ctx, func(stored archive.Stored) (*archive.Backup, error) {
		b, err := fetchChanges(ctx, from, stored)
		var refused *client.Error
		if errors.As(err, &refused) && refused.Status == http.StatusRequestEntityTooLarge {
			// The request lists the files that the repository already has, and the node refused it as too
			// large. Ask for the complete backup, which needs no such list.
			b, err = fetchChanges(ctx, from, nil)
		}
		return b, err
	})
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(out, "%s: offset %d, %s, of which %s are new\n",
		to.Name, b.Offset, megabytes(b.Size()), megabytes(stored))
	return err
}

// maxListedFiles is how many stored files a request for changes lists, so that it stays below the default of
// MAX_BODY_BYTES. The node sends the other files in full, and the repository still stores them only once.
const maxListedFiles = 100_000

// fetchChanges starts downloading a backup, omitting the data that the repository has already stored.
func fetchChanges(ctx context.Context, from *client.Client, stored archive.Stored) (*archive.Backup, error) {
	body, err := json.Marshal(map[string]archive.Stored{"files": stored.Largest(maxListedFiles)})
	if err != nil {
		return nil, err
	}
	r := fetchBackup(func(w io.Writer) (uint64, error) { return from.BackupChanges(ctx, w, body) })
	b, err := archive.ReadChanges(r)
	if err != nil {
		return nil, errors.Join(err, r.Close())
	}
	b.Unpack = backup.Unpack
	b.ReadCloser = &transferReader{b.ReadCloser, r}
	return b, nil
}

// transferReader reads the content of a backup. Closing it also closes the underlying download.
type transferReader struct {
	io.ReadCloser
	from io.Closer
}

// Close implements io.Closer.
func (f *transferReader) Close() error { return errors.Join(f.ReadCloser.Close(), f.from.Close()) }

func megabytes(n int64) string { return fmt.Sprintf("%.1f MB", float64(n)/1e6) }

// ListBackups prints the backups in a directory or bucket.
type ListBackups struct {
	settings.Backups
	From   settings.BackupTarget `arg:"" name:"target" help:"Folder or bucket of backups."`
	Output results.Format        `short:"o" default:"table" help:"How to print them."`
}

// Help returns the long text of --help.
func (*ListBackups) Help() string {
	return "Example:\n\n  kissvdb backup list /mnt/backups/"
}

// Run prints one row for each backup.
func (c *ListBackups) Run(ctx context.Context, p *Program) error {
	repository, err := archive.Open(ctx, c.Archive(c.From))
	if err != nil {
		return err
	}
	defer repository.Close()
	list, err := repository.Saved(ctx, math.MaxInt)
	if err != nil {
		return err
	}
	out := p.printer(c.Output)
	rows := out.Rows("TIME", "OFFSET", "SIZE", "CLUSTER", "LOG UNTIL")
	for _, b := range list {
		logUntil := cmp.Or(b.LogUntil, out.Absent("-"))
		offset := strconv.FormatUint(b.Offset, 10)
		if err := rows.Add(b, b.Time, offset, megabytes(b.Bytes), b.Cluster, logUntil); err != nil {
			return err
		}
	}
	return rows.Close()
}

// VerifyBackup checks the integrity of a backup file, or of all backups in a directory or bucket.
type VerifyBackup struct {
	settings.Backups
	From settings.BackupTarget `arg:"" name:"target" help:"File, folder or bucket, or - for standard input."`

	Repair bool `help:"Remove what is damaged from a folder or bucket, so that the next full backup stores it again."`
	Replay bool `help:"Also restore to a temporary folder, and compare the results with the offsets and stamps in the log."`
	Moment
	Scratch
}

// Help returns the long text of --help.
func (*VerifyBackup) Help() string {
	return "Changes nothing without --repair. --to, --cluster and --temp are for --replay. Examples:\n\n" +
		"  kissvdb backup verify /mnt/backups/\n" +
		"  kissvdb backup verify /mnt/backups/ --replay"
}

// Run verifies the backups. With --repair, it first removes the damaged files.
func (c *VerifyBackup) Run(ctx context.Context, p *Program) error {
	to, err := c.Moment.parse()
	if err != nil {
		return err
	}
	if !c.Replay && (c.Moment != Moment{} || c.Temp != "") {
		return usage.Invalid("--replay", "is required with --to, --cluster and --temp")
	}
	from := c.ArchiveOrStdin(c.From, p.Stdin)
	if c.Repair {
		if !from.IsRepository() {
			return usage.Invalid("--repair", "is for a folder or bucket of backups")
		}
		removed, err := archive.Repair(ctx, from)
		for _, name := range removed {
			fmt.Fprintf(p.Stdout, "%s: removed %s, which was damaged\n", c.From, name)
		}
		if err != nil {
			return err
		}
	}
	if c.Replay {
		err = c.withTemp(p, c.From, func(cfg offline.Config) error { return replayBackups(ctx, p, cfg, from, to) })
	} else {
		err = verifyBackups(ctx, p, from)
	}
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(p.Stdout, "%s: ok\n", c.From)
	return err
}

// replayBackups verifies the backups and also restores them to the directory cfg.Dir. If the source is a
// single backup file, there is no separate verification pass before the restore, because the file might be
// a pipe that can be read only once.
func replayBackups(
	ctx context.Context, p *Program, cfg offline.Config, from archive.Target, to offline.RestorePoint,
) error {
	if from.IsRepository() {
		if err := verifyBackups(ctx, p, from); err != nil {
			return err
		}
	}
	return offline.Read(ctx, cfg, from, to, func(*offline.Data) error { return nil })
}

func verifyBackups(ctx context.Context, p *Program, from archive.Target) error {
	if from.IsRepository() {
		return verifyRepository(ctx, p, from)
	}
	b, err := archive.OpenFile(from)
	if err != nil {
		return err
	}
	return b.Verify()
}

// verifyRepository verifies a directory or bucket. A gap that a later backup has closed causes only a warning, because
// the newest state can be restored, and nothing can repair the gap.
func verifyRepository(ctx context.Context, p *Program, from archive.Target) error {
	repository, err := archive.Open(ctx, from)
	if err != nil {
		return err
	}
	defer repository.Close()
	damage := repository.Verify(ctx)
	gaps, err := repository.Gaps(ctx, math.MaxInt)
	for _, gap := range gaps {
		fmt.Fprintf(p.Stderr, "%s: warning: %s\n", from.Name, gap)
	}
	return cmp.Or(damage, err)
}

// PruneBackups removes old backups from a repository.
type PruneBackups struct {
	settings.Backups
	From     settings.BackupTarget `arg:"" name:"target" help:"Folder or bucket of backups."`
	Keep     int                   `default:"7" help:"Keep so many of the newest backups of each cluster."`
	KeepDays int                   `default:"30" help:"Also keep what is needed to restore every moment of so many days."`
	Cluster  string                `placeholder:"ID" help:"Prune only the cluster whose id begins like this. With --keep 0 --keep-days 0, all its backups are removed."`
}

// maxKeepDays caps --keep-days. It is practically forever, yet small enough not to overflow date
// arithmetic.
const maxKeepDays = 365_000

// Help returns the long text of --help.
func (*PruneBackups) Help() string {
	return "Example:\n\n  kissvdb backup prune /mnt/backups/ --keep 7"
}

// Run removes the backups that fall outside the retention limits.
func (c *PruneBackups) Run(ctx context.Context, p *Program) error {
	if c.Keep < 0 || c.Keep == 0 && c.Cluster == "" || c.KeepDays < 0 {
		return usage.Invalid("--keep, --keep-days",
			"--keep must be at least 1, or 0 with --cluster, and --keep-days must not be negative")
	}
	keep := archive.Retention{Newest: c.Keep, Cluster: c.Cluster}
	if c.KeepDays > 0 {
		keep.Since = time.Now().AddDate(0, 0, -min(c.KeepDays, maxKeepDays))
	}
	removed, freed, err := archive.Prune(ctx, c.Archive(c.From), keep)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(p.Stdout, "%s: %s removed, %s freed\n",
		c.From, results.Count(removed, "backup"), megabytes(freed))
	return err
}

// CreateKey creates a key file.
type CreateKey struct {
	File settings.Path `arg:"" help:"File to write."`
}

// Help returns the long text of --help.
func (*CreateKey) Help() string {
	return "Without this file, nobody can read the backups: keep a copy of it elsewhere. " +
		"A file that has only the public key, which is printed, is enough to write backups. Example:\n\n" +
		"  kissvdb backup keygen backup.key\n" +
		"  kissvdb backup monday.backup --key-file backup.key"
}

// Run writes a new key file and prints its public key.
func (c *CreateKey) Run(_ context.Context, p *Program) error {
	text, public, err := archive.NewKey()
	if err != nil {
		return err
	}
	f, err := os.OpenFile(string(c.File), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	_, err = fmt.Fprintln(p.Stdout, public)
	return err
}
