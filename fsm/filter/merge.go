package filter

// Merge applies a JSON merge patch (RFC 7396) to doc and appends the result to dst. doc and patch must be
// compact JSON. Members that the patch does not name keep their position and their bytes. New members are
// added at the end, in the order of the patch.
func Merge(dst []byte, doc, patch string) []byte {
	if kindOf(patch) != kindObject {
		return append(dst, patch...)
	}
	changes, indexes := membersOf(patch)
	dst = append(dst, '{')
	empty := len(dst)
	if kindOf(doc) == kindObject {
		for s := (scanner{text: doc}); s.next(); {
			start := s.at
			i, changed := indexes[s.name()]
			colon := s.at
			old := s.value()
			var change string
			if changed {
				// Mark the change as used by setting it to null. The loop below, which appends the patch's
				// new members, skips nulls.
				change, changes[i].value = changes[i].value, "null"
			}
			if change == "null" {
				continue
			}
			dst = appendComma(dst, empty)
			if changed {
				dst = Merge(append(dst, doc[start:colon]...), old, change)
			} else {
				dst = append(dst, doc[start:s.at]...)
			}
		}
	}
	for _, added := range changes {
		if added.value != "null" {
			dst = Merge(append(appendComma(dst, empty), added.name...), "", added.value)
		}
	}
	return append(dst, '}')
}

// patchMember is a member of a patch.
type patchMember struct {
	name  string // the quoted name as written, including the colon
	value string
}

// membersOf returns the members of a JSON object, and a map from each name to its index in members.
func membersOf(object string) (members []patchMember, indexes map[string]int) {
	indexes = map[string]int{}
	for s := (scanner{text: object}); s.next(); {
		start := s.at
		indexes[s.name()] = len(members)
		members = append(members, patchMember{name: object[start:s.at], value: s.value()})
	}
	return members, indexes
}

// appendComma appends a comma unless the object being written has no members yet. empty is the length that
// dst had right after the opening brace.
func appendComma(dst []byte, empty int) []byte {
	if len(dst) == empty {
		return dst
	}
	return append(dst, ',')
}
