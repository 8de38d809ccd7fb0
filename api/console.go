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
	// or scripts. The page itself may also connect to the members.
	consolePolicy = []string{"default-src 'self'; object-src 'none'; base-uri 'none'; form-action 'none'; " +
		"frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"}
)

// console serves the console and the client for JavaScript.
type console struct {
	keyed bool                                      // the page must ask for a key before it sends a request
	urls  func(context.Context) map[string][]string // of the members, by id
}

// policyOrigin matches the origin of a URL, if a Content-Security-Policy can name it.
var policyOrigin = regexp.MustCompile(`^(https?://[A-Za-z0-9.-]+(?::\d+)?)(?:/|$)`)

// pageMember is a member to which the page may fail over.
type pageMember struct {
	ID   string   `json:"id"`
	URLs []string `json:"urls"`
}

// members returns the members to which the page may fail over, and their origins.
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
	accept := strings.Join(r.Header["Accept"], ",")
	if strings.Contains(accept, "json") && !strings.Contains(accept, "html") {
		return errNoRoute(r.Request)
	}
	content, err := consoleFiles.ReadFile("console/index.html")
	if err != nil {
		return err
	}
	members, origins := c.members(r.Context())
	tag := "<html "
	if c.keyed {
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
