package sqldriver

import (
	"slices"
	"strconv"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/internal/sqltext"
)

// keySettings holds the pragmas about foreign keys. The nodes forget them at each commit,
// so the connection sends them again.
type keySettings struct {
	off      bool // whether PRAGMA foreign_keys is OFF
	deferred bool // whether PRAGMA defer_foreign_keys is ON
}

var (
	keysOff       = client.Statement{SQL: "PRAGMA foreign_keys=OFF"}
	keysOn        = client.Statement{SQL: "PRAGMA foreign_keys=ON"}
	keysUnchecked = client.Statement{SQL: "PRAGMA foreign_keys=UNCHECKED"}
	keysDeferred  = client.Statement{SQL: "PRAGMA defer_foreign_keys=ON"}
)

// since returns the pragmas that bring a node's settings up to date with k. The argument holds the settings
// that were last sent to the node.
func (k keySettings) since(sent keySettings) (pragmas []client.Statement) {
	if k.off && !sent.off {
		pragmas = append(pragmas, keysOff)
	}
	if !k.off && sent.off {
		pragmas = append(pragmas, keysOn)
	}
	if k.deferred && !sent.deferred {
		pragmas = append(pragmas, keysDeferred)
	}
	return pragmas
}

// pragmaKind returns how a PRAGMA is run.
func (s *statement) pragmaKind() kind {
	switch name, value, set := s.Pragma(); {
	case name == "foreign_keys", name == "defer_foreign_keys", name == "busy_timeout", name == "journal_mode",
		isIgnored(name, value, set):
		return setting
	case set && (name == "user_version" || name == "application_id"):
		return write
	}
	return read
}

// isIgnored reports whether a pragma can be ignored without changing any result, because it only tunes or
// maintains the database file, or sets a value that is always in effect. See ../testdata/pragmas.json for
// examples.
func isIgnored(name, value string, set bool) bool {
	switch name {
	case "incremental_vacuum", "optimize", "shrink_memory", "wal_checkpoint":
		return true
	case "analysis_limit", "auto_vacuum", "cache_size", "cache_spill", "checkpoint_fullfsync", "fullfsync",
		"journal_size_limit", "locking_mode", "mmap_size", "page_size", "read_uncommitted", "synchronous",
		"temp_store", "threads", "wal_autocheckpoint":
		return set
	case "case_sensitive_like", "ignore_check_constraints", "legacy_alter_table", "query_only", "recursive_triggers":
		return isOff(value)
	case "encoding":
		return value == "UTF-8" || value == "UTF8"
	}
	return false
}

// isOff reports whether a value in upper case turns a pragma off explicitly.
func isOff(value string) bool { return slices.Contains([]string{"0", "OFF", "NO", "FALSE"}, value) }

// defaultBusyTimeout is how long a connection waits for the write lock by default. It equals the default of
// client.Config.RetryFor, which limits that wait.
const defaultBusyTimeout = time.Minute

// setBusyTimeout sets how long the connection waits for the write lock. It does not affect a transaction
// that is already open.
func (c *conn) setBusyTimeout(timeout time.Duration) {
	c.busyTimeout, c.client = timeout, c.shared.WithBusyTimeout(timeout)
	c.caller = c.caller.WithBusyTimeout(timeout)
}

// set runs a PRAGMA that the driver handles itself, such as busy_timeout. It sends no request.
func (c *conn) set(s *statement) *rows {
	name, value, set := s.Pragma()
	on := sqltext.IsOn(value)
	flag := func(on bool) *rows {
		if on {
			return singleValue(name, "1")
		}
		return singleValue(name, "0")
	}
	switch {
	case name == "busy_timeout":
		if set {
			ms, _ := strconv.ParseUint(value, 10, 31) // As in SQLite, a value that is not a number means 0.
			c.setBusyTimeout(time.Duration(ms) * time.Millisecond)
		}
		return singleValue("timeout", strconv.FormatInt(c.busyTimeout.Milliseconds(), 10))
	case name == "journal_mode":
		return singleValue(name, `"wal"`)
	case name == "foreign_keys" && !set:
		return flag(!c.keys.off)
	case name == "foreign_keys" && c.tx == nil: // SQLite ignores this pragma within a transaction.
		c.keys.off = !on
	case name == "defer_foreign_keys" && !set:
		return flag(c.keys.deferred)
	case name == "defer_foreign_keys":
		c.keys.deferred = on
	}
	return &rows{}
}
