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
var docsPolicy = []string{"default-src 'self' 'unsafe-inline'; img-src 'self' data:; object-src 'none'; base-uri 'none'; " +
	"form-action 'none'; frame-ancestors 'none'"}

// docs serves the description of the API and the page that shows it, from the binary.
type docs struct {
	root      http.Handler    // the page at /docs, and its files
	subfolder http.Handler    // the page at /docs/
	assets    map[string]bool // file names of the page
	etag      []string        // of the page and the description
}

func newDocs() *docs {
	d := &docs{
		root:      newPage("docs/"),
		subfolder: newPage("./"),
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

// newPage returns the page. Its files and the description have relative URLs, so that a
// proxy can serve it under another path. The page looks for the description below /docs/,
// whether or not its own URL ends with a slash.
func newPage(files string) http.Handler {
	return v5emb.NewHandlerWithConfig(swgui.Config{
		Title:            "KissVDB",
		SwaggerJSON:      "../openapi.yaml",
		BasePath:         files,
		InternalBasePath: docsPath,
	})
}

func (d *docs) page(rw *response, r *http.Request) error { return d.send(rw, r, d.root) }

func (d *docs) send(rw *response, r *http.Request, page http.Handler) error {
	rw.Header()["Content-Security-Policy"] = docsPolicy
	if !rw.notModified(r, d.etag) {
		page.ServeHTTP(rw, r)
	}
	return nil
}

// etag returns the header value that identifies the version of a file.
func etag(file []byte) []string {
	return []string{fmt.Sprintf("%q", fmt.Sprintf("%x", sha256.Sum256(file))[:16])}
}

// notModified reports whether the client already has the version with this tag. Clients
// may cache files, but must revalidate them.
func (rw *response) notModified(r *http.Request, tag []string) bool {
	header := rw.Header()
	header["Cache-Control"], header["Etag"] = noCache, tag
	if !strings.Contains(r.Header.Get("If-None-Match"), tag[0]) {
		return false
	}
	rw.WriteHeader(http.StatusNotModified)
	return true
}

// asset serves a file of the page. It checks the name itself, because the file server
// would return an error that is not JSON.
func (d *docs) asset(rw *response, r *http.Request) error {
	name := strings.TrimPrefix(r.URL.Path, docsPath)
	if name == "" {
		return d.send(rw, r, d.subfolder)
	}
	if !d.assets[name] {
		return fault.New(fault.NotFound, "no such page")
	}
	rw.Header()["Cache-Control"] = noCache // the file server sets an ETag
	d.root.ServeHTTP(rw, r)
	return nil
}

func (d *docs) spec(rw *response, r *http.Request) error {
	if !rw.notModified(r, d.etag) {
		rw.send(http.StatusOK, yamlType, openapi)
	}
	return nil
}
