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

// An error has one of two causes. A local failure is one of this machine, and stops the node. Every
// other error is met by all nodes alike, and is the refusal of its record, also if one of the
// store's own statements meets it. SQLite's result codes do not tell them apart: FULL and CORRUPT
// have both causes, and virtual tables replace the code of a failed read. So an error is local only
// with evidence from the files.

// refusal returns the refusal that err stands for, or nil if err is a local failure. The caller
// must not change it.
func (c *conn) refusal(err error) *fault.Error {
	if c.suspect && c.isMalformed() {
		c.host.ioErr = cmp.Or(c.host.ioErr, error(sqlite3.CORRUPT))
	}
	c.suspect = false
	if c.host.ioErr != nil {
		return nil //nolint:nilerr // a failure of the machine is no refusal
	}
	var f *fault.Error
	if errors.As(err, &f) {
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

// isFileError reports whether only files and their locks can cause a result code.
func isFileError(code sqlite3.ExtendedErrorCode) bool {
	switch code.Code() {
	case sqlite3.IOERR, sqlite3.NOTADB, sqlite3.CANTOPEN, sqlite3.PERM, sqlite3.BUSY, sqlite3.PROTOCOL:
		return true
	}
	return code.Code() == sqlite3.READONLY && code != sqlite3.READONLY.ExtendedCode()
}

// noteLog receives SQLite's error log. Virtual tables do not write to it when their content is
// malformed; the core does when it reads a malformed page.
func (c *conn) noteLog(code sqlite3.ExtendedErrorCode, text string) {
	if code == sqlite3.CORRUPT.ExtendedCode() && strings.HasPrefix(text, "database corruption") {
		c.suspect = true
	}
}

// isMalformed reports whether the pages of the database are damaged. Those in the WAL have no
// checksum that a read verifies. SQLite checks the structure first; what else it reports, such as
// violated constraints and malformed virtual tables, is the content that clients wrote.
func (c *conn) isMalformed() (malformed bool) {
	c.suspect = false
	_ = c.bounded(newBudget(), func() error { // its other errors are those of the content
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
	var e *sqlite3.Error
	if errors.As(err, &e) {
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

func (p *enginePanic) Error() string { return fmt.Sprintf("sqlite: the engine gave up: %v", p.reason) }

// guardEngine converts a panic of this goroutine to an enginePanic, also one from the guard pages of a
// stack. The function that it returns must be deferred.
func guardEngine(err *error) func() {
	before := debug.SetPanicOnFault(true)
	return func() {
		debug.SetPanicOnFault(before)
		if reason := recover(); reason != nil {
			*err = &enginePanic{reason}
		}
	}
}

// recovering returns the error of fn, or an enginePanic.
func recovering(fn func() error) (err error) {
	defer guardEngine(&err)()
	return fn()
}

func isEnginePanic(err error) bool {
	var panicked *enginePanic
	return errors.As(err, &panicked)
}

// classify is refusal, but also survives a panic of the engine while it looks for evidence. If the
// connection is lost to that or an earlier panic, it returns the panic.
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
