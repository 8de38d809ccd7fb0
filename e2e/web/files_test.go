package web

import (
	"bytes"
	"crypto/rand"
	"flag"
	"fmt"
	"image"
	"image/png"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/e2e/harness"
	"github.com/kissvdb/kissvdb/e2e/harness/browser"
	"github.com/kissvdb/kissvdb/e2e/harness/sets"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

var withFiles = flag.Bool("files", false, "also open uploaded files in Chromium")

// fileSchema lets each user store files and read them back. Visitors get the files of the user "everybody" from the
// same URLs.
const fileSchema = sets.CreateTable + `
	CREATE TABLE files (owner TEXT, id TEXT, type TEXT, body BLOB, PRIMARY KEY (owner, id));
	INSERT INTO kissvdb_statements VALUES
		('app', 'put', 'REPLACE INTO files VALUES (:_sub, :id, :type, :body)'),
		('app', 'get', 'SELECT type, body FROM files WHERE owner = :_sub AND id = :id'),
		('app', 'cached', 'SELECT 60 AS max_age, type, body FROM files WHERE owner = :_sub AND id = :id'),
		('site', 'get', 'SELECT type, body FROM files WHERE owner = ''everybody'' AND id = :id'),
		('site', 'cached', 'SELECT 60 AS max_age, type, body FROM files WHERE owner = ''everybody'' AND id = :id'),
		('site', 'brief', 'SELECT 1 AS max_age, type, body FROM files WHERE owner = ''everybody'' AND id = :id'),
		('site', 'count', 'SELECT count(*) AS n FROM files')`

// startFileNode starts a node with fileSchema.
func startFileNode(t *testing.T, flags ...string) *harness.Process {
	flags = append(flags, "--sqlite-enabled", "--api-key", harness.APIKey, "--public-sql-set", "site")
	node := harness.StartProcesses(t, 1, flags...).Nodes()[0]
	node.Key = harness.APIKey
	harness.ExecScript(t, node.Client, fileSchema)
	return node
}

// fileUser requests files from a node or a proxy. A visitor has no name.
type fileUser struct {
	t    *testing.T
	to   *harness.Client
	name string
}

// send returns a response with its body.
func (u fileUser) send(method, path string, header http.Header, body []byte) (*http.Response, []byte) {
	u.t.Helper()
	req, err := http.NewRequestWithContext(harness.RequestContext(u.t), method, u.to.URL+path, bytes.NewReader(body))
	if err != nil {
		u.t.Fatal(err)
	}
	maps.Copy(req.Header, header)
	if u.name != "" {
		claims := access.Claims{SQL: access.SQLClaim{Set: "app"}}
		claims.Subject, claims.ExpiresAt = u.name, jwt.NewNumericDate(time.Now().Add(time.Hour))
		token, err := access.Sign(harness.APIKey, claims)
		if err != nil {
			u.t.Fatal(err)
		}
		req.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := u.to.HTTP.Do(req)
	if err != nil {
		u.t.Fatal(err)
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if err != nil {
		u.t.Fatal(err)
	}
	return resp, answer
}

func (u fileUser) upload(id, contentType string, file []byte) {
	u.t.Helper()
	resp, answer := u.send(http.MethodPost, "/v1/file/put?id="+url.QueryEscape(id), http.Header{"Content-Type": {contentType}}, file)
	if resp.StatusCode != http.StatusOK {
		u.t.Fatalf("upload of %s: %d %s", id, resp.StatusCode, answer)
	}
}

// photo returns a PNG of 230 KB that is 240 pixels wide.
func photo(t *testing.T) []byte {
	noise := image.NewNRGBA(image.Rect(0, 0, 240, 240))
	_, _ = rand.Read(noise.Pix) // It never fails.
	var file bytes.Buffer
	if err := png.Encode(&file, noise); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

// serveSite serves a page on an origin of its own, and returns its URL.
func serveSite(t *testing.T, page string) string {
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/html")
		_, _ = io.WriteString(w, page)
	}))
	t.Cleanup(site.Close)
	return site.URL
}

// withoutSandbox returns the URL of a proxy that differs from the node only in that its files have no sandbox.
func withoutSandbox(t *testing.T, node string) string {
	to, err := url.Parse(node)
	if err != nil {
		t.Fatal(err)
	}
	proxy := httputil.NewSingleHostReverseProxy(to)
	proxy.ModifyResponse = func(resp *http.Response) error {
		if strings.HasPrefix(resp.Request.URL.Path, "/v1/file/") {
			resp.Header.Del("Content-Security-Policy")
		}
		return nil
	}
	front := httptest.NewServer(testenv.WithWholeBody(proxy))
	t.Cleanup(front.Close)
	return front.URL
}

// TestUploadedPagesDoNotRun opens uploaded pages in the tab of a console that holds the API key. Their script tries
// to read the key. In the control, which lacks only the sandbox, it must succeed.
func TestUploadedPagesDoNotRun(t *testing.T) {
	if !*withFiles {
		t.Skip("needs -files")
	}
	t.Parallel()
	const (
		script = `<script>
			document.documentElement.setAttribute('ran', 'yes');
			document.documentElement.setAttribute('key', sessionStorage.getItem('key'));
		</script>`
		xhtml = `<html xmlns="http://www.w3.org/1999/xhtml" id="upload">` + script + `</html>`
		// The id shows that the browser has opened the file as a page.
		marks = "['id', 'ran', 'key'].map(name => String(document.documentElement.getAttribute(name))).join(' ')"
		// The debugger evaluates this on the page's origin, even where the page's own scripts are forbidden.
		storage = "try { sessionStorage.getItem('key') } catch (error) { error.name }"
	)
	pages := map[string]string{
		"text/html":             xhtml,
		"application/xhtml+xml": xhtml,
		"text/xml":              xhtml,
		"image/svg+xml":         `<svg xmlns="http://www.w3.org/2000/svg" id="upload">` + script + `</svg>`,
	}
	node := startFileNode(t)
	for contentType, page := range pages {
		fileUser{t, node.Client, "everybody"}.upload(contentType, contentType, []byte(page))
	}
	control := withoutSandbox(t, node.URL)
	for _, c := range []struct{ name, console, marks, origin, storage string }{
		{"control", control, "upload yes " + harness.APIKey, control, harness.APIKey},
		{"node", node.URL, "upload null null", "null", "SecurityError"},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := browser.Start(t).Open(c.console + "/")
			p.WaitForText("dialog input", "")
			p.Type(harness.APIKey)
			p.Press("Enter")
			p.Expect(storage, harness.APIKey)
			for contentType := range pages {
				// The reload revalidates the browser's copy, which must keep its sandbox.
				open := fmt.Sprintf("location = '/v1/file/get?id=%s'", url.QueryEscape(contentType))
				for _, navigation := range []string{open, "location.reload()"} {
					p.Leave(navigation)
					p.Expect("document.contentType", contentType)
					p.Expect(marks, c.marks)
					p.Expect("origin", c.origin)
					p.Expect(storage, c.storage)
				}
			}
			p.Leave("location = '/'")
			p.Expect(storage, harness.APIKey)
		})
	}
}

// TestVisitorLoadsPhotos opens a page of another origin with 40 photos, at the default rate of visitors. The page
// sends queries while the photos load, and one afterwards.
func TestVisitorLoadsPhotos(t *testing.T) {
	if !*withFiles {
		t.Skip("needs -files")
	}
	t.Parallel()
	node := startFileNode(t)
	page := fmt.Sprintf(`<!doctype html><script>
		const statuses = [];
		const query = () => fetch('%s/v1/sql/query', {
			method: 'POST', headers: {'Content-Type': 'application/json'}, body: '{"sql":"CALL count"}',
		}).then(response => statuses.push(response.status), error => statuses.push(error));
	</script>`, node.URL)
	for i := range 40 {
		fileUser{t, node.Client, "everybody"}.upload(fmt.Sprint(i), "image/png", photo(t))
		page += fmt.Sprintf(`<img src="%s/v1/file/get?id=%d" onload="if (%[2]d %% 4 === 0) query()">`, node.URL, i)
	}
	p := browser.Start(t).Open(serveSite(t, page))
	p.Expect("[...document.images].filter(image => image.naturalWidth === 240).length", "40")
	p.Eval("query()")
	p.Expect("statuses.join()", strings.Join(slices.Repeat([]string{"200"}, 11), ","))

	// The rate does apply to this visitor.
	p.Eval("Promise.all(Array.from({length: 200}, query))")
	p.Expect("statuses.includes(429)", "true")
}
