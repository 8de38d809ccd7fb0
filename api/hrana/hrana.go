// Package hrana implements libSQL's protocol, Hrana 2 and 3 in JSON, on top of node.SQL.
//
// A client runs statements on a stream, which stands for a connection to SQLite and spans
// requests. No node keeps streams. Their state travels in the baton, which each response hands to
// the client for its next request, and their transactions are replicated.
//
//	hrana.go      pipelines and cursors
//	request.go    what clients send, and its limits
//	response.go   what they receive
//	baton.go      the state of a stream
//	batch.go      conditions, and several writes in one record
//	stream.go     statements and transactions
//	database.go   the calls of node.SQL, and their retries
package hrana

import (
	"context"
	"errors"
	"log/slog"
	"unicode/utf8"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

// Client is the sender of a request. It must be allowed to read.
type Client struct {
	DB        *node.SQL
	Principal []byte       // owns its transactions
	ReadOnly  error        // refuses its writes; nil = it may write
	Log       *slog.Logger // for internal errors
	Meter     node.Meter   // is told what its statements cost; nil = nobody
	Trusted   bool         // see record.SQLLimits

	// Executed is called with statements that write, their transaction, and how they have ended; nil = nothing is.
	Executed func(tx string, statements []record.SQLStatement, err error)
}

// Response is the response to a request that was well-formed. Its statements may have failed.
type Response struct {
	Body            []byte
	Offset          uint64 // the highest that a statement has seen
	Queries, Writes int    // statements that were run
}

// Pipeline runs the requests in the body of a pipeline. After an error, nothing has run.
func (c Client) Pipeline(ctx context.Context, body []byte) (*Response, error) {
	var p pipelineRequest
	if err := parse(body, &p); err != nil {
		return nil, err
	}
	s, err := c.resume(p.Baton)
	if err != nil {
		return nil, err
	}
	s.closes = len(p.Requests) > 0 && p.Requests[len(p.Requests)-1].Type == "close"
	results := make([]streamResult, len(p.Requests))
	for i := range p.Requests {
		if res, err := s.serve(ctx, &p.Requests[i]); err != nil {
			results[i] = streamResult{Type: "error", Error: s.report(err)}
		} else {
			results[i] = streamResult{Type: "ok", Response: res}
		}
	}
	return s.db.response(appendJSON(nil, &pipelineResponse{s.suspend(ctx), results})), nil
}

// Cursor runs the batch in the body of a cursor request, and returns lines of JSON. The first has
// the baton, which depends on the whole batch, so they cannot be sent earlier.
func (c Client) Cursor(ctx context.Context, body []byte) (*Response, error) {
	var r cursorRequest
	if err := parse(body, &r); err != nil {
		return nil, err
	}
	s, err := c.resume(r.Baton)
	if err != nil {
		return nil, err
	}
	res := s.batch(ctx, r.Batch.Steps)
	return s.db.response(res.appendEntries(appendLine(nil, s.suspend(ctx)))), nil
}

// parse decodes and checks a body. The protocol requires that unknown members are ignored.
func parse(body []byte, v checker) error {
	// JavaScript has strings with lone surrogates. As in its drivers of SQLite, they become U+FFFD.
	err := json.Unmarshal(body, v, jsontext.AllowInvalidUTF8(utf8.Valid(body)))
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
		names, types, err := s.db.columns(ctx, sql)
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
