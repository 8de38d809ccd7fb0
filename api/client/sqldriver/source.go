package sqldriver

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/internal/sqltext"
)

// source is a parsed data source name.
type source struct {
	config           client.Config
	local            bool
	busyTimeout      *time.Duration // the option busy_timeout, or nil if unset
	statementTimeout time.Duration  // the option statement_timeout, or zero if unset
	txMode           client.SQLMode
}

// parseSource parses a data source name. Its errors do not show the API key.
func parseSource(name string) (source, error) {
	endpoints, options, _ := strings.Cut(name, "?")
	s := source{config: client.Config{Endpoints: strings.Split(endpoints, ",")}, txMode: client.Immediate}
	if strings.ContainsAny(endpoints, "@&=") {
		return s, errors.New("kissvdb: the options follow the last URL, as in http://a:9917,http://b:9917?api_key=KEY")
	}
	for option := range strings.FieldsFuncSeq(options, func(r rune) bool { return r == '&' }) {
		key, escaped, _ := strings.Cut(option, "=")
		value, err := url.PathUnescape(escaped) // Unlike QueryUnescape, this does not turn + into a space.
		if err != nil || strings.Contains(escaped, ",http") {
			return s, fmt.Errorf("kissvdb: option %s: write %%25 for %% and %%2C for a comma; "+
				"the options follow the last URL", key)
		}
		if err := s.set(key, value); err != nil {
			return s, fmt.Errorf("kissvdb: option %s: %w", key, err)
		}
	}
	return s, nil
}

func (s *source) set(key, value string) error {
	switch key {
	case "api_key":
		s.config.APIKey = value
	case "tls_ca":
		pem, err := os.ReadFile(value)
		if err != nil {
			return err
		}
		s.config.TLS = &tls.Config{RootCAs: x509.NewCertPool()}
		if !s.config.TLS.RootCAs.AppendCertsFromPEM(pem) {
			return errors.New("the file has no certificate")
		}
	case "consistency":
		if s.local = value == "local"; !s.local && value != "linearizable" {
			return errors.New("it must be linearizable or local")
		}
	case "tx_mode":
		if s.txMode = client.SQLMode(value); s.txMode != client.Immediate && s.txMode != client.Deferred {
			return errors.New("it must be immediate or deferred")
		}
	case "busy_timeout":
		ms, err := strconv.ParseUint(value, 10, 31)
		if err != nil {
			return errors.New("it must be a number of milliseconds")
		}
		s.busyTimeout = new(time.Duration(ms) * time.Millisecond)
	case "statement_timeout":
		ms, err := strconv.ParseUint(value, 10, 31)
		s.statementTimeout = time.Duration(ms) * time.Millisecond
		if err != nil || s.statementTimeout > client.MaxStatementTimeout {
			return errors.New("it must be a number of milliseconds, up to a week")
		}
	case "drafts":
		drafts, err := strconv.ParseBool(value)
		if err != nil {
			return errors.New("it must be true or false")
		}
		s.config.NoDrafts = !drafts
	default:
		return s.setSQLiteOption(key, value)
	}
	return nil
}

// harmlessValues lists options of other SQLite drivers that do not correspond to a pragma. It maps each option
// to the values that this driver can ignore without changing any result.
var harmlessValues = map[string][]string{
	"cache":        {"shared", "private"},
	"immutable":    {"0", "false", "no", "off"},
	"mode":         {"rw", "rwc"},
	"_loc":         {"UTC"},
	"_mutex":       {"no", "full"},
	"_time_format": {"sqlite"},
}

// pragmaAliases maps the short options of mattn/go-sqlite3 to their pragmas.
var pragmaAliases = map[string]string{
	"_cslike":   "case_sensitive_like",
	"_defer_fk": "defer_foreign_keys",
	"_fk":       "foreign_keys",
	"_journal":  "journal_mode",
	"_locking":  "locking_mode",
	"_rt":       "recursive_triggers",
	"_sync":     "synchronous",
	"_timeout":  "busy_timeout",
	"_vacuum":   "auto_vacuum",
}

// pragmaOption matches the value of the option _pragma, such as "busy_timeout(5000)". It treats "+" as a space,
// because url.Values encodes spaces that way.
var pragmaOption = regexp.MustCompile(`^(\w+)[ +]*[(=][ +]*['"]?([\w-]+)['"]?[ +]*\)?$`)

// setSQLiteOption applies an option of mattn/go-sqlite3 or modernc.org/sqlite.
func (s *source) setSQLiteOption(key, value string) error {
	switch harmless := harmlessValues[key]; {
	case slices.Contains(harmless, value), key == "_stmt_cache_size":
		return nil
	case harmless != nil:
		return fmt.Errorf("KissVDB supports only %s", strings.Join(harmless, ", "))
	case key == "_txlock":
		return s.set("tx_mode", strings.Replace(strings.ToLower(value), "exclusive", "immediate", 1))
	case key == "_pragma":
		parts := pragmaOption.FindStringSubmatch(value)
		if parts == nil {
			return errors.New("it must have the form name(value)")
		}
		return s.setPragma(strings.ToLower(parts[1]), parts[2])
	case strings.HasPrefix(key, "_"):
		return s.setPragma(cmp.Or(pragmaAliases[key], key[1:]), value)
	}
	return errors.New("unknown option; " +
		"the options are api_key, tls_ca, consistency, tx_mode, busy_timeout, statement_timeout and drafts")
}

// setPragma applies a pragma to all connections.
func (s *source) setPragma(name, value string) error {
	value = strings.ToUpper(value)
	switch name {
	case "busy_timeout":
		return s.set(name, value)
	case "journal_mode":
		return nil
	case "foreign_keys":
		if !sqltext.IsOn(value) {
			return errors.New("KissVDB always enforces foreign keys: remove the option")
		}
		return nil
	case "defer_foreign_keys", "secure_delete", "writable_schema":
		if isOff(value) {
			return nil
		}
	}
	if !isIgnored(name, value, true) {
		return fmt.Errorf("KissVDB does not support this setting of %s, and ignoring it could change results", name)
	}
	return nil
}
