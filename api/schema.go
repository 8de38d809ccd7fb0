package api

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/fault"
)

// schema lists what a route accepts. Other parameters and members are ignored and
// listed in Kiss-Ignored. A strict request is refused instead, so that a misspelled
// filter does not select everything.
type schema struct {
	params  []string // query parameters besides commonParams
	members []string // members of the body; nil = not checked
	exact   bool     // every request is strict
}

// commonParams are accepted by every route.
var commonParams = []string{"min_offset", "wait_ms", "consistency", "strict"}

// routeOption is passed when a route is registered.
type routeOption func(*route)

func params(names ...string) routeOption {
	return func(to *route) { to.schema.params = names }
}

func members(names ...string) routeOption {
	return func(to *route) { to.schema.members = names }
}

// exact makes every request to a route strict, because it deletes more than was meant if a
// name is misspelled.
func exact(to *route) { to.schema.exact = true }

// decodeQuery decodes the query into rw.query and reports unknown parameters. Routes
// without parameters ignore errors in it, and health checks and pages ignore it
// completely.
func (rw *response) decodeQuery(r *http.Request) error {
	rw.query, rw.queryErr, rw.strict, rw.ignored = query{}, nil, rw.route.schema.exact, nil
	header := r.Header["Kiss-Strict"]
	if r.URL.RawQuery == "" && header == nil || openPath(rw.route.pattern) {
		return nil
	}
	rw.query, rw.queryErr = parseQuery(r)
	if param, ok := rw.query.get("strict"); ok {
		header = append(slices.Clone(header), param)
	}
	for _, text := range header {
		if text != "0" && text != "1" {
			return fault.New(fault.InvalidArgument, "strict (Kiss-Strict) must be 0 or 1, not %q", clip([]byte(text)))
		}
		rw.strict = rw.strict || text == "1"
	}
	if rw.query.hasOnly(rw.route.schema.params) {
		return nil
	}
	all := slices.Concat(rw.route.schema.params, commonParams)
	for _, name := range rw.query.names() {
		if !slices.Contains(all, name) {
			if err := rw.ignore("parameter", name, all); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkMembers reports unknown members of the object in body.
func (rw *response) checkMembers(body []byte) error {
	all := rw.route.schema.members
	if all == nil || body[0] != '{' {
		return nil
	}
	for obj := (scanner{b: body}); obj.next(); obj.value() {
		if name := obj.member(); !slices.Contains(all, string(name)) {
			if err := rw.ignore("member", string(name), all); err != nil {
				return err
			}
		}
	}
	return nil
}

// maxIgnored is the maximum number of names in Kiss-Ignored.
const maxIgnored = 16

// ignore adds a name to Kiss-Ignored; for a strict request it returns an error.
func (rw *response) ignore(what, name string, all []string) error {
	if rw.strict {
		return errUnknown(what, name, all)
	}
	rw.nameIgnored(name)
	return nil
}

func errUnknown(what, name string, all []string) error {
	return fault.New(fault.InvalidArgument, "unknown %s %q; the nearest known one is %q", what, clip([]byte(name)), nearest(name, all))
}

// nameIgnored adds a name to the header, quoted so that it remains a single entry.
func (rw *response) nameIgnored(name string) {
	if len(rw.ignored) < maxIgnored {
		rw.ignored = append(rw.ignored, url.QueryEscape(clip([]byte(name))))
		rw.Header()["Kiss-Ignored"] = []string{strings.Join(rw.ignored, ", ")}
	}
}

// nearest returns the name with the smallest edit distance to name.
func nearest(name string, names []string) string {
	best, least := "", -1
	for _, candidate := range names {
		if n := editDistance(clip([]byte(name)), candidate); least < 0 || n < least {
			best, least = candidate, n
		}
	}
	return best
}

// editDistance returns how many bytes must be inserted, removed or replaced to turn a
// into b.
func editDistance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			replaced := diagonal
			if a[i] != b[j] {
				replaced++
			}
			diagonal = row[j+1]
			row[j+1] = min(replaced, row[j]+1, diagonal+1)
		}
	}
	return row[len(b)]
}
