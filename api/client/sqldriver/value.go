package sqldriver

import (
	"bytes"
	"database/sql"
	"database/sql/driver"
	"encoding/json"
	"errors"
	"math"
	"reflect"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/kissvdb/kissvdb/api/client"
)

// timeLayout is how times are stored. SQLite's functions understand it.
const timeLayout = "2006-01-02 15:04:05.999999999-07:00"

// timeLayouts lists the layouts in which stored times are parsed, with a space between date and time.
// Fractional seconds are accepted too.
var timeLayouts = []string{
	"2006-01-02 15:04:05Z07:00", time.DateTime, time.DateOnly, "2006-01-02 15:04Z07:00", "2006-01-02 15:04",
	"2006-01-02 15:04:05 -0700 MST",
}

// encodeValue converts an argument to a parameter of package client.
func encodeValue(value driver.Value) (any, error) {
	switch v := value.(type) {
	case time.Time:
		return v.Format(timeLayout), nil
	case []byte:
		if v == nil {
			return nil, nil
		}
	case string:
		if !utf8.ValidString(v) {
			return nil, errors.New("the string is not UTF-8: pass it as a []byte")
		}
	case float64:
		if math.IsNaN(v) {
			return nil, nil // SQLite stores NaN as NULL.
		}
	}
	return value, nil
}

// scanType returns the Go type into which a column with the given declared SQL type can be scanned.
func scanType(declared string) reflect.Type {
	declared = strings.ToUpper(declared)
	has := func(part string) bool { return strings.Contains(declared, part) }
	switch base, _, _ := strings.Cut(declared, "("); {
	case base == "DATE", base == "DATETIME", base == "TIMESTAMP", has("TIMESTAMP WITH"):
		return reflect.TypeFor[sql.NullTime]()
	case base == "BOOLEAN":
		return reflect.TypeFor[sql.NullBool]()
	case has("INT"):
		return reflect.TypeFor[sql.NullInt64]()
	case has("CHAR"), has("CLOB"), has("TEXT"):
		return reflect.TypeFor[sql.NullString]()
	case has("BLOB"):
		return reflect.TypeFor[sql.RawBytes]()
	case has("REAL"), has("FLOAT"), has("DOUBLE"), has("NUMERIC"), has("DECIMAL"):
		return reflect.TypeFor[sql.NullFloat64]()
	}
	return reflect.TypeFor[any]()
}

// decodeValue converts one JSON value of a result row to a driver.Value. The second argument is the type that
// scanType returns for the value's column.
func decodeValue(raw json.RawMessage, column reflect.Type) (driver.Value, error) {
	isTime := column == reflect.TypeFor[sql.NullTime]()
	switch {
	case raw[0] == 'n':
		return nil, nil
	case raw[0] == '{':
		var blob client.Blob
		err := blob.UnmarshalJSON(raw)
		return []byte(blob), err
	case raw[0] == '"':
		var text string
		if err := json.Unmarshal(raw, &text); err != nil || !isTime {
			return text, err
		}
		return parseTime(text), nil
	case bytes.ContainsAny(raw, ".e"):
		f, err := strconv.ParseFloat(string(raw), 64)
		if math.IsInf(f, 0) {
			return f, nil
		}
		return f, err
	}
	n, err := strconv.ParseInt(string(raw), 10, 64)
	switch {
	case isTime && (n > 1e12 || n < -1e12): // This must be milliseconds: 1e12 seconds are 30,000 years.
		return time.UnixMilli(n).UTC(), err
	case isTime:
		return time.Unix(n, 0).UTC(), err
	case column == reflect.TypeFor[sql.NullBool]():
		return n != 0, err
	}
	return n, err
}

// parseTime parses text as a time, in UTC unless it names a zone. If text is not a time, parseTime returns
// it unchanged.
func parseTime(text string) driver.Value {
	plain, _, _ := strings.Cut(text, " m=") // Drop the monotonic clock reading that Time.String appends.
	if n := len(time.DateOnly); len(plain) > n && plain[n] == 'T' {
		plain = plain[:n] + " " + plain[n+1:]
	}
	for _, layout := range timeLayouts {
		if t, err := time.ParseInLocation(layout, plain, time.UTC); err == nil {
			return t
		}
	}
	return text
}
