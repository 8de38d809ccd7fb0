package api

import (
	"bufio"
	"fmt"
	"io"
	"maps"
	"mime"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/budget"
	"github.com/kissvdb/kissvdb/internal/testenv"
)

// newFileFixture returns a server whose set "shop" stores the files of its users, and whose public set shows all of them.
func newFileFixture(t *testing.T, change func(*Config)) *fixture {
	t.Helper()
	f := newPublicFixture(t, func(c *Config) {
		c.MaxBodyBytes = 20 << 20
		if change != nil {
			change(c)
		}
	})
	f.runScript(`CREATE TABLE files (id INTEGER PRIMARY KEY, owner, name, type, max_age, body);
		INSERT INTO kissvdb_statements VALUES ('site', 'photo', 'SELECT body, type, max_age FROM files WHERE id = :id');` +
		shopText("add", "INSERT INTO files (owner, name, type, body) VALUES (:_me, :name, :type, :body) RETURNING id, typeof(body) kind") +
		shopText("get", "SELECT body, type, name, max_age FROM files WHERE id = :id AND owner = :_me") +
		shopText("count", "SELECT count(*) n FROM files"))
	return f
}

// fileUser returns the headers of a user of the set "shop".
func fileUser(t testing.TB, user int, rate access.Rate) headers {
	return customer(t, user, func(c *access.Claims) {
		useShop(c)
		c.Rate = rate
	})
}

func (h headers) with(name, value string) headers {
	more := headers{name: value}
	maps.Insert(more, maps.All(h))
	more[name] = value
	return more
}

func (a answer) wantHeaders(t testing.TB, want headers) {
	t.Helper()
	for name, value := range want {
		if got := strings.Join(a.header.Values(name), ", "); got != value {
			t.Errorf("%s is %q, want %q", name, got, value)
		}
	}
}

// wantBytes checks the status and the exact body of a download.
func (a answer) wantBytes(t testing.TB, status int, body string) {
	t.Helper()
	if a.status != status || a.body != body {
		t.Errorf("got %d with %d bytes %.80q, want %d with %d bytes", a.status, len(a.body), a.body, status, len(body))
	}
}

func TestFileComesBackAsItWasSent(t *testing.T) {
	t.Parallel()
	f, ann := newFileFixture(t, nil), fileUser(t, 7, access.Rate{})
	for i, body := range []string{"", "\x00\xff\r\n", "\uFEFF{}", strings.Repeat("\x89PNG\x00", 200_000)} {
		uploaded := f.do("POST", "/v1/file/add?name=a.png&strict=1", body, ann.with("Content-Type", "image/png"))
		uploaded.has(t, 200, fmt.Sprintf(`"rows":[{"id":%d,"kind":"blob"}]`, i+1))
		path := fmt.Sprintf("/v1/file/get?id=%d&consistency=linearizable", i+1)
		a := f.do("GET", path, "", ann.with("Accept-Encoding", "gzip"))
		a.wantBytes(t, 200, body)
		want := headers{
			"Content-Type": "image/png", "Content-Length": fmt.Sprint(len(body)), "Content-Encoding": "",
			"Content-Disposition": "inline; filename=a.png", "Cache-Control": "private, no-cache", "Vary": "Authorization",
			"Content-Security-Policy": "sandbox", "X-Content-Type-Options": "nosniff", "Accept-Ranges": "bytes",
			"Kiss-Offset": uploaded.header.Get("Kiss-Offset"), "Kiss-Ignored": "", "ETag": a.header.Get("ETag"),
		}
		a.wantHeaders(t, want)
		f.do("HEAD", path, "", ann).wantHeaders(t, want)
	}
}

func TestUploadIsReplayed(t *testing.T) {
	t.Parallel()
	f, ann := newFileFixture(t, nil), fileUser(t, 7, access.Rate{}).with("Idempotency-Key", "once")
	first := f.do("POST", "/v1/file/add?name=a", "one", ann)
	again := f.do("POST", "/v1/file/add?name=a", "one", ann)
	again.want(t, 200, first.body)
	again.wantHeaders(t, headers{"Idempotency-Replayed": "true"})
	f.do("POST", "/v1/file/add?name=a", "two", ann).want(t, 422, "idempotency_mismatch")
	f.do("POST", queryPath, `{"sql":"CALL count"}`, ann).has(t, 200, `"n":1`)
}

func TestRefusedTransfers(t *testing.T) {
	t.Parallel()
	f, ann := newFileFixture(t, nil), fileUser(t, 7, access.Rate{})
	f.runScript(shopText("two", "SELECT x'01' body UNION ALL SELECT x'02'") + shopText("null", "SELECT NULL body") +
		shopText("number", "SELECT 1 body") + shopText("age", "SELECT x'01' body, :age max_age"))
	key, listed := headers{"X-API-Key": signingKey}, customer(t, 7, nil)
	for _, c := range []struct {
		request string
		as      headers
		status  int
		text    string
	}{
		{"POST add?name=a&_me=8", ann, 400, "only the token sets"},
		{"POST add?name=a&body=x", ann, 400, "cannot set body"},
		{"POST add?name=a&type=x", ann, 400, "cannot set type"},
		{"POST add?name=a&name=b", ann, 400, "given 2 times"},
		{"POST add?name=%ff", ann, 400, "UTF-8"},
		{"POST add?name=a", ann.with("Content-Type", "a/\xff"), 400, "UTF-8"},
		{"POST add", ann, 400, "needs for :name"},
		{"POST count", ann, 400, ""},
		{"POST absent", ann, 403, "no statement"},
		{"POST CALL%20add?name=a", ann, 403, "a name has only letters"},
		{"POST add?name=a", key, 403, "statement set"},
		{"POST add?item=a", listed, 403, "statement set"},
		{"POST photo?id=1", nil, 401, "missing authorization"},
		{"GET get?id=1&_me=8", ann, 400, "only the token sets"},
		{"GET get?id=1&consistency=strong", ann, 400, "consistency"},
		{"GET get?id=1&min_offset=999&wait_ms=0", ann, 503, "stale_read"},
		{"GET add?name=a&type=a&body=a", ann, 400, ""},
		{"GET count", ann, 400, "no column body"},
		{"GET two", ann, 400, "2 rows"},
		{"GET number", ann, 400, "is a number"},
		{"GET age?age=-1", ann, 400, "max_age"},
		{"GET get?id=1", ann, 404, "no file"},
		{"GET null", ann, 404, "no file"},
		{"GET photo?id=1", ann, 404, "no file"},
		{"GET voters", ann, 403, "no statement"},
		{"GET get?id=1", nil, 401, "no public query"},
		{"GET vote", nil, 401, "no public query"},
		{"GET photo?id=1&_sub=7", nil, 400, "only the token sets"},
		{"GET photo?id=1&access_token=x", nil, 401, "missing authorization"},
	} {
		method, path, _ := strings.Cut(c.request, " ")
		a := f.do(method, "/v1/file/"+path, map[string]string{"POST": "bytes"}[method], c.as)
		mark := map[int]string{401: "refused", 404: "missing"}[c.status]
		if a.status != c.status || !strings.Contains(a.body, c.text) || a.header.Get("Kiss-File") != mark ||
			a.header.Get("Cache-Control") != "no-store" {
			t.Errorf("%s: got %d %s with %v, want %d with %q", c.request, a.status, a.body, a.header, c.status, c.text)
		}
	}
	f.do("POST", queryPath, `{"sql":"CALL count"}`, ann).has(t, 200, `"n":0`)
}

func TestRangesAndPreconditionsOfFiles(t *testing.T) {
	t.Parallel()
	f, ann, bob := newFileFixture(t, nil), fileUser(t, 7, access.Rate{}), fileUser(t, 8, access.Rate{})
	const path = "/v1/file/get?id=1"
	f.do("POST", "/v1/file/add?name=a", "0123456789", ann.with("Content-Type", ""))
	whole := f.do("GET", path, "", ann)
	whole.wantHeaders(t, headers{"Content-Type": "application/octet-stream"})
	tag := whole.header.Get("ETag")

	part := f.do("GET", path, "", ann.with("Range", "bytes=2-4").with("If-Range", tag))
	part.wantBytes(t, 206, "234")
	part.wantHeaders(t, headers{"Content-Range": "bytes 2-4/10", "ETag": tag, "Content-Security-Policy": "sandbox"})
	f.do("GET", path, "", ann.with("Range", "bytes=-2")).wantBytes(t, 206, "89")
	f.do("GET", path, "", ann.with("Range", "bytes=2-4").with("If-Range", `"other"`)).wantBytes(t, 200, "0123456789")
	outside := f.do("GET", path, "", ann.with("Range", "bytes=10-"))
	outside.want(t, 416, "invalid_argument")
	outside.wantHeaders(t, headers{"Content-Range": "bytes */10", "Cache-Control": "no-store"})
	f.do("GET", path, "", ann.with(ifMatch, `"other"`)).want(t, 412, "revision_mismatch")

	unchanged := f.do("GET", path, "", ann.with(ifNoneMatch, "W/"+tag))
	unchanged.wantBytes(t, 304, "")
	unchanged.wantHeaders(t, headers{"ETag": tag, "Cache-Control": "private, no-cache", "Vary": "Authorization"})
	for _, method := range []string{"GET", "HEAD"} {
		for _, condition := range []string{tag, "*"} {
			if a := f.do(method, path, "", bob.with(ifNoneMatch, condition)); a.status != 404 || a.header.Get("ETag") != "" {
				t.Errorf("%s by another user: %d with %v", method, a.status, a.header)
			}
		}
	}
	f.runScript("UPDATE files SET name = 'b'")
	f.do("GET", path, "", ann.with(ifNoneMatch, tag)).wantBytes(t, 304, "")
	f.runScript("UPDATE files SET body = '0123456780'")
	f.do("GET", path, "", ann.with(ifNoneMatch, tag)).wantBytes(t, 200, "0123456780")
}

func TestOnlyPublicFilesAreCachedForEverybody(t *testing.T) {
	t.Parallel()
	f := newFileFixture(t, func(c *Config) { c.CORSOrigins = []string{"https://a.example"} })
	ann := fileUser(t, 7, access.Rate{})
	f.do("POST", "/v1/file/add?name=a", "x", ann)
	f.get("/v1/file/photo?id=1").wantHeaders(t, headers{"Cache-Control": "private, no-cache"})
	f.runScript("UPDATE files SET max_age = 60")
	f.do("GET", "/v1/file/get?id=1", "", ann).wantHeaders(t, headers{"Cache-Control": "private, max-age=60"})
	public := f.get("/v1/file/photo?id=1")
	public.wantHeaders(t, headers{"Cache-Control": "public, max-age=60", "Vary": "Authorization, Origin"})
	if exposed := public.header.Get("Access-Control-Expose-Headers"); !strings.Contains(exposed, "Content-Disposition, Content-Range") {
		t.Errorf("the exposed headers are %q", exposed)
	}
}

func TestStoredTextsStayWithinTheirHeaders(t *testing.T) {
	t.Parallel()
	f, ann := newFileFixture(t, nil), fileUser(t, 7, access.Rate{})
	f.runScript(shopText("echo", "SELECT x'01' BODY, :type type, :name name"))
	echo := func(contentType, name string) http.Header {
		return f.do("GET", "/v1/file/echo?"+url.Values{"type": {contentType}, "name": {name}}.Encode(), "", ann).header
	}
	const binary = "application/octet-stream"
	for stored, want := range map[string]string{
		"text/html; charset=utf-8": "text/html; charset=utf-8", "": binary, "png": binary, "a/b\r\nSet-Cookie: a=b": binary,
		"image/png, text/html": binary, "Multipart/X-Mixed-Replace; boundary=a": binary, "a/" + strings.Repeat("b", 600): binary,
	} {
		if got := echo(stored, "").Get("Content-Type"); got != want {
			t.Errorf("the type %.40q is served as %q, want %q", stored, got, want)
		}
	}
	for stored, want := range map[string]string{
		`a "b"; c\.txt`: `a "b"; c\.txt`, "año 日本.png": "año 日本.png", "a\r\nSet-Cookie: a=b\x00": "a\r\nSet-Cookie: a=b\x00",
		strings.Repeat("日", 200): strings.Repeat("日", 170),
	} {
		header := echo("a/b", stored)
		_, params, err := mime.ParseMediaType(header.Get("Content-Disposition"))
		if err != nil || params["filename"] != want || header.Get("Set-Cookie") != "" {
			t.Errorf("the name %.40q is served as %q: %v", stored, header.Get("Content-Disposition"), err)
		}
	}
}

// TestTransfersWaitForTheirOwnRate exceeds the burst of each account. The transfers wait, and leave the rate of queries alone.
func TestTransfersWaitForTheirOwnRate(t *testing.T) {
	t.Parallel()
	rate := access.Rate{Requests: 4}
	f := newFileFixture(t, func(c *Config) { c.Public.Rate = rate })
	ann := fileUser(t, 7, rate)
	f.do("POST", "/v1/file/add?name=a", "x", fileUser(t, 7, access.Rate{}))
	var transfers sync.WaitGroup
	for range 6 {
		transfers.Go(func() { f.do("POST", "/v1/file/add?name=a", "y", ann).has(t, 200, `"id"`) })
	}
	for range 60 {
		transfers.Go(func() { f.do("GET", "/v1/file/get?id=1", "", ann).wantBytes(t, 200, "x") })
		transfers.Go(func() { f.get("/v1/file/photo?id=1").wantBytes(t, 200, "x") })
	}
	transfers.Wait()
	for range 4 {
		f.do("POST", queryPath, `{"sql":"CALL count"}`, ann).has(t, 200, `"n":7`)
		f.post(queryPath, callTotal).has(t, 200, `"n"`)
	}
}

// TestTransferIsRefusedBeyondItsWait also checks that the bytes of a download count a tenth.
func TestTransferIsRefusedBeyondItsWait(t *testing.T) {
	t.Parallel()
	f, ann := newFileFixture(t, nil), fileUser(t, 7, access.Rate{Bytes: 1})
	body := strings.Repeat("x", 10_000)
	for _, c := range []struct {
		method, path, body string
		seconds            int
	}{{"POST", "/v1/file/add?name=a", body, 10_000}, {"GET", "/v1/file/get?id=1", "", 1000}} {
		if a := f.do(c.method, c.path, c.body, ann); a.status != 200 {
			t.Fatalf("%s: %d %s", c.method, a.status, a.body)
		}
		refused := f.do(c.method, c.path, c.body, ann)
		refused.want(t, 429, "rate_limited")
		var wait int
		if fmt.Sscan(refused.header.Get("Retry-After"), &wait); wait < c.seconds*9/10 || wait > 2*c.seconds {
			t.Errorf("%s must wait for %d s, want about %d", c.method, wait, c.seconds)
		}
	}
	f.do("POST", queryPath, `{"sql":"CALL count"}`, ann).has(t, 200, `"n":1`)
}

// TestUploadEndsOnlyWithoutProgress is a slow client, whose upload takes longer than any other request may.
func TestUploadEndsOnlyWithoutProgress(t *testing.T) {
	t.Parallel()
	const timeout = time.Second
	f := newFileFixture(t, func(c *Config) { c.RequestTimeout = timeout })
	upload := func(t *testing.T, send func(*io.PipeWriter)) *http.Response {
		body, feed := io.Pipe()
		t.Cleanup(func() { feed.Close() })
		go send(feed)
		req, err := http.NewRequestWithContext(t.Context(), "POST", "http://"+f.addr+"/v1/file/add?name=a", body)
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Authorization", fileUser(t, 7, access.Rate{Requests: 10})["Authorization"])
		res, err := f.client.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		res.Body.Close()
		return res
	}
	t.Run("slow", func(t *testing.T) {
		t.Parallel()
		res := upload(t, func(feed *io.PipeWriter) {
			defer feed.Close()
			pace := time.Tick(timeout / 20)
			for range 20*requestPhases + 5 {
				<-pace
				feed.Write(make([]byte, 1000))
			}
		})
		if res.StatusCode != 200 {
			t.Errorf("status %d", res.StatusCode)
		}
	})
	t.Run("stalled", func(t *testing.T) {
		t.Parallel()
		if res := upload(t, func(feed *io.PipeWriter) { feed.Write([]byte("x")) }); res.StatusCode != 408 {
			t.Errorf("status %d", res.StatusCode)
		}
	})
}

// TestUploadCannotOutliveItsToken is a bearer that holds back the end of a body until its token has expired.
func TestUploadCannotOutliveItsToken(t *testing.T) {
	t.Parallel()
	f := newFileFixture(t, nil)
	user := customer(t, 7, func(c *access.Claims) {
		useShop(c)
		c.ExpiresAt = jwt.NewNumericDate(time.Now().Add(3 * time.Second))
	})
	conn, err := net.Dial("tcp", f.addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprintf(conn, "POST /v1/file/add?name=a HTTP/1.1\r\nHost: a\r\nAuthorization: %s\r\nContent-Length: 2\r\n\r\nx", user["Authorization"])
	testenv.Eventually(t, "the token has expired", func() bool {
		return f.do("POST", queryPath, `{"sql":"CALL count"}`, user).status == 401
	})
	fmt.Fprint(conn, "x")
	res, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if res.StatusCode != 401 {
		t.Errorf("the upload has the status %d, want 401", res.StatusCode)
	}
	f.do("POST", queryPath, `{"sql":"CALL count"}`, fileUser(t, 7, access.Rate{})).has(t, 200, `"n":0`)
}

func TestUnusualRangesOfFiles(t *testing.T) {
	t.Parallel()
	f, ann := newFileFixture(t, nil), fileUser(t, 7, access.Rate{})
	f.do("POST", "/v1/file/add?name=a", "0123456789", ann)
	f.do("POST", "/v1/file/add?name=empty", "", ann)
	get := func(id, ranges string) answer {
		return f.do("GET", "/v1/file/get?id="+id, "", ann.with("Range", ranges))
	}
	get("1", "Bytes=1-2").wantBytes(t, 206, "12")
	get("1", "bytes=0-").wantBytes(t, 206, "0123456789")
	get("1", "items=1-2").wantBytes(t, 200, "0123456789")
	get("1", "bytes=0-0,2-2").wantBytes(t, 200, "0123456789")
	get("2", "bytes=-5").wantBytes(t, 200, "")
	nothing := get("1", "bytes=-0")
	nothing.want(t, 416, "invalid_argument")
	nothing.wantHeaders(t, headers{"Content-Range": "bytes */10"})
}

func TestDownloadNeedsMemoryOnlyForWhatItSends(t *testing.T) {
	t.Parallel()
	f := newFileFixture(t, func(c *Config) { c.BodyMemory, c.RequestTimeout = testBudget, 3*time.Second })
	ann := fileUser(t, 7, access.Rate{})
	f.runScript("INSERT INTO files (owner, body) VALUES (7, zeroblob(200000))")
	f.occupy(budget.Downloads)
	const path = "/v1/file/get?id=1"
	f.do("GET", path, "", ann.with(ifNoneMatch, "*")).wantBytes(t, 304, "")
	f.do("GET", path, "", ann.with("Range", "bytes=5-6")).wantBytes(t, 206, "\x00\x00")
	f.do("GET", path, "", ann.with("Range", "bytes=200000-")).want(t, 416, "invalid_argument")
}

// TestSlowUploadsLeaveOtherWritesTheirMemory needs separate pools, because an upload may hold its memory for any time.
func TestSlowUploadsLeaveOtherWritesTheirMemory(t *testing.T) {
	t.Parallel()
	f := newFileFixture(t, func(c *Config) { c.BodyMemory, c.StallTimeout = testBudget, time.Hour })
	ann := fileUser(t, 7, access.Rate{})
	head := "POST /v1/file/add?name=a HTTP/1.1\r\nHost: x\r\nContent-Length: 8000000\r\nAuthorization: " + ann["Authorization"]
	f.stall(head + "\r\n\r\n" + strings.Repeat("x", 2_000_000))
	isUploading := func() bool { return f.server.router.budget.Stats().Used >= 8_000_000 }
	testenv.Until(t, isUploading)
	f.runScript("INSERT INTO files (body) VALUES ('" + strings.Repeat("x", 500_000) + "')")
	if !isUploading() {
		t.Error("the write has waited for the end of the upload")
	}
}

func TestOneBearerCannotTakeAllMemoryForDownloads(t *testing.T) {
	t.Parallel()
	const size = 8_000_000
	f := newFileFixture(t, func(c *Config) { c.BodyMemory, c.StallTimeout = 3*size, time.Hour })
	f.runScript(fmt.Sprintf("INSERT INTO files (owner, body) VALUES (7, zeroblob(%d)), (8, zeroblob(%[1]d))", size))
	ann, bob := fileUser(t, 7, access.Rate{Requests: 100}), fileUser(t, 8, access.Rate{Requests: 100})
	// These clients read only the start of a response, so their downloads keep their memory.
	began := make(chan net.Conn, 3)
	download := func() {
		c := f.stall("GET /v1/file/get?id=1 HTTP/1.1\r\nHost: x\r\nAuthorization: " + ann["Authorization"] + "\r\n\r\n")
		go func() {
			if _, err := c.Read(make([]byte, 1)); err == nil {
				began <- c
			}
		}()
	}
	download()
	first := <-began
	download()
	download()
	second := <-began
	f.do("GET", "/v1/file/get?id=2", "", bob).wantBytes(t, 200, string(make([]byte, size)))
	if len(began) > 0 {
		t.Fatal("one bearer's downloads hold the whole budget")
	}
	first.Close()
	second.Close()
	<-began
}
