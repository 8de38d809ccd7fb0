package folder

import (
	"context"
	"encoding/json/v2"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/bulk"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/formats"
)

// maxFileAttempts is how often a file is written while other clients keep changing its document.
const maxFileAttempts = 10

// A fileDocument holds the fields that an import of a folder maintains in a document.
type fileDocument struct {
	id     string
	Title  string `json:"title"`
	Source string `json:"source"`
	Text   string `json:"text"`
}

func newFileDocument(id, text, source string) fileDocument {
	return fileDocument{id: id, Title: findTitle(text, path.Base(id)), Source: source, Text: text}
}

// A change is a conditional write of one document.
type change struct {
	add  func(*client.Tx)
	done func()
	// refused handles a refusal of the write. An error from it ends the import.
	refused func(*client.Error) error
}

// store writes the files that differ from their documents.
func (im *importer) store(ctx context.Context, files []fileDocument) error {
	if len(files) == 0 {
		return nil
	}
	ids := make([]string, len(files))
	for i, file := range files {
		ids[i] = file.id
	}
	stored := map[string]client.Document{}
	filter, fields := client.Filter{"$id": client.Filter{"$in": ids}}, client.Fields("title", "source", "text")
	for document, err := range im.client.Documents(im.collection).Find(ctx, filter, fields) {
		if err != nil {
			return err
		}
		stored[document.ID] = document
	}
	var changes []change
	for _, file := range files {
		changes = append(changes, im.compare(ctx, file, stored[file.id], 1)...)
	}
	return im.commit(ctx, changes)
}

// compare returns the change, if any, that makes the stored document match the file. A missing document has the
// revision 0.
func (im *importer) compare(ctx context.Context, file fileDocument, stored client.Document, attempt int) []change {
	add := func(tx *client.Tx) { tx.PutDocument(im.collection, file.id, file, client.IfAbsent()) }
	if stored.Revision != 0 {
		var fields map[string]any
		_ = json.Unmarshal(stored.Doc, &fields) // A document that is not an object has no source.
		switch source := fields["source"]; {
		case source != file.Source:
			im.fail(file.id, collision(source))
			return nil
		case fields["title"] == file.Title && fields["text"] == file.Text:
			im.Unchanged++
			return nil
		}
		add = func(tx *client.Tx) {
			tx.PatchDocument(im.collection, file.id, file, client.IfRevision(stored.Revision))
		}
	}
	refused := func(refusal *client.Error) error {
		switch outdated := refusal.Code == client.ErrRevisionMismatch || refusal.Code == client.ErrNotFound; {
		case refusal.Code == client.ErrNotFound && stored.Revision == 0:
			im.fail(file.id, errors.New("the id is in use by a document that the token may not read"))
		case outdated && attempt < maxFileAttempts:
			return im.storeAgain(ctx, file, attempt+1)
		default:
			im.fail(file.id, errors.New(refusal.Message))
		}
		return nil
	}
	return []change{{add: add, done: func() { im.Written++ }, refused: refused}}
}

// collision describes a document that has the id of a file, but another source.
func collision(source any) error {
	if name, ok := source.(string); ok {
		return fmt.Errorf("the id is in use by a document of the source %q; "+
			"if this is the same folder, pass that name as --source", name)
	}
	return errors.New("the id is in use by a document without a source")
}

// storeAgain stores a file whose document has changed since it was read.
func (im *importer) storeAgain(ctx context.Context, file fileDocument, attempt int) error {
	stored, err := im.client.Documents(im.collection).Get(ctx, file.id)
	if err != nil && !errors.Is(err, client.ErrNotFound) {
		return err
	}
	return im.commit(ctx, im.compare(ctx, file, stored, attempt))
}

// listDocuments returns the revisions of the source's documents by id. It leaves out the ids that no file can have,
// because another program has written those documents.
func (im *importer) listDocuments(ctx context.Context) (map[string]uint64, error) {
	revisions := map[string]uint64{}
	documents := im.client.Documents(im.collection)
	for document, err := range documents.Find(ctx, client.Filter{"source": im.source}, client.Fields("source")) {
		if err != nil {
			return nil, err
		}
		if formats.IsTextFileID(document.ID) {
			revisions[document.ID] = document.Revision
		}
	}
	return revisions, nil
}

// prune deletes the documents that are still at the given revisions.
func (im *importer) prune(ctx context.Context, revisions map[string]uint64) error {
	for ids := range slices.Chunk(slices.Sorted(maps.Keys(revisions)), bulk.BatchRows) {
		changes := make([]change, len(ids))
		for i, id := range ids {
			changes[i] = im.deletion(ctx, id, revisions[id])
		}
		if err := im.commit(ctx, changes); err != nil {
			return err
		}
	}
	return nil
}

func (im *importer) deletion(ctx context.Context, id string, revision uint64) change {
	return change{
		add: func(tx *client.Tx) { tx.DeleteDocument(im.collection, id, client.IfRevision(revision)) },
		done: func() {
			im.Deleted++
			fmt.Fprintf(im.notes, "%s: deleted\n", results.Printable(id))
		},
		refused: func(refusal *client.Error) error {
			reason := refusal.Message
			if refusal.Code == client.ErrRevisionMismatch {
				reason = "it has changed during the import"
			}
			// The document is not missed if another client has deleted it in the meantime.
			if _, err := im.client.Documents(im.collection).Get(ctx, id); !errors.Is(err, client.ErrNotFound) {
				im.fail(id, errors.New("the document was not deleted: "+reason))
			}
			return nil
		},
	}
}

// commit writes the changes in one transaction. If a change is refused, it commits each half separately.
func (im *importer) commit(ctx context.Context, changes []change) error {
	if len(changes) == 0 {
		return nil
	}
	var tx client.Tx
	for _, c := range changes {
		c.add(&tx)
	}
	err := im.client.Commit(ctx, &tx)
	refusal, ok := errors.AsType[*client.Error](err)
	switch {
	case err == nil:
		for _, c := range changes {
			c.done()
		}
		return nil
	case !ok || !bulk.IsRowError(refusal.Code) && refusal.Code != client.ErrForbidden && refusal.Code != client.ErrNotFound:
		return err
	case len(changes) == 1:
		return changes[0].refused(refusal)
	}
	half := len(changes) / 2
	if err := im.commit(ctx, changes[:half]); err != nil {
		return err
	}
	return im.commit(ctx, changes[half:])
}
