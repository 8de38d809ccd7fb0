package api

import (
	"bytes"
	"embed"
	"net/http"
	"path"
	"strings"

	"github.com/kissvdb/kissvdb/internal/fault"
)

// consoleFiles are the files of the page at /.
//
//go:embed console/*.html console/*.css console/*.svg console/*.js console/views/*.js
var consoleFiles embed.FS

// clientModule is the client for JavaScript, which pages import from the node that they use.
//
//go:embed client/js/kissvdb.js
var clientModule []byte

// Header values. They are shared by all responses and must not be modified.
var (
	consoleTypes = map[string][]string{
		".html": {"text/html; charset=utf-8"},
		".css":  {"text/css; charset=utf-8"},
		".svg":  {"image/svg+xml"},
		".js":   javaScriptType,
	}
	clientModuleTag = etag(clientModule)
	// consolePolicy allows no other host, and makes browsers refuse to turn text into HTML
	// or scripts.
	consolePolicy = []string{"default-src 'self'; object-src 'none'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; " +
		"require-trusted-types-for 'script'; trusted-types 'none'"}
)

// console serves the console and the client for JavaScript.
type console struct {
	keyed bool // the page must ask for a key before it sends a request
}

// index serves the console. Programs that request JSON get an error instead.
func (c *console) index(w *response, r *request) error {
	w.Header().Add("Vary", "Accept")
	accept := strings.Join(r.Header["Accept"], ",")
	if strings.Contains(accept, "json") && !strings.Contains(accept, "html") {
		return errNoRoute(r.Request)
	}
	return c.send(w, r, "console/index.html")
}

func (c *console) file(w *response, r *request) error {
	return c.send(w, r, strings.TrimPrefix(r.URL.Path, "/"))
}

func (c *console) send(w *response, r *request, name string) error {
	content, err := consoleFiles.ReadFile(name)
	if err != nil {
		return fault.New(fault.NotFound, "no such page")
	}
	if c.keyed {
		content = bytes.Replace(content, []byte("<html "), []byte("<html data-keyed "), 1)
	}
	w.Header()["Content-Security-Policy"] = consolePolicy
	w.Header()["Referrer-Policy"] = []string{"no-referrer"}
	if !notModified(w, r, etag(content)) {
		w.send(http.StatusOK, consoleTypes[path.Ext(name)], content)
	}
	return nil
}

func (c *console) clientModule(w *response, r *request) error {
	w.Header()["Content-Security-Policy"] = consolePolicy
	if !notModified(w, r, clientModuleTag) {
		w.send(http.StatusOK, javaScriptType, clientModule)
	}
	return nil
}
