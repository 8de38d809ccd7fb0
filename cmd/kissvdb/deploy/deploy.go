// Package deploy makes the SQL database match a directory of migrations and statement sets, in one transaction. It
// is an ordinary client of the cluster.
//
// These files read the directory:
//
//	directory.go    the files of a directory
//	saved.go        following a directory while it is edited
//	folder.go       the migrations of another tool
//	order.go        the order in which each tool runs them
//	drizzle.go      the files that Drizzle does not run
//	source.go       the text of a file, and positions in it
//	migration.go    parsing a migration
//	down.go         recognizing down migrations
//	lineage.go      following tables through the migrations, to find rebuilds
//	setfile.go      parsing the file of a set
//	setreview.go    probable mistakes in a set
//
// These files change the database:
//
//	deploy.go       the transaction
//	history.go      the list of migrations that have run
//	agenda.go       the migrations that run next, and those that are skipped
//	baseline.go     adopting a database that another tool has migrated
//	migrate.go      running migrations
//	drop.go         deciding whether a DROP TABLE may reach other tables
//	restore.go      rebuilds whose file restores the child tables itself
//	refill.go       the statements that may restore a child table
//	values.go       the values that a restored child table must keep
//	counters.go     AUTOINCREMENT counters
//	sets.go         replacing the stored sets
//	sql.go          batches of statements, and their errors
//
// These files check the result:
//
//	review.go       warnings, and the refusals that --allow lifts
//	schema.go       the objects of the database
//	outline.go      comparing schemas
//	private.go      running migrations in a private database
//	quotes.go       double-quoted strings
//	orphans.go      the foreign key that a refused statement violates
//	foreignkeys.go  new violations of foreign keys
//	dependents.go   lost triggers, and references to missing tables
//	fulltext.go     broken full-text tables
//	deletions.go    the tables that have lost rows
//	compile.go      compiling the texts of sets
//
// These files describe the sets to TypeScript:
//
//	types.go         writing the file
//	declarations.go  its content
package deploy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
)

// idleTimeout is how long the write lock stays taken if the program dies during a deployment.
const idleTimeout = 10 * time.Second

// Options holds the settings of a deployment.
type Options struct {
	// DryRun rolls the transaction back after all checks.
	DryRun bool
	// Timeout limits the wait for the write lock, and separately the work before the commit. It must be positive.
	Timeout time.Duration
	// Baseline, if not empty, names the last migration that another tool has run. The deployment then only records the
	// migrations up to that file.
	Baseline string
	// Allow names the migrations and sets that are deployed in spite of probable mistakes.
	Allow []string
	// PublicSet, if not empty, names the set that visitors call.
	PublicSet string
	// Types, if not empty, is the file that gets the TypeScript declarations for the sets, also in a dry run.
	Types string
	// Warn, if not nil, is called for each probable mistake that does not stop the deployment.
	Warn func(message string)
}

// A Report lists the changes of a deployment.
type Report struct {
	Migrations []string    `json:"migrations"` // the names of the files that have run
	Sets       []SetChange `json:"sets"`
	Deleted    []Deletion  `json:"deleted,omitempty"`
	Skipped    []Skip      `json:"skipped,omitempty"`
	Renamed    []Rename    `json:"renamed,omitempty"`
	Baseline   *Baseline   `json:"baseline,omitempty"`
	DryRun     bool        `json:"dry_run"`
}

// Empty reports whether the database matched the directory already, apart from the names in its history.
func (r *Report) Empty() bool {
	return len(r.Migrations) == 0 && len(r.Sets) == 0 && (r.Baseline == nil || len(r.Baseline.Recorded) == 0)
}

// A deployment is one call of Deploy.
type deployment struct {
	dir     *Directory
	options Options
	// committed reads the database as it was before the transaction.
	committed *client.Client
	review    *review
	trials    trials
	spent     time.Duration // for how long its earlier transactions have held the write lock
}

// Deploy makes the database match d. After an error, the database is unchanged, unless the error wraps
// client.ErrUnknownOutcome. It is always safe to call Deploy again, also concurrently.
func (d *Directory) Deploy(ctx context.Context, c *client.Client, options Options) (*Report, error) {
	r, err := newReview(d, options)
	if err != nil {
		return nil, err
	}
	if err := d.refusePrograms(r); err != nil {
		return nil, err
	}
	if options.Types != "" {
		if err := reviewTypes(r, options.Types); err != nil {
			return nil, err
		}
	}
	d.reviewJournal(r)
	p := &deployment{
		dir:       d,
		options:   options,
		committed: c.Linearizable().WithStatementTimeout(options.Timeout),
		review:    r,
		trials:    trials{failed: map[int]bool{}, hints: map[position]string{}},
	}
	for { // Each DROP TABLE can fail its trial only once.
		if report, err := p.attempt(ctx); !errors.Is(err, errStartOver) {
			return report, err
		}
	}
}

// attempt runs the deployment in a transaction.
func (p *deployment) attempt(ctx context.Context) (*Report, error) {
	options := p.options
	tx, err := begin(ctx, p.committed, options.Timeout)
	if err != nil {
		return nil, err
	}
	// If the rollback fails, the cluster ends the transaction after idleTimeout.
	defer func() { _ = tx.Rollback(ctx) }()

	limited, cancel := context.WithTimeout(ctx, options.Timeout-p.spent)
	defer cancel()
	began := time.Now()
	report, err := p.apply(limited, tx)
	p.spent += time.Since(began)
	switch {
	case ctx.Err() != nil:
		return nil, errors.New("the deployment was interrupted, and has changed nothing")
	case limited.Err() != nil:
		return nil, timeoutError(err, options.Timeout)
	case err != nil:
		return nil, err
	}
	report.DryRun = options.DryRun
	if options.Types != "" {
		err = writeTypes(ctx, tx, options.Types, func() error { return commit(ctx, tx, report) })
	} else {
		err = commit(ctx, tx, report)
	}
	if err != nil {
		return nil, err
	}
	return report, nil
}

// commit commits tx, unless the deployment is a dry run or has changed nothing.
func commit(ctx context.Context, tx *client.SQLTx, report *Report) error {
	if report.DryRun || report.Empty() && len(report.Renamed) == 0 {
		return nil
	}
	if err := tx.Commit(ctx); err != nil {
		return fmt.Errorf("commit: %w", err)
	}
	return nil
}

// begin begins a transaction that holds the write lock. It waits for the lock even beyond the client's retry period,
// because another deployment may hold it for minutes.
func begin(ctx context.Context, c *client.Client, timeout time.Duration) (*client.SQLTx, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		tx, err := c.Begin(ctx, client.SQLTxOptions{Mode: client.Immediate, Timeout: idleTimeout, KeepAlive: true})
		if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
			return nil, fmt.Errorf("the deployment has not got the write lock within %s (--timeout): %w", timeout, err)
		}
		if refused, ok := errors.AsType[*client.Error](err); !ok || refused.SQLiteCode != "SQLITE_BUSY" {
			return tx, err
		}
	}
}

// apply makes and checks all changes within tx.
func (p *deployment) apply(ctx context.Context, tx *client.SQLTx) (*Report, error) {
	a, err := p.dir.readAgenda(ctx, tx, p.review)
	if err != nil {
		return nil, err
	}
	if p.options.Baseline != "" {
		// The sets are left to the next deployment, because they may need the pending migrations.
		baseline, err := a.adopt(ctx, tx, p.review, p.options.Baseline)
		return &Report{Migrations: []string{}, Sets: []SetChange{}, Skipped: a.skipped, Renamed: a.renamed, Baseline: baseline}, err
	}
	pending, err := a.parsePending(p.review)
	if err != nil {
		return nil, err
	}
	if err := createSetTable(ctx, tx, pending); err != nil {
		return nil, err
	}
	report := &Report{Migrations: fileNames(a.pending), Skipped: a.skipped, Renamed: a.renamed}
	if len(pending) > 0 {
		if report.Deleted, err = p.migrate(ctx, tx, a, pending); err != nil {
			return nil, err
		}
	}
	report.Sets, err = replaceSets(ctx, tx, p.review, p.dir.sets)
	return report, err
}

// migrate runs the pending migrations, and returns the tables from which they have deleted rows.
func (p *deployment) migrate(ctx context.Context, tx *client.SQLTx, a *agenda, pending []*migration) ([]Deletion, error) {
	stored, err := readSchema(ctx, p.committed)
	if err != nil {
		return nil, err
	}
	var applied []*migration
	if slices.ContainsFunc(pending, (*migration).mayContinueRebuild) {
		for _, file := range a.applied {
			applied = append(applied, skimMigration(file))
		}
	}
	l := trace(applied, stored, pending)
	if p.dir.foreign && len(a.applied) == 0 {
		if err := refuseMigrated(p.review, stored, pending); err != nil {
			return nil, err
		}
	}
	g := &migrator{
		tx:         tx,
		review:     p.review,
		lineage:    l,
		pending:    pending,
		keys:       keyCheck{tx: tx, committed: p.committed},
		counters:   counters{tx: tx, saved: map[*table]int64{}},
		dependents: dependentCheck{tx: tx, review: p.review, lineage: l, before: stored},
		fullText:   fullTextCheck{tx: tx, review: p.review, lineage: l},
		trials:     &p.trials,
		hooks:      map[*step][]hook{},
	}
	deleted := newTally(g, stored)
	if err := g.migrate(ctx); err != nil {
		return nil, listQuotedStrings(ctx, err, stored, pending)
	}
	if err := g.keys.prepareCommit(ctx, mayMiscount(stored, pending)); err != nil {
		return nil, err
	}
	return deleted.result(ctx, p.committed)
}

// timeoutError returns the error of a deployment that has taken too long, at the position of cause if it has one.
func timeoutError(cause error, timeout time.Duration) error {
	err := fmt.Errorf("the deployment has not finished within %s (--timeout), and has changed nothing", timeout)
	if located, ok := errors.AsType[*positionError](cause); ok {
		return located.at.wrap(err)
	}
	return err
}
