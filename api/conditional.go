package api

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

// Conditional requests (RFC 9110, section 13). The entity tag of a key or a document is its
// revision.

const (
	ifMatch     = "If-Match"
	ifNoneMatch = "If-None-Match"
)

// entityTags is the value of If-Match or If-None-Match.
type entityTags struct {
	present bool
	// any is true if the header contains *.
	any bool
	// revisions holds the numeric tags in ascending order. Other tags are dropped, because they never
	// match.
	revisions []uint64
}

// parseTags parses the values of an If-Match or If-None-Match header. Weak tags are treated as strong,
// because proxies weaken the tags of responses that they compress. The quotes around a tag are optional.
func parseTags(lines []string) entityTags {
	tags := entityTags{present: lines != nil}
	for _, line := range lines {
		for tag := range strings.SplitSeq(line, ",") {
			tag = strings.TrimSpace(tag)
			tags.any = tags.any || tag == "*"
			digits := strings.Trim(strings.TrimPrefix(tag, "W/"), `"`)
			if revision, err := strconv.ParseUint(digits, 10, 64); err == nil {
				tags.revisions = append(tags.revisions, revision)
			}
		}
	}
	slices.Sort(tags.revisions)
	return tags
}

func (t entityTags) match(revision uint64) bool {
	return t.any || slices.Contains(t.revisions, revision)
}

// checkUnconditional refuses a write with a precondition that its route cannot evaluate.
func checkUnconditional(h http.Header, rt *route) error {
	if !rt.writes() || rt.revisioned {
		return nil
	}
	for _, header := range []string{ifMatch, ifNoneMatch} {
		if tags := parseTags(h[header]); tags.present && (!tags.any || header != rt.implied) {
			return fault.New(fault.InvalidArgument,
				"%s works only on a single key or document; "+
					"the operations of batches and transactions take if_revision", header)
		}
	}
	return nil
}

// replyRevision answers the read of a key or a document, subject to the preconditions of r.
func replyRevision(w *response, r *request, offset, revision uint64, body any) error {
	w.setOffset(offset)
	w.setETag(revision)
	if tags := parseTags(r.Header[ifMatch]); tags.present && !tags.match(revision) {
		r.conditional = true
		return fault.New(fault.RevisionMismatch, "If-Match does not match revision %d", revision)
	}
	if parseTags(r.Header[ifNoneMatch]).match(revision) {
		w.WriteHeader(http.StatusNotModified)
		return nil
	}
	return w.sendJSON(http.StatusOK, body)
}

// mergePrecondition determines the precondition for a request that writes the given key. It merges the
// if_revision query parameter and the If-Match and If-None-Match headers into *ifRevision, and fails if they
// contradict each other. mustExist is true if the only condition is "If-Match: *".
func mergePrecondition(
	r *request, store *node.State, key string, ifRevision *record.Optional,
) (mustExist bool, err error) {
	if err := r.query.merge("if_revision", ifRevision); err != nil {
		return false, err
	}
	match, noneMatch := parseTags(r.Header[ifMatch]), parseTags(r.Header[ifNoneMatch])
	r.conditional = match.present || noneMatch.present
	header, want := ifNoneMatch, uint64(0)
	switch {
	case !r.conditional:
		return false, nil
	case match.present && noneMatch.present:
		return false, fault.New(fault.InvalidArgument, "If-Match and If-None-Match exclude each other")
	case noneMatch.present && !noneMatch.any:
		return false, fault.New(fault.InvalidArgument, "If-None-Match must be * on a write")
	case match.any && *ifRevision == record.Some(0):
		return false, fault.New(fault.InvalidArgument, "If-Match: * contradicts if_revision 0")
	case match.any:
		return !ifRevision.Set, nil
	case match.present:
		header = ifMatch
		if want, err = chooseRevision(r, store, key, match.revisions); err != nil {
			return false, err
		}
	}
	if ifRevision.Set && ifRevision.Value != want {
		return false, fault.New(fault.InvalidArgument, "%s contradicts if_revision %d", header, ifRevision.Value)
	}
	*ifRevision = record.Some(want)
	return false, nil
}

// chooseRevision picks one of the revisions that If-Match lists, because the store can check a write against
// only a single revision. It picks the highest listed revision that does not exceed the key's current revision.
//
// This rule lets a retry pick the same revision as a successful first attempt. For example, if the header lists
// 3 and 7, and the first attempt took the key from revision 3 to 4, the retry picks 3 again. The retry would
// pick a different revision if the header also listed 4.
func chooseRevision(r *request, store *node.State, key string, revisions []uint64) (uint64, error) {
	switch len(revisions) {
	case 0:
		return 0, fault.New(fault.RevisionMismatch, `If-Match names no revision; it takes an ETag such as "3"`)
	case 1:
		return revisions[0], nil
	}
	item, _, err := store.Get(r.deadline(), key, node.Read{Linearizable: true, Scope: r.level.Scope})
	if fault.Is(err, fault.NotFound) {
		return revisions[len(revisions)-1], nil
	}
	if err != nil {
		return 0, err
	}
	reached, _ := slices.BinarySearch(revisions, item.Revision+1)
	return revisions[cmp.Or(reached, 1)-1], nil
}
