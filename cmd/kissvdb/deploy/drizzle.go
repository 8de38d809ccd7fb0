package deploy

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// Drizzle does not run every file of its folder. Before version 1.0, it runs the files that its journal lists. Later
// versions run the files NAME/migration.sql, and keep a snapshot of the schema beside each. "drizzle-kit up" moves the
// listed files into such directories, deletes the journal, and leaves the other files behind.
const (
	journalName  = "meta/_journal.json"
	snapshotName = "snapshot.json"
)

// readJournal returns the tags of the migrations that a journal lists.
func readJournal(name string) ([]string, error) {
	content, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	tags, err := parseJournal(content)
	if err != nil {
		at := position{origin: name}
		return nil, at.errorf("the journal cannot be read (%w): repair it, because it tells which files Drizzle runs", err)
	}
	return tags, nil
}

// parseJournal returns the tags in a journal. The result is nil only with an error.
func parseJournal(content []byte) ([]string, error) {
	var journal struct{ Entries []struct{ Tag string } }
	if err := json.Unmarshal(bytes.TrimPrefix(content, []byte("\ufeff")), &journal); err != nil {
		return nil, err
	}
	if journal.Entries == nil {
		return nil, errors.New(`it has no "entries"`)
	}
	tags := []string{}
	for _, entry := range journal.Entries {
		if entry.Tag == "" {
			return nil, errors.New(`an entry has no "tag"`)
		}
		tags = append(tags, entry.Tag)
	}
	return tags, nil
}

// tag returns the name under which a journal would list the file.
func (s *source) tag() string { return strings.TrimSuffix(s.name, path.Ext(s.name)) }

// markStrays marks the migrations that Drizzle would not run, if the folder is Drizzle's.
func (d *Directory) markStrays() {
	isNested := hasBase(nestedName)
	hasSnapshots := slices.ContainsFunc(d.migrations, func(file *source) bool {
		return isNested(file) && d.has(path.Join(path.Dir(file.name), snapshotName))
	})
	for _, file := range d.migrations {
		file.listed = slices.Contains(d.journal, file.tag())
		switch {
		case d.journal != nil && !file.listed:
			file.stray = "Drizzle's journal does not list it"
		case d.journal == nil && hasSnapshots && !isNested(file):
			file.stray = "Drizzle 1.0 runs only NAME/" + nestedName
		}
	}
}

// isStray reports whether the folder's tool would not run the file, which therefore has no place in the tool's order.
func (s *source) isStray() bool { return s.stray != "" }

// findOriginal returns the migration that stands for a file, or nil. After "drizzle-kit up", a merge or a copy of the
// folder can leave a migration in both layouts. It then runs as the file that Drizzle would run, unless the other file
// has run.
func (d *Directory) findOriginal(file *source, applied []*source) *source {
	candidates := applied
	if file.isStray() {
		candidates = d.migrations
	}
	isNested := hasBase(nestedName)
	for _, other := range candidates {
		isPair := other.isStray() != file.isStray() && isNested(other) != isNested(file)
		if isPair && other.text == file.text && syntax.Count(file.text) > 0 {
			return other
		}
	}
	return nil
}

// reviewJournal warns of the files that the journal lists, but that the folder lacks.
func (d *Directory) reviewJournal(r *review) {
	at := position{origin: filepath.Join(d.folder, journalName)}
	for _, tag := range d.journal {
		if name := tag + extension; !d.has(name) {
			r.warn(at.errorf("the journal lists %s, which is missing, so the other migrations run without it", name))
		}
	}
}
