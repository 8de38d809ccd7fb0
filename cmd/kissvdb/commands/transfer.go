package commands

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/settings"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/folder"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/formats"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
)

// Export writes data of a running cluster to a file that other programs read.
type Export struct {
	Cluster
	From    string        `arg:"" help:"What to export: state (all keys), doc/NAME (documents), vector/NAME (vectors), sql (the whole SQL database) or sql/TABLE."`
	Output  settings.Path `short:"o" default:"-" placeholder:"FILE" help:"File to write. An existing one is replaced once the export is complete. Without it, the standard output is used."`
	Format  string        `placeholder:"FORMAT" help:"jsonl (JSON Lines), json, csv or tsv; npy (NumPy) for vectors; sql (a dump) or sqlite (a SQLite file) for sql and sql/TABLE. Without it, the name of the file tells, and the standard output has jsonl or a dump."`
	Dialect string        `placeholder:"NAME" help:"postgres writes the CSV of PostgreSQL's COPY, with all text as it is. Use it for files that other programs read. It implies --plain."`
	Plain   bool          `help:"Do not mark text in csv and tsv that a spreadsheet would run as a formula."`
}

// Help returns the long text of --help.
func (*Export) Help() string {
	return "Asks the node on this machine. kissvdb import reads the file back. Examples:\n\n" +
		"  kissvdb export doc/books -o books.csv\n" +
		"  kissvdb export state > keys.jsonl"
}

// Run exports the data. If the output is a file, it also prints how many rows were written.
func (c *Export) Run(ctx context.Context, p *Program) error {
	if err := useWritableTemp(p.env()); err != nil {
		return err
	}
	node, err := c.newClient(transferRetryTimeout)
	if err != nil {
		return err
	}
	defer node.Close()
	rows, err := (&transfer.Export{
		Client: node, From: c.From, File: string(c.Output), Stdout: p.Stdout, Format: c.Format,
		Dialect: c.Dialect, Plain: c.Plain, Report: p.Stderr, Bar: ifTerminal(p.Stderr),
	}).Run(ctx)
	if transfer.EndedEarly(err) || c.Output == "-" {
		return err
	}
	_, printErr := fmt.Fprintf(p.Stdout, "%s: %s\n", c.Output, results.Count(rows, unit(c.From)))
	return errors.Join(err, printErr)
}

// Import loads the contents of a file, or a folder of texts, into a running cluster.
type Import struct {
	Cluster
	Into string        `arg:"" help:"Where to import to: state (keys), doc/NAME (documents), vector/NAME (vectors), sql (a whole SQL database) or sql/TABLE."`
	File settings.Path `arg:"" help:"File to read, or - for standard input. It may be compressed with gzip, zstd or bzip2. For doc/NAME, also a folder of texts."`

	FileFlags
	Encoding string `placeholder:"NAME" help:"Encoding of the text, such as windows-1252. In a folder, of the files that are not Unicode."`
	Source   string `placeholder:"NAME" help:"Value of the field source in the documents of a folder. Without it, the name of the folder."`
	Prune    bool   `help:"Delete the documents of the source whose files are gone from the folder."`

	Exclude []string `placeholder:"PATTERN" sep:"none" help:"Skip this name at any depth of a folder, or this path relative to it, and keep its documents. It may contain * and **. Can be repeated."`
}

// FileFlags holds the flags of an import that do not apply to a folder.
type FileFlags struct {
	Format       string `placeholder:"FORMAT" help:"jsonl (JSON Lines), json, csv or tsv; npy (NumPy) for vectors; sql (a dump) or sqlite (a SQLite file) for sql. Without it, the name of the file tells, and the standard input has jsonl or a dump."`
	Dialect      string `placeholder:"NAME" help:"postgres reads the CSV of PostgreSQL's COPY exactly, with its NULLs, empty text, booleans and bytes. mysql does the same for SELECT ... INTO OUTFILE and COPY's text format, which have no header."`
	SkipLines    int64  `placeholder:"N" min:"0" max:"1000000000" help:"Ignore the first N lines of a csv or tsv file."`
	IDColumn     string `name:"id-column" placeholder:"NAME" help:"Column or member with the ids. In a table also its number, from 1."`
	NewIDs       bool   `name:"new-ids" help:"Give each row a new id."`
	Records      string `placeholder:"PATH" help:"Array of a JSON file that holds the rows, such as result.points."`
	VectorColumn string `placeholder:"NAME" help:"Column or member with the vectors."`
	ExtendedJSON bool   `name:"extended-json" help:"Convert the values of mongoexport to plain ones, also if the ids are strings."`
	Null         string `placeholder:"TEXT" help:"Cell of a table that stands for null."`
	Columns      string `placeholder:"NAME,..." help:"Names of the columns of a table that has no header."`
	Types        string `placeholder:"NAME=KIND,..." help:"Kinds of columns in a table: text, number, boolean or json. A kind without a name is for all columns."`
	Decimal      string `placeholder:"CHARACTER" help:"Decimal separator of the numbers in a table: . or ,"`
	Delimiter    string `placeholder:"CHARACTER" help:"What separates the cells of a table: a character or tab."`
	Quotes       string `placeholder:"MODE" help:"What double quotes mean in a table: csv (they enclose cells) or none (they are ordinary characters)."`
	Plain        bool   `help:"Keep an apostrophe before a formula, which otherwise is a mark of export."`
	Metric       string `placeholder:"METRIC" help:"How a new collection compares vectors: cosine, which is the default, dot or euclidean."`
	Resume       bool   `help:"Continue an import of this file that was interrupted."`

	SkipExisting bool `help:"Keep what exists: skip rows whose id, or whose primary or unique key in SQL, is in use."`
	KeepOrphans  bool `help:"Write SQL rows even if they violate a foreign key, as SQLite does by default."`
}

// Help returns the long text of --help.
func (*Import) Help() string {
	return "Asks the node on this machine. Existing data with the same ids is replaced, but not rows of SQL tables. " +
		"The options are needed only if the file does not tell by itself. " +
		"Rows that are rejected are reported with their line, the others are written, and the exit code is 1.\n\n" +
		"Each .md, .mdx, .markdown, .rst and .txt file below a folder becomes a document with the fields text, title and source, " +
		"and with its relative path as the id. Hidden names, links and unchanged files are skipped. " +
		"Documents of another source are never changed. Examples:\n\n" +
		"  kissvdb import doc/books books.csv\n" +
		"  kissvdb import doc/texts ./handbook --prune --exclude node_modules"
}

// Run imports the file or the folder, and prints a summary.
func (c *Import) Run(ctx context.Context, p *Program) error {
	info, err := os.Stat(string(c.File))
	switch {
	case c.File != "-" && err == nil && info.IsDir():
		return c.importFolder(ctx, p)
	case c.Source == "" && !c.Prune && len(c.Exclude) == 0:
		return c.importFile(ctx, p)
	case c.File != "-" && err != nil:
		return err
	}
	return usage.Invalidf("--source, --prune, --exclude", "are for a folder, which %s is not", c.File)
}

// importFolder fails if any file was not stored.
func (c *Import) importFolder(ctx context.Context, p *Program) error {
	if c.FileFlags != (FileFlags{}) && strings.HasPrefix(c.Into, "doc/") {
		return usage.Invalid(string(c.File), "is a folder, which takes --source, --prune, --exclude and --encoding, but no flags for files")
	}
	node, err := c.newClient(transferRetryTimeout)
	if err != nil {
		return err
	}
	defer node.Close()
	done, err := (&folder.Import{
		Client: node, Into: c.Into, Folder: string(c.File), Source: c.Source, Encoding: c.Encoding, Prune: c.Prune,
		Exclude: c.Exclude, Report: p.Stderr, Bar: ifTerminal(p.Stderr),
	}).Run(ctx)
	if done == (folder.Result{}) {
		return err
	}
	_, printErr := fmt.Fprintf(p.Stdout, "%s: %s written%s%s\n", c.Into, results.Count(done.Written, "file"),
		andCount(done.Unchanged, "unchanged"), andCount(done.Deleted, "deleted"))
	return errors.Join(err, printErr)
}

// importFile fails if any row was rejected.
func (c *Import) importFile(ctx context.Context, p *Program) error {
	if err := useWritableTemp(p.env()); err != nil {
		return err
	}
	node, err := c.newClient(transferRetryTimeout)
	if err != nil {
		return err
	}
	defer node.Close()
	done, err := (&transfer.Import{
		Client: node, Into: c.Into, File: string(c.File), Stdin: p.Stdin,
		Options: formats.Options{
			Format: c.Format, Encoding: c.Encoding, Dialect: c.Dialect, SkipLines: int(c.SkipLines),
			Delimiter: c.Delimiter, Decimal: c.Decimal, Quotes: c.Quotes, Null: c.Null, Plain: c.Plain,
			Columns: c.Columns, Types: c.Types, IDColumn: c.IDColumn, NewIDs: c.NewIDs,
			Records: c.Records, ExtendedJSON: c.ExtendedJSON,
		},
		VectorColumn: c.VectorColumn, Metric: c.Metric, SkipExisting: c.SkipExisting, KeepOrphans: c.KeepOrphans,
		Resume: c.Resume, Report: p.Stderr, Bar: ifTerminal(p.Stderr),
	}).Run(ctx)
	if transfer.EndedEarly(err) && done.Written == 0 {
		return err
	}
	if _, ok := errors.AsType[*usage.Error](err); ok {
		// The import that is resumed has written rows, whereas the exit code of a usage error says that nothing was done.
		err = errors.New(err.Error())
	}
	what := unit(c.Into)
	if c.SkipExisting {
		what = "row"
	}
	summary := fmt.Sprintf("%s: %s written", c.Into, results.Count(done.Written, what))
	summary += andCount(done.Skipped, "skipped") +
		andCount(done.Replaced, "replaced by a later row with the same id") +
		andCount(done.Expired, "had expired")
	if !transfer.EndedEarly(err) && done.Rejected > 0 {
		total := done.Rejected + done.Written + done.Replaced + done.Expired + done.Skipped
		err = errors.Join(err, fmt.Errorf("rejected %d of %s", done.Rejected, results.Count(total, what)))
	}
	_, printErr := fmt.Fprintln(p.Stdout, summary)
	return errors.Join(err, printErr)
}

// unit returns the noun in which an import or export is counted: "statement" if the argument is "sql",
// which stands for the whole SQL database, and otherwise "row".
func unit(where string) string {
	if where == "sql" {
		return "statement"
	}
	return "row"
}
