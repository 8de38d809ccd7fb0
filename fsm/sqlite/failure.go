package sqlite

import (
	"cmp"
	"errors"
	"fmt"
	"runtime/debug"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"github.com/kissvdb/kissvdb/internal/fault"
)

// Errors fall into two classes. A local failure is specific to this machine, and stops the node. Any other
// error occurs identically on all nodes, and becomes a refusal: the record fails and has no effect. That
// holds even if the error comes from one of the store's internal statements.
//
// SQLite's result codes do not distinguish the classes: FULL and CORRUPT occur in both, and virtual tables
// replace the code of a failed read. An error therefore counts as local only if there is evidence of a
// problem with the files.

// refusal converts err to the error that the client receives for its statement. It returns nil if err is
// caused by a problem of this machine, such as a failing disk. The caller must not modify the result.
func (c *conn) refusal(err error) *fault.Error {
	if c.suspect && c.isMalformed() {
		c.host.IOErr = cmp.Or(c.host.IOErr, error(sqlite3.CORRUPT))
	}
	c.suspect = false
	if c.host.IOErr != nil {
		return nil //nolint:nilerr // a failure of the machine is no refusal
	}
	if f, ok := errors.AsType[*fault.Error](err); ok {
		return f
	}
	var code sqlite3.ExtendedErrorCode
	if !errors.As(err, &code) || isFileError(code) {
		return nil
	}
	switch {
	case code.Code() == sqlite3.INTERRUPT:
		return errSteps
	case code.Code() == sqlite3.FULL:
		return errFull
	case code.Code() == sqlite3.NOLFS:
		return c.scratch.refusal()
	case code == sqlite3.CORRUPT.ExtendedCode():
		return errVirtualTable
	}
	return refuseAs(code, "%s", message(err, code))
}

var errVirtualTable = refuseAs(sqlite3.CORRUPT_VTAB, "the data of a virtual table is malformed")

// isFileError reports whether code can only be caused by a problem with a file or a file lock.
func isFileError(code sqlite3.ExtendedErrorCode) bool {
	switch code.Code() {
	case sqlite3.IOERR, sqlite3.NOTADB, sqlite3.CANTOPEN, sqlite3.PERM, sqlite3.BUSY, sqlite3.PROTOCOL:
		return true
	}
	return code.Code() == sqlite3.READONLY && code != sqlite3.READONLY.ExtendedCode()
}

// noteLog is the callback for SQLite's error log. It marks the connection as suspect when SQLite reports a
// malformed page. Virtual tables with malformed content do not write to this log.
func (c *conn) noteLog(code sqlite3.ExtendedErrorCode, text string) {
	if code == sqlite3.CORRUPT.ExtendedCode() && strings.HasPrefix(text, "database corruption") {
		c.suspect = true
	}
}

// isMalformed runs PRAGMA quick_check, and reports whether the page structure of the database is damaged.
// The check is needed because reads do not verify the checksums of pages in the WAL. SQLite checks the
// structure first. Its other findings, such as violated constraints and malformed virtual tables, concern
// content that clients wrote, and are ignored.
func (c *conn) isMalformed() (malformed bool) {
	c.suspect = false
	// The error can be ignored. If a page is damaged, SQLite logs that, which sets c.suspect again. Any
	// other error concerns only data that clients have written.
	_ = c.bounded(newBudget(), func() error {
		return c.queryEach("PRAGMA quick_check(1)", func(row *sqlite3.Stmt) error {
			malformed = strings.HasPrefix(row.ColumnText(0), "*** in database main ***")
			return nil
		})
	})
	return malformed || c.suspect
}

// message returns SQLite's message without the driver's prefix.
func message(err error, code sqlite3.ExtendedErrorCode) string {
	text, general := code.Error(), code.Error()
	if e, ok := errors.AsType[*sqlite3.Error](err); ok {
		text = e.Error()
	}
	if specific, ok := strings.CutPrefix(text, general+": "); ok {
		return specific
	}
	return strings.TrimPrefix(text, "sqlite3: ")
}

// enginePanic is a recovered panic of the engine: a statement ran out of memory or hit a bug.
// The connection cannot be used afterwards.
type enginePanic struct{ reason any }

func (p *enginePanic) Error() string { return fmt.Sprintf("sqlite: the engine panicked: %v", p.reason) }

// guardEngine returns a function that the caller must defer. That function recovers from a panic, including
// a memory fault on the guard pages of the engine's stack, and stores it in *err as an enginePanic.
func guardEngine(err *error) func() {
	before := debug.SetPanicOnFault(true)
	return func() {
		debug.SetPanicOnFault(before)
		if reason := recover(); reason != nil {
			*err = &enginePanic{reason}
		}
	}
}

// recovering calls fn and returns its error. If fn panics, it returns an enginePanic.
func recovering(fn func() error) (err error) {
	defer guardEngine(&err)()
	return fn()
}

func isEnginePanic(err error) bool {
	var panicked *enginePanic
	return errors.As(err, &panicked)
}

// classify is like conn.refusal, but also handles panics of the engine. If err is such a panic, or if the
// engine panics while conn.refusal checks the database, the panic is returned as the second result. The
// connection is then unusable.
func (c *conn) classify(err error) (f *fault.Error, lost *enginePanic) {
	if errors.As(err, &lost) {
		return nil, lost
	}
	errors.As(recovering(func() error {
		f = c.refusal(err)
		return nil
	}), &lost)
	return f, lost
}
