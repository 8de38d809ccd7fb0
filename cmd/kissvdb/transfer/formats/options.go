package formats

import (
	"errors"
	"io"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
)

// Options describe a file to import. An empty option is detected from the file or takes its default.
type Options struct {
	Format    string
	Dialect   string // "postgres" for the CSV of PostgreSQL's COPY, or "mysql" for MySQL's INTO OUTFILE
	SkipLines int    // the number of lines to ignore at the start of a CSV file
	Encoding  string
	Delimiter string
	Decimal   string // the decimal separator: "." or ","
	Quotes    string // "csv" if double quotes enclose cells, or "none"
	Columns   string // column names for a CSV file without a header, such as "id,name"
	IDColumn  string // the name of the id column or, for CSV, its 1-based number
	// Records is the path of the array that holds the rows of a JSON file, such as "result.points".
	Records      string
	Null         string // the text of CSV cells that stand for null
	Types        string // column types, such as "price=number,zip=text"
	NewIDs       bool   // generate an id for each row
	Plain        bool   // keep an apostrophe that precedes a spreadsheet formula
	ExtendedJSON bool   // convert MongoDB's Extended JSON to plain values
}

// Open opens the file at path, or stdin if path is "-", and determines its format. Standard input, a pipe or the
// content of a compressed file is first copied to a temporary file. notes receives notes and warnings.
func Open(path string, stdin io.Reader, options Options, target Target, notes io.Writer) (*Input, error) {
	s := &Input{path: path, options: options, target: target, notes: notes, Unit: "line"}
	err := s.open(path, stdin)
	if err == nil {
		err = s.unpack()
	}
	if err == nil {
		err = s.checkReadable()
	}
	if err == nil {
		s.Format, err = s.chooseFormat()
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// chooseFormat returns the format of the file. A dialect implies CSV if nothing else tells the format.
func (s *Input) chooseFormat() (Format, error) {
	if s.options.Dialect != "" && s.options.Dialect != DialectPostgres && s.options.Dialect != DialectMySQL {
		return "", usage.Invalidf("--dialect", "must be %s or %s, not %q", DialectPostgres, DialectMySQL, s.options.Dialect)
	}
	f, err := s.detectFormat(s.options.Format)
	if s.options.Dialect != "" && s.options.Format == "" && (err != nil || s.path == "-") {
		return s.detectFormat(string(CSV))
	}
	return f, err
}

// Prepare checks that the options suit the format, and sets the encoding of a text file and the lines to skip.
// It must be called before the file is read.
func (s *Input) Prepare() error {
	if s.Format != JSON && s.Format != JSONLines && (s.options.Records != "" || s.options.ExtendedJSON) {
		return usage.Invalid("--records, --extended-json", "are for JSON")
	}
	if s.Format != CSV && s.Format != TSV && (s.options.Dialect != "" || s.options.SkipLines > 0) {
		return usage.Invalid("--dialect, --skip-lines", "are for csv and tsv, but the --format is "+string(s.Format))
	}
	if s.Format == NPY || s.Format == SQLite {
		return nil
	}
	s.exact = s.options.Dialect != ""
	s.binary = s.options.Dialect == DialectMySQL
	if err := s.setEncoding(s.options.Encoding, s.notes); err != nil {
		return err
	}
	if _, err := s.Text().Peek(1); s.options.SkipLines > 0 && errors.Is(err, io.EOF) {
		return usage.Invalidf("--skip-lines", "the file has nothing after line %d", s.options.SkipLines)
	}
	return nil
}

// Rows returns the rows of the file, with their ids. With the option NewIDs, the ids begin with idPrefix. rows calls
// progress periodically while it scans the file.
func (s *Input) Rows(idPrefix string, progress func()) (in row.Reader, err error) {
	ids := &idReader{names: s.target.Kind.ids(), stripsID: s.target.Kind.stripsID}
	if s.options.NewIDs {
		ids.names, ids.prefix = nil, idPrefix
	} else if s.options.IDColumn != "" && ids.names != nil {
		ids.names = []string{s.options.IDColumn}
	}
	switch s.Format {
	case NPY:
		s.Unit = "row"
		in, err = openNPY(s)
	case JSON, JSONLines:
		in, err = s.openJSON(ids.names != nil)
	default:
		in, err = s.openTable(ids, progress)
	}
	if err != nil || s.target.Kind.ids() == nil {
		return in, err
	}
	ids.Reader = in
	return ids, nil
}

// openJSON returns the rows of a JSON file. needsID says whether they must have ids.
func (s *Input) openJSON(needsID bool) (in row.Reader, err error) {
	if s.options.Delimiter+s.options.Decimal+s.options.Quotes+s.options.Columns+s.options.Types+s.options.Null != "" {
		return nil, usage.Invalid("--delimiter, --decimal, --quotes, --columns, --types, --null",
			"are for tables, not for JSON")
	}
	path, err := s.findRecords(needsID)
	if err != nil {
		return nil, err
	}
	var isFrame bool
	if path != "" {
		in, err = openRecords(s, path)
	} else if in, isFrame = newJSON(s.Text(), s.options.IDColumn == indexMember, s.notes); isFrame {
		s.Unit = "row"
	}
	return &extendedRows{Reader: in, convert: s.options.ExtendedJSON, notes: s.notes}, err
}

// openTable returns a reader for the rows of a CSV or TSV file, and configures ids to use the file's id
// column.
func (s *Input) openTable(ids *idReader, progress func()) (row.Reader, error) {
	o := &tableOptions{
		Options: s.options, columnNames: splitNames(s.options.Columns), ids: ids.names, sql: s.target.Table,
		notes: s.notes, progress: progress,
	}
	if o.Decimal != "" && o.Decimal != "." && o.Decimal != "," {
		return nil, usage.Invalid("--decimal", "must be a period or a comma")
	}
	if o.Quotes != "" && o.Quotes != quotesCSV && o.Quotes != quotesNone {
		return nil, usage.Invalidf("--quotes", "must be %s or %s, not %q", quotesCSV, quotesNone, o.Quotes)
	}
	var err error
	if o.types, err = parseTypes(s.options.Types); err != nil {
		return nil, err
	}
	if s.Format == TSV && o.Delimiter == "" {
		o.Delimiter = "\t"
	}
	t := &table{tableOptions: o, src: s}
	var in tableReader = t
	if s.options.Dialect != "" {
		t.dialect.escapes = s.options.Dialect == DialectMySQL
		in = &exactTable{table: t, kind: s.target.Kind}
	}
	if err := in.open(); err != nil {
		return nil, err
	}
	if s.options.IDColumn != "" && t.id >= 0 {
		ids.names = []string{t.names[t.id]}
	}
	if t.anonymousID {
		ids.stripsID = func(string) bool { return true }
	}
	return in, nil
}
