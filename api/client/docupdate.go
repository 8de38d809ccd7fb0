package client

import (
	"context"
)

// An Update changes the documents that match Filter, in the order of Sort and up to Limit of them. Fields
// are named by paths such as "address.city".
type Update struct {
	// Filter selects the documents. It must not be empty.
	Filter Filter `json:"filter"`
	// Sort orders the matches as [SortBy] does, except that $score is not allowed. Nil sorts by id.
	Sort []string `json:"sort,omitempty"`
	// Limit is the maximum number of documents to change, at most 1000. Zero means 1.
	Limit int `json:"limit,omitempty"`

	Set   map[string]any `json:"set,omitempty"`   // new values of fields
	Unset []string       `json:"unset,omitempty"` // fields to remove
	Add   map[string]any `json:"add,omitempty"`   // numbers to add to fields

	// Upsert creates the document if it does not exist. Filter must be {"$id": id}.
	Upsert bool `json:"upsert,omitempty"`

	// ExpectDocuments, if not nil, is the number of documents that the update must change. If the number
	// differs, the call fails with [ErrDocumentsMismatch] and writes nothing.
	ExpectDocuments *int `json:"expect_documents,omitempty"`
}

// UpdatedDocuments is the result of [Tx.UpdateDocuments].
type UpdatedDocuments struct {
	Documents []Document // the changed documents, after the update
}

// updatedWire is the JSON form of UpdatedDocuments.
type updatedWire struct{ Documents []documentWire }

func (w *updatedWire) documents() []Document {
	docs := make([]Document, len(w.Documents))
	for i := range docs {
		docs[i] = w.Documents[i].document()
	}
	return docs
}

// UpdateMatching selects and changes documents in one atomic step, and returns them as
// they are afterwards. It is not an error if none matches. A document that the token may not
// read has no Doc.
func (d Documents) UpdateMatching(ctx context.Context, u Update) ([]Document, error) {
	var w updatedWire
	if err := d.client.post(ctx, write, withStoreTime{u}, &w, "doc", d.name, "update"); err != nil {
		return nil, err
	}
	return w.documents(), nil
}

// txUpdate is the JSON form of a transaction operation that updates the documents matching a filter.
type txUpdate struct {
	Op         string `json:"op"`
	Collection string `json:"collection"`
	Update
}

// UpdateDocuments changes up to u.Limit documents that match u.Filter, as [Documents.UpdateMatching] does.
func (tx *Tx) UpdateDocuments(collection string, u Update) *UpdatedDocuments {
	updated := &UpdatedDocuments{}
	tx.add(withStoreTime{txUpdate{"doc.update", collection, u}}, updated)
	return updated
}
