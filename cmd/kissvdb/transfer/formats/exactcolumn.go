package formats

import (
	"cmp"
	"encoding/json/jsontext"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
)

// An exactColumn converts the values of one column of an exactTable.
type exactColumn struct {
	given        columnType // the kind from --types, which overrides the declared type
	declared     sqlColumn
	holdsObjects bool // whether the destination expects JSON, as it does for the metadata of vectors
	escapes      bool // whether the file is read with --dialect mysql
	how          conversion

	// The scan fills the remaining fields. Each cellRef is the first value of its sort.
	summary    column
	notUTF8    cellRef
	notASCII   cellRef
	hex        cellRef // bytes such as \x00ff
	notHex     cellRef
	notFinite  cellRef // NaN or an infinity
	notNumber  cellRef
	nested     cellRef // an array or an object
	notNested  cellRef
	boolean    cellRef // t or f
	notBoolean cellRef
}

func (c *exactColumn) holdsBytes() bool { return c.given == "" && c.declared.blob }

// isNumber reports whether the database could have written text for a finite number.
func (c *exactColumn) isNumber(text string) bool {
	return postgresNumber.MatchString(text) || c.escapes && mysqlLargeNumber.MatchString(text)
}

// isNested reports whether text is a JSON array or object.
func isNested(text string) bool {
	value := jsontext.Value(text)
	return (value.Kind() == '[' || value.Kind() == '{') && value.IsValid()
}

// observe records a value that is not NULL.
func (c *exactColumn) observe(line int, text string) {
	if c.holdsBytes() {
		c.observeHex(line, text)
		if strings.ContainsFunc(text, func(r rune) bool { return r >= utf8.RuneSelf }) {
			c.notASCII.set(line, text)
		}
		return
	}
	if !utf8.ValidString(text) {
		c.notUTF8.set(line, text)
	}
	if !c.declared.untyped() {
		return
	}
	c.summary.add(line, text)
	if text == "NaN" || postgresInfinities[text] != "" {
		c.notFinite.set(line, text)
	} else if !c.isNumber(text) {
		c.notNumber.set(line, text)
	}
	if isNested(text) {
		c.nested.set(line, text)
	} else if text != "null" {
		c.notNested.set(line, text)
	}
	if postgresBooleans[text] != "" {
		c.boolean.set(line, text)
	} else {
		c.notBoolean.set(line, text)
	}
	c.observeHex(line, text)
}

func (c *exactColumn) observeHex(line int, text string) {
	if _, ok := parseBytea(text); ok {
		c.hex.set(line, text)
	} else {
		c.notHex.set(line, text)
	}
}

// chooseConversion decides, after the scan, how column i is read. The file has no types, so a column without a
// declared type is text unless all its values are numbers.
func (t *exactTable) chooseConversion(i int) error {
	c, name := &t.columns[i], t.names[i]
	c.how.columnType = cmp.Or(c.given, typeText)
	switch {
	case c.escapes && c.notUTF8.found():
		return fmt.Errorf("line %d, column %s: %w; bytes need an SQL column that is declared as BLOB",
			c.notUTF8.line, name, ErrNotUTF8)
	case c.escapes && c.holdsBytes():
		return t.checkBytes(c, name)
	case c.given != "", !c.declared.untyped():
	case c.summary.notations[decimalPoint].numbers > 0 && !c.notNumber.found():
		c.how.columnType = t.chooseForNumbers(c, name)
	case c.holdsObjects:
		if at := c.notNested; at.found() {
			fmt.Fprintf(t.notes, "warning: line %d, column %s: %s is not a JSON object, so it is read as text, "+
				"in which filters find no fields\n", at.line, name, row.Clip(row.Quote(at.cell)))
		}
	default:
		t.reportText(c, name)
	}
	if t.sql != nil {
		t.sql.NewTypes[name] = c.summary.sqlType(c.how)
	}
	return nil
}

// reportText names an undeclared column that stays text, although its values seem to have had another type.
func (t *exactTable) reportText(c *exactColumn, name string) {
	note := func(values, advice string) {
		fmt.Fprintf(t.notes, "Column %s has %s, and is read as text. %s.\n", name, values, advice)
	}
	losesStructure := t.sql == nil && c.nested.found() && !t.isVector(c.nested.cell)
	switch {
	case c.boolean.found() && !c.notBoolean.found():
		note("only t or f", "--types "+name+"=boolean reads it as booleans")
	case c.hex.found() && !c.notHex.found():
		note("hexadecimal bytes", "An SQL column that is declared as BLOB stores bytes")
	case losesStructure && c.notNested.found():
		note("arrays or objects beside other values", "A file in JSON Lines keeps the type of each value")
	case losesStructure:
		note("arrays or objects", "--types "+name+"=json reads it as JSON")
	}
}

// isVector reports whether the destination reads text as a vector.
func (t *exactTable) isVector(text string) bool {
	return t.kind == KindVectors && row.LooksLikeVector(row.Quote(text))
}

// chooseForNumbers returns and reports the kind of an undeclared column in which every value is a number. The column
// stays text if reading it as numbers would change a value.
func (t *exactTable) chooseForNumbers(c *exactColumn, name string) columnType {
	warn := func(at cellRef, reason string) {
		fmt.Fprintf(t.notes, "warning: line %d, column %s: the numbers are read as text, which compares and sorts "+
			"differently, because %s %s\n", at.line, name, row.Clip(at.cell), reason)
	}
	switch numbers := &c.summary.notations[decimalPoint]; {
	case c.notFinite.found():
		warn(c.notFinite, "is not finite: an SQL column that is declared as REAL stores numbers")
	case t.sql != nil && numbers.long.found():
		warn(numbers.long, "would lose digits: a column that is declared as NUMERIC stores rounded numbers")
	case numbers.significantZero().found():
		warn(numbers.significantZero(), "would lose its last zero: --types "+name+"=number reads numbers")
	default:
		fmt.Fprintf(t.notes, "Column %s has no declared type, and is read as numbers. "+
			"--types %[1]s=text reads it as text.\n", name)
		return typeNumber
	}
	return typeText
}

// checkBytes reports how a BLOB column of --dialect mysql is read. MySQL writes the bytes themselves, whereas COPY
// writes every value in hexadecimal.
func (t *exactTable) checkBytes(c *exactColumn, name string) error {
	switch {
	case t.src.charset != nil && c.notASCII.found():
		return fmt.Errorf("line %d, column %s: converting the file's encoding would change these bytes: "+
			"export each text column as CONVERT(name USING utf8mb4), and import the file without --encoding",
			c.notASCII.line, name)
	case c.hex.found() && c.notHex.found():
		fmt.Fprintf(t.notes, "warning: line %d, column %s: %s is stored as it is written, "+
			"because the value in line %d is not hexadecimal\n", c.hex.line, name, row.Clip(c.hex.cell), c.notHex.line)
	case c.hex.found():
		fmt.Fprintf(t.notes, "Column %s is read as hexadecimal bytes, as PostgreSQL writes them.\n", name)
	}
	return nil
}

// value converts a value that is not NULL in the file. A nil result stands for NULL.
func (c *exactColumn) value(text string) (jsontext.Value, error) {
	switch kind := c.how.columnType; {
	case kind != typeText && text == "", kind == typeNumber && missing[text]:
		return nil, fmt.Errorf("%s is not of the kind %s", row.Quote(text), kind)
	case c.given != "":
	case c.holdsObjects && (isNested(text) || text == "null"):
		return jsontext.Value(text), nil
	case c.holdsBytes():
		return c.bytes(text)
	case c.declared.numeric && postgresBooleans[text] != "":
		return jsontext.Value(postgresBooleans[text]), nil
	case c.declared.numeric && postgresInfinities[text] != "":
		return jsontext.Value(postgresInfinities[text]), nil
	case c.declared.converts && c.isNumber(text):
		return jsontext.Value(text), nil
	}
	return c.how.value(text)
}

func (c *exactColumn) bytes(text string) (jsontext.Value, error) {
	if c.escapes && c.notHex.found() {
		return row.QuoteBlob([]byte(text)), nil
	}
	blob, ok := parseBytea(text)
	if !ok {
		return nil, fmt.Errorf(`%s is not bytes such as \x00ff: export it with bytea_output = hex`, row.Clip(row.Quote(text)))
	}
	return row.QuoteBlob(blob), nil
}
