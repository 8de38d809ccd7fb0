package commands

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/deploy"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
)

// Deploy makes the SQL database match a directory.
type Deploy struct {
	Dir        string        `arg:"" optional:"" help:"Directory that contains migrations/*.sql, statements/*.sql or both."`
	Migrations *string       `placeholder:"FOLDER" help:"Take the migrations from the folder of another tool, such as Drizzle, Prisma or goose, in that tool's order."`
	Baseline   *string       `placeholder:"FILE" help:"Record the migrations up to FILE, which another tool has run, and run nothing."`
	Allow      []string      `placeholder:"FILE" sep:"none" help:"Deploy this migration or set although it looks like a mistake. Can be repeated."`
	PublicSet  string        `name:"public-sql-set" env:"PUBLIC_SQL_SET" default:"public" placeholder:"NAME" help:"Warn of the statements in this set that no visitor can call."`
	Types      *string       `placeholder:"FILE" help:"Write TypeScript declarations for the sets to FILE, also in a dry run."`
	DryRun     bool          `help:"Run and check everything, and then roll it back."`
	Timeout    time.Duration `default:"10m" help:"How long the deployment may take. Other SQL writes wait meanwhile."`
}

// Help returns the long text of --help.
func (*Deploy) Help() string {
	return "Runs the migrations that have not run yet, in the order of their names, and replaces each statement set NAME " +
		"by statements/NAME.sql. If anything fails, nothing changes. Examples:\n\n" +
		"  kissvdb deploy db --dry-run\n" +
		"  kissvdb deploy db --types src/calls.d.ts\n" +
		"  kissvdb deploy --migrations prisma/migrations"
}

// Run deploys the directory and prints the changes.
func (c *Deploy) Run(ctx context.Context, s *Session) error {
	folder, err := optionalName("--migrations", c.Migrations)
	if err != nil {
		return err
	}
	baseline, err := optionalName("--baseline", c.Baseline)
	if err != nil {
		return err
	}
	types, err := optionalName("--types", c.Types)
	if err != nil {
		return err
	}
	if types != "" && baseline != "" {
		return usage.Invalid("--types", "cannot be combined with --baseline, which deploys no set")
	}
	if c.Dir == "" && folder == "" {
		return usage.Invalid(`expected "<dir>"`, "name a directory, or another tool's folder with --migrations")
	}
	if err := checkTimeout(c.Timeout); err != nil {
		return err
	}
	dir, err := deploy.Read(c.Dir, folder)
	if err != nil {
		return err
	}
	warnIgnored(s.Stderr, dir.Ignored, folder)
	report, err := dir.Deploy(ctx, s.Client, deploy.Options{
		DryRun: c.DryRun, Timeout: c.Timeout, Baseline: baseline, Allow: c.Allow,
		PublicSet: c.PublicSet, Types: types, Warn: warnTo(s.Stderr),
	})
	if err != nil {
		return err
	}
	return s.Out.Note(report, "%s", describeDeployment(report))
}

// warnTo returns a function that prints the warnings of a deployment.
func warnTo(stderr io.Writer) func(message string) {
	return func(message string) { fmt.Fprintf(stderr, "warning: %s\n", results.Printable(message)) }
}

// warnIgnored names the files that are not deployed. folder is the value of --migrations.
func warnIgnored(stderr io.Writer, paths []string, folder string) {
	migrations := "migrations/*.sql"
	if folder != "" {
		migrations = "the migrations in " + folder
	}
	for _, path := range paths {
		warnTo(stderr)(fmt.Sprintf("%s is ignored: only %s and statements/*.sql are deployed", path, migrations))
	}
}

// optionalName returns the value of an option, or "" if it is absent. An empty value, as from an unset variable of the
// shell, is an error, because the command would do something else without the option.
func optionalName(option string, value *string) (string, error) {
	switch {
	case value == nil:
		return "", nil
	case *value == "":
		return "", usage.Invalid(option, "must not be empty")
	}
	return *value, nil
}

// describeDeployment returns a line for each kind of change, and a last line with the outcome.
func describeDeployment(report *deploy.Report) string {
	var lines strings.Builder
	for _, skip := range report.Skipped {
		part := skip.File
		if skip.Line > 0 {
			part = fmt.Sprintf("the down section of %s:%d", skip.File, skip.Line)
		}
		fmt.Fprintf(&lines, "skipped %s: %s\n", part, skip.Reason)
	}
	for _, rename := range report.Renamed {
		fmt.Fprintf(&lines, "renamed %s to %s\n", rename.From, rename.To)
	}
	files := func(kind string, names []string) {
		for _, name := range names {
			fmt.Fprintf(&lines, "%s %s\n", kind, name)
		}
	}
	files("migration", report.Migrations)
	if report.Baseline != nil {
		files("recorded", report.Baseline.Recorded)
		files("pending", report.Baseline.Pending)
	}
	for _, deletion := range report.Deleted {
		fmt.Fprintf(&lines, "deleted from %s: %s\n", deletion.Table, results.Count(deletion.Rows, "row"))
	}
	for _, change := range report.Sets {
		list := func(kind string, names []string) {
			if len(names) > 0 {
				fmt.Fprintf(&lines, "%s set %s: %s\n", kind, change.Set, strings.Join(names, ", "))
			}
		}
		list("added to", change.Added)
		list("changed in", change.Changed)
		list("removed from", change.Removed)
	}
	return lines.String() + deploymentOutcome(report)
}

func deploymentOutcome(report *deploy.Report) string {
	switch {
	case report.DryRun && (!report.Empty() || len(report.Renamed) > 0):
		return "dry run: all checks have passed, and nothing has changed"
	case report.Empty() && len(report.Renamed) > 0:
		return "the database is up to date, and its history has the new names"
	case report.Baseline != nil && report.Empty():
		return "the history has this migration already, and nothing has changed"
	case report.Baseline != nil:
		return "the baseline is recorded; deploy without --baseline from here on"
	case report.Empty():
		return "the database is up to date"
	}
	return "deployed"
}
