package bulk

import (
	"fmt"

	"github.com/kissvdb/kissvdb/internal/sqltext"
)

// An orphan is a row that violates a foreign key. SQLite does not enforce foreign keys by default, so its files often
// contain orphans.

// UncheckedKeys is the statement that lets the rest of a request store orphans.
const UncheckedKeys = "PRAGMA foreign_keys=UNCHECKED"

// DeferKeys is the statement that lets a request have orphans until its end.
const DeferKeys = "PRAGMA defer_foreign_keys=ON"

// SuggestKeepOrphans adds the name of the option to err if the option would have avoided it.
func (w *Writer) SuggestKeepOrphans(err error) error {
	if w.KeepOrphans || !sqltext.IsKeyError(err) {
		return err
	}
	return fmt.Errorf("%w; --keep-orphans accepts rows that violate a foreign key", err)
}

// CheckKeysLast is the statement that makes the cluster check foreign keys only once, at the end of the
// request. PRAGMA defer_foreign_keys is not used for this, because it would scan the child table for each
// row inserted into the parent table.
const CheckKeysLast = "PRAGMA foreign_keys=OFF"

// NoOperation is a harmless statement that replaces a skipped statement, so that the statement numbers in
// errors still match the script.
const NoOperation = "PRAGMA defer_foreign_keys=OFF"
