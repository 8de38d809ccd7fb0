package mcp

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/kissvdb/kissvdb/api/client"
)

const adviceCommitted = "The statement has been committed, so do not repeat it. Read what is missing with query."

// put keeps the expiry of an existing item, which the agent can neither see nor set.
func (s *Server) put(ctx context.Context, a *arguments) (result, error) {
	content, err := a.content()
	if err != nil {
		return nil, err
	}
	options := []client.PutOption{client.KeepTTL()}
	if a.isConditional() {
		options = append(options, client.IfRevision(a.IfRevision))
	}
	written, err := s.store(ctx, a, content, options)
	return written, a.explainMismatch(err)
}

// isConditional reports whether a write has if_revision. The application may have filled in a 0 as a blank, but to
// ignore it could destroy data.
func (a *arguments) isConditional() bool {
	return a.IfRevision != 0 || a.givenAsZero("if_revision")
}

// explainMismatch adds advice to the error of a write whose if_revision of 0 may be a blank.
func (a *arguments) explainMismatch(err error) error {
	if a.IfRevision == 0 && errors.Is(err, client.ErrRevisionMismatch) {
		return advise(err, "An if_revision of 0 means that the item must not exist. Give the revision that get returns.")
	}
	return err
}

// content returns what put stores. A blank is the content if the item needs that argument.
func (a *arguments) content() (json.RawMessage, error) {
	if err := a.checkItem(); err != nil {
		return nil, err
	}
	content, blank, other := a.Value, a.blank["value"], a.Doc
	if a.Key == "" {
		content, blank, other = a.Doc, a.blank["doc"], a.Value
	}
	if content == nil {
		content = blank
	}
	if content == nil || other != nil || a.Key == "" && content[0] != '{' {
		return nil, errArguments("give value for a key, or an object as doc for a document")
	}
	return content, nil
}

func (s *Server) store(ctx context.Context, a *arguments, content json.RawMessage, options []client.PutOption) (result, error) {
	if a.Key != "" {
		item, err := s.Client.Put(ctx, a.Key, content, options...)
		return result{"key": a.Key, "revision": item.Revision}, err
	}
	doc, err := s.Client.Documents(a.Collection).Put(ctx, a.ID, content, options...)
	return result{"id": a.ID, "revision": doc.Revision}, err
}

func (s *Server) delete(ctx context.Context, a *arguments) (result, error) {
	if err := a.checkItem(); err != nil {
		return nil, err
	}
	var options []client.DeleteOption
	if a.isConditional() {
		options = append(options, client.IfRevision(a.IfRevision))
	}
	if a.Key != "" {
		deleted, err := s.Client.Delete(ctx, a.Key, options...)
		return result{"deleted": deleted}, a.explainMismatch(err)
	}
	deleted, err := s.Client.Documents(a.Collection).Delete(ctx, a.ID, options...)
	outcome := result{"deleted": deleted}
	if err == nil && !deleted {
		outcome.addNote(s.explainEmpty(ctx, a.Collection))
	}
	return outcome, a.explainMismatch(err)
}

func (s *Server) execute(ctx context.Context, a *arguments) (result, error) {
	done, err := s.Client.Arrays().Exec(ctx, a.SQL, a.Params...)
	if err != nil {
		return nil, err
	}
	outcome := result{"rows_affected": done.RowsAffected, "last_insert_id": done.LastInsertID}
	if len(done.Columns) == 0 {
		return outcome, nil
	}
	outcome["columns"] = done.Columns
	p := newPage(outcome, 0, unlimited, adviceCommitted, "rows")
	p.more = adviceCommitted
	for _, row := range done.Rows.Rows {
		if !p.add("rows", row) {
			break
		}
	}
	delete(outcome, "next_offset")
	return outcome, nil
}
