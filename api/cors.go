package api

import (
	"net/http"
	"slices"
	"strings"
)

// Header values. They are shared by all responses and must not be modified.
var (
	corsAnyOrigin     = []string{"*"}
	corsVary          = []string{"Origin"}
	corsVaryPreflight = []string{"Origin, Access-Control-Request-Method, Access-Control-Request-Headers"}
	corsMethods       = []string{"GET, HEAD, PUT, PATCH, POST, DELETE, OPTIONS"}
	corsMaxAge        = []string{"600"}

	corsAllowed = []string{"Authorization, X-API-Key, Content-Type, Idempotency-Key, If-Match, If-None-Match, " +
		"Range, If-Range, Last-Event-ID, Kiss-Cluster, Kiss-Min-Offset, Kiss-Max-Stale, " +
		"Kiss-Strict, Kiss-Step, Kiss-Drafts, Kiss-Busy-Timeout, Kiss-Statement-Timeout, X-Request-Id, *"}
	corsExposed = []string{"Kiss-Offset, Kiss-Node, Kiss-Cluster, Idempotency-Replayed, Kiss-Ignored, " +
		"Kiss-Stale, Kiss-Step, Kiss-Drafts, Retry-After, X-Request-Id, Date, ETag, Content-Disposition, Content-Range, Kiss-File"}
)

// cors decides which web pages from other origins may read responses. The CORS headers list header names
// individually instead of using "*", because the wildcard does not cover Authorization and not all browsers
// support it.
type cors struct {
	// origins lists the allowed origins. Nil allows any origin.
	origins []string
}

func newCORS(origins []string) cors {
	if len(origins) == 0 || slices.Contains(origins, "*") {
		return cors{}
	}
	c := cors{}
	for _, origin := range origins {
		c.origins = append(c.origins, normalizeOrigin(origin))
	}
	return c
}

// normalizeOrigin returns an origin as browsers write it: in lower case, without the
// default port and without a trailing slash.
func normalizeOrigin(origin string) string {
	origin = strings.TrimSuffix(strings.ToLower(origin), "/")
	for scheme, port := range map[string]string{"http://": ":80", "https://": ":443"} {
		if strings.HasPrefix(origin, scheme) {
			return strings.TrimSuffix(origin, port)
		}
	}
	return origin
}

// apply adds the CORS headers for the response to r to header.
func (c *cors) apply(header http.Header, r *http.Request) {
	origin := r.Header["Origin"]
	switch {
	case c.origins == nil:
		header["Access-Control-Allow-Origin"] = corsAnyOrigin
	default:
		header["Vary"] = corsVary
		if len(origin) == 1 && slices.Contains(c.origins, normalizeOrigin(origin[0])) {
			header["Access-Control-Allow-Origin"] = []string{origin[0]}
		}
	}
	if len(origin) != 0 {
		header["Access-Control-Expose-Headers"] = corsExposed
	}
}

// preflight responds to OPTIONS on any path. It requires no API key or token, because browsers send no
// credentials with a preflight request.
func (c *cors) preflight(w http.ResponseWriter) {
	header := w.Header()
	header["Access-Control-Allow-Methods"] = corsMethods
	header["Access-Control-Allow-Headers"] = corsAllowed
	header["Access-Control-Max-Age"] = corsMaxAge
	if c.origins != nil {
		header["Vary"] = corsVaryPreflight
	}
	w.WriteHeader(http.StatusOK)
}
