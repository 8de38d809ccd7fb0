package api

import (
	"crypto/sha256"
	_ "embed" // openapi.yaml
	"fmt"
	"io/fs"
	"net/http"
	"strings"

	"github.com/swaggest/swgui"
	"github.com/swaggest/swgui/v5/static"
	"github.com/swaggest/swgui/v5emb"

	"github.com/kissvdb/kissvdb/internal/fault"
)

//go:embed openapi.yaml
var openapi []byte

const docsPath = "/docs/"

// docsPolicy allows no other host. The page has scripts and styles in its HTML.
var docsPolicy = []string{"default-src 'self' 'unsafe-inline'; img-src 'self' data:; object-src 'none'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'"}

// docsPage serves the description of the API and the page that shows it, from the binary.
type docsPage struct {
	root      http.Handler    // the page at /docs, and its files
	withSlash http.Handler    // the page at /docs/
	assets    map[string]bool // file names of the page
	etag      []string        // of the page and the description
}

func newDocsPage() *docsPage {
	d := &docsPage{
		root:      newSwaggerUI("docs/"),
		withSlash: newSwaggerUI("./"),
		assets:    map[string]bool{},
		etag:      etag(openapi),
	}
	entries, err := fs.ReadDir(static.FS, ".")
	if err != nil {
		return d // cannot happen: the files are in the binary
	}
	for _, e := range entries {
		d.assets[strings.TrimSuffix(e.Name(), ".gz")] = true
	}
	return d
}

// newSwaggerUI returns the page. Its files and the description have relative URLs, so that a
// proxy can serve it under another path. The page looks for the description below /docs/,
// whether or not its own URL ends with a slash.
func newSwaggerUI(files string) http.Handler {
	return v5emb.NewHandlerWithConfig(swgui.Config{
		Title:            "KissVDB",
		SwaggerJSON:      "../openapi.yaml",
		BasePath:         files,
		InternalBasePath: docsPath,
	})
}

func (d *docsPage) index(w *response, r *request) error { return d.send(w, r, d.root) }

func (d *docsPage) send(w *response, r *request, page http.Handler) error {
	w.Header()["Content-Security-Policy"] = docsPolicy
	if !notModified(w, r, d.etag) {
		page.ServeHTTP(w, r.Request)
	}
	return nil
}

// etag returns the header value that identifies the version of a file.
func etag(file []byte) []string {
	return []string{fmt.Sprintf("%q", fmt.Sprintf("%x", sha256.Sum256(file))[:16])}
}

// notModified responds with 304 and reports true if the client has the version with this
// tag. Clients may cache files, but must revalidate them.
func notModified(w *response, r *request, tag []string) bool {
	header := w.Header()
	header["Cache-Control"], header["Etag"] = noCache, tag
	if !strings.Contains(r.Header.Get("If-None-Match"), tag[0]) {
		return false
	}
	w.WriteHeader(http.StatusNotModified)
	return true
}

// asset serves a file of the page. It checks the name itself, because the file server
// would return an error that is not JSON.
func (d *docsPage) asset(w *response, r *request) error {
	name := strings.TrimPrefix(r.URL.Path, docsPath)
	if name == "" {
		return d.send(w, r, d.withSlash)
	}
	if !d.assets[name] {
		return fault.New(fault.NotFound, "no such page")
	}
	w.Header()["Cache-Control"] = noCache // the file server sets an ETag
	d.root.ServeHTTP(w, r.Request)
	return nil
}

func (d *docsPage) spec(w *response, r *request) error {
	if !notModified(w, r, d.etag) {
		w.send(http.StatusOK, yamlType, openapi)
	}
	return nil
}
