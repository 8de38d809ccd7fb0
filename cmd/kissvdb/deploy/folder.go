package deploy

import (
	"cmp"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// nestedName is the file that holds a migration if a tool has a directory for each, as Prisma does.
const nestedName = "migration.sql"

// numberPrefix matches the number of a migration, such as 0007, V1.2 or 2024-05-01-120000.
var numberPrefix = regexp.MustCompile(`^[UuVv]?(\d+([-_.]\d+)*)`)

// number returns the parts of the number with which a name begins, or nil if there is none.
func number(name string) []string {
	match := numberPrefix.FindStringSubmatch(name)
	if match == nil {
		return nil
	}
	return strings.FieldsFunc(match[1], func(r rune) bool { return r < '0' || r > '9' })
}

// compareNumerically orders migrations by their numbers, and then by their names. Those without a number come last.
func compareNumerically(a, b *source) int {
	first, second := number(a.name), number(b.name)
	order := slices.CompareFunc(first, second, func(x, y string) int {
		x, y = strings.TrimLeft(x, "0"), strings.TrimLeft(y, "0")
		return cmp.Or(cmp.Compare(len(x), len(y)), strings.Compare(x, y))
	})
	if first == nil || second == nil {
		order = -order
	}
	return cmp.Or(order, strings.Compare(a.name, b.name))
}

// readFolder reads the migrations of another tool.
func (d *Directory) readFolder() error {
	entries, err := os.ReadDir(d.folder)
	if err != nil {
		return err
	}
	var names []string
	for _, entry := range entries {
		name := entry.Name()
		nested := path.Join(name, nestedName)
		// An editor's backup, such as 1_a.sql~, directly follows its original.
		isBackup := len(names) > 0 && strings.HasPrefix(name, names[len(names)-1])
		switch _, err := os.Lstat(filepath.Join(d.folder, nested)); {
		case isHidden(name):
		case err == nil:
			names = append(names, nested)
		case strings.EqualFold(filepath.Ext(name), extension):
			names = append(names, name)
		case number(name) != nil && !isBackup && filepath.Ext(name) != ".md" && !strings.HasSuffix(name, "_test.go"):
			d.programs = append(d.programs, &source{path: filepath.Join(d.folder, name), name: name})
		}
	}
	if err := d.readMigrations(names); err != nil {
		return err
	}
	slices.SortFunc(d.migrations, compareNumerically)
	return nil
}

// isUnnumbered reports whether a file lies among another tool's migrations without being one, as schema.sql does.
func (s *source) isUnnumbered() bool {
	return s.foreign && number(s.name) == nil && !strings.Contains(s.name, "/")
}

// refusePrograms objects to the migrations that are not SQL, because the later migrations may rely on them.
func (d *Directory) refusePrograms(r *review) error {
	for _, file := range d.programs {
		finding := file.whole().errorf("the migration is neither an SQL file nor a directory with %s, so it cannot run", nestedName)
		if err := r.refuse(file, finding, "rewrite it in SQL"); err != nil {
			return err
		}
	}
	return nil
}

// statementEnd matches the comments with which Drizzle, goose and sql-migrate end a statement.
var statementEnd = regexp.MustCompile(`^--(> statement-breakpoint|\s*\+(goose|migrate)\s+StatementEnd)\s*$`)

// endStatements adds the semicolons for which a comment stands. All offsets stay the same.
func endStatements(text string) string {
	script := []byte(text)
	for offset, comment := range syntax.Comments(text) {
		if statementEnd.MatchString(comment) && !strings.HasSuffix(strings.TrimSpace(text[:offset]), ";") {
			copy(script[offset:], ";--")
		}
	}
	return string(script)
}

var substitution = regexp.MustCompile(`(?i)^--\s*\+goose\s+ENVSUB\s+ON`)

// refuseSubstitution objects to a migration in which goose would replace variables such as ${PASSWORD}.
func (m *migration) refuseSubstitution(r *review) error {
	for offset, comment := range syntax.Comments(m.text) {
		if m.file.foreign && substitution.MatchString(comment) {
			finding := m.file.at(offset).errorf("a deployment does not substitute environment variables")
			return r.refuse(m.file, finding, "write their values into the file")
		}
	}
	return nil
}
