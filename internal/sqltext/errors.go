package sqltext

import "strings"

// SQLite has no result codes of their own for some errors, and wrapping loses the codes of others. The functions in this
// file recognize such errors by their messages, and accept nil.

// IsKeyError reports whether err comes from a check of foreign keys.
func IsKeyError(err error) bool { return IsKeyViolation(err) || IsKeyMismatch(err) }

// IsKeyViolation reports whether err says that a row lacks its parent.
func IsKeyViolation(err error) bool { return says(err, "FOREIGN KEY constraint failed") }

// IsKeyMismatch reports whether err says that SQLite cannot enforce a foreign key, because its parent key is not unique.
func IsKeyMismatch(err error) bool { return says(err, "foreign key mismatch") }

// IsDuplicate reports whether err says that a row violates a primary key or a unique index.
func IsDuplicate(err error) bool { return says(err, "UNIQUE") }

// IsReadOnlyTable reports whether err says that a statement writes to a table that derives its rows.
func IsReadOnlyTable(err error) bool { return says(err, " may not be modified") }

// IsUnknownName reports whether err says that a table or a column does not exist.
func IsUnknownName(err error) bool {
	return says(err, "no such table: ") || says(err, "no such column: ")
}

// IsUnknownQuotedColumn reports whether err is about a double-quoted name, which may be meant as a string.
func IsUnknownQuotedColumn(err error) bool { return says(err, `no such column: "`) }

func says(err error, text string) bool { return err != nil && strings.Contains(err.Error(), text) }
