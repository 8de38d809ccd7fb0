package mcp

import (
	"context"
	"slices"

	sdk "github.com/modelcontextprotocol/go-sdk/mcp"
)

// A tool is an operation that the agent can call.
type tool struct {
	name, description string
	// required and optional name the tool's arguments in arguments.declare.
	required, optional []string
	writes             bool
	run                func(context.Context, *arguments) (result, error)
}

// tools returns the tools that the server offers.
func (s *Server) tools() []*tool {
	all := []*tool{{
		name: "describe", run: s.describe, optional: []string{"collection", "offset"},
		description: "List the collections, SQL tables and named SQL statements that you may use. " +
			"With a collection of documents, show a sample document, and the embedding that ask needs.",
	}, {
		name: "get", run: s.get, optional: []string{"collection", "id", "key", "offset"},
		description: "Read one document by collection and id, or the value of one key. A large one comes in parts.",
	}, {
		name: "find", run: s.find,
		optional: []string{"collection", "filter", "sort", "fields", "prefix", "limit", "offset"},
		description: "List and count the documents of a collection that match a filter, " +
			"or list the keys with a prefix. Returns 20 by default.",
	}, {
		name: "search", run: s.search, required: []string{"collection", "text"},
		optional: []string{"language", "filter", "fields", "limit", "offset"},
		description: "Search documents by their words, best first. Any word may match; " +
			`"a phrase" must occur, -word must not, and wor* is a prefix. Returns 20 by default, with excerpts of long documents.`,
	}, {
		name: "ask", run: s.ask, required: []string{"collection", "text"},
		optional: []string{"language", "filter", "fields", "limit", "offset", "per_document", "text_weight"},
		description: "Find the passages of documents that best match a question, by meaning and by words. " +
			"The collection needs an embedding, and the filter may use only $id and its filter_fields. " +
			"Returns the best 5 by default and 100 at most, even if none is relevant. The default language is english. " +
			"A hit's similarity is its cosine with the question. If semantic is false, only words were compared.",
	}, {
		name: "query", run: s.query, required: []string{"sql"}, optional: []string{"params", "offset"},
		description: "Run one SQLite statement that only reads. Each row is an array in the order of columns.",
	}, {
		name: "put", run: s.put, writes: true,
		optional:    []string{"collection", "id", "doc", "key", "value", "if_revision"},
		description: "Create or wholly replace a document (collection, id and doc) or a key (key and value).",
	}, {
		name: "delete", run: s.delete, writes: true, optional: []string{"collection", "id", "key", "if_revision"},
		description: "Delete one document by collection and id, or one key.",
	}, {
		name: "execute", run: s.execute, writes: true, required: []string{"sql"}, optional: []string{"params"},
		description: "Run one SQLite statement that changes rows or the schema. It is committed at once.",
	}}
	return slices.DeleteFunc(all, func(t *tool) bool { return t.writes && !s.Write })
}

func (t *tool) declaration() *sdk.Tool {
	declared, properties := new(arguments).declare(), map[string]*schema{}
	for _, name := range slices.Concat(t.required, t.optional) {
		properties[name] = declared[name].schema
	}
	nothing := &schema{Not: &schema{}}
	return &sdk.Tool{
		Name: t.name, Description: t.description,
		InputSchema: &schema{Type: "object", Properties: properties, Required: t.required, AdditionalProperties: nothing},
		Annotations: &sdk.ToolAnnotations{ReadOnlyHint: !t.writes, DestructiveHint: &t.writes, OpenWorldHint: new(false)},
	}
}
