package api

import (
	"bytes"
	"context"
	"embed"
	"html"
	"maps"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// consoleFiles holds the files of the web console, which is served at /.
//
//go:embed console/*.html console/*.css console/*.svg console/*.js console/tables/*.js console/views/*.js
var consoleFiles embed.FS

// clientModule is the JavaScript client. Web pages import it directly from the node that they use.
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
	// consolePolicy is the console's Content-Security-Policy. It allows no other host, and makes browsers
	// refuse to turn strings into HTML or scripts. The index page extends it to allow connections to the
	// other cluster members. The preview of a blob loads its image from a data URL.
	consolePolicy = []string{"default-src 'self'; img-src 'self' data:; object-src 'none'; base-uri 'none'; form-action 'none'; " +
		"frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"}
)

// console serves the web console and the JavaScript client.
type console struct {
	// requiresKey is true if the page must ask the user for a key before it sends a request.
	requiresKey bool
	// urls returns the URLs of the cluster members by node id.
	urls func(context.Context) map[string][]string
}

// policyOrigin captures the origin of a URL. It matches only origins that can be listed in a
// Content-Security-Policy.
var policyOrigin = regexp.MustCompile(`^(https?://[A-Za-z0-9.-]+(?::\d+)?)(?:/|$)`)

// pageMember is a cluster member to which the console may fail over.
type pageMember struct {
	ID   string   `json:"id"`
	URLs []string `json:"urls"`
}

// members returns the cluster members to which the console may fail over, and the origins of their URLs.
func (c *console) members(ctx context.Context) (members []pageMember, origins []string) {
	urls := c.urls(ctx)
	for _, id := range slices.Sorted(maps.Keys(urls)) {
		member := pageMember{ID: id}
		for _, url := range urls[id] {
			if match := policyOrigin.FindStringSubmatch(url); match != nil {
				member.URLs = append(member.URLs, url)
				origins = append(origins, match[1])
			}
		}
		if member.URLs != nil {
			members = append(members, member)
		}
	}
	return members, origins
}

// index serves the console. Programs that request JSON get an error instead.
func (c *console) index(w *response, r *request) error {
	w.Header().Add("Vary", "Accept")
	if prefersJSONToHTML(r.Header) {
		return errNoRoute(r.Request)
	}
	content, err := consoleFiles.ReadFile("console/index.html")
	if err != nil {
		return err
	}
	members, origins := c.members(r.Context())
	tag := "<html "
	if c.requiresKey {
		tag += "data-keyed "
	}
	tag += `data-cluster="` + html.EscapeString(w.Header().Get("Kiss-Cluster")) + `" `
	tag += `data-members="` + html.EscapeString(string(wire.Append(nil, members))) + `" `
	policy := consolePolicy[0] + "; connect-src " + strings.Join(append([]string{"'self'"}, origins...), " ")
	sendPage(w, r, ".html", []string{policy}, bytes.Replace(content, []byte("<html "), []byte(tag), 1))
	return nil
}

func (c *console) file(w *response, r *request) error {
	content, err := consoleFiles.ReadFile(strings.TrimPrefix(r.URL.Path, "/"))
	if err != nil {
		return fault.New(fault.NotFound, "no such page")
	}
	sendPage(w, r, path.Ext(r.URL.Path), consolePolicy, content)
	return nil
}

func sendPage(w *response, r *request, extension string, policy []string, content []byte) {
	w.Header()["Content-Security-Policy"] = policy
	w.Header()["Referrer-Policy"] = []string{"no-referrer"}
	if !notModified(w, r, etag(content)) {
		w.send(http.StatusOK, consoleTypes[extension], content)
	}
}

func (c *console) clientModule(w *response, r *request) error {
	w.Header()["Content-Security-Policy"] = consolePolicy
	if !notModified(w, r, clientModuleTag) {
		w.send(http.StatusOK, javaScriptType, clientModule)
	}
	return nil
}
