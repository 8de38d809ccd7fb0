package deploy

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/internal/sqlchange"
)

// A Baseline describes the adoption of a database that another tool has migrated.
type Baseline struct {
	Recorded []string `json:"recorded"` // the files that were added to the history without running
	Pending  []string `json:"pending"`  // the files that the next deployment runs
}

// refuseMigrated objects to migrations that create a table which the database has already. It is for a database without
// a history, in which another tool has probably run them.
func refuseMigrated(r *review, stored schema, pending []*migration) error {
	for s := range allSteps(pending) {
		if s.Op != sqlchange.OpCreate || s.Type != "table" || s.Target.Schema == tempSchema {
			continue
		}
		name := s.Target.Object
		isRebuild := s.table != nil && s.table.replaces != nil
		if stored.has("table", name) && !isRebuild && !isBookkeeping(name) {
			finding := s.at.errorf("the database has the table %s already, but no history of migrations", name)
			return r.refuse(pending[0].file, finding, "name the last migration that has run with --baseline FILE")
		}
	}
	return nil
}

// adopt adds the migrations up to the named file to the history, provided that the database has the schema that they
// lead to.
func (a *agenda) adopt(ctx context.Context, tx *client.SQLTx, r *review, name string) (*Baseline, error) {
	files := slices.Concat(a.applied, a.pending)
	last, err := findFile(files, name)
	if err != nil {
		return nil, fmt.Errorf("--baseline: %w", err)
	}
	n := slices.Index(a.pending, last) + 1
	baseline := &Baseline{Recorded: fileNames(a.pending[:n]), Pending: fileNames(a.pending[n:])}
	if n == 0 {
		if newest := a.applied[len(a.applied)-1]; newest != last {
			r.warn(fmt.Errorf("the history reaches %s already: to take a baseline back, delete its rows from kissvdb_migrations", newest.name))
		}
		return baseline, nil
	}
	for _, file := range a.pending[:n] {
		text, _ := upText(file)
		if err := reviewDownMarkers(r, file, text); err != nil {
			return nil, err
		}
	}
	actual, err := readOutline(ctx, tx)
	if err != nil {
		return nil, err
	}
	if err := compareBaseline(ctx, r, actual, files, len(a.applied)+n-1); err != nil {
		return nil, err
	}
	for _, file := range a.pending[:n] {
		if err := addToHistory(ctx, tx, file); err != nil {
			return nil, err
		}
	}
	return baseline, nil
}

// neighbors is the number of files before and after a baseline whose results are compared with the database too.
const neighbors = 5

// compareBaseline objects unless actual is the schema after the file at the index last.
func compareBaseline(ctx context.Context, r *review, actual outline, files []*source, last int) error {
	file := files[last]
	start := max(last-neighbors, 0)
	nearby := files[start:min(last+neighbors+1, len(files))]
	differences, err := replay(ctx, files[:start], nearby, actual)
	if len(differences) <= last-start {
		return r.refuse(file, fmt.Errorf("the schema of the baseline cannot be computed: %w", err), "correct the file")
	}
	var matching []string
	for i, difference := range differences {
		if difference == "" && nearby[i] != file {
			matching = append(matching, nearby[i].name)
		}
	}
	others := strings.Join(matching, " or ")
	if difference := differences[last-start]; difference != "" {
		remedy := "name the last migration that has run"
		if others != "" {
			remedy = "take " + others + " as the baseline"
		}
		finding := file.whole().errorf("the schema differs from the result of this migration (%s)", difference)
		return r.refuse(file, finding, remedy)
	}
	if others != "" {
		r.warn(file.whole().errorf("the schema is the same after %s: make sure that this is the last migration that has run", others))
	}
	return nil
}

// replay runs the files in a private database, as the tool that wrote them would, until a file fails. For each of the
// compared files that has run, it returns how actual differs from the result.
func replay(ctx context.Context, earlier, compared []*source, actual outline) (differences []string, err error) {
	err = withPrivateDatabase(ctx, func(db *sqlite3.Conn) error {
		for _, file := range earlier {
			if err := replayFile(db, file); err != nil {
				return err
			}
		}
		for _, file := range compared {
			if err := replayFile(db, file); err != nil {
				return err
			}
			expected, err := localOutline(db)
			if err != nil {
				return err
			}
			differences = append(differences, actual.difference(expected))
		}
		return nil
	})
	return differences, err
}

// replayFile runs the statements that shape the schema.
func replayFile(db *sqlite3.Conn, file *source) error {
	text, _ := upText(file)
	statements, err := splitMigration(file, text)
	if err != nil {
		return err
	}
	for _, s := range statements {
		if !shapesSchema(s.sql) {
			continue
		}
		if err := db.Exec(s.sql); err != nil {
			return s.at.wrap(err)
		}
	}
	return nil
}
