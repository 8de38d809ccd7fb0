package transfer

import (
	"fmt"
	"strings"
)

// An orphan is a row that violates a foreign key. SQLite does not enforce foreign keys by default, so its files often
// contain orphans.

// uncheckedKeys is the statement that lets the rest of a request store orphans.
const uncheckedKeys = "PRAGMA foreign_keys=UNCHECKED"

// deferKeys is the statement that lets a request have orphans until its end.
const deferKeys = "PRAGMA defer_foreign_keys=ON"

// concernsForeignKey reports whether err says that a foreign key is violated or cannot be enforced.
func concernsForeignKey(err error) bool {
	return err != nil && (strings.Contains(err.Error(), "FOREIGN KEY constraint failed") ||
		strings.Contains(err.Error(), "foreign key mismatch"))
}

// suggestKeepOrphans adds the name of the option to err if the option would have avoided it.
func (im *Import) suggestKeepOrphans(err error) error {
	if im.KeepOrphans || !concernsForeignKey(err) {
		return err
	}
	return fmt.Errorf("%w; --keep-orphans accepts rows that violate a foreign key", err)
}
