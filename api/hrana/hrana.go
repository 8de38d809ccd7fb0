// Package hrana implements libSQL's protocol, Hrana 2 and 3 in JSON, on top of node.SQL.
//
// A client runs statements on a stream, which stands for a connection to SQLite and spans
// requests. Nodes do not store streams. The state of a stream is encoded in the baton, a string
// that each response gives to the client for its next request. Open transactions are replicated.
//
//	hrana.go         pipelines and cursors
//	request.go       request types and their limits
//	response.go      response types
//	baton.go         the state of a stream
//	batch.go         conditions, and several writes in one record
//	stream.go        statements and transactions
//	counters.go      when a statement may call last_insert_rowid() and changes()
//	foreignkeys.go   PRAGMA foreign_keys, and its effect on writes and drops
//	storedpragma.go  how the cluster remembers that pragma for other streams
//	replacement.go   whether a table that is dropped has a replacement
//	schema.go        the tables of the database, and which of them are parents
//	database.go      the calls of node.SQL, and their retries
package hrana

import (
	"context"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"log/slog"
	"unicode/utf8"

	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

// Client represents the sender of a request. The caller must have checked that the sender may read the SQL
// database.
type Client struct {
	DB *node.SQL
	// Keys stores the stored pragmas of PRAGMA foreign_keys=OFF. The sender needs no permission for them.
	Keys *node.State
	// Principal identifies the client as the owner of the transactions that it begins.
	Principal []byte
	// ReadOnly is the error with which the client's writes are rejected, or nil if the client may write.
	ReadOnly error
	// Log receives internal errors.
	Log *slog.Logger
	// Meter, if not nil, is charged for the cost of the client's statements.
	Meter node.Meter
	// Trusted is true unless the client uses a token. It exempts some schema changes from the usual SQL
	// limits; see record.SQLLimits.Trusted.
	Trusted bool

	// Executed, if not nil, is called after write statements have run, with their transaction id and their
	// error.
	Executed func(tx string, x *record.SQLExec, err error)
	// CountSteps, if not nil, is called before a request runs, with the memory that its steps and their results will take.
	// If it fails, the request is refused. tx is the stream's transaction, which need not be open.
	CountSteps func(bytes int, tx *node.SQLTransaction) error
	// Expand, if not nil, waits until the request may take as much memory as a body of the given size. A stored text that
	// is used many times can need that, and so can a sequence.
	Expand func(size int, tx *node.SQLTransaction) error
	// Reserve, if not nil, is called with the approximate size of the response before it is encoded. If the request
	// is repeatable, because it has not tried to write and no transaction spans other requests, Reserve may fail it.
	Reserve func(size int64, repeatable bool) error
}

// Response is the response to a request that was well-formed. Its statements may have failed.
type Response struct {
	Body            []byte
	Offset          uint64 // the highest offset that any statement has seen
	Queries, Writes int    // the numbers of read and write statements that were run
}

// Pipeline runs the requests in the body of a pipeline. If it returns an error other than fault.Timeout, none of them
// has changed the database.
func (c Client) Pipeline(ctx context.Context, body []byte) (*Response, error) {
	var p pipelineRequest
	if err := parse(body, &p); err != nil {
		return nil, err
	}
	s, err := c.resume(p.Baton, body)
	if err == nil {
		err = s.countSteps(p.steps())
	}
	if err != nil {
		return nil, err
	}
	s.endsWithClose = len(p.Requests) > 0 && p.Requests[len(p.Requests)-1].Type == "close"
	results := make([]streamResult, len(p.Requests))
	for i := range p.Requests {
		if res, err := s.serve(ctx, &p.Requests[i]); err != nil {
			results[i] = streamResult{Type: "error", Error: s.report(err)}
		} else {
			results[i] = streamResult{Type: "ok", Response: res}
		}
	}
	if err := s.savePragma(ctx); err != nil {
		return nil, err
	}
	buf, err := s.responseBuffer()
	if err != nil {
		return nil, err
	}
	return s.db.response(appendJSON(buf, &pipelineResponse{s.suspend(ctx), results})), nil
}

// Cursor runs the batch in the body of a cursor request and returns the result as lines of JSON. The lines
// cannot be streamed, because the first line contains the baton, which encodes the state of the stream
// after the whole batch has run.
func (c Client) Cursor(ctx context.Context, body []byte) (*Response, error) {
	var r cursorRequest
	if err := parse(body, &r); err != nil {
		return nil, err
	}
	s, err := c.resume(r.Baton, body)
	if err == nil {
		err = s.countSteps(len(r.Batch.Steps))
	}
	if err != nil {
		return nil, err
	}
	res := s.batch(ctx, r.Batch.Steps)
	if err := s.savePragma(ctx); err != nil {
		return nil, err
	}
	buf, err := s.responseBuffer()
	if err != nil {
		return nil, err
	}
	return s.db.response(res.appendEntries(appendLine(buf, s.suspend(ctx)))), nil
}

// stepBytes is the approximate memory of a decoded step with its result or error. Its JSON can be as short as 20 bytes.
const stepBytes = 400

func (s *stream) countSteps(n int) error {
	if s.db.CountSteps == nil {
		return nil
	}
	return s.db.CountSteps(n*stepBytes, s.db.transaction(s.Tx.ID))
}

// expand calls Client.Expand.
func (s *stream) expand(size int) error {
	if s.db.Expand == nil {
		return nil
	}
	return s.db.Expand(size, s.db.transaction(s.Tx.ID))
}

// responseBuffer reserves the memory for the results that the stream has collected, and returns an empty buffer for
// them.
func (s *stream) responseBuffer() ([]byte, error) {
	const envelopeBytes = 512
	size := maxResponseBytes - s.room + envelopeBytes
	if s.db.Reserve != nil {
		repeatable := s.resumed == "" && !s.db.wrote && s.Tx.ID == ""
		if err := s.db.Reserve(int64(size), repeatable); err != nil {
			return nil, err
		}
	}
	return make([]byte, 0, size), nil
}

// parse decodes body into v and validates it. The protocol requires unknown fields to be ignored.
func parse(body []byte, v checker) error {
	// JavaScript strings may contain lone surrogates. Replace them with U+FFFD, as JavaScript's SQLite
	// drivers do.
	err := json.Unmarshal(body, v, jsontext.AllowInvalidUTF8(utf8.Valid(body)), wire.SkipDuplicateCheck)
	if err == nil {
		err = wire.CheckNames(body)
	}
	if err == nil {
		err = v.check()
	}
	if err == nil {
		return nil
	}
	where := "the body"
	if e, ok := errors.AsType[*json.SemanticError](err); ok {
		if e.JSONPointer != "" {
			where = string(e.JSONPointer)
		}
		if err = e.Err; err == nil {
			err = errors.New("wrong type")
		}
	}
	return fault.New(fault.InvalidArgument, "%.200s: %.200v", where, err)
}

// serve runs one request of a pipeline.
func (s *stream) serve(ctx context.Context, r *streamRequest) (res *streamResponse, err error) {
	if s.closed {
		return nil, fault.New(fault.InvalidArgument, "the stream is closed")
	}
	res = &streamResponse{Type: r.Type}
	switch r.Type {
	case "execute":
		res.Result, err = s.execute(ctx, r.Stmt)
	case "batch":
		res.Result = s.batch(ctx, r.Batch.Steps)
	case "sequence":
		err = s.sequence(ctx, r.text)
	case "describe":
		res.Result, err = s.describe(ctx, r.text)
	case "store_sql":
		err = s.store(*r.SQLID, *r.SQL)
	case "close_sql":
		delete(s.Stored, *r.SQLID)
	case "get_autocommit":
		res.IsAutocommit = new(s.autocommit(ctx))
	case "close":
		s.close(ctx)
	}
	return res, err
}

func (s *stream) describe(ctx context.Context, t text) (*description, error) {
	sql, class, err := s.classify(ctx, t)
	if err != nil {
		return nil, err
	}
	d := &description{
		IsExplain:  class.Verb == syntax.VerbExplain,
		IsReadonly: class.Verb != syntax.VerbWrite && class.Verb != syntax.VerbPragma,
	}
	switch class.Verb {
	case syntax.VerbRead, syntax.VerbExplain, syntax.VerbWrite, syntax.VerbForeignKeys:
		names, types, err := s.columns(ctx, sql)
		if err != nil {
			return nil, err
		}
		d.Cols = newColumns(names, types)
	}
	for _, name := range syntax.ParamNames(sql) {
		d.Params = append(d.Params, param{orNull(name)})
	}
	s.room -= len(appendJSON(nil, d))
	return d, nil
}

// columns compiles sql. It does so within the open transaction only if that holds the write lock, and may thus have
// tables of its own. Otherwise it would fix the transaction's snapshot early, and expose the first write to conflicts.
func (s *stream) columns(ctx context.Context, sql string) (names, types []string, err error) {
	if s.db.transaction(s.Tx.ID).After.IsZero() {
		return s.db.columns(ctx, "", sql)
	}
	names, types, err = s.db.columns(ctx, s.Tx.ID, sql)
	return names, types, s.noteOutcome(err)
}
