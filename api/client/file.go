package client

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"mime"
	"net/http"
	"net/url"
	"reflect"
	"strings"
	"unicode/utf8"
)

// A File is the result of [Client.Download].
type File struct {
	Data []byte
	Type string // the media type, such as image/png
	Name string // the column "name" of the query, or empty
}

// Upload calls the write of the given name in the token's set. The write receives data as the blob :body, and
// mediaType as :type. An empty mediaType means application/octet-stream. Like any write, it takes effect once.
//
// The values of params, which may be nil, are bound as text. They must be strings, finite numbers, or types that
// marshal as one of these. The rows of the result are objects, even with [Client.Arrays].
//
// The time in which bytes are being transferred does not count toward Config.RetryFor.
func (c *Client) Upload(ctx context.Context, name string, data []byte, mediaType string, params Named) (*Result, error) {
	if strings.ContainsFunc(mediaType, func(r rune) bool { return r < ' ' || r > '~' }) {
		return nil, newError(ErrInvalidArgument, "the type %q is not printable ASCII", mediaType)
	}
	r, err := fileRequest(write, http.MethodPost, name, params)
	if err != nil {
		return nil, err
	}
	r.mediaType = cmp.Or(strings.TrimSpace(mediaType), "application/octet-stream")
	r.body = append([]byte{}, data...) // net/http may still read the body after a failed call has returned.
	result := &Result{}
	if err := c.do(ctx, r, result); err != nil {
		return nil, err
	}
	return result, nil
}

// Download calls the query of the given name in the token's set, or in the public set if the client has no
// credential, and returns the whole file that it selects. If there is no such file, the error is [ErrNotFound].
// See [Client.Upload] for params and for slow transfers.
func (c *Client) Download(ctx context.Context, name string, params Named) (*File, error) {
	r, err := fileRequest(read, http.MethodGet, name, params)
	if err != nil {
		return nil, err
	}
	res, err := c.send(ctx, r)
	if err != nil {
		return nil, err
	}
	defer recycle(res.buffer)
	// Ignore the error: a file without a name has no such header.
	_, disposition, _ := mime.ParseMediaType(res.header.Get("Content-Disposition"))
	return &File{Data: bytes.Clone(res.body), Type: res.header.Get("Content-Type"), Name: disposition["filename"]}, nil
}

// fileRequest builds an upload without its body, or a download.
func fileRequest(k kind, method, name string, params Named) (*request, error) {
	route, err := path("file", name)
	if err != nil {
		return nil, err
	}
	query := url.Values{}
	for name, value := range params {
		switch name {
		case "consistency", "min_offset", "wait_ms", "strict", "access_token":
			return nil, newError(ErrInvalidArgument, "the parameter %s has a meaning on all routes; rename it in the statement", name)
		}
		text, ok := paramText(value)
		if !ok {
			return nil, newError(ErrInvalidArgument, "a URL cannot carry the parameter %s: pass Unicode text or a finite number", name)
		}
		query.Set(name, text)
	}
	return &request{kind: k, method: method, path: route, query: query, transfer: &transfer{}}, nil
}

// paramText returns the text of an SQL parameter, and whether that text represents the value.
func paramText(value any) (text string, ok bool) {
	v := reflect.Indirect(reflect.ValueOf(value))
	if v.Kind() == reflect.Slice || v.Kind() == reflect.String && !utf8.ValidString(v.String()) {
		return "", false
	}
	encoded, err := param{value}.MarshalJSON()
	if err != nil || string(encoded) == "null" {
		return "", false
	}
	if json.Unmarshal(encoded, &text) == nil {
		return text, true
	}
	var finite float64
	return string(encoded), json.Unmarshal(encoded, &finite) == nil
}
