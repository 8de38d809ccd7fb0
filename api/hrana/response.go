package hrana

import (
	"bytes"
	"encoding/base64"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"math"
	"strconv"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// maxResponseBytes limits the total size of the results of a request. A query whose rows exceed the limit
// fails. A write does not fail for this reason, because it has already taken effect; the rows that it
// returns have a separate limit.
const maxResponseBytes = 32 << 20

var errTooLarge = &fault.Error{Code: fault.SQLite, SQLiteCode: "SQLITE_TOOBIG",
	Message: "the response has more than " + strconv.Itoa(maxResponseBytes>>20) + " MiB: ask for fewer rows with LIMIT"}

// continuation tells the client how to continue the stream in its next request.
type continuation struct {
	// Baton is nil if the stream is closed.
	Baton *string `json:"baton"`
	// BaseURL is always nil, because any node can serve the next request.
	BaseURL *string `json:"base_url"`
}

type pipelineResponse struct {
	continuation
	Results []streamResult `json:"results"`
}

type streamResult struct {
	Type     string          `json:"type"`
	Response *streamResponse `json:"response,omitzero"`
	Error    *failure        `json:"error,omitzero"`
}

type streamResponse struct {
	Type         string `json:"type"`
	Result       any    `json:"result,omitzero"`
	IsAutocommit *bool  `json:"is_autocommit,omitzero"`
}

type failure struct {
	Message      string `json:"message"`
	Code         string `json:"code"`
	ExtendedCode string `json:"extended_code,omitzero"`
}

type description struct {
	Params     []param  `json:"params"`
	Cols       []column `json:"cols"`
	IsExplain  bool     `json:"is_explain"`
	IsReadonly bool     `json:"is_readonly"`
}

type param struct {
	Name *string `json:"name"`
}

type column struct {
	Name     string  `json:"name"`
	Decltype *string `json:"decltype"`
}

// newColumns returns the column descriptions of a result. The types slice may be empty.
func newColumns(names, types []string) []column {
	columns := make([]column, len(names))
	for i, name := range names {
		columns[i].Name = name
		if len(types) == len(names) {
			columns[i].Decltype = orNull(types[i])
		}
	}
	return columns
}

func orNull(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

// result is the result of a statement. It implements node.SQLSink.
type result struct {
	Cols []column         `json:"cols"`
	Rows []jsontext.Value `json:"rows"`
	changes

	wantRows bool
	room     int // the number of bytes that may still be added to the response
}

type changes struct {
	AffectedRowCount uint64 `json:"affected_row_count"`
	LastInsertRowID  *int64 `json:"last_insert_rowid,string"`
}

// Head sets the columns.
func (r *result) Head(names, types []string) {
	r.Cols = newColumns(names, types)
	if len(names) > 0 {
		r.room -= len(appendJSON(nil, r.Cols))
	}
}

// Row adds a row, and reports whether the response is full.
func (r *result) Row(values []record.SQLValue) (full bool) {
	if !r.wantRows {
		return false
	}
	size := 40*len(values) + record.EscapeBytes(values)
	for i := range values {
		size += base64.RawStdEncoding.EncodedLen(len(values[i].Bytes))
	}
	row := append(make([]byte, 0, size), '[')
	for i := range values {
		if i > 0 {
			row = append(row, ',')
		}
		row = appendValue(row, &values[i])
	}
	r.Rows = append(r.Rows, append(row, ']'))
	r.room -= len(row) + len("],")
	return r.room < 0
}

// Flush is called when Row has reported that the response is full. It fails the query with errTooLarge.
func (r *result) Flush() error { return errTooLarge }

func appendValue(dst []byte, v *record.SQLValue) []byte {
	switch v.Type {
	case record.SQLInteger:
		return append(strconv.AppendInt(append(dst, `{"type":"integer","value":"`...), v.Int, 10), `"}`...)
	case record.SQLReal:
		dst = append(dst, `{"type":"float","value":`...)
		switch {
		case math.IsInf(v.Real, 1): // SQLite's JSON functions also write infinity as 9e999.
			return append(dst, `9e999}`...)
		case math.IsInf(v.Real, -1):
			return append(dst, `-9e999}`...)
		}
		return append(strconv.AppendFloat(dst, v.Real, 'g', -1, 64), '}')
	case record.SQLText:
		// The only possible error is about invalid UTF-8, which AppendQuote has replaced.
		dst, _ = jsontext.AppendQuote(append(dst, `{"type":"text","value":`...), v.Bytes)
		return append(dst, '}')
	case record.SQLBlob: // Omit the base64 padding, because libSQL's Go client reads a padded blob as NULL.
		return append(base64.RawStdEncoding.AppendEncode(append(dst, `{"type":"blob","base64":"`...), v.Bytes), `"}`...)
	}
	return append(dst, `{"type":"null"}`...)
}

// batchResult has a result or an error for each step, or neither if it was skipped.
type batchResult struct {
	Results []*result  `json:"step_results"`
	Errors  []*failure `json:"step_errors"`
}

// appendEntries appends the results to dst in the format of a cursor response, one JSON entry per line.
func (b *batchResult) appendEntries(dst []byte) []byte {
	type entry struct {
		Type  string         `json:"type"`
		Step  *int           `json:"step,omitzero"`
		Cols  []column       `json:"cols,omitzero"`
		Row   jsontext.Value `json:"row,omitzero"`
		Error *failure       `json:"error,omitzero"`
		*changes
	}
	for i, res := range b.Results {
		if b.Errors[i] != nil {
			dst = appendLine(dst, &entry{Type: "step_error", Step: &i, Error: b.Errors[i]})
		}
		if res == nil {
			continue
		}
		dst = appendLine(dst, &entry{Type: "step_begin", Step: &i, Cols: append([]column{}, res.Cols...)})
		for _, row := range res.Rows {
			dst = appendLine(dst, &entry{Type: "row", Row: row})
		}
		dst = appendLine(dst, &entry{Type: "step_end", changes: &res.changes})
	}
	return dst
}

func appendLine(dst []byte, v any) []byte { return append(appendJSON(dst, v), '\n') }

func appendJSON(dst []byte, v any) []byte {
	buf := bytes.NewBuffer(dst)
	err := json.MarshalWrite(buf, v, jsontext.AllowInvalidUTF8(true), jsontext.PreserveRawStrings(true))
	if err != nil {
		panic(err) // All types of this package can be encoded.
	}
	return buf.Bytes()
}
