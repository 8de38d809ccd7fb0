package formats

import (
	"encoding/json/jsontext"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// A DeclaredTable holds the declarations of an SQL table's columns, which decide how values are read and written.
type DeclaredTable struct {
	Name  string
	Notes io.Writer
	// columns holds the table's column declarations, keyed by the folded name of the column.
	columns map[string]sqlColumn
	// insertable names, in order, the columns of an existing table that are neither generated nor hidden.
	insertable []string
	// NewTypes holds the inferred SQL type of each column, if known, for use when the table has to be
	// created.
	NewTypes map[string]string
	warned   map[columnWarning]bool
}

// NewDeclaredTable returns a table without columns. notes receives notes and warnings.
func NewDeclaredTable(name string, notes io.Writer) *DeclaredTable {
	return &DeclaredTable{
		Name: name, Notes: notes,
		columns: map[string]sqlColumn{}, NewTypes: map[string]string{}, warned: map[columnWarning]bool{},
	}
}

// Declare adds a column of the existing table. It is insertable unless it is generated or hidden.
func (t *DeclaredTable) Declare(name, sqlType string, hasDefault, insertable bool) {
	column := declareColumn(sqlType)
	column.hasDefault = hasDefault
	t.columns[syntax.FoldName(name)] = column
	if insertable {
		t.insertable = append(t.insertable, name)
	}
}

// HasColumns reports whether the table has any column.
func (t *DeclaredTable) HasColumns() bool { return len(t.columns) > 0 }

// A columnWarning identifies one kind of warning about a column.
type columnWarning struct{ column, format string }

// WarnOnce prints a warning, unless the column has had a warning with the same format.
func (t *DeclaredTable) WarnOnce(column, format string, args ...any) {
	key := columnWarning{column, format}
	if !t.warned[key] {
		t.warned[key] = true
		fmt.Fprintf(t.Notes, "warning: %s\n", fmt.Sprintf(format, args...))
	}
}

// sqlColumn describes how a column of an SQL table is declared. The zero value is an untyped column, which
// accepts any value.
type sqlColumn struct {
	columnType
	real       bool // whether the column is declared as floating point
	converts   bool // whether the column's affinity converts text to numbers
	numeric    bool // whether the declared type is meant for numbers, including 1 and 0 as booleans
	blob       bool
	hasDefault bool
}

func (c sqlColumn) untyped() bool { return c.columnType == "" && !c.converts && !c.blob }

// Patterns of declared types, in the order of SQLite's affinity rules.
var (
	integerType = regexp.MustCompile(`(?i)int`)
	textType    = regexp.MustCompile(`(?i)char|clob|text`)
	anyType     = regexp.MustCompile(`(?i)blob|^$|^any$`)
	realType    = regexp.MustCompile(`(?i)real|floa|doub`) //nolint:misspell // SQLite matches these substrings
	// decimalType matches NUMERIC and DECIMAL. It excludes types such as DATE or UUID, which have numeric
	// affinity too but often hold text.
	decimalType = regexp.MustCompile(`(?i)^(num|dec)`)
)

// Patterns of declared types whose meaning their affinity does not show.
var (
	booleanType = regexp.MustCompile(`(?i)^bool(ean)?$`)
	blobType    = regexp.MustCompile(`(?i)blob|^bytea$`)
	// falseIntegerType matches the types that have integer affinity only because of their spelling.
	falseIntegerType = regexp.MustCompile(`(?i)interval|point`)
)

// numericText matches the text that a numeric affinity converts to a number.
var numericText = regexp.MustCompile(`^\s*[-+]?(\d+\.?\d*|\.\d+)([eE][-+]?\d+)?\s*$`)

func declareColumn(declared string) sqlColumn {
	c := columnByAffinity(declared)
	c.blob = blobType.MatchString(declared)
	c.numeric = booleanType.MatchString(declared) ||
		c.columnType == typeNumber && !falseIntegerType.MatchString(declared)
	return c
}

func columnByAffinity(declared string) sqlColumn {
	switch {
	case integerType.MatchString(declared), decimalType.MatchString(declared):
		return sqlColumn{columnType: typeNumber, converts: true}
	case textType.MatchString(declared):
		return sqlColumn{columnType: typeText}
	case anyType.MatchString(declared):
		return sqlColumn{}
	case realType.MatchString(declared):
		return sqlColumn{columnType: typeNumber, converts: true, real: true}
	}
	return sqlColumn{converts: true}
}

// encodes reports whether the CSV cells summarized by j must be decoded as JSON when they are imported into
// the SQL column c. That is the case if they look like the output of Export for such a column. Export
// writes JSON where plain text would be read back as another type. It also does so for a TEXT column that
// holds blobs, or that holds NULL and has a default value.
func (c sqlColumn) encodes(j *jsonSummary) bool {
	if c.columnType != typeText {
		return j.encoded() || j.strings == j.cells && j.strings > 0 && c.takesAsNumbers(j.decoded)
	}
	return j.strings+j.nulls+j.blobs == j.cells && (j.encoded() || j.blobs > 0 || c.hasDefault && j.nulls > 0)
}

// takesAsNumbers reports whether c is declared as numeric and most of the given CSV cells parse as numbers.
// If so, the import reads the cells as numbers, even if they look like codes (007) or IP addresses.
func (c sqlColumn) takesAsNumbers(cells *column) bool {
	return c.columnType == typeNumber && (cells.mostlyNumbers(decimalPoint) || cells.mostlyNumbers(decimalComma))
}

// column returns the declaration of a column. t may be nil.
func (t *DeclaredTable) column(name string) sqlColumn {
	if t == nil {
		return sqlColumn{}
	}
	return t.columns[syntax.FoldName(name)]
}

// HasHidden reports whether the table has a generated or hidden column with this name.
func (t *DeclaredTable) HasHidden(name string) bool {
	_, ok := t.columns[syntax.FoldName(name)]
	return ok && !row.HasName(t.insertable, name)
}

var errTooManyColumns = fmt.Errorf("an SQL table cannot have more than %d columns: import the file into doc/NAME",
	row.MaxColumns)

// checkColumnNames returns an error unless names are valid for the columns of one table.
func checkColumnNames(names []string) error {
	if len(names) > row.MaxColumns {
		return errTooManyColumns
	}
	seen := make(map[string]string, len(names))
	for _, name := range names {
		if strings.Contains(name, "\x00") {
			return fmt.Errorf("the name of a column cannot have a NUL character: %s", row.Clip(row.Quote(name)))
		}
		if other, ok := seen[syntax.FoldName(name)]; ok {
			return fmt.Errorf("two columns are named %s and %s, which is the same name in SQL", other, name)
		}
		seen[syntax.FoldName(name)] = name
	}
	return nil
}

// Extend adds the columns that the rows in batch use and the table lacks, and returns their names. If fixed is set,
// such a column is an error instead. extend rejects the rows whose names are invalid.
func (t *DeclaredTable) Extend(batch []row.Row, fixed bool) (added []string, err error) {
	var last []string
	for i := range batch {
		r := &batch[i]
		names := r.Columns
		if names == nil {
			for _, m := range r.Members {
				names = append(names, m.Name)
			}
		}
		if r.Err != nil || slices.Equal(names, last) {
			continue
		}
		if r.Err = checkColumnNames(names); r.Err != nil {
			continue
		}
		for _, name := range names {
			if _, ok := t.columns[syntax.FoldName(name)]; ok {
				continue
			}
			if fixed {
				return nil, fmt.Errorf("line %d: the table %s has no column %s", r.Line, t.Name, name)
			}
			if len(t.columns) == row.MaxColumns {
				return nil, fmt.Errorf("line %d: %w", r.Line, errTooManyColumns)
			}
			t.columns[syntax.FoldName(name)] = sqlColumn{}
			added = append(added, name)
		}
		last = names
	}
	return added, nil
}

// Parameter returns the value to bind for the member m. A value that no other SQL type would preserve, such
// as an array or a very long number, is bound as text.
func (t *DeclaredTable) Parameter(line int, m row.Member) jsontext.Value {
	column, text := t.column(m.Name), string(m.Value)
	switch kind := m.Value.Kind(); {
	case kind == '"', kind == 'n', kind == '{' && row.IsBlob(m.Value):
		return m.Value
	case kind == '[', kind == '{', column.columnType == typeText:
		return row.Quote(text)
	case kind != '0', fitsSQL(text):
		return m.Value
	case !column.converts:
		return row.Quote(text)
	case !column.real:
		t.WarnOnce(m.Name, "line %d, column %s: the declared type rounds %s: a TEXT column keeps all digits",
			line, m.Name, row.Clip(text))
	}
	return m.Value
}

// CheckWritten warns about the numeric columns in which the written row r has stored text.
func (t *DeclaredTable) CheckWritten(r *row.Row) {
	for _, m := range r.Members {
		if !t.column(m.Name).numeric {
			continue
		}
		value := t.Parameter(r.Line, m)
		if value.Kind() == '"' && !numericText.MatchString(row.Unquote(value)) {
			t.WarnOnce(m.Name, "line %d, column %s: %s is stored as text in a numeric column, "+
				"so sums and comparisons will be wrong", r.Line, m.Name, row.Clip(value))
		}
	}
}
