package deploy

import (
	"context"
	"crypto/sha256"
	"os"
	"path/filepath"
	"slices"

	"github.com/kissvdb/kissvdb/api/client"
)

// Checksums identifies the content of SQL files by their paths.
type Checksums map[string][sha256.Size]byte

// Scan returns the checksums of the files that Read would read in dir. They depend only on names and contents, so it does
// not matter how an editor saves a file. What cannot be read counts as empty, and is left to Read to report.
func Scan(dir string) (migrations, statements Checksums) {
	return scan(filepath.Join(dir, migrationsDir)), scan(filepath.Join(dir, statementsDir))
}

func scan(folder string) Checksums {
	sums := Checksums{}
	names, _ := listSQL(folder)
	for _, name := range names {
		path := filepath.Join(folder, name)
		content, _ := os.ReadFile(path)
		sums[path] = sha256.Sum256(content)
	}
	return sums
}

// Misplaced returns the files that seem to contain SQL, for a directory in which Scan finds nothing.
func Misplaced(dir string) []string {
	d := &Directory{}
	d.findMisplaced(dir)
	return d.Ignored
}

// SetFile returns the path of the file in dir that holds the named set.
func SetFile(dir, name string) string { return filepath.Join(dir, statementsDir, name+extension) }

// ReadSets reads only the sets of dir. A deployment of the result neither runs migrations nor checks their history.
func ReadSets(dir string) (*Directory, error) {
	d := &Directory{setsOnly: true, sets: map[string]set{}}
	if err := d.readSets(filepath.Join(dir, statementsDir)); err != nil {
		return nil, err
	}
	return d, nil
}

// Pending returns the paths of the migrations in dir that have not run. It fails if one that has run is missing or changed.
func Pending(ctx context.Context, c *client.Client, dir string) (paths []string, err error) {
	d := &Directory{}
	if err := d.readOwnMigrations(dir); err != nil {
		return nil, err
	}
	history, err := committedHistory(ctx, c.Linearizable())
	if err != nil {
		return nil, err
	}
	applied, err := d.findApplied(history)
	if err != nil {
		return nil, err
	}
	for _, file := range d.migrations {
		if !slices.Contains(applied, file) {
			paths = append(paths, file.path)
		}
	}
	return paths, nil
}

// committedHistory is like readHistory, but writes nothing.
func committedHistory(ctx context.Context, c *client.Client) ([]historyRow, error) {
	tables, err := query[struct{ Name string }](ctx, c, "SELECT name FROM main.sqlite_schema WHERE name = 'kissvdb_migrations'")
	if err != nil || len(tables) == 0 {
		return nil, err
	}
	return query[historyRow](ctx, c, selectHistory)
}
