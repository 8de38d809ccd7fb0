package deploy

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

const (
	migrationsDir = "migrations"
	statementsDir = "statements"
	extension     = ".sql"
)

// A Directory holds the migrations and statement sets of an application.
type Directory struct {
	// Ignored lists the files that seem to contain SQL, but are not deployed because of their names or places.
	Ignored []string

	folder     string    // the directory of the migrations
	foreign    bool      // true if the folder follows the conventions of another tool
	migrations []*source // in the order in which they run
	downFiles  []*source // the files that never run, without their texts
	programs   []*source // the numbered migrations that are not SQL, without their texts
	journal    []string  // the tags in Drizzle's journal, or nil if the folder has none
	setsOnly   bool      // true if the migrations have not been read
	setFiles   []*source
	sets       map[string]set
}

// Read reads the directory dir. If folder is not empty, it holds the migrations of another tool, which replace the
// migrations in dir, and dir may be empty. Read fails if there is nothing to deploy.
func Read(dir, folder string) (*Directory, error) {
	d := &Directory{folder: folder, foreign: folder != "", sets: map[string]set{}}
	if dir != "" {
		if err := d.readOwn(dir); err != nil {
			return nil, err
		}
	}
	if d.foreign {
		if err := d.readFolder(); err != nil {
			return nil, err
		}
		d.findIgnored(folder, "", "*/", "*/*/")
	}
	if dir != "" {
		d.findMisplaced(dir)
	}
	hasMigration := slices.ContainsFunc(d.migrations, func(file *source) bool { return !file.isUnnumbered() })
	switch {
	case d.foreign && !hasMigration:
		return nil, d.errEmpty(folder, "it has neither numbered SQL files nor */"+nestedName+" nor */"+upFileName)
	case !hasMigration && len(d.setFiles) == 0:
		return nil, d.errEmpty(dir, "it has neither migrations/*.sql nor statements/*.sql (--migrations takes another tool's folder)")
	}
	return d, nil
}

func (d *Directory) errEmpty(dir, reason string) error {
	ignored := slices.Clone(d.Ignored)
	for _, file := range slices.Concat(d.migrations, d.downFiles, d.programs) {
		ignored = append(ignored, file.path)
	}
	if len(ignored) > 0 {
		reason += "; these files are ignored: " + strings.Join(ignored, ", ")
	}
	return fmt.Errorf("%s has nothing to deploy: %s", dir, reason)
}

// readOwn reads the subdirectories of dir.
func (d *Directory) readOwn(dir string) error {
	if _, err := os.ReadDir(dir); err != nil {
		return err
	}
	if !d.foreign {
		if err := d.readOwnMigrations(dir); err != nil {
			return err
		}
	}
	return d.readSets(filepath.Join(dir, statementsDir))
}

func (d *Directory) readOwnMigrations(dir string) error {
	d.folder = filepath.Join(dir, migrationsDir)
	names, err := listSQL(d.folder)
	if err != nil {
		return err
	}
	return d.readMigrations(names)
}

func (d *Directory) readMigrations(names []string) error {
	for _, name := range names {
		if isDownFile(name) {
			d.downFiles = append(d.downFiles, &source{path: filepath.Join(d.folder, name), name: name})
			continue
		}
		file, err := readSource(d.folder, name)
		if err != nil {
			return err
		}
		file.foreign = d.foreign
		d.migrations = append(d.migrations, file)
	}
	return nil
}

func (d *Directory) readSets(dir string) error {
	names, err := listSQL(dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		file, err := readSource(dir, name)
		if err != nil {
			return err
		}
		d.setFiles = append(d.setFiles, file)
		setName := strings.TrimSuffix(name, extension)
		if d.sets[setName], err = parseSet(setName, file); err != nil {
			return err
		}
	}
	return nil
}

// listSQL returns the names of the SQL files in dir, in byte order. The directory need not exist.
func listSQL(dir string) (names []string, err error) {
	if _, err := os.Lstat(dir); errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		if !isHidden(entry.Name()) && filepath.Ext(entry.Name()) == extension {
			names = append(names, entry.Name())
		}
	}
	return names, err
}

// isHidden reports whether an element of a relative path begins with a dot. Editors, archives and the volumes of
// Kubernetes leave such files beside the real ones.
func isHidden(path string) bool { return strings.Contains("/"+path, "/.") }

// findMisplaced is findIgnored for the application's own directory.
func (d *Directory) findMisplaced(dir string) {
	d.findIgnored(dir, "", "*/", migrationsDir+"/*/", migrationsDir+"/*/*/", statementsDir+"/*/")
}

// findIgnored notes the files in the given places below dir that a user may expect to be deployed although they are
// not, such as migration/001.sql or migrations/001.SQL.
func (d *Directory) findIgnored(dir string, places ...string) {
	known := map[string]bool{}
	for _, file := range slices.Concat(d.migrations, d.downFiles, d.programs, d.setFiles) {
		known[absolute(file.path)] = true
	}
	for _, place := range places {
		names, _ := fs.Glob(os.DirFS(dir), place+"*.[Ss][Qq][Ll]*") // Only a malformed pattern causes an error.
		for _, name := range names {
			path := filepath.Join(dir, name)
			if !known[absolute(path)] && !isHidden(name) && !slices.Contains(d.Ignored, path) {
				d.Ignored = append(d.Ignored, path)
			}
		}
	}
}

// absolute returns the absolute form of path, or path itself if the working directory is unknown.
func absolute(path string) string {
	if whole, err := filepath.Abs(path); err == nil {
		return whole
	}
	return path
}

// findFile returns the file that the user means by name, which is a path or its last elements. The extension,
// /migration.sql and /up.sql are optional.
func findFile(files []*source, name string) (*source, error) {
	forms := []string{name, name + extension, name + ".up" + extension, path.Join(name, nestedName), path.Join(name, upFileName)}
	var found *source
	for _, file := range files {
		whole := absolute(file.path)
		matches := func(form string) bool { return whole == absolute(form) || strings.HasSuffix(whole, "/"+form) }
		if !slices.ContainsFunc(forms, matches) {
			continue
		}
		if found != nil {
			return nil, fmt.Errorf("%s can mean both %s and %s", name, found.path, file.path)
		}
		found = file
	}
	if found == nil {
		return nil, fmt.Errorf("%s is not among the files to deploy", name)
	}
	return found, nil
}
