package api

import (
	"cmp"
	"encoding/json/jsontext"
	"iter"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/coding"
	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

// A file is a blob in a table of the application. The routes of files call a text of the bearer's set, as /v1/sql does,
// but carry the blob as the body of the request or the response. See docs/decisions/0075-files.md.

// typeParam is the parameter that holds the Content-Type of an upload.
const typeParam = "type"

// uploadFile calls a write with the body of the request.
func (h *sqlHandlers) uploadFile(w *response, r *request) error {
	call, params, err := uploadCall(r)
	if err != nil {
		r.body.discard(r.Request)
		return err
	}
	r.body.isUpload = true
	body, err := r.body.read(r.Request)
	if err != nil {
		return err
	}
	// The body may take any time, so a bearer could otherwise keep a write open beyond the end of its token.
	if !r.bearer.token.ValidAt(time.Now()) {
		return fault.New(fault.Unauthorized, "the token has expired during the upload")
	}
	call.Bind = func(text string) (iter.Seq[record.SQLStatement], error) {
		return r.bearer.token.Set().BindUpload(call.Name, text, params, body)
	}
	return h.serveExec(w, r, exec{SQLExec: record.NewSQLExec(), call: call})
}

// uploadCall is like fileCall for an upload, whose parameters include its type.
func uploadCall(r *request) (*node.SQLCall, jsontext.Value, error) {
	for _, name := range []string{access.BodyParam, typeParam} {
		if _, given := r.query.get(name); given {
			return nil, nil, fault.New(fault.InvalidArgument,
				"the query string of an upload cannot set %s: the request's body is :body, and its Content-Type is :type", name)
		}
	}
	contentType := cmp.Or(r.Header.Get("Content-Type"), binaryType[0])
	if !utf8.ValidString(contentType) {
		return nil, nil, fault.New(fault.InvalidArgument, "Content-Type is not valid UTF-8")
	}
	return fileCall(r, map[string]string{typeParam: contentType})
}

// fileCall returns the call that the path of r names, and its parameters as a JSON object. These are the given values
// and the members of the query string, except for commonParams.
func fileCall(r *request, values map[string]string) (*node.SQLCall, jsontext.Value, error) {
	set := r.bearer.token.Set()
	if set == nil {
		return nil, nil, fault.New(fault.Forbidden, "files need a token with a statement set, "+
			"which kissvdb token --sql-set SET --subject USER creates; a public file is downloaded without a key")
	}
	for _, name := range r.query.names() {
		if strings.HasPrefix(name, "_") {
			return nil, nil, fault.New(fault.InvalidArgument,
				"the query string cannot set %q: only the token sets parameters that begin with _", wire.Clip(name))
		}
		if !slices.Contains(commonParams, name) {
			values[name], _ = r.query.get(name)
		}
	}
	name, err := pathParam(r.Request, "name")
	if err != nil {
		return nil, nil, err
	}
	params := wire.Append(nil, values)
	call, err := callSet(set, name, params)
	return call, params, err
}

// downloadFile calls a query, and responds with the file in its only row.
func (h *sqlHandlers) downloadFile(w *response, r *request) error {
	call, _, err := fileCall(r, map[string]string{})
	if err != nil {
		return err
	}
	if err := decodeTimeout(w, r, nil); err != nil {
		return err
	}
	h.queries.Inc()
	res, offset, err := h.collectRows(r, sqlStatement{call: call})
	if err != nil {
		return err
	}
	w.setOffset(offset)
	f, err := fileOf(call.Name, &res)
	if err != nil {
		return err
	}
	if f == nil {
		w.Header()["Kiss-File"] = []string{"missing"} // A node without this route responds with 404 too.
		return fault.New(fault.NotFound, "the query %s has found no file", call.Name)
	}
	w.coding = coding.None // No memory is needed for a compressor.
	download := f.respond(r, w.requestID)
	if err := w.reserveDownload(int64(len(download.body))); err != nil {
		return err
	}
	download.send(w, h.policy)
	return nil
}
