package mcp

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/client"
)

const tablesQuery = "SELECT name, sql FROM sqlite_schema " +
	"WHERE type IN ('table', 'view') AND name NOT GLOB 'sqlite_*' ORDER BY name"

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

func (s *Server) describeCollection(ctx context.Context, name string) (result, error) {
	described, err := s.findDocuments(ctx, &arguments{Collection: name, Limit: 1})
	if err != nil {
		return nil, err
	}
	delete(described, "next_offset")
	switch status, err := s.Client.Documents(name).Embedding(ctx); {
	case err == nil:
		described["embedding"] = status
	case errors.Is(err, client.ErrNotFound):
		described["embedding"] = nil
	case !isInaccessible(err):
		return nil, err
	}
	return described, nil
}
