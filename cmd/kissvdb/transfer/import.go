package transfer

import (
	"context"
	"errors"
	"io"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
)

// An Import writes the rows of a file to a cluster.
type Import struct {
	Client *client.Client
	Into   string // the destination: state, doc/NAME, vector/NAME, sql or sql/TABLE
	File   string // the input file, or "-" for Stdin
	Stdin  io.Reader

	// The following options describe the file. An empty option is detected from the file or takes its
	// default.
	Format       string
	Dialect      string // "postgres" for the CSV of PostgreSQL's COPY, or "mysql" for MySQL's INTO OUTFILE
	SkipLines    int    // the number of lines to ignore at the start of a CSV file
	Encoding     string
	Delimiter    string
	Decimal      string // the decimal separator: "." or ","
	Quotes       string // "csv" if double quotes enclose cells, or "none"
	Columns      string // column names for a CSV file without a header, such as "id,name"
	IDColumn     string // the name of the id column or, for CSV, its 1-based number
	VectorColumn string
	// Records is the path of the array that holds the rows of a JSON file, such as "result.points".
	Records string
	Null    string // the text of CSV cells that stand for null
	Types   string // column types, such as "price=number,zip=text"
	// Metric is the metric of a newly created vector collection: cosine (the default), dot or euclidean.
	Metric       string
	NewIDs       bool // generate an id for each row
	Plain        bool // keep an apostrophe that precedes a spreadsheet formula
	ExtendedJSON bool // convert MongoDB's Extended JSON to plain values

	SkipExisting bool // skip rows whose id or key already exists
	KeepOrphans  bool // write SQL rows even if they violate a foreign key

	Resume bool      // continue an interrupted import of the same file
	Report io.Writer // receives notes, warnings and a line for each rejected row
	Bar    io.Writer // the terminal for the progress bar, or nil for no bar

	limits scriptLimits // replaces the default limits in tests
}

// A Result counts the rows of an import by outcome. Apart from Differing, each row is counted in exactly
// one field.
type Result struct {
	Written  int
	Replaced int // rows replaced by a later row with the same id
	Rejected int
	Expired  int // rows whose expiry is in the past
	Skipped  int // rows that exist already

	// Differing counts the rows that a restore found in the cluster with different values. These rows are
	// also counted in Skipped or, if they were overwritten, in Written.
	Differing int
}

func (r *Result) add(other Result) {
	r.Written += other.Written
	r.Replaced += other.Replaced
	r.Rejected += other.Rejected
	r.Expired += other.Expired
	r.Skipped += other.Skipped
	r.Differing += other.Differing
}

// An importer is the state of one run of an Import.
type importer struct {
	*Import
	model      model
	src        *source
	checkpoint *checkpoint
	// unit is the word that precedes a row's position in messages, such as "line", "row" or "statement".
	unit     string
	notes    io.Writer
	bar      *bar
	progress func()
	// checksAtOnce is true if a deferred check of foreign keys could let a deletion cascade that SQLite refuses.
	checksAtOnce bool
	// incomplete is the *IncompleteError with which an otherwise successful import ends, or nil.
	incomplete error
}

// Run imports the file. It reports rejected rows and writes the others. After an *IncompleteError, all other
// data has been written.
func (im *Import) Run(ctx context.Context) (Result, error) {
	bar := newBar(im.Bar, 0)
	defer bar.clear()
	run := &importer{Import: im, unit: "line", notes: bar.above(im.Report), bar: bar}
	var err error
	if run.model, err = chooseModel(im.Into, im.Metric, run.notes); err != nil {
		return Result{}, err
	}
	if im.NewIDs && (im.IDColumn != "" || run.model.ids() == nil) {
		return Result{}, usage.Invalid("--new-ids", "is for keys, documents and vectors, and excludes --id-column")
	}
	if im.KeepOrphans && run.model.ids() != nil {
		return Result{}, usage.Invalid("--keep-orphans", "is for sql and sql/TABLE")
	}
	if v, ok := run.model.(*vectors); ok {
		v.column = im.VectorColumn
	} else if im.VectorColumn != "" {
		return Result{}, usage.Invalid("--vector-column", "is for vector/NAME")
	}
	if run.src, err = openSource(im.File, im.Stdin); err != nil {
		return Result{}, err
	}
	defer run.src.close()
	format, err := run.chooseFormat()
	if err != nil {
		return Result{}, err
	}
	if run.checkpoint, err = openCheckpoint(im, run.src); err != nil {
		return Result{}, err
	}
	bar.size = run.src.size
	run.progress = func() { bar.show(run.src.read, run.checkpoint.Written+run.checkpoint.Skipped) }
	if err := run.load(ctx, format); err != nil {
		return run.checkpoint.Result, im.suggestKeepOrphans(err)
	}
	return run.checkpoint.Result, errors.Join(run.incomplete, run.checkpoint.remove())
}

// chooseFormat returns the format of the file. A dialect implies CSV if nothing else tells the format.
func (im *importer) chooseFormat() (format, error) {
	if im.Dialect != "" && im.Dialect != dialectPostgres && im.Dialect != dialectMySQL {
		return "", usage.Invalidf("--dialect", "must be %s or %s, not %q", dialectPostgres, dialectMySQL, im.Dialect)
	}
	f, err := im.src.format(im.Format, im.File, im.model)
	if im.Dialect != "" && im.Format == "" && (err != nil || im.File == "-") {
		return im.src.format(string(formatCSV), im.File, im.model)
	}
	return f, err
}

// prepareText sets the encoding of a text file, and the lines to skip.
func (im *importer) prepareText(format format) error {
	if format != formatCSV && format != formatTSV && (im.Dialect != "" || im.SkipLines > 0) {
		return usage.Invalid("--dialect, --skip-lines", "are for csv and tsv, but the --format is "+string(format))
	}
	if format == formatNPY || format == formatSQLite {
		return nil
	}
	im.src.skipLines = im.SkipLines
	im.src.exact = im.Dialect != ""
	im.src.binary = im.Dialect == dialectMySQL
	if err := im.src.setEncoding(im.Encoding, im.notes); err != nil {
		return err
	}
	if _, err := im.src.text().Peek(1); im.SkipLines > 0 && errors.Is(err, io.EOF) {
		return usage.Invalidf("--skip-lines", "the file has nothing after line %d", im.SkipLines)
	}
	return nil
}

func (im *importer) load(ctx context.Context, format format) error {
	if format != formatJSON && format != formatJSONLines && (im.Records != "" || im.ExtendedJSON) {
		return usage.Invalid("--records, --extended-json", "are for JSON")
	}
	if err := im.prepareText(format); err != nil {
		return err
	}
	switch format {
	case formatSQL:
		return explainForeignSQL(im.src, im.withSchemaWarnings(ctx, im.loadScript))
	case formatSQLite:
		return im.withSchemaWarnings(ctx, im.loadSQLite)
	}
	if table, ok := im.model.(*sqlTable); ok {
		if err := table.describe(ctx, im.Client); err != nil {
			return err
		}
		if err := table.warnAboutKey(ctx, cluster{im.Client}); err != nil {
			return err
		}
	}
	in, err := im.open(format)
	if err != nil {
		return err
	}
	return im.copy(ctx, in)
}

// open returns the rows of the file, with their ids.
func (im *importer) open(format format) (in rowReader, err error) {
	ids := &idReader{names: im.model.ids(), stripsID: im.model.stripsID}
	if im.NewIDs {
		ids.names, ids.prefix = nil, im.checkpoint.idPrefix()
	} else if im.IDColumn != "" && ids.names != nil {
		ids.names = []string{im.IDColumn}
	}
	switch format {
	case formatNPY:
		im.unit = "row"
		in, err = openNPY(im.src, im.File)
	case formatJSON, formatJSONLines:
		in, err = im.openJSON(format, ids.names != nil)
	default:
		in, err = im.openTable(format, ids)
	}
	if err != nil || im.model.ids() == nil {
		return in, err
	}
	ids.rowReader = in
	return ids, nil
}

// openJSON returns the rows of a JSON file. needsID says whether they must have ids.
func (im *importer) openJSON(format format, needsID bool) (in rowReader, err error) {
	if im.Delimiter+im.Decimal+im.Quotes+im.Columns+im.Types+im.Null != "" {
		return nil, usage.Invalid("--delimiter, --decimal, --quotes, --columns, --types, --null",
			"are for tables, not for JSON")
	}
	path, err := im.findRecords(format, needsID)
	if err != nil {
		return nil, err
	}
	var isFrame bool
	if path != "" {
		in, err = openRecords(im.src, path)
	} else if in, isFrame = newJSON(im.src.text(), im.IDColumn == indexMember, im.notes); isFrame {
		im.unit = "row"
	}
	return &extendedRows{rowReader: in, convert: im.ExtendedJSON, notes: im.notes}, err
}

// openTable returns a reader for the rows of a CSV or TSV file, and configures ids to use the file's id
// column.
func (im *importer) openTable(format format, ids *idReader) (rowReader, error) {
	o := &tableOptions{
		delimiter: im.Delimiter, decimal: im.Decimal, quotes: im.Quotes,
		columnNames: splitNames(im.Columns), plain: im.Plain, null: im.Null, skipLines: im.SkipLines,
		ids: ids.names, notes: im.notes, progress: im.progress,
	}
	o.sql, _ = im.model.(*sqlTable)
	if o.decimal != "" && o.decimal != "." && o.decimal != "," {
		return nil, usage.Invalid("--decimal", "must be a period or a comma")
	}
	if o.quotes != "" && o.quotes != quotesCSV && o.quotes != quotesNone {
		return nil, usage.Invalidf("--quotes", "must be %s or %s, not %q", quotesCSV, quotesNone, o.quotes)
	}
	var err error
	if o.types, err = parseTypes(im.Types); err != nil {
		return nil, err
	}
	if format == formatTSV && o.delimiter == "" {
		o.delimiter = "\t"
	}
	t := &table{tableOptions: o, src: im.src}
	var in tableReader = t
	if im.Dialect != "" {
		t.dialect.escapes = im.Dialect == dialectMySQL
		in = &exactTable{table: t, model: im.model}
	}
	if err := in.open(); err != nil {
		return nil, err
	}
	if im.IDColumn != "" && t.id >= 0 {
		ids.names = []string{t.names[t.id]}
	}
	if t.anonymousID {
		ids.stripsID = func(string) bool { return true }
	}
	return in, nil
}
