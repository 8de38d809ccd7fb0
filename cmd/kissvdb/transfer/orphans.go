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
func (w *Writer) suggestKeepOrphans(err error) error {
	if w.KeepOrphans || !concernsForeignKey(err) {
		return err
	}
	return fmt.Errorf("%w; --keep-orphans accepts rows that violate a foreign key", err)
}

// checkKeysLast is the statement that makes the cluster check foreign keys only once, at the end of the
// request. PRAGMA defer_foreign_keys is not used for this, because it would scan the child table for each
// row inserted into the parent table.
const checkKeysLast = "PRAGMA foreign_keys=OFF"

// noOperation is a harmless statement that replaces a skipped statement, so that the statement numbers in
// errors still match the script.
const noOperation = "PRAGMA defer_foreign_keys=OFF"
