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

	"github.com/kissvdb/kissvdb/api/coding"
	"github.com/kissvdb/kissvdb/internal/fault"
)

//go:embed openapi.yaml
var openapi []byte

const docsPath = "/docs/"

// docsPolicy is the Content-Security-Policy of the documentation page. It allows no other host, but must
// allow the page's inline scripts and styles.
var docsPolicy = []string{"default-src 'self' 'unsafe-inline'; img-src 'self' data:; object-src 'none'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'"}

// docsPage serves the OpenAPI description and the Swagger UI page that displays it. Both are embedded in
// the binary.
type docsPage struct {
	root      http.Handler    // the handler for /docs and for the page's assets
	withSlash http.Handler    // the handler for /docs/
	assets    map[string]bool // the file names of the page's assets
	etag      []string        // the ETag of both the page and openapi.yaml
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
		return d // This cannot happen, because the files are embedded.
	}
	for _, e := range entries {
		d.assets[strings.TrimSuffix(e.Name(), ".gz")] = true
	}
	return d
}

// newSwaggerUI returns a handler for the Swagger UI page, which loads its assets from the path in files.
// All URLs are relative, so that a proxy can serve the page under another path. The page resolves the URL
// of openapi.yaml relative to /docs/, whether or not its own URL ends with a slash.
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

// etag returns an ETag header value that is derived from the content of file. The tag is weak, because it also stands for
// the compressed forms of the file.
func etag(file []byte) []string {
	sum := sha256.Sum256(file)
	return []string{fmt.Sprintf(`W/"%x"`, sum[:8])}
}

// notModified sets the headers with which a file is cached. It responds with 304 and reports true if the client has the
// version with this tag. Clients may cache files, but must revalidate them.
func notModified(w *response, r *request, tag []string) bool {
	header := w.Header()
	header["Cache-Control"], header["Etag"] = noCache, tag
	coding.Vary(header)
	cached := strings.Join(r.Header[ifNoneMatch], ",")
	if !strings.Contains(cached, strings.TrimPrefix(tag[0], "W/")) {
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
	w.Header()["Cache-Control"] = noCache // The file server adds an ETag for revalidation.
	d.root.ServeHTTP(w, r.Request)
	return nil
}

func (d *docsPage) spec(w *response, r *request) error {
	if !notModified(w, r, d.etag) {
		w.send(http.StatusOK, yamlType, openapi)
	}
	return nil
}
