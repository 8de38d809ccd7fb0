package deploy

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/kissvdb/kissvdb/api/client"
)

const createHistory = `CREATE TABLE IF NOT EXISTS kissvdb_migrations(name TEXT NOT NULL PRIMARY KEY, sha256 TEXT NOT NULL,
  applied_at TEXT NOT NULL DEFAULT CURRENT_TIMESTAMP)`

// A Skip is a file among the migrations, or a section of a file, that does not run.
type Skip struct {
	File   string `json:"file"`
	Line   int    `json:"line,omitempty"` // the first line of a section
	Reason string `json:"reason"`
}

// An agenda divides the migrations of a directory by the history of a database.
type agenda struct {
	applied, pending []*source
	skipped          []Skip
}

// readAgenda fails unless the migrations that have run are the first of the directory, and are unchanged.
func (d *Directory) readAgenda(ctx context.Context, tx *client.SQLTx, r *review) (*agenda, error) {
	ran, err := d.readHistory(ctx, tx)
	if err != nil {
		return nil, err
	}
	a := &agenda{}
	for _, file := range d.downFiles {
		a.skipped = append(a.skipped, Skip{File: file.name, Reason: reasonDown})
	}
	twins := downTwins(d.migrations)
	for _, file := range d.migrations {
		switch twin, seemsDown := twins[file]; {
		case ran[file]:
			a.applied = append(a.applied, file)
		case r.allows(file):
			a.pending = append(a.pending, file)
		case file.isUnnumbered():
			a.skip(file, "its name has no number")
		case twin != nil && (d.foreign || isDestructive(file.text)):
			if mayBeWanted(file, twin) {
				return nil, errAmbiguous(file, twin)
			}
			a.skip(file, "it undoes "+twin.name)
		case seemsDown:
			r.warn(file.whole().errorf("the name suggests a down migration, but the file runs like any other"))
			fallthrough
		default:
			a.pending = append(a.pending, file)
		}
	}
	if len(a.applied) == 0 || len(a.pending) == 0 {
		return a, nil
	}
	if last, next := a.applied[len(a.applied)-1], a.pending[0]; slices.Index(d.migrations, next) < slices.Index(d.migrations, last) {
		return nil, next.whole().errorf("the new migration sorts before %s, which has run: "+
			"give it a name that sorts after that one", last.name)
	}
	return a, nil
}

// skip leaves out a file that --allow would run.
func (a *agenda) skip(file *source, reason string) {
	a.skipped = append(a.skipped, Skip{File: file.name, Reason: fmt.Sprintf("%s (--allow %s runs it)", reason, file.name)})
}

// readHistory returns the files that have run. It fails if any of them is missing or changed.
func (d *Directory) readHistory(ctx context.Context, tx *client.SQLTx) (map[*source]bool, error) {
	if _, err := tx.Exec(ctx, createHistory); err != nil {
		return nil, err
	}
	history, err := query[struct{ Name, SHA256 string }](ctx, tx,
		"SELECT name, sha256 FROM main.kissvdb_migrations ORDER BY name")
	if err != nil {
		return nil, fmt.Errorf("read kissvdb_migrations: %w", err)
	}
	if len(history) > 0 && len(d.migrations) == 0 && !d.foreign {
		return nil, fmt.Errorf("the migration %s has run, but %s has no migrations: "+
			"if they are in another tool's folder, name it with --migrations", history[0].Name, d.folder)
	}
	files := map[string]*source{}
	for _, file := range d.migrations {
		files[file.name] = file
	}
	ran := map[*source]bool{}
	for _, entry := range history {
		file := files[entry.Name]
		if file == nil {
			return nil, fmt.Errorf("%s: the migration has run, but its file is missing: "+
				"the directory may be older than the database, or belong to another application",
				filepath.Join(d.folder, entry.Name))
		}
		if file.checksum() != entry.SHA256 {
			return nil, file.whole().errorf("the file has changed since it ran: " +
				"restore it, and put the change into a new migration")
		}
		ran[file] = true
	}
	return ran, nil
}

// parsePending returns the pending migrations, and adds their down sections to a.skipped.
func (a *agenda) parsePending(r *review) (pending []*migration, err error) {
	for _, file := range a.pending {
		m, err := parseMigration(file)
		if err != nil {
			return nil, err
		}
		if err := reviewDownMarkers(r, file, m.text); err != nil {
			return nil, err
		}
		if err := m.refuseSubstitution(r); err != nil {
			return nil, err
		}
		for _, s := range m.downSections {
			a.skipped = append(a.skipped, Skip{file.name, file.at(s.start).line, reasonDown})
		}
		pending = append(pending, m)
	}
	return pending, nil
}

// addToHistory records that a migration has run.
func addToHistory(ctx context.Context, tx *client.SQLTx, file *source) error {
	_, err := tx.Exec(ctx, "INSERT INTO main.kissvdb_migrations (name, sha256) VALUES (?, ?)", file.name, file.checksum())
	if err != nil {
		return file.whole().wrap(err)
	}
	return nil
}

func fileNames(files []*source) []string {
	names := []string{}
	for _, file := range files {
		names = append(names, file.name)
	}
	return names
}
