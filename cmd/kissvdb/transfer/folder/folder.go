// Package folder keeps a collection of documents in step with a folder of texts.
//
//	folder.go, folderwrite.go    the import; writing and deleting its documents
//	listing.go, exclude.go       finding the files; the patterns that exclude some
//	textfile.go                  decoding a file
//	title.go, frontmatter.go     choosing its title; the title in YAML, TOML or JSON
//	markdown.go, hiddenblock.go  the first heading of Markdown; the comments and code that have none
//	abridge.go                   shortening the long lines and paragraphs of Markdown
//	rst.go                       the first heading of reStructuredText and of plain text
package folder

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"

	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/results"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/bulk"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/transfer/formats"
	"github.com/kissvdb/kissvdb/cmd/kissvdb/usage"
)

// An Import stores each text file below a folder as a document, whose id is the file's relative
// path. It changes only the documents of its source.
type Import struct {
	Client   *client.Client
	Into     string // the destination, doc/NAME
	Folder   string
	Source   string // the value of the documents' field source; empty means the name of the folder
	Encoding string // the encoding of the files that are not Unicode; if it is empty, they are rejected
	Prune    bool   // whether to delete the documents of the source whose files are gone
	// Exclude has the patterns of the files and subfolders to skip. Their documents are not pruned.
	Exclude []string

	Report io.Writer // receives notes, and a line for each deleted document and each failure
	Bar    io.Writer // the terminal for the progress bar, or nil for no bar
}

// A Result counts the files and documents of an Import by outcome.
type Result struct {
	Written   int
	Unchanged int
	Deleted   int
	Failed    int // files and subfolders that were not stored, and documents that were not deleted
}

// An importer is the state of one run of an Import.
type importer struct {
	Result
	// client reads linearizably, because a new session must see what earlier imports have written.
	client     *client.Client
	collection string
	source     string
	charset    encoding.Encoding
	excluded   exclusions
	notes      io.Writer
	bar        *bulk.Bar
	unreadable bool // whether a file or a subfolder could not be read
}

// Run imports the folder. It reports the files that cannot be stored, stores the others, and then returns an error.
func (f *Import) Run(ctx context.Context) (Result, error) {
	im, err := f.newImporter()
	if err != nil {
		return Result{}, err
	}
	defer im.bar.Clear()
	// The documents are listed before the files, so that a concurrent import of an added file is not undone.
	revisions, err := im.listDocuments(ctx)
	if err != nil {
		return Result{}, err
	}
	found, err := listFolder(f.Folder, im.excluded, im.failToRead)
	if err != nil {
		return Result{}, err
	}
	if err := im.excluded.checkUnused(f.Folder); err != nil {
		return Result{}, err
	}
	found.noteSkipped(im.notes)
	if len(found.files) == 0 {
		return im.Result, fmt.Errorf("found no .md, .mdx, .markdown, .rst or .txt file in %s, so nothing was changed; "+
			"hidden names, links and what is excluded are skipped", f.Folder)
	}
	if err := im.storeAll(ctx, found.files); err != nil {
		return im.Result, err
	}
	for _, file := range found.files {
		delete(revisions, file.id)
	}
	im.keepUnlisted(revisions, found)
	if !f.Prune {
		im.noteGone(revisions)
	} else if len(revisions) > 0 && im.unreadable {
		fmt.Fprintln(im.notes, "warning: --prune has deleted nothing, because a part of the folder could not be read")
	} else if err := im.prune(ctx, revisions); err != nil {
		return im.Result, err
	}
	if im.Failed > 0 {
		return im.Result, fmt.Errorf("failed for %s", results.Count(im.Failed, "path"))
	}
	return im.Result, nil
}

func (f *Import) newImporter() (im *importer, err error) {
	collection, ok := strings.CutPrefix(f.Into, "doc/")
	if !ok || collection == "" {
		return nil, fmt.Errorf("%s is a directory: import it into doc/NAME, or import its files one at a time", f.Folder)
	}
	bar := bulk.NewBar(f.Bar)
	im = &importer{client: f.Client.Linearizable(), collection: collection, notes: bar.Above(f.Report), bar: bar}
	if f.Encoding != "" {
		if im.charset, err = formats.FindEncoding(f.Encoding); err != nil {
			return nil, err
		}
	}
	if im.excluded, err = parseExclusions(f.Exclude); err != nil {
		return nil, err
	}
	im.source, err = f.chooseSource()
	return im, err
}

// chooseSource returns the source of the documents. A folder that is a link keeps the name of the link, so that its
// source stays the same if the link gets another target.
func (f *Import) chooseSource() (string, error) {
	source := f.Source
	if source == "" {
		absolute, err := filepath.Abs(f.Folder)
		if err != nil {
			return "", err
		}
		if _, source = filepath.Split(absolute); source == "" {
			return "", usage.Invalid("--source", "is required, because the folder has no name")
		}
	}
	if !utf8.ValidString(source) {
		return "", usage.Invalidf("--source", "must be UTF-8, which %q is not", source)
	}
	return source, nil
}

// storeAll reads and stores the files in batches.
func (im *importer) storeAll(ctx context.Context, files []textFile) error {
	im.bar.Reset(int64(len(files)))
	var batch []fileDocument
	size := 0
	for i, file := range files {
		text, err := file.read(im.charset)
		switch {
		case err == nil:
			batch = append(batch, newFileDocument(file.id, text, im.source))
			size += len(text)
		case errors.Is(err, errFileTooLarge), errors.Is(err, errFileName):
			im.fail(file.id, err)
		default:
			im.failToRead(file.id, err)
		}
		if len(batch) == bulk.BatchRows || size >= bulk.BatchBytes || i == len(files)-1 {
			if err := im.store(ctx, batch); err != nil {
				return err
			}
			batch, size = nil, 0
			im.bar.Show(int64(i+1), i+1)
		}
	}
	return nil
}

// keepUnlisted removes from revisions the documents whose files may exist although they were not listed, and
// reports them.
func (im *importer) keepUnlisted(revisions map[string]uint64, found *listing) {
	var kept []string
	for id := range revisions {
		if found.hides(id) {
			kept = append(kept, id)
			delete(revisions, id)
		}
	}
	if len(kept) > 0 {
		fmt.Fprintf(im.notes, "note: kept %s of files that are excluded or behind a link, such as %s; "+
			"--prune does not delete such documents\n", results.Count(len(kept), "document"), results.Printable(slices.Min(kept)))
	}
}

// noteGone reports the documents that stay although their files are gone. If a part of the folder could not be read,
// it reports nothing, because their files may be in that part.
func (im *importer) noteGone(revisions map[string]uint64) {
	if len(revisions) == 0 || im.unreadable {
		return
	}
	first := slices.Min(slices.Collect(maps.Keys(revisions)))
	fmt.Fprintf(im.notes, "note: the folder has no file for %s of the source %q, such as %s; --prune deletes such documents\n",
		results.Count(len(revisions), "document"), im.source, results.Printable(first))
}

// fail reports that the file, subfolder or document with this id is left as it was.
func (im *importer) fail(id string, err error) {
	im.Failed++
	fmt.Fprintln(im.notes, results.Printable(fmt.Sprintf("%s: %v", id, err)))
}

// failToRead is like fail, but also keeps the import from deleting documents.
func (im *importer) failToRead(id string, err error) {
	im.unreadable = true
	im.fail(id, err)
}
