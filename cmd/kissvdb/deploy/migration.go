package deploy

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// A migration is a parsed file of the directory migrations.
type migration struct {
	file  *source
	steps []step // without BEGIN and COMMIT
}

// A step is a statement of a migration.
type step struct {
	statement
	syntax.Class
}

func (s step) turnsKeysOff() bool { return s.Verb == syntax.VerbSetForeignKeys && !s.On }

func (s step) defersKeys() bool { return s.Verb == syntax.VerbDeferForeignKeys && s.On }

func (s step) usesSavepoint() bool {
	return s.Verb == syntax.VerbSavepoint || s.Verb == syntax.VerbRelease || s.Verb == syntax.VerbRollbackTo
}

func (s step) dropsTable() bool {
	_, drops := syntax.DroppedTable(s.sql)
	return drops
}

func (m *migration) has(match func(step) bool) bool { return slices.ContainsFunc(m.steps, match) }

func parseMigration(file *source) (*migration, error) {
	if err := refuseDownMigration(file); err != nil {
		return nil, err
	}
	statements, err := splitMigration(file)
	if err != nil {
		return nil, err
	}
	m := &migration{file: file}
	var begin *statement // the BEGIN that awaits its COMMIT
	for _, s := range statements {
		class, err := classify(s.sql)
		switch {
		case err != nil:
			return nil, locate(err, []statement{s})
		case class.Verb == syntax.VerbBegin && begin != nil:
			return nil, s.at.errorf("the BEGIN in line %d has no COMMIT", begin.at.line)
		case class.Verb == syntax.VerbBegin:
			begin = &s
		case class.Verb == syntax.VerbCommit && begin == nil:
			return nil, s.at.errorf("%s has no matching BEGIN", syntax.FirstWord(s.sql))
		case class.Verb == syntax.VerbCommit:
			begin = nil
		case class.Verb == syntax.VerbRollback:
			return nil, s.at.errorf("ROLLBACK is not allowed, because it would undo the whole deployment: use a savepoint")
		default:
			m.steps = append(m.steps, step{s, class})
		}
	}
	if begin != nil {
		return nil, begin.at.errorf("BEGIN has no COMMIT: the file may be truncated")
	}
	m.dropUnusedDeferral()
	return m, nil
}

// dropUnusedDeferral removes PRAGMA defer_foreign_keys=ON if it covers only writes for which foreign keys are off, as
// in Prisma's migrations. A transaction cannot end a deferral, so the pragma would affect the following files.
func (m *migration) dropUnusedDeferral() {
	enforced, deferred := true, false
	for _, s := range m.steps {
		switch {
		case s.Verb == syntax.VerbSetForeignKeys:
			enforced = s.On
		case s.Verb == syntax.VerbDeferForeignKeys:
			deferred = s.On
		case s.Verb == syntax.VerbWrite && enforced && deferred:
			return
		}
	}
	m.steps = slices.DeleteFunc(m.steps, step.defersKeys)
}

// downMarker matches the comments with which goose, sql-migrate and dbmate begin the part that undoes a migration.
var downMarker = regexp.MustCompile(`(?i)^--\s*(\+goose\s+|\+migrate\s+|migrate:)down\b`)

// refuseDownMigration refuses SQL that another tool would run only to undo a migration, and that usually drops data.
func refuseDownMigration(file *source) error {
	errDown := errors.New("this undoes a migration, but would run like any other SQL: remove it")
	if strings.HasSuffix(file.path, ".down"+extension) {
		return file.whole().wrap(errDown)
	}
	for offset, comment := range syntax.Comments(file.text) {
		if downMarker.MatchString(comment) && syntax.Count(file.text[offset:]) > 0 {
			return file.at(offset).wrap(errDown)
		}
	}
	return nil
}

// splitMigration returns the statements of a file. It translates a dump of the sqlite3 program, which a node can do
// only if it gets the whole dump in one request.
func splitMigration(file *source) ([]statement, error) {
	var written []statement
	for offset, sql := range syntax.Statements(file.text) {
		written = append(written, statement{sql, file.at(offset)})
	}
	script, err := syntax.Script{Text: []byte(file.text)}.Record(0)
	if err != nil {
		return nil, locate(err, written)
	}
	var statements []statement
	for i, part := range script.All {
		at := file.whole() // The translation may append statements.
		if i < len(written) {
			at = written[i].at
		}
		if part.Action != record.SQLSkip {
			statements = append(statements, statement{string(part.SQL), at})
		}
	}
	return statements, nil
}

// classify returns the class of a statement, or an error if a migration cannot contain it.
func classify(sql string) (syntax.Class, error) {
	if len(syntax.ParamNames(sql)) > 0 {
		return syntax.Class{}, errors.New("a migration cannot have parameters")
	}
	if !syntax.Complete(sql + ";") {
		return syntax.Class{}, errors.New(`the trigger does not end with "; END"`)
	}
	return syntax.Classify(sql)
}
