package deploy

import (
	"errors"
	"iter"
	"slices"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/sqlchange"
)

// A migration is a parsed file.
type migration struct {
	file         *source
	text         string // the result of upText
	downSections spans
	steps        []*step // without BEGIN and COMMIT
	end          int     // the index of the last step of this file and all earlier files; set by trace
}

// A step is a statement of a migration.
type step struct {
	statement
	syntax.Class
	sqlchange.Change // zero if a later statement rolls the step back
	in               *migration
	enforced         bool // true if the pragmas of the file leave foreign keys on after the step

	// These fields are set by trace.
	index int      // the position among the steps of all migrations, counted from 1
	table *table   // the table that the step changes, or nil
	reads []*table // the other tables that it reads

	// These fields are set while the migration runs.
	affected int64 // the number of rows that the step has changed directly
	restores bool  // true if it brings back rows that a DROP TABLE has deleted
}

func (s *step) turnsKeysOff() bool { return s.Verb == syntax.VerbSetForeignKeys && !s.On }

func (s *step) defersKeys() bool { return s.Verb == syntax.VerbDeferForeignKeys && s.On }

func (s *step) usesSavepoint() bool {
	return s.Verb == syntax.VerbSavepoint || s.Verb == syntax.VerbRelease || s.Verb == syntax.VerbRollbackTo
}

func (s *step) dropsTable() bool { return s.Op == sqlchange.OpDrop && s.Type == "table" }

// removesFromSchema reports whether s drops or renames an object or a column.
func (s *step) removesFromSchema() bool {
	return s.Op == sqlchange.OpDrop || s.Op == sqlchange.OpRename || s.Op == sqlchange.OpDropColumn || s.Op == sqlchange.OpAlter
}

// rest returns the steps that follow s in its file.
func (s *step) rest() []*step { return s.in.steps[s.index-s.in.steps[0].index+1:] }

func (m *migration) has(match func(*step) bool) bool { return slices.ContainsFunc(m.steps, match) }

func allSteps(migrations []*migration) iter.Seq[*step] {
	return func(yield func(*step) bool) {
		for _, m := range migrations {
			for _, s := range m.steps {
				if !yield(s) {
					return
				}
			}
		}
	}
}

// mayContinueRebuild reports whether the effect of m can depend on what earlier migrations have done.
func (m *migration) mayContinueRebuild() bool {
	return m.has(func(s *step) bool {
		return s.dropsTable() || s.Op == sqlchange.OpRename || s.Op == sqlchange.OpInsert && len(s.Sources) > 0
	})
}

func (m *migration) add(s statement, class syntax.Class) {
	enforced := len(m.steps) == 0 || m.steps[len(m.steps)-1].enforced
	if class.Verb == syntax.VerbSetForeignKeys {
		enforced = class.On
	}
	m.steps = append(m.steps, &step{statement: s, Class: class, Change: sqlchange.Parse(s.sql), in: m, enforced: enforced})
}

// skimMigration parses a file that has run, only as far as trace needs it.
func skimMigration(file *source) *migration {
	m := &migration{file: file}
	text, _ := upText(file)
	for offset, sql := range syntax.Statements(text) {
		var class syntax.Class
		if !syntax.CountsRows(sql) {
			class, _ = syntax.Classify(sql) // A statement that has run has no syntax error.
		}
		m.add(statement{sql, file.at(offset)}, class)
	}
	m.forgetRolledBack()
	return m
}

func parseMigration(file *source) (*migration, error) {
	m := &migration{file: file}
	m.text, m.downSections = upText(file)
	statements, err := splitMigration(file, m.text)
	if err != nil {
		return nil, err
	}
	var begin *statement // the BEGIN that awaits its COMMIT
	// In order to set a pragma, a file may end the transaction of its tool, and begin another for the tool to commit.
	endsOuter := false
	for _, s := range statements {
		class, err := classify(s.sql)
		switch {
		case err != nil:
			return nil, locate(err, []statement{s})
		case file.foreign && class.Verb == syntax.VerbTune: // The nodes refuse VACUUM, which they do not need.
		case class.Verb == syntax.VerbBegin && begin != nil:
			return nil, s.at.errorf("the BEGIN in line %d has no COMMIT", begin.at.line)
		case class.Verb == syntax.VerbBegin:
			begin = &s
		case class.Verb == syntax.VerbCommit && begin == nil && file.foreign:
			endsOuter = true
		case class.Verb == syntax.VerbCommit && begin == nil:
			return nil, s.at.errorf("%s has no matching BEGIN", syntax.FirstWord(s.sql))
		case class.Verb == syntax.VerbCommit:
			begin = nil
		case class.Verb == syntax.VerbRollback:
			return nil, s.at.errorf("ROLLBACK is not allowed, because it would undo the whole deployment: use a savepoint")
		default:
			m.add(s, class)
		}
	}
	if begin != nil && !endsOuter {
		return nil, begin.at.errorf("BEGIN has no COMMIT: the file may be truncated")
	}
	m.dropUnusedDeferral()
	if m.has((*step).usesSavepoint) {
		m.forgetRolledBack()
		m.encloseInSavepoint()
	}
	return m, nil
}

// dropUnusedDeferral removes PRAGMA defer_foreign_keys=ON if it covers only writes for which foreign keys are off, as
// in Prisma's migrations. A transaction cannot end a deferral, so the pragma would affect the following files.
func (m *migration) dropUnusedDeferral() {
	deferred := false
	for _, s := range m.steps {
		switch {
		case s.Verb == syntax.VerbDeferForeignKeys:
			deferred = s.On
		case s.Verb == syntax.VerbWrite && s.enforced && deferred:
			return
		}
	}
	m.steps = slices.DeleteFunc(m.steps, (*step).defersKeys)
}

// forgetRolledBack clears the changes of the steps that ROLLBACK TO undoes.
func (m *migration) forgetRolledBack() {
	var open []int // the positions of the steps whose savepoints are open
	for i, s := range m.steps {
		if s.Verb == syntax.VerbSavepoint {
			open = append(open, i)
		}
		if s.Verb != syntax.VerbRelease && s.Verb != syntax.VerbRollbackTo {
			continue
		}
		depth := len(open) - 1
		for depth >= 0 && m.steps[open[depth]].Name != s.Name {
			depth--
		}
		switch {
		case depth < 0: // The statement will fail.
		case s.Verb == syntax.VerbRelease:
			open = open[:depth]
		default:
			for _, undone := range m.steps[open[depth]:i] {
				undone.Change = sqlchange.Change{}
			}
			open = open[:depth+1]
		}
	}
}

// encloseInSavepoint releases the savepoints that the file leaves open, so that a later file cannot roll this one back.
func (m *migration) encloseInSavepoint() {
	control := func(verb syntax.Verb, word string) []*step {
		return []*step{{statement: statement{word + " kissvdb_migration", m.file.whole()}, Class: syntax.Class{Verb: verb}, in: m}}
	}
	m.steps = slices.Concat(control(syntax.VerbSavepoint, "SAVEPOINT"), m.steps, control(syntax.VerbRelease, "RELEASE"))
}

// upText returns the script that a file runs, and the down sections that it leaves out. Each statement keeps its offset.
func upText(file *source) (string, spans) {
	text, downSections := cutDownSections(file.text)
	if file.foreign {
		text = endStatements(text)
	}
	return text, downSections
}

// splitMigration returns the statements in the text of a file. It translates a dump of the sqlite3 program, which a node
// can do only if it gets the whole dump in one request.
func splitMigration(file *source, text string) ([]statement, error) {
	var written []statement
	for offset, sql := range syntax.Statements(text) {
		written = append(written, statement{sql, file.at(offset)})
	}
	script, err := syntax.Script{Text: []byte(text)}.Record(0)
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
