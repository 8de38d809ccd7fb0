package access

import (
	"bytes"
	"cmp"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// Rule is an element of a token's "rules" claim. It allows operations on the documents or vectors that
// match a filter.
type Rule struct {
	Resource string         `json:"resource"`
	Allow    []string       `json:"allow"`
	Where    jsontext.Value `json:"where,omitempty"` // A nil filter matches all items.
}

// UnmarshalJSON rejects unknown fields, because a misspelled "where" would allow access to all items.
func (r *Rule) UnmarshalJSON(b []byte) error {
	type members Rule
	return json.Unmarshal(b, (*members)(r), json.RejectUnknownMembers(true))
}

// ParseRule parses a rule in the form RESOURCE VERB,... [FILTER].
func ParseRule(text string) (Rule, error) {
	words := strings.Fields(text)
	if len(words) < 2 {
		return Rule{}, fmt.Errorf(`%q is not a rule such as 'doc/messages read,create {"owner":"ann"}'`, text)
	}
	r := Rule{Resource: words[0], Allow: strings.Split(words[1], ",")}
	if len(words) > 2 {
		_, where, _ := strings.Cut(strings.TrimSpace(text)[len(words[0]):], words[1])
		r.Where = jsontext.Value(where)
	}
	_, err := r.parse()
	return r, err
}

var verbs = map[string]record.Verbs{
	"read": record.Read, "create": record.Create, "update": record.Update, "delete": record.Delete,
}

// rule is a Rule that has been parsed and validated.
type rule struct {
	pattern pattern
	allow   record.Verbs
	// where is the rule's filter in compact JSON. Nil matches all items.
	where []byte

	// readable is a filter for the items that the token may read in the collections that this rule's pattern
	// selects. Other rules can allow reading these collections too, so readable is the union of the filters of
	// all read rules that have the same pattern or a broader pattern.
	readable *filter.Filter
	// readableBytes is the length of that filter in JSON.
	readableBytes int
}

func (r *Rule) parse() (parsed rule, err error) {
	isCollection := strings.HasPrefix(r.Resource, kindDoc) || strings.HasPrefix(r.Resource, kindVector)
	if !isCollection || CheckPattern(r.Resource) != nil {
		return rule{}, fmt.Errorf("resource must be doc/COLLECTION or vector/COLLECTION, not %q", r.Resource)
	}
	parsed.pattern = parsePattern(r.Resource)
	for _, name := range r.Allow {
		parsed.allow |= verbs[name]
	}
	if len(r.Allow) == 0 || slices.ContainsFunc(r.Allow, func(name string) bool { return verbs[name] == 0 }) {
		return rule{}, fmt.Errorf("allow must list one or more of read, create, update and delete, not %q", r.Allow)
	}
	if r.Where == nil {
		return parsed, nil
	}
	where := r.Where.Clone()
	if !where.IsValid() || where.Kind() != '{' || where.Compact() != nil {
		return rule{}, errors.New(`where must be a filter in JSON, such as {"owner":"ann"}`)
	}
	if _, err := parseWhere(where); err != nil {
		return rule{}, fmt.Errorf("where: %w", err)
	}
	if string(where) != "{}" {
		parsed.where = where
	}
	return parsed, nil
}

// parseWhere parses the filter of a rule.
func parseWhere(where []byte) (*filter.Filter, error) {
	f, err := filter.ParseOptional(where)
	if refused, ok := errors.AsType[*fault.Error](err); ok {
		return nil, errors.New(refused.Message)
	}
	if f.HasNow() {
		return nil, errors.New("$now works only in an update")
	}
	return f, err
}

// rules holds the rules of a token. They are sorted, so that their order in the claim does not matter.
type rules []rule

func parseRules(claim []Rule) (rs rules, err error) {
	rs = make(rules, len(claim))
	for i := range claim {
		if rs[i], err = claim[i].parse(); err != nil {
			return nil, errInvalid("rules[%d]: %v", i, err)
		}
	}
	slices.SortFunc(rs, func(a, b rule) int { return cmp.Compare(a.String(), b.String()) })
	for i := range rs {
		where, ok := rs.union(record.Read, func(p pattern) bool { return p.covers(rs[i].pattern) })
		rs[i].readable, rs[i].readableBytes = new(filter.Filter), len(where)
		if !ok {
			continue
		}
		if rs[i].readable, err = parseWhere(where); err != nil {
			return nil, errInvalid("rules: the combined filter is invalid: %v", err)
		}
	}
	return rs, nil
}

func (r *rule) String() string {
	return fmt.Sprintf("%q %t %d %s", r.pattern.text, r.pattern.wildcard, r.allow, r.where)
}

// union combines the filters of several rules with $or. A rule is included if it allows the given verb and the
// callback returns true for its pattern. A nil result matches all items. ok is false if no rule is included.
func (rs rules) union(verb record.Verbs, selects func(pattern) bool) (where []byte, ok bool) {
	var filters [][]byte
	for _, r := range rs {
		if r.allow&verb == 0 || !selects(r.pattern) {
			continue
		}
		if r.where == nil {
			return nil, true
		}
		filters = append(filters, r.where)
	}
	switch len(filters) {
	case 0:
		return nil, false
	case 1:
		return filters[0], true
	}
	return fmt.Appendf(nil, `{"$or":[%s]}`, bytes.Join(filters, []byte(","))), true
}

// readable returns a filter for the items of collection that the rules allow reading. A nil filter matches
// all items. ok is false if no item may be read.
func (rs rules) readable(collection Resource) (where *filter.Filter, ok bool) {
	var narrowest *rule
	for i := range rs {
		if r := &rs[i]; r.pattern.matches(collection) && (narrowest == nil || narrowest.pattern.covers(r.pattern)) {
			narrowest = r
		}
	}
	if narrowest == nil || narrowest.readable.IsZero() {
		return nil, false
	}
	return narrowest.readable, true
}

// covers reports whether p matches every resource that the other pattern matches. Both are patterns of rules.
func (p pattern) covers(other pattern) bool {
	if other.wildcard {
		return p.wildcard && strings.HasPrefix(other.text, p.text)
	}
	kind, name, _ := strings.Cut(other.text, "/")
	return p.matches(Resource{kind + "/", name})
}

// Scope returns the filters that restrict which items the token may read. It returns nil if the token has
// no rules, in which case MayRead alone decides.
func (t *Token) Scope() *filter.Scope {
	if t == nil {
		return nil
	}
	return t.scope
}

// newScope returns the Scope of a token with rules.
func (t *Token) newScope() *filter.Scope {
	nothing := new(filter.Filter)
	return &filter.Scope{ID: string(t.Principal), Filter: func(model record.Model, name string) *filter.Filter {
		collection := Documents(name)
		if model == record.Vectors {
			collection = Vectors(name)
		}
		if t.readsAll(collection) {
			return nil
		}
		if where, ok := t.rules.readable(collection); ok {
			return where
		}
		return nothing
	}}
}

// Rules returns the token's rules for collection, or nil if there are none. If the token has no write
// access to the whole collection, these rules decide which of its items may be written.
func (t *Token) Rules(collection Resource) (list []record.Rule) {
	base := record.Rule{Model: record.Documents, Collection: collection.name, Allow: record.Read}
	if collection.kind == kindVector {
		base.Model = record.Vectors
	}
	for _, r := range t.rules {
		if r.pattern.matches(collection) {
			list = append(list, record.Rule{
				Model: base.Model, Collection: base.Collection,
				Allow: r.allow, Where: r.where,
			})
		}
	}
	if list != nil && t.readsAll(collection) {
		list = append(list, base)
	}
	return list
}

// Narrow restricts the JSON filter in the "where" argument, so that it matches only the items of collection
// on which the token allows verb. ok is false if the token has neither write access to the collection nor a
// rule that allows verb.
func (t *Token) Narrow(collection Resource, verb record.Verbs, where []byte) (narrowed []byte, ok bool) {
	if t.MayWrite(collection) {
		return where, true
	}
	allowed, ok := t.rules.union(verb, func(p pattern) bool { return p.matches(collection) })
	if allowed == nil {
		return where, ok
	}
	return fmt.Appendf(nil, `{"$and":[%s,%s]}`, allowed, where), true
}
