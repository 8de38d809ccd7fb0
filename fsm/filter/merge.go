package filter

// Merge appends doc with a JSON merge patch (RFC 7396) applied. Both are compact. Members
// that the patch does not name keep their position and their bytes; those that it adds
// follow, in its order.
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
				change, changes[i].value = changes[i].value, "null" // it is done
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
	name  string // as it is written, with the colon
	value string
}

// membersOf returns the members of an object, and the index of each by its name.
func membersOf(object string) (members []patchMember, indexes map[string]int) {
	indexes = map[string]int{}
	for s := (scanner{text: object}); s.next(); {
		start := s.at
		indexes[s.name()] = len(members)
		members = append(members, patchMember{name: object[start:s.at], value: s.value()})
	}
	return members, indexes
}

// appendComma appends a comma unless the object in dst, which begins at empty, has no
// members yet.
func appendComma(dst []byte, empty int) []byte {
	if len(dst) == empty {
		return dst
	}
	return append(dst, ',')
}
