package deploy

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"path"
	"slices"
	"strings"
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

// markStrays marks the migrations that Drizzle would not run, if the folder is Drizzle's. journal is nil if the
// folder has no journal.
func (d *Directory) markStrays(journal []string) {
	isNested := hasBase(nestedName)
	hasSnapshots := slices.ContainsFunc(d.migrations, func(file *source) bool {
		return isNested(file) && d.has(path.Join(path.Dir(file.name), snapshotName))
	})
	for _, file := range d.migrations {
		switch {
		case journal != nil && !slices.Contains(journal, file.tag()):
			file.stray = "Drizzle's journal does not list it"
		case journal == nil && hasSnapshots && !isNested(file):
			file.stray = "Drizzle 1.0 runs only NAME/" + nestedName
		}
	}
}

// isStray reports whether the folder's tool would not run the file, which therefore has no place in the tool's order.
func (s *source) isStray() bool { return s.stray != "" }
