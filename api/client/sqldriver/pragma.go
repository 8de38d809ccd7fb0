package sqldriver

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
)

// keySettings holds the pragmas about foreign keys. The nodes forget them at each commit,
// so the connection sends them again.
type keySettings struct {
	off      bool // foreign_keys=OFF
	deferred bool // defer_foreign_keys=ON
}

var (
	keysOff      = client.Statement{SQL: "PRAGMA foreign_keys=OFF"}
	keysOn       = client.Statement{SQL: "PRAGMA foreign_keys=ON"}
	keysDeferred = client.Statement{SQL: "PRAGMA defer_foreign_keys=ON"}
)

// since returns the statements that a node needs if it has the settings sent.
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

// pragma returns the name of a PRAGMA in lower case, and whether it has a value, which
// is in upper case.
func (s *statement) pragma() (name, value string, set bool) {
	i := 1
	if s.word(2) == "." {
		i = 3
	}
	return strings.ToLower(s.name(i)), s.name(i + 2), len(s.tokens) > i+2
}

// pragmaKind returns how a PRAGMA is run.
func (s *statement) pragmaKind() kind {
	switch name, _, set := s.pragma(); name {
	case "foreign_keys", "defer_foreign_keys", "busy_timeout", "journal_mode", "optimize", "wal_checkpoint":
		return setting
	case "user_version", "application_id":
		if set {
			return write
		}
	case "synchronous", "cache_size", "temp_store", "locking_mode", "mmap_size", "journal_size_limit",
		"wal_autocheckpoint", "page_size", "auto_vacuum":
		if set {
			return setting
		}
	}
	return read
}

// defaultBusyTimeout is the default of client.Config.RetryFor.
const defaultBusyTimeout = time.Minute

// setBusyTimeout takes effect outside a transaction, and for the following ones.
func (c *conn) setBusyTimeout(timeout time.Duration) {
	c.busyTimeout, c.client = timeout, c.shared.WithBusyTimeout(timeout)
}

// set runs a PRAGMA that concerns the connection. Those that tune a database file have no
// effect, because each node looks after its own.
func (c *conn) set(s *statement) *rows {
	name, value, set := s.pragma()
	on := slices.Contains([]string{"ON", "YES", "TRUE"}, value) || value >= "1" && value < ":"
	flag := func(on bool) *rows {
		if on {
			return singleValue(name, "1")
		}
		return singleValue(name, "0")
	}
	switch {
	case name == "busy_timeout":
		if set {
			ms, _ := strconv.ParseUint(value, 10, 31) // as in SQLite, anything else is 0
			c.setBusyTimeout(time.Duration(ms) * time.Millisecond)
		}
		return singleValue("timeout", strconv.FormatInt(c.busyTimeout.Milliseconds(), 10))
	case name == "journal_mode":
		return singleValue(name, `"wal"`)
	case name == "foreign_keys" && !set:
		return flag(!c.keys.off)
	case name == "foreign_keys" && c.tx == nil: // within a transaction, SQLite ignores it
		c.keys.off = !on
	case name == "defer_foreign_keys" && !set:
		return flag(c.keys.deferred)
	case name == "defer_foreign_keys":
		c.keys.deferred = on
	}
	return &rows{}
}
