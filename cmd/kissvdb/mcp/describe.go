package mcp

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/client"
)

const tablesQuery = "SELECT name, sql FROM sqlite_schema " +
	"WHERE type IN ('table', 'view') AND name NOT GLOB 'sqlite_*' ORDER BY name"

// sampleSize limits the document that shows what a collection holds.
const sampleSize = 8000

// describe leaves out the parts of the store that the agent cannot use.
func (s *Server) describe(ctx context.Context, a *arguments) (result, error) {
	if a.Collection != "" {
		return s.describeCollection(ctx, a.Collection)
	}
	listed := map[string][]any{}
	for name, list := range map[string]func(context.Context) ([]any, error){
		"documents": s.documentCollections, "vectors": s.vectorCollections, "tables": s.tables,
	} {
		switch items, err := list(ctx); {
		case err == nil:
			listed[name] = items
		case !isInaccessible(err):
			return nil, err
		}
	}
	names := slices.Sorted(maps.Keys(listed))
	p := newPage(s.describeStatements(), a.Offset, unlimited, "Read a long definition from sqlite_schema with substr().", names...)
	for _, name := range names {
		for _, item := range listed[name] {
			if !p.add(name, item) {
				return p.result, nil
			}
		}
	}
	return p.result, nil
}

// isInaccessible reports whether err means that the token or the node does not offer something.
func isInaccessible(err error) bool {
	return errors.Is(err, client.ErrForbidden) || errors.Is(err, client.ErrNotEnabled) ||
		errors.Is(err, client.ErrMethodNotAllowed)
}

func (s *Server) documentCollections(ctx context.Context) (listed []any, err error) {
	all, err := s.Client.DocumentCollections(ctx)
	for _, c := range all {
		listed = append(listed, c)
	}
	return listed, err
}

func (s *Server) vectorCollections(ctx context.Context) (listed []any, err error) {
	all, err := s.Client.Collections(ctx)
	for _, c := range all {
		if !access.IsBookkeeping(c.Name) {
			listed = append(listed, result{"collection": c.Name, "count": c.Count})
		}
	}
	return listed, err
}

func (s *Server) tables(ctx context.Context) (listed []any, err error) {
	tables, err := s.Client.Query(ctx, tablesQuery)
	if err != nil {
		return nil, err
	}
	for _, row := range tables.Rows {
		listed = append(listed, row)
	}
	return listed, nil
}

// describeStatements returns the SQL statements that the token lists, or the name of its set of statements.
func (s *Server) describeStatements() result {
	claims := jwt.MapClaims{}
	// The nodes verify the token. An API key is not a JWT, and leaves the claims empty.
	_, _, _ = jwt.NewParser().ParseUnverified(s.Credential(), claims)
	sql, _ := claims["sql"].(map[string]any)
	described := result{}
	if statements, ok := sql["statements"]; ok {
		described["statements"] = statements
	}
	if set, ok := sql["set"]; ok {
		described["statement_set"] = set
	}
	return described
}

// describeCollection describes the documents or the vectors that have a name, or both.
func (s *Server) describeCollection(ctx context.Context, name string) (result, error) {
	described, err := s.describeDocuments(ctx, name)
	vectors, vectorErr := s.Client.Vectors(name).Describe(ctx)
	if vectorErr != nil || err != nil && !isInaccessible(err) {
		return described, err
	}
	if err != nil || described["count"] == 0 && described["embedding"] == nil {
		described = result{"note": noteVectors}
	}
	described["vectors"] = result{"count": vectors.Count, "dim": vectors.Dim, "metric": vectors.Metric}
	return described, nil
}

func (s *Server) describeDocuments(ctx context.Context, name string) (result, error) {
	docs := s.Client.Documents(name)
	count, err := docs.Count(ctx, nil)
	if err != nil {
		return nil, err
	}
	described := result{"count": count, "documents": []result{}}
	for doc, err := range docs.Find(ctx, nil, client.Limit(1)) {
		if err != nil {
			return nil, err
		}
		sample := hit{members: documentResult(doc), doc: doc.Doc}
		if cut, err := sample.attachDocument(sampleSize); err != nil {
			return nil, err
		} else if cut {
			described.markCut(noteExcerpts)
		}
		described["documents"] = []result{sample.members}
	}
	if count == 0 {
		described.addNote(s.explainEmpty(ctx, name))
	}
	described["embedding"], err = embeddingOf(ctx, docs)
	return described, err
}

// embeddingOf returns as much of a collection's embedding as the agent may know, or nil if there is none.
func embeddingOf(ctx context.Context, docs client.Documents) (any, error) {
	var embedding any
	embedding, err := docs.Embedding(ctx)
	if errors.Is(err, client.ErrForbidden) {
		embedding, err = probeEmbedding(ctx, docs)
	}
	if errors.Is(err, client.ErrNotFound) || isInaccessible(err) {
		return nil, nil
	}
	return embedding, err
}

// probeEmbedding finds out whether there is an embedding for a token with a rule. Such a token may not read the status, which
// counts the documents of others. But the refusal of a question's filter lists the fields that a filter may use, and
// costs no request to the provider.
func probeEmbedding(ctx context.Context, docs client.Documents) (result, error) {
	_, err := docs.Ask(ctx, client.Question{Text: "probe", Filter: client.Filter{"$text": "probe"}})
	refused, ok := errors.AsType[*client.Error](err)
	if !ok || refused.Code != client.ErrInvalidArgument {
		return nil, err
	}
	embedding := result{"note": "The collection is embedded. The model and the progress need access to the whole collection."}
	fields := []string{}
	if _, list, _ := strings.Cut(refused.Message, "filter_fields "); json.Unmarshal([]byte(list), &fields) == nil {
		embedding["filter_fields"] = fields
	}
	return embedding, nil
}
