package commands

import (
	"bytes"
	"context"
	"encoding/json"
	"iter"
	"strconv"
	"strings"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
)

// Document holds the arguments that identify a document.
type Document struct {
	Collection string `arg:"" help:"Name of the collection."`
	ID         string `arg:"" name:"id" help:"Id of the document."`
}

func (d *Document) name() string { return d.Collection + "/" + d.ID }

// documentJSON returns the JSON output for a document, in the same shape as the HTTP API uses.
func documentJSON(d client.Document) any {
	return struct {
		client.Document
		ExpiresAt *int64 `json:"expires_at_ms,omitempty"`
	}{d, millis(d.Expires)}
}

// GetDocument prints a document.
type GetDocument struct {
	Document
	Reading
}

// Help returns the long text of --help.
func (*GetDocument) Help() string {
	return "With -o json, also its revision and expiry. Example:\n\n  kissvdb doc get people ann"
}

// Run gets the document.
func (c *GetDocument) Run(ctx context.Context, s *Session) error {
	doc, err := s.Documents(c.Collection).Get(ctx, c.ID)
	if err != nil {
		return err
	}
	return s.Out.Value(documentJSON(doc), doc.Doc)
}

// PutDocument writes a document.
type PutDocument struct {
	Document
	Doc string `arg:"" help:"The document, in JSON. With -, the standard input."`
	Creation
}

// Help returns the long text of --help.
func (*PutDocument) Help() string {
	return "An existing document is replaced. Example:\n\n" +
		"  kissvdb doc put people ann '{\"name\":\"Ann\",\"city\":\"Oslo\"}'"
}

// Run puts the document.
func (c *PutDocument) Run(ctx context.Context, s *Session) error {
	doc, err := s.json("<doc>", c.Doc)
	if err != nil {
		return err
	}
	options, err := c.options()
	if err != nil {
		return err
	}
	written, err := s.Documents(c.Collection).Put(ctx, c.ID, doc, options...)
	if err != nil {
		return err
	}
	return s.printWritten(documentJSON(written), c.name(), written.Revision)
}

// PatchDocument changes some fields of a document.
type PatchDocument struct {
	Document
	Patch string `arg:"" help:"The fields to change, in JSON; null removes a field. With -, the standard input."`
	Condition
}

// Help returns the long text of --help.
func (*PatchDocument) Help() string {
	return "Example:\n\n  kissvdb doc patch people ann '{\"city\":\"Bergen\",\"phone\":null}'"
}

// Run patches the document.
func (c *PatchDocument) Run(ctx context.Context, s *Session) error {
	patch, err := s.json("<patch>", c.Patch)
	if err != nil {
		return err
	}
	patched, err := s.Documents(c.Collection).Patch(ctx, c.ID, patch, c.revisions()...)
	if err != nil {
		return err
	}
	return s.printWritten(documentJSON(patched), c.name(), patched.Revision)
}

// DeleteDocuments deletes one or more documents.
type DeleteDocuments struct {
	Collection string `arg:"" help:"Name of the collection."`
	ID         string `arg:"" name:"id" optional:"" help:"Id of the document."`
	Condition
	Filter string `placeholder:"JSON" help:"Delete the documents that match instead."`
	All    bool   `help:"Delete the whole collection instead."`
}

// Help returns the long text of --help.
func (*DeleteDocuments) Help() string {
	return "Examples:\n\n  kissvdb doc del people ann\n  kissvdb doc del people --filter '{\"city\":\"Oslo\"}'"
}

// Run deletes the documents.
func (c *DeleteDocuments) Run(ctx context.Context, s *Session) error {
	docs := s.Documents(c.Collection)
	if err := chooseOne(c.ID, c.Filter, c.All); err != nil {
		return err
	}
	if c.ID != "" {
		deleted, err := docs.Delete(ctx, c.ID, c.deleteOptions()...)
		return s.printDeleted(deleted, err, c.Collection+"/"+c.ID)
	}
	if c.IfRevision != nil {
		return usage.Invalid("--if-revision", "is for a single document")
	}
	filter, err := s.filter("--filter", c.Filter)
	if err != nil {
		return err
	}
	var deleted int
	if c.All {
		deleted, err = docs.Drop(ctx)
	} else {
		deleted, err = docs.DeleteMatching(ctx, filter)
	}
	if err := s.printDeletedCount(deleted, err, "document"); err != nil || deleted > 0 {
		return err
	}
	s.explainNoMatch(ctx, c.Collection, filter)
	return nil
}

// chooseOne returns an error unless exactly one of id, filter and all is given.
func chooseOne(id, filter string, all bool) error {
	given := 0
	for _, is := range []bool{id != "", filter != "", all} {
		if is {
			given++
		}
	}
	if given != 1 {
		return usage.Invalid("<id>, --filter, --all", "give one of them")
	}
	return nil
}

// printDeletedCount prints the number of items deleted, or returns err.
func (s *Session) printDeletedCount(deleted int, err error, noun string) error {
	if err != nil {
		return err
	}
	return s.Out.Note(deletion{deleted}, "%s deleted", results.Count(deleted, noun))
}

// FindDocuments prints documents that match a filter.
type FindDocuments struct {
	Collection string     `arg:"" help:"Name of the collection."`
	Filter     string     `arg:"" optional:"" help:"What the fields must be, in JSON. Without it, all documents match."`
	Sort       SortFields `placeholder:"FIELD,..." help:"Fields to sort by. A minus before a field reverses its order."`
	Fields     []string   `placeholder:"FIELD" help:"Fields to print. In CSV, each is a column."`
	Limit      int64      `min:"0" max:"1000000000" default:"0" help:"How many documents to print; 0 = all."`
	Count      bool       `help:"Only print how many match."`
	Reading
}

// Help returns the long text of --help.
func (*FindDocuments) Help() string {
	return "Examples:\n\n" +
		"  kissvdb doc find people '{\"city\":\"Oslo\",\"age\":{\"$gte\":18}}' --sort -age\n" +
		"  kissvdb doc find people '{\"$text\":\"ann\"}' --count"
}

// Run finds the documents.
func (c *FindDocuments) Run(ctx context.Context, s *Session) error {
	filter, err := s.filter("<filter>", c.Filter)
	if err != nil {
		return err
	}
	docs := s.Documents(c.Collection)
	if c.Count {
		count, err := docs.Count(ctx, filter)
		if err != nil {
			return err
		}
		if count == 0 {
			s.noteArrays(ctx, c.Collection, filter)
		}
		return s.Out.Note(map[string]int{"count": count}, "%d", count)
	}
	var options []client.FindOption
	if c.Sort != nil {
		options = append(options, client.SortBy(c.Sort...))
	}
	if c.Fields != nil {
		options = append(options, client.Fields(c.Fields...))
	}
	if c.Limit > 0 {
		options = append(options, client.Limit(int(c.Limit)))
	}
	found, err := c.print(s.Out, docs.Find(ctx, filter, options...))
	if err != nil || found {
		return err
	}
	s.explainNoMatch(ctx, c.Collection, filter)
	return nil
}

// print prints documents, and reports whether there were any.
func (c *FindDocuments) print(out *results.Printer, docs iter.Seq2[client.Document, error]) (found bool, err error) {
	columns, byField := []string{"ID", "REVISION", "DOCUMENT"}, out.Format == results.CSV && c.Fields != nil
	if byField {
		columns = append(columns[:2], c.Fields...)
	}
	rows := out.Rows(columns...)
	for doc, err := range docs {
		if err != nil {
			return found, err
		}
		found = true
		cells := []string{doc.ID, strconv.FormatUint(doc.Revision, 10), string(doc.Doc)}
		if byField {
			cells = cells[:2]
			for _, path := range c.Fields {
				cells = append(cells, cell(field(doc.Doc, path)))
			}
		}
		if err := rows.Add(documentJSON(doc), cells...); err != nil {
			return found, err
		}
	}
	return found, rows.Close()
}

// field returns the value at a dotted path within value. If the path passes through an array, field returns
// that whole array.
func field(value json.RawMessage, path string) json.RawMessage {
	for name := range strings.SplitSeq(path, ".") {
		var object map[string]json.RawMessage
		if json.Unmarshal(value, &object) != nil && bytes.HasPrefix(value, []byte("[")) {
			break
		}
		value = object[name]
	}
	return value
}

// ListCollections prints the collections of documents.
type ListCollections struct{ Reading }

// Help returns the long text of --help.
func (*ListCollections) Help() string { return "Example:\n\n  kissvdb doc list" }

// Run lists the collections.
func (*ListCollections) Run(ctx context.Context, s *Session) error {
	all, err := s.DocumentCollections(ctx)
	if err != nil {
		return err
	}
	rows := s.Out.Rows("COLLECTION", "DOCUMENTS")
	for _, c := range all {
		if err := rows.Add(c, c.Name, strconv.Itoa(c.Count)); err != nil {
			return err
		}
	}
	return rows.Close()
}
