package web

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/kissvdb/kissvdb/api/client/clienttest"
	"github.com/kissvdb/kissvdb/e2e/harness"
)

// TestProxiesWithFiles uploads and downloads files through each proxy of the manual.
func TestProxiesWithFiles(t *testing.T) {
	if !*withProxies {
		t.Skip("needs -proxies")
	}
	for _, kind := range proxyKinds {
		t.Run(kind.name, func(t *testing.T) {
			node := startFileNode(t, "--public-rate", `{"requests":1000}`)
			p := startProxy(t, kind.name, slices.Repeat([]string{node.URL}, 3))
			t.Run("largest", func(t *testing.T) { testLargestFiles(t, p) })
			t.Run("caches", func(t *testing.T) { testCachedFiles(t, p) })
			t.Run("expiry", func(t *testing.T) { testFileExpires(t, p) })
			if kind.name == "varnish" {
				t.Run("keeps public files", func(t *testing.T) { testPublicFileIsKept(t, p) })
			}
		})
	}
}

// expect checks the status and the body of a download, and returns its header.
func (u fileUser) expect(path string, header http.Header, status int, want []byte) http.Header {
	u.t.Helper()
	resp, got := u.send(http.MethodGet, path, header, nil)
	if resp.StatusCode != status || !bytes.Equal(got, want) {
		u.t.Errorf("%q gets from %s with %v: %d and %d bytes %.40q, want %d and %d bytes",
			u.name, path, header, resp.StatusCode, len(got), got, status, len(want))
	}
	return resp.Header
}

// testLargestFiles transfers a file that fills a row of 8 MiB, as a whole and in ranges, for a user and for a visitor.
func testLargestFiles(t *testing.T, p *harness.Client) {
	file := make([]byte, 8<<20-64)
	_, _ = rand.Read(file) // It never fails.
	fileUser{t, p, "everybody"}.upload("large", "video/mp4", file)
	for _, user := range []fileUser{{t, p, "everybody"}, {t, p, ""}} {
		for _, path := range []string{"/v1/file/get?id=large", "/kiss/v1/file/cached?id=large"} {
			part := user.expect(path, http.Header{"Range": {"bytes=5000000-5999999"}}, http.StatusPartialContent, file[5e6:6e6])
			if got, want := part.Get("Content-Range"), fmt.Sprint("bytes 5000000-5999999/", len(file)); got != want {
				t.Errorf("%s: the range is %q, want %q", path, got, want)
			}
			whole := user.expect(path, nil, http.StatusOK, file)
			if whole.Get("Content-Security-Policy") != "sandbox" || whole.Get("X-Content-Type-Options") != "nosniff" {
				t.Errorf("%s: the header is %v", path, whole)
			}
			tag := whole["Etag"]
			user.expect(path, http.Header{"Range": {"bytes=-9"}, "If-Range": tag}, http.StatusPartialContent, file[len(file)-9:])
			user.expect(path, http.Header{"Range": {"bytes=-9"}, "If-Range": {`"other"`}}, http.StatusOK, file)
			user.expect(path, http.Header{"If-None-Match": tag}, http.StatusNotModified, nil)
			if resp, _ := user.send(http.MethodHead, path, nil, nil); resp.ContentLength != int64(len(file)) {
				t.Errorf("HEAD %s: %d with the length %d", path, resp.StatusCode, resp.ContentLength)
			}
		}
	}
}

// testCachedFiles lets two users and a visitor request the same URLs, each of them first once. Each must get their own
// file, and a user without a file must get neither another's file nor a 304 for it.
func testCachedFiles(t *testing.T, p *harness.Client) {
	owners := map[string]string{"ann": "ann", "bob": "bob", "": "everybody"}
	names := []string{"ann", "bob", "", "ann", "bob", "", "ann", "bob"}
	for first := range len(owners) {
		id := fmt.Sprint(first)
		for _, owner := range owners {
			fileUser{t, p, owner}.upload(id, "text/plain", []byte(owner))
		}
		for _, path := range []string{"/v1/file/get?id=" + id, "/v1/file/cached?id=" + id} {
			for _, name := range names[first:] {
				user, file := fileUser{t, p, name}, []byte(owners[name])
				tag := user.expect(path, nil, http.StatusOK, file)["Etag"]
				user.expect(path, http.Header{"Range": {"bytes=0-1"}}, http.StatusPartialContent, file[:2])
				for _, header := range []http.Header{nil, {"If-None-Match": tag}, {"Range": {"bytes=0-1"}}} {
					if resp, got := (fileUser{t, p, "eve"}).send(http.MethodGet, path, header, nil); resp.StatusCode != http.StatusNotFound {
						t.Errorf("after %q, eve gets from %s with %v: %d %s", name, path, header, resp.StatusCode, got)
					}
				}
			}
		}
		// A file without max_age is never served from a cache.
		fileUser{t, p, "everybody"}.upload(id, "text/plain", []byte("changed"))
		fileUser{t, p, ""}.expect("/v1/file/get?id="+id, nil, http.StatusOK, []byte("changed"))
	}
}

// testFileExpires replaces a public file whose max_age is one second. No later request may get the old file.
func testFileExpires(t *testing.T, p *harness.Client) {
	const path = "/v1/file/brief?id=brief"
	owner, visitor := fileUser{t, p, "everybody"}, fileUser{t, p, ""}
	owner.upload("brief", "text/plain", []byte("old"))
	visitor.expect(path, nil, http.StatusOK, []byte("old"))
	owner.upload("brief", "text/plain", []byte("new"))
	expiry := time.Now().Add(time.Second)
	clienttest.WaitFor(t, "the new file", func() error {
		late := time.Since(expiry)
		_, got := visitor.send(http.MethodGet, path, nil, nil)
		if string(got) == "new" {
			return nil
		}
		if late > 0 {
			t.Fatalf("%s after the expiry, the file is %q", late, got)
		}
		return harness.ErrNotYet
	})
}

// testPublicFileIsKept checks that the proxy does cache a visitor's file, and does not give that copy to a bearer.
func testPublicFileIsKept(t *testing.T, p *harness.Client) {
	const path = "/v1/file/cached?id=kept"
	owner, visitor := fileUser{t, p, "everybody"}, fileUser{t, p, ""}
	for _, file := range []string{"old", "new"} {
		owner.upload("kept", "text/plain", []byte(file))
		visitor.expect(path, nil, http.StatusOK, []byte("old"))
		owner.expect(path, nil, http.StatusOK, []byte(file))
	}
}
