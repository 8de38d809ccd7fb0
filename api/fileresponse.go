package api

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"maps"
	"mime"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// Header values. They are shared by all responses and must not be modified.
var (
	// sandboxed gives a page or an SVG no scripts and an origin of its own, instead of the console's origin.
	sandboxed = []string{"sandbox"}
	noSniff   = []string{"nosniff"}
)

// fileResponse is the response to a download. It is complete before anything is sent, so that the request needs memory
// only for the bytes that it sends, and can still be repeated if there is none.
type fileResponse struct {
	status int
	header http.Header
	body   []byte
}

// respond returns the response with f, or with the part of it that r asks for, subject to the preconditions of r.
func (f *file) respond(r *request, requestID string) *fileResponse {
	res := &fileResponse{header: http.Header{}}
	f.describe(res.header, r.bearer.token.IsVisitor())
	head := &http.Request{Method: http.MethodHead, Header: withSingleRange(r.Header, len(f.body))}
	http.ServeContent(res, head, "", time.Time{}, bytes.NewReader(f.body))
	switch res.status {
	case http.StatusOK:
		res.body = f.body
	case http.StatusPartialContent:
		res.selectRange(f.body)
	}
	if res.status >= http.StatusBadRequest {
		res.explain(len(f.body), requestID)
	}
	if r.Method == http.MethodHead {
		res.body = nil
	}
	return res
}

// withSingleRange returns a copy of the header of a request for a file of the given size. The copy has a Range only if
// that is one range of bytes in a file that is not empty. HTTP lets a server ignore any other Range.
func withSingleRange(header http.Header, size int) http.Header {
	unit, ranges, _ := strings.Cut(header.Get("Range"), "=")
	header = maps.Clone(header)
	delete(header, "Range")
	if strings.EqualFold(unit, "bytes") && !strings.Contains(ranges, ",") && size > 0 {
		header["Range"] = []string{"bytes=" + ranges}
	}
	return header
}

// describe sets the headers of f.
func (f *file) describe(header http.Header, isPublic bool) {
	const tagBytes = 18
	sum := sha256.Sum256(f.body)
	header["Etag"] = []string{`"` + base64.RawURLEncoding.EncodeToString(sum[:tagBytes]) + `"`}
	header["Content-Type"] = []string{f.contentType}
	header["Content-Security-Policy"] = sandboxed
	header["X-Content-Type-Options"] = noSniff
	header["Cache-Control"] = []string{f.cacheControl(isPublic)}
	// A cache may answer a script with the response to an <img>, whose request had no origin.
	header["Access-Control-Expose-Headers"] = corsExposed
	if f.name != "" {
		header["Content-Disposition"] = []string{mime.FormatMediaType("inline", map[string]string{"filename": f.name})}
	}
}

func (f *file) cacheControl(isPublic bool) string {
	switch {
	case !f.maxAge.Set:
		return "private, no-cache"
	case isPublic:
		return "public, max-age=" + strconv.FormatUint(f.maxAge.Value, 10)
	}
	return "private, max-age=" + strconv.FormatUint(f.maxAge.Value, 10)
}

// Header implements http.ResponseWriter.
func (res *fileResponse) Header() http.Header { return res.header }

// WriteHeader implements http.ResponseWriter.
func (res *fileResponse) WriteHeader(status int) { res.status = status }

// Write implements http.ResponseWriter. It drops the text of an error, which does not have the API's format.
func (res *fileResponse) Write(b []byte) (int, error) { return len(b), nil }

// selectRange makes the body the part of whole that Content-Range names. The part is a copy, so that a slow client does
// not keep the rest of the file in memory.
func (res *fileResponse) selectRange(whole []byte) {
	var first, last int
	_, err := fmt.Sscanf(res.header.Get("Content-Range"), "bytes %d-%d/", &first, &last)
	switch {
	case err != nil || last < first: // http.ServeContent accepts a request for the last 0 bytes.
		res.status = http.StatusRequestedRangeNotSatisfiable
		res.header["Content-Range"] = []string{"bytes */" + strconv.Itoa(len(whole))}
	case last-first+1 == len(whole):
		res.body = whole
	default:
		res.body = bytes.Clone(whole[first : last+1])
	}
}

// explain makes the body the error for a refused request for a file of the given size.
func (res *fileResponse) explain(size int, requestID string) {
	cause := fault.New(fault.InvalidArgument, "Range is malformed, or lies outside the file's %d bytes", size)
	if res.status == http.StatusPreconditionFailed {
		cause = fault.New(fault.RevisionMismatch, "If-Match does not match the file's ETag")
	}
	res.body = wire.Append(nil, newErrorBody(cause, requestID))
	res.header["Cache-Control"] = noStore
	res.header["Content-Type"] = jsonType
	res.header["Content-Length"] = []string{strconv.Itoa(len(res.body))}
	delete(res.header, "Content-Disposition")
}

// send sends res without compression, because the entity tag and the ranges refer to the stored bytes. Each write has
// its own deadline, and the response as a whole has none. A failed write aborts the response.
func (res *fileResponse) send(w *response, policy streamPolicy) {
	header := w.Header()
	maps.Copy(header, res.header)
	header["Vary"] = append([]string{"Authorization"}, header["Vary"]...)
	w.streaming = true
	defer policy.suspendDeadline(w)()
	defer afterDone(policy.draining, w.interrupt)()
	w.WriteHeader(res.status)
	out := deadlineWriter{w, policy}
	for chunk := range slices.Chunk(res.body, chunkSize) {
		if _, err := out.Write(chunk); err != nil {
			panic(http.ErrAbortHandler)
		}
	}
}
