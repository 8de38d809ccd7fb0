package api

import (
	"bytes"
	"encoding/json/jsontext"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/api/wire"
	textsearch "github.com/kissvdb/kissvdb/fsm/search"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

// commonParams are the query parameters that every route accepts.
var commonParams = []string{"min_offset", "wait_ms", "consistency", "strict"}

// maxIgnored is the maximum number of names in Kiss-Ignored.
const maxIgnored = 16

// nameChecker finds the query parameters and JSON fields of a request that its route does not declare. By
// default they are ignored and listed in the Kiss-Ignored header. In strict mode the request is rejected
// instead, so that a misspelled filter does not select everything.
type nameChecker struct {
	route  *route
	strict bool
	// ignored holds the names for Kiss-Ignored. They are percent-encoded, so that a comma cannot split a
	// name.
	ignored []string
}

// checkQuery determines whether the request is strict, and checks its parameters.
func (c *nameChecker) checkQuery(r *http.Request, q query) error {
	strict := r.Header["Kiss-Strict"]
	if param, ok := q.get("strict"); ok {
		strict = append(slices.Clone(strict), param)
	}
	for _, text := range strict {
		if text != "0" && text != "1" {
			return fault.New(fault.InvalidArgument, "strict (Kiss-Strict) must be 0 or 1, not %q", wire.Clip(text))
		}
		c.strict = c.strict || text == "1"
	}
	if c.route.isFile {
		return nil
	}
	var unknown []string
	for name := range q.values {
		if !slices.Contains(c.route.params, name) && !slices.Contains(commonParams, name) {
			unknown = append(unknown, name)
		}
	}
	slices.Sort(unknown)
	for _, name := range unknown {
		if c.route.dropAdvice != "" {
			return c.route.errDrop(r, fmt.Sprintf("parameter %q", wire.Clip(name)))
		}
		if !c.strict {
			c.ignore(name)
		}
		if err := c.checkCondition("parameter", name, q.values.Get(name), c.route.body); err != nil {
			return err
		}
		if c.strict {
			return errUnknown("parameter", name, slices.Concat(c.route.params, commonParams))
		}
	}
	return nil
}

// checkBody validates body like wire.Parse, and checks it for unknown fields in the same pass.
func (c *nameChecker) checkBody(body []byte) (jsontext.Value, error) {
	before := c.ignored
	err := c.checkText(body, c.route.body)
	if err == nil {
		err = wire.CheckNames(body)
	}
	if err == nil {
		return bytes.Trim(body, wire.Space), nil
	}
	if _, invalid := wire.Parse(body); invalid != nil { // A syntax error takes precedence over an unknown field.
		c.ignored = before
		return nil, invalid
	}
	return nil, err
}

// checkUnusedBody checks the field names in a JSON or form body that was sent to a route that expects no
// body.
func (c *nameChecker) checkUnusedBody(body []byte) error {
	empty := &wire.Shape{Members: []string{}}
	if v, err := wire.Parse(wire.TrimBOM(body)); err == nil {
		return c.checkText(v, empty)
	}
	form, _ := url.ParseQuery(string(body)) // Ignore the error, because the body need not be a form.
	for _, name := range (query{form}).names() {
		if err := c.checkCondition("member", name, form.Get(name), empty); err != nil {
			return err
		}
	}
	return nil
}

// checkText checks that text is a single JSON value, and checks its fields against s.
func (c *nameChecker) checkText(text []byte, s *wire.Shape) error {
	d := wire.NewDecoder(text)
	defer d.Release()
	if err := c.checkValue(d, s); err != nil {
		return err
	}
	return d.CheckEOF()
}

// checkValue reads the next value and, if it is an object, checks its members.
func (c *nameChecker) checkValue(d *wire.Decoder, s *wire.Shape) error {
	if s == nil || s.Members == nil || d.PeekKind() != '{' {
		v, err := d.ReadValue()
		if err != nil || s == nil || s.ByOp == nil {
			return err
		}
		op, _ := operationName(v) // The handler reports an invalid "op" later.
		return c.checkText(v, s.ByOp[string(op)])
	}
	var seen seenMembers
	_, err := d.ReadToken()
	for err == nil && d.PeekKind() != '}' {
		err = c.checkMember(d, s, &seen)
	}
	if err == nil {
		_, err = d.ReadToken()
	}
	if err != nil {
		return err
	}
	return seen.checkForeignNames(s)
}

// checkMember reads the next member of an object of shape s, and records it in seen.
func (c *nameChecker) checkMember(d *wire.Decoder, s *wire.Shape, seen *seenMembers) error {
	quoted, err := d.ReadValue()
	if err != nil {
		return err
	}
	name := wire.Unquote(quoted)
	if inner := s.Inner[string(name)]; inner != nil {
		return c.checkInner(d, inner)
	}
	if i := slices.Index(s.Members, string(name)); i >= 0 {
		if d.PeekKind() != 'n' {
			seen.known |= 1 << i
		}
		_, err = d.ReadValue()
		return err
	}
	unknown := string(name) // Copy name, because the next read invalidates it.
	value, err := d.ReadValue()
	if err != nil {
		return err
	}
	if c.strict && !wire.IsNull(value) && meantBy(unknown) != nil && !seen.hasForeignName(unknown) {
		seen.foreignNames = append(seen.foreignNames, unknown)
	}
	return c.unknownMember(unknown, value, s)
}

// checkInner reads a nested object or array of objects, and checks each object against s.
func (c *nameChecker) checkInner(d *wire.Decoder, s *wire.Shape) error {
	if d.PeekKind() != '[' {
		return c.checkValue(d, s)
	}
	if _, err := d.ReadToken(); err != nil {
		return err
	}
	for i := 0; d.PeekKind() != ']'; i++ {
		if err := c.checkValue(d, s); err != nil {
			return fault.InOperation(err, i)
		}
	}
	_, err := d.ReadToken()
	return err
}

// unknownMember handles a JSON field that s does not list. The field is normally ignored, but a request with
// Kiss-Strict is rejected.
//
// Nested objects are checked more leniently, because programs often write back items that they have read, and
// such items have extra fields. In a nested object, strict mode rejects only a name that looks like a
// misspelling of a known field, or that takes the place of one (see checkForeignNames).
func (c *nameChecker) unknownMember(name string, value jsontext.Value, s *wire.Shape) error {
	var text string
	if value.Kind() == '"' {
		text = string(wire.Unquote(value))
	}
	if err := c.checkCondition("member", name, text, s); err != nil && value.Kind() != 'n' {
		return err
	}
	similar := func(known string) bool { return resembles(name, known) }
	if c.strict && (s == c.route.body || s.Closed || slices.ContainsFunc(s.Members, similar)) {
		return errUnknown("member", name, s.Members)
	}
	c.ignore(name)
	return nil
}

// checkCondition rejects an unknown parameter or field that looks like a misplaced condition or transaction
// id. Ignoring it would make the write happen unconditionally, or outside its SQL transaction. text is the
// value that was given for name, if that value is a string.
func (c *nameChecker) checkCondition(what, name, text string, s *wire.Shape) error {
	deletes := s.Deletes || c.route.method == http.MethodDelete
	switch {
	case (c.route.writes() || c.route.grant.kind == "sql") && namesTransaction(name, text):
		return fault.New(fault.InvalidArgument,
			`%s %q has no effect here: the id of an SQL transaction belongs in the member "transaction", `+
				"at the top level of the body of /v1/sql/exec, query, commit or rollback", what, wire.Clip(name))
	case !c.route.writes():
	case name == "if_revision" && slices.Contains(c.route.params, name):
		return fault.New(fault.InvalidArgument, "if_revision belongs in the query of this route, not in its body")
	case name == "if_revision":
		return fault.New(fault.InvalidArgument,
			"%s if_revision has no effect here: it belongs to the operation on a single key or document", what)
	case deletes && (name == "filter" || name == "filters"):
		return fault.New(fault.InvalidArgument,
			"%s %s has no effect here: a delete by a filter has its own route, and takes the filter in the body",
			what, name)
	case deletes && resembles(name, "if_revision"):
		return errUnknown(what, name, []string{"if_revision"})
	}
	return nil
}

// namesTransaction reports whether an unknown field or parameter seems meant to identify an SQL transaction. It
// checks the format of the value as well as the name, because applications also use names such as
// "transaction_id" for their own ids.
func namesTransaction(name, value string) bool {
	if !node.IsSQLTransactionID(parseTransactionID(value).plain) {
		return false
	}
	name = strings.ToLower(name)
	stem := strings.TrimRight(strings.TrimSuffix(name, "id"), "_-")
	return strings.Contains(name, "transaction") || resembles(stem, "transaction") ||
		slices.Contains([]string{"tx", "txn", "trx"}, stem)
}

// ignore adds a name to Kiss-Ignored.
func (c *nameChecker) ignore(name string) {
	name = url.QueryEscape(wire.Clip(name))
	if len(c.ignored) < maxIgnored && !slices.Contains(c.ignored, name) {
		c.ignored = append(c.ignored, name)
	}
}

func errUnknown(what, name string, known []string) error {
	return fault.New(fault.InvalidArgument,
		"unknown %s %q; the nearest known one is %q", what, wire.Clip(name), nearest(name, known))
}

// resembles reports whether name is probably a misspelling or an abbreviation of the given known name.
func resembles(name, known string) bool {
	name = strings.ToLower(wire.Clip(name))
	return abbreviates(name, known) || textsearch.Distance(name, known) <= len(known)/4
}

func abbreviates(name, known string) bool { return len(name) >= 3 && strings.HasPrefix(known, name) }

// nearest returns the known name to suggest for an unknown name. It picks the first candidate that the
// unknown name abbreviates or is a foreign name for, or else the candidate with the smallest edit distance.
func nearest(name string, names []string) string {
	best, least := "", -1
	for _, candidate := range names {
		if abbreviates(name, candidate) || slices.Contains(meantBy(name), candidate) {
			return candidate
		}
		if n := textsearch.Distance(wire.Clip(name), candidate); least < 0 || n < least {
			best, least = candidate, n
		}
	}
	return best
}
