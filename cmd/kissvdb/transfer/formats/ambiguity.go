package formats

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/row"
)

// An ambiguity describes a CSV column whose type or number format cannot be inferred, so that the user must
// choose it with a flag.
type ambiguity struct {
	column *column
	name   string
	at     cellRef // the ambiguous cell
	// There are two kinds of ambiguous cells. If the cell is a non-number in a column of numbers, this field
	// summarizes those numbers. If the cell is a number such as 1,234, whose separator is ambiguous, this
	// field is nil.
	among *numberSummary
}

// String describes the ambiguous cell for an error message.
func (a *ambiguity) String() string {
	text := fmt.Sprintf("line %d, column %s: %s", a.at.line, a.name, row.Clip(a.at.cell))
	if a.among == nil {
		return text + " can have a decimal or a thousands separator"
	}
	return fmt.Sprintf("%s is not a number, but %s in line %d is", text, a.among.first.cell, a.among.first.line)
}

// ambiguityError returns an error that names all ambiguous columns and suggests flags that resolve them. It
// repeats the type inference with the suggested flags, because resolving one ambiguity can reveal another.
func (t *table) ambiguityError(columns []column, open []*ambiguity) error {
	trial := *t.tableOptions
	trial.notes, trial.types = io.Discard, maps.Clone(t.types)
	var parts []string
	for len(open) > 0 {
		for _, a := range open {
			parts = append(parts, a.String())
			t.settle(&trial, columns, a)
		}
		_, open = t.infer(&trial, columns)
	}
	parts = append(parts, t.remarks(&trial, columns)...)
	return errors.New(strings.Join(parts, "; ") + "; import the file with " + trial.flags())
}

// settle resolves the given ambiguity by setting the --decimal, --null or --types option in o. It chooses a
// setting that does not cause any row to be rejected.
func (t *table) settle(o *tableOptions, columns []column, a *ambiguity) {
	switch marker := a.column.placeholder.cell; {
	case a.among == nil:
		usual, separator := decimalPoint, "."
		if t.dialect.delimiter == ";" {
			usual, separator = decimalComma, ","
		}
		if slices.ContainsFunc(columns, func(c column) bool { return c.implies(usual.other()) }) {
			// Suggest reading this column as text. Setting --decimal would not work, because it applies to
			// all columns, and another column uses the opposite decimal separator.
			o.types[a.name] = typeText
		} else {
			o.Decimal = separator
		}
	case a.among.invalid.found():
		o.types[a.name] = typeText
	case a.column.nulledBy(marker) && (o.Null == "" || o.Null == marker) &&
		(t.id < 0 || !columns[t.id].placeholders[marker]):
		o.Null = marker
	case a.among.numbers == a.column.cells:
		o.types[a.name] = typeNumber
	default:
		o.types[a.name] = typeText
	}
}

// remarks returns warnings for the user about the suggested options, such as that the suggested decimal
// separator is only a guess.
func (t *table) remarks(suggested *tableOptions, columns []column) (remarks []string) {
	if suggested.Decimal != t.Decimal {
		remarks = append(remarks,
			fmt.Sprintf("the decimal separator is probably %q, but check that", suggested.Decimal))
	}
	var texts []string
	conversions, _ := t.infer(suggested, columns)
	for i, name := range t.names {
		if suggested.Null != t.Null && columns[i].placeholders[suggested.Null] &&
			conversions[i].columnType == typeText {
			texts = append(texts, name)
		}
	}
	if texts != nil {
		remarks = append(remarks,
			fmt.Sprintf("%s will also be null in the text of %s", suggested.Null, strings.Join(texts, ", ")))
	}
	return remarks
}

// flags formats the --decimal, --null and --types options as shell arguments.
func (o *tableOptions) flags() string {
	var types, flags []string
	for _, name := range slices.Sorted(maps.Keys(o.types)) {
		if name == "" {
			types = append(types, string(o.types[name]))
		} else {
			types = append(types, name+"="+string(o.types[name]))
		}
	}
	add := func(flag, value string) {
		if strings.HasPrefix(value, "-") {
			flags = append(flags, flag+"="+shellQuote(value))
		} else if value != "" {
			flags = append(flags, flag+" "+shellQuote(value))
		}
	}
	add("--decimal", o.Decimal)
	add("--null", o.Null)
	add("--types", strings.Join(types, ","))
	return strings.Join(flags, " ")
}

var shellWord = regexp.MustCompile(`^[-\w.,/][-\w.,/=]*$`)

func shellQuote(word string) string {
	if shellWord.MatchString(word) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
