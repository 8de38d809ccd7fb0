package commands

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/child"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/deploy"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/settings"
	"github.com/kissvdb/kissvdb/internal/task"
)

const (
	// devScanInterval is the time between two scans of an application's files. A change is deployed once two scans agree,
	// because an editor may empty or remove a file while it saves it.
	devScanInterval = 150 * time.Millisecond
	// devDeployTimeout equals the default of "kissvdb deploy".
	devDeployTimeout = 10 * time.Minute
)

// deployCommand returns the shell command that deploys the application from any folder. It names the port, so that
// KISSVDB_ENDPOINTS cannot lead it to another cluster.
func (c *Dev) deployCommand() string {
	command := fmt.Sprintf("kissvdb deploy %s --port %d", absoluteWord(c.App), c.Port)
	if c.Types != "" {
		command += " --types " + absoluteWord(c.Types)
	}
	return command
}

// absoluteWord returns path as a word of the shell that is valid in any folder.
func absoluteWord(path settings.Path) string {
	absolute, err := filepath.Abs(string(path))
	if err != nil {
		absolute = string(path)
	}
	return child.ShellWord(absolute)
}

func (c *Dev) deployOptions(p *Program) deploy.Options {
	return deploy.Options{Timeout: devDeployTimeout, PublicSet: c.PublicSQLSet, Types: string(c.Types), Warn: warnTo(p.Stderr)}
}

// appFiles is the state of an application's files.
type appFiles struct{ migrations, statements deploy.Checksums }

func scanApp(dir string) (files appFiles) {
	files.migrations, files.statements = deploy.Scan(dir)
	return files
}

func (f appFiles) equal(other appFiles) bool {
	return maps.Equal(f.migrations, other.migrations) && maps.Equal(f.statements, other.statements)
}

// A devDeployer deploys an application to a dev cluster. It prints its errors, and goes on.
type devDeployer struct {
	p       *Program
	cluster *client.Client
	dir     string
	options deploy.Options
	command string // the result of deployCommand

	handled appFiles // the files to which it has last reacted
	// owesStart is true if the deployment at the start has failed, and no migration has changed since.
	owesStart bool
	// unreachable is true if the last deployment has failed for lack of a cluster, and must be repeated.
	unreachable bool
	printed     []string // the errors since the files have last changed
}

// start deploys the migrations and the sets.
func (d *devDeployer) start(ctx context.Context) {
	d.handled = scanApp(d.dir)
	if len(d.handled.migrations)+len(d.handled.statements) > 0 {
		d.owesStart = !d.deployAll(ctx)
		return
	}
	if _, err := os.ReadDir(d.dir); err != nil {
		d.complain(ctx, err.Error())
	}
	warnIgnored(d.p.Stderr, deploy.Misplaced(d.dir), "")
	fmt.Fprintf(d.p.Stdout, "%s has nothing to deploy yet. Create your tables in a file such as %s.\n",
		d.dir, filepath.Join(d.dir, "migrations", "001_create.sql"))
}

// follow reacts to saved files until ctx ends.
func (d *devDeployer) follow(ctx context.Context) {
	previous := d.handled
	for task.Sleep(ctx, devScanInterval) {
		files := scanApp(d.dir)
		switch {
		case !files.equal(previous):
			previous = files
		case !files.equal(d.handled):
			d.handle(ctx, files)
		case d.unreachable:
			d.deploySaved(ctx)
		}
	}
}

func (d *devDeployer) handle(ctx context.Context, files appFiles) {
	before := d.handled
	d.handled, d.printed = files, nil
	if !maps.Equal(files.migrations, before.migrations) {
		d.owesStart = false
	}
	for _, path := range slices.Sorted(maps.Keys(before.statements)) {
		if _, exists := files.statements[path]; !exists {
			fmt.Fprintf(d.p.Stdout, "%s is gone, but its set stays. An empty file removes the set.\n", results.Printable(path))
		}
	}
	if len(files.statements) > 0 && !maps.Equal(files.statements, before.statements) {
		d.deploySaved(ctx)
	}
	d.announcePending(ctx)
}

// deploySaved deploys the sets. If a broken statement has held up the migrations of the start, they run first.
func (d *devDeployer) deploySaved(ctx context.Context) {
	if d.owesStart && d.deployAll(ctx) {
		d.owesStart = false
		return
	}
	sets, err := deploy.ReadSets(d.dir)
	if err == nil {
		err = d.deploy(ctx, sets)
	}
	d.conclude(ctx, err)
}

// deployAll deploys the migrations and the sets, and reports whether it has succeeded.
func (d *devDeployer) deployAll(ctx context.Context) bool {
	all, err := deploy.Read(d.dir, "")
	if err == nil {
		warnIgnored(d.p.Stderr, all.Ignored, "")
		err = d.deploy(ctx, all)
	}
	d.conclude(ctx, err)
	return err == nil
}

// deploy makes the database match dir, and prints the changes.
func (d *devDeployer) deploy(ctx context.Context, dir *deploy.Directory) error {
	report, err := dir.Deploy(ctx, d.cluster, d.options)
	if err != nil {
		return err
	}
	return d.p.printer("").Note(report, "%s", describeDeployment(report))
}

// conclude notes the outcome of a deployment.
func (d *devDeployer) conclude(ctx context.Context, err error) {
	d.unreachable = err != nil && exitCode(nil, err) == exitUnavailable
	switch {
	case d.unreachable:
		d.complain(ctx, "the cluster is not available; the deployment is repeated until it is")
	case err != nil:
		d.complain(ctx, err.Error())
	}
}

// announcePending names the migrations that have not run.
func (d *devDeployer) announcePending(ctx context.Context) {
	pending, err := deploy.Pending(ctx, d.cluster, d.dir)
	if err != nil && exitCode(nil, err) != exitUnavailable {
		d.complain(ctx, err.Error())
	}
	for _, path := range pending {
		fmt.Fprintf(d.p.Stdout, "%s has not run. Once it is complete, restart dev, or run: %s\n", results.Printable(path), d.command)
	}
}

// complain prints an error once for each state of the files.
func (d *devDeployer) complain(ctx context.Context, message string) {
	if ctx.Err() == nil && !slices.Contains(d.printed, message) {
		d.printed = append(d.printed, message)
		fmt.Fprintf(d.p.Stderr, "error: %s\n", results.Printable(message))
	}
}
