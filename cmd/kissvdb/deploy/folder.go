package deploy

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// If a tool has a directory for each migration, the directory holds these files.
const (
	nestedName   = "migration.sql" // Prisma and Drizzle 1.0
	upFileName   = "up.sql"        // Diesel
	downFileName = "down.sql"
)

// readFolder reads the migrations of another tool.
func (d *Directory) readFolder() error {
	entries, err := os.ReadDir(d.folder)
	if err != nil {
		return err
	}
	var names []string
	for _, entry := range entries {
		name := entry.Name()
		// An editor's backup, such as 1_a.sql~, directly follows its original.
		isBackup := len(names) > 0 && strings.HasPrefix(name, names[len(names)-1])
		switch nested := d.nestedFiles(name); {
		case isHidden(name):
		case nested != nil:
			names = append(names, nested...)
		case strings.EqualFold(filepath.Ext(name), extension):
			names = append(names, name)
		case number(name) != nil && !isBackup && filepath.Ext(name) != ".md" && !strings.HasSuffix(name, "_test.go"):
			d.programs = append(d.programs, &source{path: filepath.Join(d.folder, name), name: name})
		}
	}
	if err := d.readMigrations(names); err != nil {
		return err
	}
	if d.has(journalName) {
		if d.journal, err = readJournal(filepath.Join(d.folder, journalName)); err != nil {
			return err
		}
	}
	d.markStrays()
	sortFolder(d.migrations, d.journal)
	return nil
}

// nestedFiles returns the names of the migration and the down migration in a directory of the folder, or nil if it has
// no migration.
func (d *Directory) nestedFiles(dir string) []string {
	up, down := path.Join(dir, nestedName), path.Join(dir, downFileName)
	if !d.has(up) {
		up = path.Join(dir, upFileName)
	}
	switch {
	case !d.has(up):
		return nil
	case d.has(down):
		return []string{up, down}
	}
	return []string{up}
}

// has reports whether the folder of the migrations has a file with the given name.
func (d *Directory) has(name string) bool {
	_, err := os.Lstat(filepath.Join(d.folder, name))
	return err == nil
}

// isUnnumbered reports whether a file lies among another tool's migrations without being one, as schema.sql does.
func (s *source) isUnnumbered() bool {
	return s.foreign && !s.listed && number(s.name) == nil && !hasBase(nestedName)(s)
}

// namesForeignDirectory reports whether name, which identifies file, is the directory of a numbered NAME/up.sql among
// migrations of another layout. With such a name, --allow skips the directory like a migration that is not SQL, as it
// did in the releases that could not read the file.
func (d *Directory) namesForeignDirectory(name string, file *source) bool {
	isUp := hasBase(upFileName)
	isMixed := slices.ContainsFunc(d.migrations, func(other *source) bool { return !isUp(other) && !other.isUnnumbered() })
	return isMixed && isUp(file) && !file.isUnnumbered() && path.Base(name) == path.Dir(file.name)
}

// refusePrograms objects to the migrations that are not SQL, because the later migrations may rely on them.
func (d *Directory) refusePrograms(r *review) error {
	for _, file := range d.programs {
		finding := file.whole().errorf("the migration is neither an SQL file nor a directory with %s or %s, so it cannot run",
			nestedName, upFileName)
		if err := r.refuse(file, finding, "rewrite it in SQL"); err != nil {
			return err
		}
	}
	return nil
}

// isGoose reports whether goose reads a comment as the given annotation. It ignores case, the space around the
// annotation, and all pairs of dashes.
func isGoose(comment, annotation string) bool {
	before, after, found := strings.Cut(strings.ReplaceAll(comment, "--", ""), "+goose")
	return found && strings.HasPrefix(comment, "--") && strings.EqualFold(strings.TrimSpace(before+after), annotation)
}

// statementEnd matches the comments with which Drizzle and sql-migrate end a statement.
var statementEnd = regexp.MustCompile(`^--(> statement-breakpoint|\s*\+migrate\s+StatementEnd)\s*$`)

// endStatements adds the semicolons for which a comment stands. All offsets stay the same.
func endStatements(text string) string {
	script := []byte(text)
	for offset, comment := range syntax.Comments(text) {
		ends := statementEnd.MatchString(comment) || isGoose(comment, "StatementEnd")
		if ends && !strings.HasSuffix(strings.TrimSpace(text[:offset]), ";") {
			copy(script[offset:], ";--")
		}
	}
	return string(script)
}

var substitution = regexp.MustCompile(`(?i)^--\s*\+goose\s+ENVSUB\s+ON`)

// refuseSubstitution objects to a migration in which goose would replace variables such as ${PASSWORD}.
func (m *migration) refuseSubstitution(r *review) error {
	for offset, comment := range syntax.Comments(m.text) {
		if m.file.foreign && (substitution.MatchString(comment) || isGoose(comment, "ENVSUB ON")) {
			finding := m.file.at(offset).errorf("a deployment does not substitute environment variables")
			return r.refuse(m.file, finding, "write their values into the file")
		}
	}
	return nil
}
