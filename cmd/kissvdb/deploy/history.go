package deploy

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/api/client"
)

const createHistory = `CREATE TABLE IF NOT EXISTS kissvdb_migrations(name TEXT NOT NULL PRIMARY KEY, sha256 TEXT NOT NULL,
  applied_at TEXT NOT NULL DEFAULT CURRENT_TIMESTAMP)`

const selectHistory = "SELECT name, sha256 FROM main.kissvdb_migrations ORDER BY rowid"

// A historyRow describes a migration that has run.
type historyRow struct{ Name, SHA256 string }

// A Rename is a migration that has run, and whose file has got another name since.
type Rename struct {
	From string `json:"from"`
	To   string `json:"to"`
}

// readHistory returns the migrations in the order in which they have run.
func readHistory(ctx context.Context, tx *client.SQLTx) ([]historyRow, error) {
	if _, err := tx.Exec(ctx, createHistory); err != nil {
		return nil, err
	}
	history, err := query[historyRow](ctx, tx, selectHistory)
	if err != nil {
		return nil, fmt.Errorf("read kissvdb_migrations: %w", err)
	}
	return history, nil
}

// findApplied returns the file for each row of the history. If no file has the row's name, it takes the first new file
// with the row's checksum. It fails if a file is missing or changed.
func (d *Directory) findApplied(history []historyRow) ([]*source, error) {
	if len(history) > 0 && len(d.migrations) == 0 && !d.foreign {
		return nil, fmt.Errorf("the migration %s has run, but %s has no migrations: "+
			"if they are in another tool's folder, name it with --migrations", history[0].Name, d.folder)
	}
	recorded := map[string]bool{}
	for _, row := range history {
		recorded[row.Name] = true
	}
	byName := map[string]*source{}
	newByChecksum := map[string][]*source{}
	for _, file := range straysLast(d.migrations) { // An abandoned file may be a copy of the real migration.
		byName[file.name] = file
		if !recorded[file.name] {
			checksum := file.checksum()
			newByChecksum[checksum] = append(newByChecksum[checksum], file)
		}
	}
	var applied []*source
	for _, row := range history {
		file := byName[row.Name]
		switch candidates := newByChecksum[row.SHA256]; {
		case file == nil && len(candidates) == 0:
			return nil, fmt.Errorf("%s: the migration has run, but its file is missing, and no new file has its content: "+
				"the directory may be older than the database, or belong to another application",
				filepath.Join(d.folder, row.Name))
		case file == nil:
			file, newByChecksum[row.SHA256] = candidates[0], candidates[1:]
		case file.checksum() != row.SHA256:
			return nil, file.whole().errorf("the file has changed since it ran: " +
				"restore it, and put the change into a new migration")
		}
		applied = append(applied, file)
	}
	return applied, nil
}

func straysLast(files []*source) []*source {
	var regular, strays []*source
	for _, file := range files {
		if file.isStray() {
			strays = append(strays, file)
		} else {
			regular = append(regular, file)
		}
	}
	return append(regular, strays...)
}

// findRenames returns the migrations whose files have new names. It objects if such a file has another position among
// the applied files than in the history. applied is the result of findApplied.
func (d *Directory) findRenames(r *review, history []historyRow, applied []*source) (renames []Rename, err error) {
	const keepOrder = "give it a name that keeps the order"
	ran := slices.DeleteFunc(slices.Clone(applied), (*source).isStray)
	sorted := slices.SortedFunc(slices.Values(ran), d.comparePlaces)
	for i, file := range applied {
		from := history[i].Name
		if from == file.name {
			continue
		}
		if was, is := slices.Index(ran, file), slices.Index(sorted, file); was != is {
			finding := file.whole().errorf("the file has the content of %s, which has run at position %d, but it sorts at position %d",
				from, was+1, is+1)
			// "drizzle-kit up" gives the migrations of one second the same number, and thereby loses their order.
			isConverted := hasBase(nestedName)(file) && !strings.Contains(from, "/")
			if n := number(file.name); isConverted && n != nil && slices.Equal(n, number(sorted[was].name)) {
				r.warn(fmt.Errorf("%w: %s, or an empty database runs it out of order", finding, keepOrder))
			} else if err := r.refuse(file, finding, keepOrder); err != nil {
				return nil, err
			}
		}
		renames = append(renames, Rename{from, file.name})
	}
	return renames, nil
}

func renameInHistory(ctx context.Context, tx *client.SQLTx, renames []Rename) error {
	for _, r := range renames {
		if _, err := tx.Exec(ctx, "UPDATE main.kissvdb_migrations SET name = ? WHERE name = ?", r.To, r.From); err != nil {
			return fmt.Errorf("rename %s in kissvdb_migrations: %w", r.From, err)
		}
	}
	return nil
}

// addToHistory records that a migration has run.
func addToHistory(ctx context.Context, tx *client.SQLTx, file *source) error {
	_, err := tx.Exec(ctx, "INSERT INTO main.kissvdb_migrations (name, sha256) VALUES (?, ?)", file.name, file.checksum())
	if err != nil {
		return file.whole().wrap(err)
	}
	return nil
}
