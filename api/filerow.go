package api

import (
	"mime"
	"slices"
	"strconv"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// maxFileHeader limits the type and the name of a file in a response, because proxies refuse large headers.
const maxFileHeader = 512

// file is the row of a download. Users may have chosen all of its values.
type file struct {
	body        []byte
	contentType string // valid as the value of a header
	name        string // valid UTF-8, or empty
	maxAge      record.Optional
}

// fileOf returns the file in the result of the named query, or nil if the result has none.
func fileOf(query string, res *record.SQLResult) (*file, error) {
	position := func(column string) int {
		return slices.IndexFunc(res.Columns, func(name string) bool { return strings.EqualFold(name, column) })
	}
	switch {
	case position("body") < 0:
		return nil, fault.New(fault.InvalidArgument, "the query %s has no column body: select the file AS body", query)
	case len(res.Rows) > 1:
		return nil, fault.New(fault.InvalidArgument, "the query %s has found %d rows, but a file is one row", query, len(res.Rows))
	case len(res.Rows) == 0:
		return nil, nil
	}
	value := func(column string) record.SQLValue {
		if i := position(column); i >= 0 {
			return res.Rows[0][i]
		}
		return record.SQLValue{}
	}
	body := value("body")
	switch body.Type {
	case record.SQLNull:
		return nil, nil
	case record.SQLInteger, record.SQLReal:
		return nil, fault.New(fault.InvalidArgument, "the body of the query %s is a number, but must be a blob or a text", query)
	}
	f := &file{body: body.Bytes, contentType: servedType(textOf(value("type"))), name: servedName(textOf(value("name")))}
	if age := value("max_age"); age.Type != record.SQLNull {
		seconds, err := strconv.ParseUint(textOf(age), 10, 63)
		if err != nil {
			return nil, fault.New(fault.InvalidArgument, "the max_age of the query %s must be a whole number of seconds, or NULL", query)
		}
		f.maxAge = record.Some(seconds)
	}
	return f, nil
}

// textOf converts v to text. NULL becomes the empty text.
func textOf(v record.SQLValue) string {
	switch v.Type {
	case record.SQLInteger:
		return strconv.FormatInt(v.Int, 10)
	case record.SQLReal:
		return strconv.FormatFloat(v.Real, 'f', -1, 64)
	}
	return string(v.Bytes)
}

// servedType returns the Content-Type for a stored type. A multipart type is not passed on, because its parts have headers
// of their own, which a browser might obey instead of the sandbox.
func servedType(stored string) string {
	isUnprintable := func(c rune) bool { return c < ' ' || c > '~' }
	if len(stored) > maxFileHeader || strings.ContainsFunc(stored, isUnprintable) {
		return binaryType[0]
	}
	media, _, err := mime.ParseMediaType(stored)
	if err != nil || !strings.Contains(media, "/") || strings.HasPrefix(media, "multipart/") {
		return binaryType[0]
	}
	return stored
}

// servedName returns the name in Content-Disposition for a stored name.
func servedName(stored string) string {
	return strings.ToValidUTF8(stored[:min(len(stored), maxFileHeader)], "")
}
