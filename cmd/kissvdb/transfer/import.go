package transfer

import (
	"context"
	"errors"
	"io"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/bulk"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/formats"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/partial"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/sqldb"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/sqldump"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
)

// An Import writes the rows of a file to a cluster.
type Import struct {
	Client *client.Client
	Into   string // the destination: state, doc/NAME, vector/NAME, sql or sql/TABLE
	File   string // the input file, or "-" for Stdin
	Stdin  io.Reader

	formats.Options

	// VectorColumn names the column with the vectors. If it is empty, the column is detected.
	VectorColumn string
	// Metric is the metric of a newly created vector collection: cosine (the default), dot or euclidean.
	Metric string

	SkipExisting bool // skip rows whose id or key already exists
	KeepOrphans  bool // write SQL rows even if they violate a foreign key

	Resume bool      // continue an interrupted import of the same file
	Report io.Writer // receives notes, warnings and a line for each rejected row
	Bar    io.Writer // the terminal for the progress bar, or nil for no bar

	limits sqldump.Limits // replaces the default limits in tests
}

// Run imports the file. It reports rejected rows and writes the others. After an *sqldb.IncompleteError, all other
// data has been written.
func (im *Import) Run(ctx context.Context) (bulk.Result, error) {
	bar := bulk.NewBar(im.Bar)
	defer bar.Clear()
	w := &bulk.Writer{
		Client: im.Client, Checkpoint: bulk.NewCheckpoint(), Notes: bar.Above(im.Report),
		SkipExisting: im.SkipExisting, KeepOrphans: im.KeepOrphans, NewIDs: im.NewIDs,
	}
	model, target, err := im.choose(w.Notes)
	if err != nil {
		return bulk.Result{}, err
	}
	src, err := formats.Open(im.File, im.Stdin, im.Options, target, w.Notes)
	if err != nil {
		return bulk.Result{}, err
	}
	defer src.Close()
	done := w.Checkpoint
	done.Into, done.Dialect, done.SkipLines = im.Into, im.Dialect, im.SkipLines
	if err := done.Attach(im.File, src.Origin, im.Resume); err != nil {
		return bulk.Result{}, err
	}
	bar.Reset(src.Size)
	w.Model, w.Unit = model, src.Unit
	w.Progress = func() { bar.Show(src.BytesRead, done.Written+done.Skipped) }
	if err := src.Prepare(); err != nil {
		return done.Result, err
	}
	if src.Format.IsDump() {
		loader := &sqldump.Loader{Writer: w, Input: src, Bar: bar, Merge: partial.MergeFile, Limits: im.limits}
		err = loader.Load(ctx)
	} else {
		err = copyRows(ctx, src, w)
	}
	if EndedEarly(err) {
		return done.Result, w.SuggestKeepOrphans(err)
	}
	return done.Result, errors.Join(err, done.Remove())
}

// choose returns the model and the target of the import, and checks the options that depend on them.
func (im *Import) choose(notes io.Writer) (bulk.Model, formats.Target, error) {
	model, target, err := chooseModel(im.Into, im.Metric, im.VectorColumn, notes)
	isSQL := target.Kind == formats.KindTable || target.Kind == formats.KindDatabase
	switch {
	case err != nil:
	case im.NewIDs && (im.IDColumn != "" || isSQL):
		err = usage.Invalid("--new-ids", "is for keys, documents and vectors, and excludes --id-column")
	case im.KeepOrphans && !isSQL:
		err = usage.Invalid("--keep-orphans", "is for sql and sql/TABLE")
	case im.VectorColumn != "" && target.Kind != formats.KindVectors:
		err = usage.Invalid("--vector-column", "is for vector/NAME")
	}
	return model, target, err
}

// copyRows imports a file that is not a dump.
func copyRows(ctx context.Context, src *formats.Input, w *bulk.Writer) error {
	if table, ok := w.Model.(*sqlTable); ok {
		if err := table.describe(ctx, w.Client); err != nil {
			return err
		}
		if err := table.warnAboutKey(ctx, sqldb.Cluster{Client: w.Client}); err != nil {
			return err
		}
	}
	in, err := src.Rows(w.Checkpoint.IDPrefix(), w.Progress)
	if err != nil {
		return err
	}
	w.Unit = src.Unit
	return w.Copy(ctx, in)
}
