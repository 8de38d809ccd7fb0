package api

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/internal/fault"
)

// schema lists what a route accepts. Other parameters and members are ignored and
// listed in Kiss-Ignored. A strict request is refused instead, so that a misspelled
// filter does not select everything.
type schema struct {
	shape           // of the body
	params []string // query parameters besides commonParams
	exact  bool     // every request is strict

	narrower   string // of a route that drops a collection: the routes that delete less
	revisioned bool   // see the option of this name
	implied    string // see implies
}

// commonParams are accepted by every route.
var commonParams = []string{"min_offset", "wait_ms", "consistency", "strict"}

// routeOption is passed when a route is registered.
type routeOption func(*route)

func params(names ...string) routeOption {
	return func(to *route) { to.schema.params = names }
}

// exact makes every request to a route strict, because it deletes more than was meant if a
// name is misspelled.
func exact(to *route) { to.schema.exact = true }

// drops declares that a route deletes a whole collection, and so ignores nothing that might
// select a part. one and matching are the routes for that.
func drops(one, matching string) routeOption {
	return func(to *route) { to.schema.narrower = one + " to delete one item, or " + matching + " with a filter" }
}

// errDrop returns the error for a drop that was given something to select by.
func (rw *response) errDrop(given string) error {
	return fault.New(fault.InvalidArgument, "this deletes the whole collection, and takes no %s: use %s",
		given, strings.ReplaceAll(rw.route.schema.narrower, "{collection}", clip([]byte(rw.routing.URLParam("collection")))))
}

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
		if slices.Contains(all, name) {
			continue
		}
		if rw.route.schema.narrower != "" {
			return rw.errDrop(fmt.Sprintf("parameter %q", clip([]byte(name))))
		}
		if err := cmp.Or(rw.checkCondition("parameter", name, &rw.route.schema.shape), rw.ignore("parameter", name, all)); err != nil {
			return err
		}
	}
	return nil
}

// checkMembers reports the unknown members of a body.
func (rw *response) checkMembers(body []byte) error {
	return rw.checkShape(body, &rw.route.schema.shape)
}

// checkShape reports the unknown members of a value, if it is an object, and of the objects in
// it.
func (rw *response) checkShape(raw []byte, s *shape) error {
	if s.byOp != nil {
		op, _, _ := operationName(raw) // its decoder reports the error
		s = s.byOp[string(op)]
	}
	if s == nil || s.members == nil || raw[0] != '{' {
		return nil
	}
	for obj := (scanner{b: raw}); obj.next(); {
		name := obj.member()
		v := obj.value()
		var err error
		if inner := s.inner[string(name)]; inner != nil {
			err = rw.checkInner(v.raw, inner)
		} else if !slices.Contains(s.members, string(name)) {
			err = rw.ignoreMember(string(name), v, s)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkInner is checkShape for an object, or an array of objects.
func (rw *response) checkInner(raw []byte, s *shape) error {
	if raw[0] != '[' {
		return rw.checkShape(raw, s)
	}
	array := scanner{b: raw}
	for i := 0; array.next(); i++ {
		if err := rw.checkShape(array.value().raw, s); err != nil {
			return fault.InOperation(err, i)
		}
	}
	return nil
}

// ignoreMember is ignore for a member of an object. Programs pass on the items that they have
// read, with all their members, so in an inner object a strict request refuses only
// misspellings.
func (rw *response) ignoreMember(name string, v value, s *shape) error {
	if err := rw.checkCondition("member", name, s); err != nil && !v.isNull() {
		return err
	}
	if s == &rw.route.schema.shape || rw.strict && slices.ContainsFunc(s.members, func(known string) bool { return resembles(name, known) }) {
		return rw.ignore("member", name, s.members)
	}
	rw.nameIgnored(name)
	return nil
}

// checkCondition refuses an unknown name that is meant to limit a write, which would otherwise
// happen unconditionally.
func (rw *response) checkCondition(what, name string, s *shape) error {
	deletes := s.deletes || rw.route.method == http.MethodDelete
	switch {
	case !rw.route.writes():
	case name == "if_revision" && slices.Contains(rw.route.schema.params, name):
		return fault.New(fault.InvalidArgument, "if_revision belongs in the query of this route, not in its body")
	case name == "if_revision":
		return fault.New(fault.InvalidArgument, "%s if_revision has no effect here: it belongs to the operation on a single key or document", what)
	case deletes && (name == "filter" || name == "filters"):
		return fault.New(fault.InvalidArgument, "%s %s has no effect here: a delete by a filter has its own route, and takes the filter in the body", what, name)
	case deletes && resembles(name, "if_revision"):
		return errUnknown(what, name, []string{"if_revision"})
	}
	return nil
}

// checkUnusedBody reports the names in the body of a request that takes none, be it JSON or a
// form.
func (rw *response) checkUnusedBody(r *http.Request) error {
	if r.ContentLength == 0 {
		return nil
	}
	if err := rw.readBody(r); err != nil {
		return err
	}
	unused := &shape{members: []string{}}
	if body, err := parseJSON(skipMark(rw.in)); err == nil {
		return rw.checkShape(body, unused)
	}
	form, _ := url.ParseQuery(string(rw.in)) // it may be any text
	for _, name := range (query{form}).names() {
		if err := rw.checkCondition("member", name, unused); err != nil {
			return err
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
	name = url.QueryEscape(clip([]byte(name)))
	if len(rw.ignored) < maxIgnored && !slices.Contains(rw.ignored, name) {
		rw.ignored = append(rw.ignored, name)
		rw.Header()["Kiss-Ignored"] = []string{strings.Join(rw.ignored, ", ")}
	}
}

// resembles reports whether name is probably a misspelling or an abbreviation of known.
func resembles(name, known string) bool {
	name = strings.ToLower(clip([]byte(name)))
	return abbreviates(name, known) || editDistance(name, known) <= len(known)/4
}

func abbreviates(name, known string) bool { return len(name) >= 3 && strings.HasPrefix(known, name) }

// nearest returns the name that name abbreviates, or else the one with the smallest edit
// distance to it.
func nearest(name string, names []string) string {
	best, least := "", -1
	for _, candidate := range names {
		if abbreviates(name, candidate) {
			return candidate
		}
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
