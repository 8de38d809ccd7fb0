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

// Header values. They are shared by all responses and must not be modified.
var (
	consoleTypes = map[string][]string{
		".html": {"text/html; charset=utf-8"},
		".css":  {"text/css; charset=utf-8"},
		".svg":  {"image/svg+xml"},
		".js":   moduleType,
	}
	// consolePolicy allows no other host, and makes browsers refuse to turn text into HTML
	// or scripts.
	consolePolicy = []string{"default-src 'self'; object-src 'none'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; " +
		"require-trusted-types-for 'script'; trusted-types 'none'"}
)

// getConsole serves the console. Programs that request JSON get an error instead.
func (s *Server) getConsole(rw *response, r *http.Request) error {
	rw.Header().Add("Vary", "Accept")
	accept := strings.Join(r.Header["Accept"], ",")
	if strings.Contains(accept, "json") && !strings.Contains(accept, "html") {
		return errNoRoute(r)
	}
	return s.sendConsoleFile(rw, r, "console/index.html")
}

func (s *Server) getConsoleFile(rw *response, r *http.Request) error {
	return s.sendConsoleFile(rw, r, strings.TrimPrefix(r.URL.Path, "/"))
}

func (s *Server) sendConsoleFile(rw *response, r *http.Request, name string) error {
	content, err := consoleFiles.ReadFile(name)
	if err != nil {
		return fault.New(fault.NotFound, "no such page")
	}
	if s.auth.tokens != nil { // the page then asks for the key before it sends a request
		content = bytes.Replace(content, []byte("<html "), []byte("<html data-keyed "), 1)
	}
	rw.Header()["Content-Security-Policy"] = consolePolicy
	rw.Header()["Referrer-Policy"] = []string{"no-referrer"}
	if !rw.notModified(r, etag(content)) {
		rw.send(http.StatusOK, consoleTypes[path.Ext(name)], content)
	}
	return nil
}
