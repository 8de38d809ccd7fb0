package deploy

import (
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/deploy/rowtype"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// declarationsFile is a format that takes the queries and the writes. api/client/js/src/declared.js has the types that it uses.
//
//go:embed declarations.d.ts.txt
var declarationsFile string

// A signature describes the calls of one text.
type signature struct {
	params  []string // the parameters that the caller sets, in ascending order
	columns []rowtype.Column
}

// signatures holds for each name the signatures that it has in the sets.
type signatures map[string][]signature

// declareSets returns the TypeScript declarations for all stored sets.
func declareSets(ctx context.Context, tx *client.SQLTx) ([]byte, error) {
	objects, err := readSchema(ctx, tx)
	if err != nil {
		return nil, err
	}
	stored, err := readSets(ctx, tx)
	if err != nil {
		return nil, err
	}
	texts, err := stored.textsAfter(nil)
	if err != nil {
		return nil, err
	}
	byWrites := map[bool]signatures{false: {}, true: {}}
	err = withPrivateDatabase(ctx, func(db *sqlite3.Conn) error {
		objects.create(db)
		described := rowtype.NewSchema(db)
		for _, t := range texts {
			columns, err := described.Columns(t.statements[len(t.statements)-1].sql)
			if err != nil {
				return fmt.Errorf("set %s, statement %s: %w", t.set, t.name, err)
			}
			byWrites[t.writes][t.name] = append(byWrites[t.writes][t.name], signature{t.callerParams(), columns})
		}
		return nil
	})
	return fmt.Appendf(nil, declarationsFile, byWrites[false].declare(), byWrites[true].declare()), err
}

// create creates the objects in an empty database, as far as that is possible. An object that is missing afterwards
// matters only if a statement uses it, which then does not compile.
func (s schema) create(db *sqlite3.Conn) {
	// Virtual tables come first, because they create their shadow tables, which s lists too.
	for _, prefix := range []string{"CREATE VIRTUAL ", "CREATE TABLE ", "CREATE VIEW ", "CREATE UNIQUE ", "CREATE INDEX ", "CREATE TRIGGER "} {
		for _, o := range s {
			if strings.HasPrefix(o.SQL, prefix) {
				_ = db.Exec(o.SQL)
			}
		}
	}
	_ = db.Exec("ANALYZE sqlite_schema") // This creates the tables of statistics.
}

// callerParams returns the names of the parameters whose values come from the request.
func (t *text) callerParams() (names []string) {
	for _, s := range t.statements {
		for _, param := range syntax.ParamNames(s.sql) {
			if name := param[1:]; !strings.HasPrefix(name, "_") {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// declare returns a property for each name. A call may have the parameters of any set, and gets the rows of any set.
func (s signatures) declare() string {
	var out strings.Builder
	for _, name := range sortedKeys(s) {
		fmt.Fprintf(&out, "  %s: {\n", propertyName(name))
		fmt.Fprintf(&out, "    params: %s;\n", paramsType(s[name]))
		fmt.Fprintf(&out, "    row: {\n")
		for _, property := range rowProperties(s[name]) {
			fmt.Fprintf(&out, "      %s;\n", property)
		}
		fmt.Fprintf(&out, "    };\n  };\n")
	}
	return out.String()
}

func paramsType(variants []signature) string {
	var types []string
	for _, variant := range variants {
		var properties []string
		for _, name := range variant.params {
			properties = append(properties, propertyName(name)+": k.CallValue")
		}
		if properties == nil {
			properties = []string{"[name: string]: never"}
		}
		types = append(types, "{ "+strings.Join(properties, "; ")+" }")
	}
	slices.Sort(types)
	return strings.Join(slices.Compact(types), " | ")
}

// rowProperties returns a property for each name of a column. It is optional if some variant lacks the column.
func rowProperties(variants []signature) (properties []string) {
	var names []string
	kinds := map[string]rowtype.Kinds{}
	for _, variant := range variants {
		for _, c := range variant.columns {
			if _, seen := kinds[c.Name]; !seen {
				names = append(names, c.Name)
			}
			kinds[c.Name] |= c.Kinds
		}
	}
	for _, name := range names {
		lacksColumn := func(variant signature) bool {
			return !slices.ContainsFunc(variant.columns, func(c rowtype.Column) bool { return c.Name == name })
		}
		separator := ": "
		if slices.ContainsFunc(variants, lacksColumn) {
			separator = "?: "
		}
		properties = append(properties, propertyName(name)+separator+valueType(kinds[name]))
	}
	return properties
}

// valueType returns the type that values have in the JavaScript client.
func valueType(kinds rowtype.Kinds) string {
	var types []string
	add := func(name string, origins rowtype.Kinds) {
		if kinds&origins != 0 {
			types = append(types, name)
		}
	}
	add("number", rowtype.SmallInteger|rowtype.FiniteReal)
	add("string", rowtype.Text|rowtype.LargeInteger)
	add("Uint8Array", rowtype.Blob)
	add("null", rowtype.Null|rowtype.InfiniteReal)
	return strings.Join(types, " | ")
}

var identifier = regexp.MustCompile(`^[A-Za-z_]\w*$`)

// propertyName returns TypeScript for the name of a property.
func propertyName(name string) string {
	if identifier.MatchString(name) {
		return name
	}
	quoted, _ := json.Marshal(name) // Every string can be encoded.
	return string(quoted)
}
