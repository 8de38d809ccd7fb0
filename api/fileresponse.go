package api

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"mime"
	"net/http"
	"strconv"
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

// send responds with f, or with the part of it that r asks for, subject to the preconditions of r.
func (f *file) send(w *response, r *request, policy streamPolicy) error {
	f.describe(w.Header(), r.bearer.token.IsVisitor())
	w.streaming = true
	defer policy.suspendDeadline(w)()
	defer afterDone(policy.draining, w.interrupt)()
	out := &fileWriter{response: w, body: deadlineWriter{w, policy}}
	http.ServeContent(out, r.Request, "", time.Time{}, bytes.NewReader(f.body))
	if out.refusal != 0 {
		out.sendRefusal(len(f.body))
	}
	return nil
}

// describe sets the headers of f.
func (f *file) describe(header http.Header, isPublic bool) {
	const tagBytes = 18
	sum := sha256.Sum256(f.body)
	header["Etag"] = []string{`"` + base64.RawURLEncoding.EncodeToString(sum[:tagBytes]) + `"`}
	header["Content-Type"] = []string{f.contentType}
	header["Content-Security-Policy"] = sandboxed
	header["X-Content-Type-Options"] = noSniff
	header["Vary"] = append([]string{"Authorization"}, header["Vary"]...)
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

// fileWriter is the http.ResponseWriter for http.ServeContent. It limits the time of each write instead of the whole
// response, and holds back errors, which would not have the API's format.
type fileWriter struct {
	*response
	body    deadlineWriter
	refusal int // the status of the error, or 0
}

// WriteHeader implements http.ResponseWriter.
func (w *fileWriter) WriteHeader(status int) {
	if status >= http.StatusBadRequest {
		w.refusal = status
		return
	}
	w.response.WriteHeader(status)
}

// Write implements http.ResponseWriter.
func (w *fileWriter) Write(b []byte) (int, error) {
	if w.refusal != 0 {
		return len(b), nil
	}
	return w.body.Write(b)
}

// sendRefusal sends the error that http.ServeContent has found in a request for a file of the given size.
func (w *fileWriter) sendRefusal(size int) {
	cause := fault.New(fault.InvalidArgument, "Range is malformed, or lies outside the file's %d bytes", size)
	if w.refusal == http.StatusPreconditionFailed {
		cause = fault.New(fault.RevisionMismatch, "If-Match does not match the file's ETag")
	}
	w.Header()["Cache-Control"] = noStore
	delete(w.Header(), "Content-Disposition")
	w.send(w.refusal, jsonType, wire.Append(nil, newErrorBody(cause, w.requestID)))
}
