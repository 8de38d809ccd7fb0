package commands

import (
	"context"
	"encoding/json"
	"strconv"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
)

// InsertDocument writes a document under a new id.
type InsertDocument struct {
	Collection string `arg:"" help:"Name of the collection."`
	Doc        string `arg:"" help:"The document, in JSON. With -, the standard input."`
	Expiry
}

// Help returns the long text of --help.
func (*InsertDocument) Help() string {
	return "Prints the id, which is greater than those of earlier inserts. Example:\n\n" +
		"  kissvdb doc insert messages '{\"text\":\"hello\"}'"
}

// Run inserts the document.
func (c *InsertDocument) Run(ctx context.Context, s *Session) error {
	doc, err := s.json("<doc>", c.Doc)
	if err != nil {
		return err
	}
	options, err := (&Creation{Expiry: c.Expiry}).options()
	if err != nil {
		return err
	}
	written, err := s.Documents(c.Collection).Insert(ctx, doc, options...)
	if err != nil {
		return err
	}
	return s.Out.Note(documentJSON(written), "%s", written.ID)
}

// UpdateDocuments changes up to --limit documents that match a filter, choosing them in the order of
// --sort.
type UpdateDocuments struct {
	Collection string     `arg:"" help:"Name of the collection."`
	Filter     string     `arg:"" help:"What the fields must be, in JSON."`
	Set        string     `placeholder:"JSON" help:"Fields and their new values."`
	Unset      []string   `placeholder:"FIELD" help:"Fields to remove."`
	Add        string     `placeholder:"JSON" help:"Fields and the numbers to add to them."`
	Sort       SortFields `placeholder:"FIELD,..." help:"Fields that decide which matches are first. A minus before a field reverses its order."`
	Limit      int64      `min:"1" max:"1000" default:"1" help:"How many documents to change at most."`
	Upsert     bool       `help:"Create the document if it does not exist. The filter must name only its $id."`

	ExpectDocuments *uint16 `placeholder:"N" help:"Write nothing, and exit with code 4, unless exactly so many documents are changed."`
}

// Help returns the long text of --help.
func (*UpdateDocuments) Help() string {
	return "Selects and changes documents in one step, and prints them as they are afterwards. " +
		"If none matches, the exit code is 3. " +
		"{\"$now\":MS} in the filter and in --set is the store's time plus MS. Example:\n\n" +
		"  kissvdb doc update tickets '{\"state\":\"open\"}' --sort=-priority " +
		"--set '{\"state\":\"taken\",\"at\":{\"$now\":0}}'"
}

// Run updates the documents.
func (c *UpdateDocuments) Run(ctx context.Context, s *Session) (err error) {
	if c.Set == "" && c.Add == "" && c.Unset == nil {
		return usage.Invalid("--set, --unset, --add", "give at least one of them")
	}
	u := client.Update{Unset: c.Unset, Sort: c.Sort, Limit: int(c.Limit), Upsert: c.Upsert}
	if c.ExpectDocuments != nil {
		u.ExpectDocuments = new(int(*c.ExpectDocuments))
	}
	if u.Filter, err = s.filter("<filter>", c.Filter); err != nil {
		return err
	}
	if u.Set, err = s.fields("--set", c.Set); err != nil {
		return err
	}
	if u.Add, err = s.fields("--add", c.Add); err != nil {
		return err
	}
	updated, err := s.Documents(c.Collection).UpdateMatching(ctx, u)
	if err != nil {
		return err
	}
	if len(updated) == 0 && c.ExpectDocuments == nil {
		return notFound("no document matches")
	}
	rows := s.Out.Rows("ID", "REVISION", "DOCUMENT")
	for _, doc := range updated {
		revision := strconv.FormatUint(doc.Revision, 10)
		if err := rows.Add(documentJSON(doc), doc.ID, revision, string(doc.Doc)); err != nil {
			return err
		}
	}
	return rows.Close()
}

// fields parses an argument that maps fields to values, and keeps the values as they were
// written. It returns nil if the argument is empty.
func (s *Session) fields(name, argument string) (map[string]any, error) {
	if argument == "" {
		return nil, nil
	}
	var parsed map[string]json.RawMessage
	err := s.decode(name, argument, `an object such as {"count":1}`, &parsed)
	fields := make(map[string]any, len(parsed))
	for field, value := range parsed {
		fields[field] = value
	}
	return fields, err
}
