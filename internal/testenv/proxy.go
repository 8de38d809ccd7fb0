package testenv

import (
	"bytes"
	"io"
	"net/http"
)

// WithWholeBody reads the body of each request before it calls a proxy. A server closes the body when the response
// begins. If the proxy had not seen the body's end by then, it would drop its connection to the node, and cut the
// response off.
func WithWholeBody(proxy http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		proxy.ServeHTTP(w, r)
	})
}
