package filter

import (
	"cmp"
	"math/big"
	"slices"
	"strconv"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// Limits of an update.
const (
	maxEdits = 1024
	// MaxNesting is how deep the arrays and objects of a stored value may be nested.
	MaxNesting = 128
	// maxDigits limits the number of digits and the exponent of the operands of an update's "add".
	maxDigits = 64
)

// Update is a parsed record.DocUpdate.
type Update struct {
	Filter *Filter
	// Sort orders the matching documents. Nil means that they are ordered by id.
	Sort *Sort

	// FiltersByTime is set if the filter contains $now.
	FiltersByTime bool

	edits []edit
}

// edit changes the value at a path.
type edit struct {
	path  string
	rest  string // the part of path below the object being edited
	value string // the JSON operand, or "" to remove the member
	add   bool   // whether value is added to the current number
	timed bool   // whether value contained $now
	// strict makes it an error to remove a path that passes through an array. Without strict, such a
	// removal does nothing.
	strict bool
}

// ParseUpdate parses r by the rules of the given record format, and resolves $now relative to now. Whether
// it fails does not depend on format or now. The error is a *fault.Error with code InvalidArgument.
func ParseUpdate(r *record.DocUpdate, format uint64, now int64) (u *Update, err error) {
	u = &Update{edits: make([]edit, 0, 4)}
	times := resolver{now: now}
	if u.Filter, err = Parse([]byte(times.resolve(string(r.Filter)))); times.err != nil || err != nil {
		return nil, cmp.Or(times.err, err)
	}
	u.FiltersByTime = times.resolved > 0
	if _, exact := u.Filter.ID(); r.Upsert && (!exact || u.Filter.root.op != opEqual) {
		return nil, invalid(`upsert needs a filter that is only an id, such as {"%s":"a"}`, IDPath)
	}
	if len(r.Sort) > 0 {
		if slices.ContainsFunc(r.Sort, func(path string) bool { return strings.TrimPrefix(path, "-") == scoreField }) {
			return nil, invalid("an update cannot be sorted by %s", scoreField)
		}
		if u.Sort, err = ParseSort(r.Sort); err != nil {
			return nil, err
		}
	}
	if n := countMembers(r.Set) + len(r.Unset) + countMembers(r.Add); n > maxEdits {
		return nil, invalid("the update changes %d fields, at most %d are allowed", n, maxEdits)
	}
	times.literals = true
	for s := (scanner{text: string(r.Set)}); s.next(); {
		path, value := s.name(), s.value()
		if inner := (scanner{text: value}); kindOf(value) == kindObject && inner.next() {
			if name := inner.name(); isOperator(name) && name != nowOperator && name != literalOperator {
				return nil, invalid(`unknown operator %s in set at %s; to store this object, wrap it in {"%s":...}`,
					quoteOperator(name), quote(path), literalOperator)
			}
		}
		before := times.resolved
		value = times.resolve(value)
		u.edits = append(u.edits, edit{path: path, value: value, timed: times.resolved > before})
	}
	for _, path := range r.Unset {
		u.edits = append(u.edits, edit{path: path, strict: format >= record.FormatUnsetInArrays})
	}
	for s := (scanner{text: string(r.Add)}); s.next(); {
		u.edits = append(u.edits, edit{path: s.name(), value: s.value(), add: true})
	}
	return u, cmp.Or(times.err, u.checkEdits())
}

// countMembers returns the number of members of a compact object, which may be nil.
func countMembers(object []byte) (n int) {
	for s := (scanner{text: string(object)}); s.next(); n++ {
		s.name()
		s.value()
	}
	return n
}

// checkEdits returns an error if an edit is invalid or the paths of two edits overlap. It also initializes
// edit.rest.
func (u *Update) checkEdits() error {
	if len(u.edits) == 0 {
		return invalid("the update changes nothing: it needs set, unset or add")
	}
	paths := make([]string, len(u.edits))
	for i := range u.edits {
		e := &u.edits[i]
		e.rest, paths[i] = e.path, e.path+"."
		switch {
		case isOperator(e.path) || strings.Contains("."+paths[i], ".."):
			return invalid("%s is not the path of a field", quote(e.path))
		case strings.Count(paths[i], ".")+nesting(e.value) > MaxNesting:
			return invalid("%s would be nested more than %d deep", quote(e.path), MaxNesting)
		case e.add && !isAddend(e.value):
			return invalid("add at %s takes a number of at most %d digits, not %s",
				quote(e.path), maxDigits, clip(e.value))
		}
	}
	slices.Sort(paths)
	for i, path := range paths[1:] {
		if strings.HasPrefix(path, paths[i]) {
			return invalid("the update changes %s twice", quote(path[:len(path)-1]))
		}
	}
	return nil
}

// nesting returns how deep the arrays and objects of a value are nested.
func nesting(value string) (deepest int) {
	for at, depth := 0, 0; at < len(value); at++ {
		switch value[at] {
		case '"':
			at = stringEnd(value, at) - 1
		case '{', '[':
			depth++
			deepest = max(deepest, depth)
		case '}', ']':
			depth--
		}
	}
	return deepest
}

// HasNow reports whether the filter or a value has $now.
func (u *Update) HasNow() bool {
	return u.FiltersByTime || slices.ContainsFunc(u.edits, func(e edit) bool { return e.timed })
}

// SetsTimeIn reports whether the update writes a $now value into a top-level member on which the given
// filter or sort order depends.
func (u *Update) SetsTimeIn(f *Filter, by *Sort) bool {
	var read []pathQuery
	if f != nil {
		read = f.paths
	}
	if by != nil {
		read = slices.Concat(read, by.queries)
	}
	for _, e := range u.edits {
		member, _, _ := strings.Cut(e.path, ".")
		inMember := func(q pathQuery) bool { return strings.HasPrefix(q.path+".", member+".") }
		if e.timed && slices.ContainsFunc(read, inMember) {
			return true
		}
	}
	return false
}

// Apply applies the update to doc and returns the result as compact JSON. Existing members keep their
// position, and unchanged members keep their bytes. Missing parent objects are created.
func (u *Update) Apply(doc string) ([]byte, *fault.Error) {
	return appendEdited(make([]byte, 0, len(doc)+32), doc, u.edits)
}

func appendEdited(dst []byte, object string, edits []edit) ([]byte, *fault.Error) {
	if kindOf(object) != kindObject {
		array := kindOf(object) == kindArray
		i := slices.IndexFunc(edits, func(e edit) bool { return e.value != "" || e.strict && array })
		switch {
		case i < 0:
			return append(dst, object...), nil // All edits are removals, and a non-object has nothing to remove.
		case object != "":
			return nil, fault.New(fault.WrongType,
				"%s cannot be changed: the value that would contain it is not an object", quote(edits[i].path))
		}
	}
	members, indexes := membersOf(object)
	// nested maps the index of a member to the edits inside that member.
	nested := map[int][]edit{}
	for _, e := range edits {
		name, rest := e.rest, ""
		if _, whole := indexes[name]; !whole {
			name, rest, _ = strings.Cut(name, ".")
		}
		i, exists := indexes[name]
		if !exists {
			i, indexes[name] = len(members), len(members)
			members = append(members, patchMember{name: string(appendQuoted(nil, name)) + ":"})
		}
		var refused *fault.Error
		e.rest = rest
		if rest != "" {
			nested[i] = append(nested[i], e)
		} else if members[i].value, refused = e.apply(members[i].value); refused != nil {
			return nil, refused
		}
	}
	dst = append(dst, '{')
	empty := len(dst)
	for i, m := range members {
		before := len(dst)
		dst = append(appendComma(dst, empty), m.name...)
		start := len(dst)
		var refused *fault.Error
		if nested[i] == nil {
			dst = append(dst, m.value...)
		} else if dst, refused = appendEdited(dst, m.value, nested[i]); refused != nil {
			return nil, refused
		}
		if len(dst) == start {
			dst = dst[:before]
		}
	}
	return append(dst, '}'), nil
}

// apply returns the value that replaces old. In both, "" stands for an absent member. Sums are exact.
func (e *edit) apply(old string) (string, *fault.Error) {
	if !e.add {
		return e.value, nil
	}
	if old != "" && kindOf(old) != kindNumber {
		return "", fault.New(fault.WrongType, "cannot add to %s: it is not a number", quote(e.path))
	}
	if old = cmp.Or(old, "0"); isAddend(old) {
		if sum, ok := add(old, e.value); ok {
			return sum, nil
		}
	}
	return "", fault.New(fault.OutOfRange, "the sum at %s would exceed 64 bits, or %d digits", quote(e.path), maxDigits)
}

// isAddend reports whether value is a valid operand of "add": a number whose digit count and exponent do
// not exceed maxDigits.
func isAddend(value string) bool {
	if kindOf(value) != kindNumber {
		return false
	}
	d := parseDecimal(value)
	if d.digits == "" {
		return true
	}
	return len(value) <= 4*maxDigits && len(d.digits) <= maxDigits &&
		d.hugePoint == "" && max(d.point, -d.point) <= maxDigits
}

// add returns the exact sum of two JSON numbers, and false if its integer part does not fit in an int64.
func add(a, b string) (string, bool) {
	x, errX := strconv.ParseInt(a, 10, 63)
	y, errY := strconv.ParseInt(b, 10, 63)
	if errX == nil && errY == nil {
		return strconv.FormatInt(x+y, 10), true
	}
	sum := new(big.Rat)
	for _, addend := range []string{a, b} {
		// A zero adds nothing. Skip it instead of parsing it, because isAddend accepts a zero with an
		// arbitrarily large exponent.
		if parseDecimal(addend).digits == "" {
			continue
		}
		n, ok := new(big.Rat).SetString(addend)
		if !ok {
			return "", false
		}
		sum.Add(sum, n)
	}
	decimals, _ := sum.FloatPrec()
	return sum.FloatString(decimals), new(big.Int).Quo(sum.Num(), sum.Denom()).IsInt64()
}
