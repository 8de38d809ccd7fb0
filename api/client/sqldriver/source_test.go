package sqldriver

import (
	"reflect"
	"strings"
	"testing"
)

func TestOptionsOfSQLiteDrivers(t *testing.T) {
	for options, equivalent := range map[string]string{
		"_fk=1&_foreign_keys=on&_journal=WAL&_sync=NORMAL&_cache_size=-2000&_rt=0&_secure_delete=off": "",
		"cache=shared&mode=rwc&_mutex=full&_loc=UTC&_time_format=sqlite&_txlock=exclusive":            "",
		"_pragma=foreign_keys(1)&_pragma=journal_mode%28WAL%29&_pragma=cache_size+%3D+-64":            "",

		"_busy_timeout=5":        "busy_timeout=5",
		"_timeout=5":             "busy_timeout=5",
		"_pragma=BUSY_TIMEOUT=5": "busy_timeout=5",
		"_txlock=deferred":       "tx_mode=deferred",
	} {
		got, err := parseSource("http://a?" + options)
		must(t, err)
		want, err := parseSource("http://a?" + equivalent)
		must(t, err)
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%s is %+v, want %+v", options, got, want)
		}
	}
}

func TestOptionsThatChangeResults(t *testing.T) {
	for _, option := range []string{
		"mode=ro", "mode=memory", "immutable=1", "vfs=memdb", "_fk=0", "_fk", "_defer_fk=1", "_query_only=1", "_cslike=1",
		"_rt=1", "_secure_delete=FAST", "_loc=auto", "_time_integer_format=unix", "_txlock=read", "_timeout=5s", "_fkk=1",
		"_auth_pass=SECRET", "_pragma=key('SECRET')", "_pragma=", "_pragma=foreign_keys(0)", "_pragma=user_version(3)",
		"_pragma=synchronous(1);PRAGMA query_only(1)", "statement_timeout=1h", "statement_timeout=604800001",
	} {
		name, _, _ := strings.Cut(option, "=")
		_, err := parseSource("http://a?" + option)
		if err == nil || !strings.Contains(err.Error(), name) || strings.Contains(err.Error(), "SECRET") {
			t.Errorf("%s: %v", option, err)
		}
	}
}
