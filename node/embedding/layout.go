package embedding

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"strconv"
	"strings"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/filter"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// The package stores the following. HASH stands for the name of a collection of documents, N for the number of an
// index, and ID for the hash of a document's id.
//
//	_kissvdb.embed.lease         the id of the node that does the work
//	_kissvdb.embed:HASH          a source
//	_kissvdb.HASH.N              a vector collection with a point for each passage; see metadata
//	_kissvdb.HASH.N:report       a report
//	_kissvdb.HASH.N:questions    a questionFailure
//	_kissvdb.HASH.N:doc:ID       a manifest
//	_kissvdb.HASH.N:failed:ID    a failure
//
// Every name is computed, so no stored value can direct a write to other data. Exports and partial restores leave out
// the names that access.IsBookkeeping recognizes.
const (
	reservedPrefix = "_kissvdb."
	controlPrefix  = reservedPrefix + "embed"
	leaseKey       = record.EmbedLeaseKey
	sourcePrefix   = record.EmbedSourcePrefix
)

// source is an embedded collection of documents. Each change of it stops the writes that were based on its previous
// revision.
type source struct {
	Collection string `json:"collection"`
	Active     *index `json:"active"`
	Next       *index `json:"next,omitzero"` // replaces Active once it has caught up
	// Round counts the calls of Service.Retry. Reports and failures of earlier rounds are void.
	Round uint64 `json:"round,omitzero"`

	revision uint64
}

// index describes the passages that one setting makes of a source. It is immutable.
type index struct {
	// Number is random, so that the remains of a dropped index are never mistaken for a later index.
	Number  uint64  `json:"number"`
	Setting Setting `json:"setting"`
	Probe   []byte  `json:"probe"` // the vector of probeText, as record.AppendVector encodes it
	// Checksum reveals an edit of the other fields, after which the passages would no longer follow from them.
	Checksum string `json:"checksum"`

	source       *source
	name         string // the name of the vector collection
	probe        []float32
	filterFields *filter.Fields // nil if the setting has none
}

// metadata is the metadata of a passage's point.
type metadata struct {
	owner
	Field string `json:"field"`
	Title string `json:"title,omitzero"`
	Text  string `json:"text"`
}

// owner is the part of the metadata that all passages of a document share.
type owner struct {
	ID     string         `json:"id"`
	Filter jsontext.Value `json:"filter"` // the document, reduced to the filter fields
}

// manifest lists the passages of one version of a document. It is written before their points and deleted after
// them, so the index has no other points of that document.
type manifest struct {
	ID       string   `json:"id"`
	Version  string   `json:"version"` // see versionOf
	Passages []string `json:"passages"`
}

// failure records that a document, or some of its passages, are set aside.
type failure struct {
	Failure
	Round    uint64   `json:"round,omitzero"`
	Passages []string `json:"passages,omitempty"` // empty if the whole document is set aside
}

// report is what the holder of the lease has last told the other nodes about an index.
type report struct {
	// Done is the offset up to which all changes are embedded or set aside. It is zero during the first build.
	Done    uint64 `json:"done"`
	Queued  int    `json:"queued"`
	Error   string `json:"error,omitzero"`
	Held    string `json:"held,omitzero"` // the reason why the next index does not become active at Done
	Round   uint64 `json:"round,omitzero"`
	Cluster string `json:"cluster"` // the cluster in which Done is an offset
}

func sourceKey(collection string) string { return sourcePrefix + nameHash(collection) }

func (x *index) reportKey() string      { return x.name + ":report" }
func (x *index) questionKey() string    { return x.name + ":questions" }
func (x *index) manifestPrefix() string { return x.name + ":doc:" }
func (x *index) failurePrefix() string  { return x.name + ":failed:" }
func (x *index) documentPrefix() string { return record.DocumentKey(x.source.Collection, "") }

func (x *index) manifestKey(id string) string { return x.manifestPrefix() + digest(id) }
func (x *index) failureKey(id string) string  { return x.failurePrefix() + digest(id) }

func nameHash(collection string) string {
	sum := sha256.Sum256([]byte(collection))
	return hex.EncodeToString(sum[:8])
}

// digest returns a short name for a list of texts.
func digest(texts ...string) string {
	h := sha256.New()
	for _, text := range texts {
		fmt.Fprintf(h, "%d:%s", len(text), text)
	}
	return base64.RawURLEncoding.EncodeToString(h.Sum(nil)[:16])
}

// decodeSource decodes and validates the item of a source.
func decodeSource(item *state.Item) (*source, error) {
	src, ok := decode[source](item)
	ok = ok && src.Active != nil && item.Key() == sourceKey(src.Collection)
	for _, x := range src.indexes() {
		ok = ok && x.attach(&src)
	}
	if !ok {
		return nil, fault.New(fault.WrongType,
			"the key %s does not hold a valid setting: run kissvdb embed set again", item.Key())
	}
	src.revision = item.Revision
	return &src, nil
}

// indexes returns the active index, followed by the next index during a switch.
func (src *source) indexes() []*index {
	if src.Next == nil {
		return []*index{src.Active}
	}
	return []*index{src.Active, src.Next}
}

// check returns the operation that fails once src has changed.
func (src *source) check() *record.StateCheck {
	return &record.StateCheck{Key: []byte(sourceKey(src.Collection)), Revision: src.revision}
}

// put returns the operation that stores src, unless it has changed since it was read.
func (src *source) put() *record.StatePut {
	op := putKey(sourceKey(src.Collection), src)
	op.IfRevision = record.Some(src.revision)
	return op
}

// isCurrent reports whether v has the same revision of src.
func (src *source) isCurrent(v *fsm.View) bool {
	item := get(v, sourceKey(src.Collection))
	return item != nil && item.Revision == src.revision
}

// attach fills in the fields of a decoded index, and reports whether the index is valid.
func (x *index) attach(src *source) bool {
	if x.Checksum != x.checksum() || x.Setting.validate() != nil || len(x.Probe) == 0 || len(x.Probe)%4 != 0 {
		return false
	}
	x.source = src
	x.name = fmt.Sprintf("%s%s.%d", reservedPrefix, nameHash(src.Collection), x.Number)
	x.probe = record.DecodeVector(nil, x.Probe)
	x.filterFields, _ = filter.ParseFields(x.Setting.FilterFields) // This fails only if there are none.
	return true
}

func (x *index) checksum() string {
	return digest(strconv.FormatUint(x.Number, 10), string(encode(&x.Setting)), string(x.Probe))
}

func (x *index) isNext() bool { return x == x.source.Next }

// exists reports whether v has the vector collection of x.
func (x *index) exists(v *fsm.View) bool {
	_, exists, _ := v.Vectors.Get(x.name, "", v.Time)
	return exists
}

// lastReport returns the report on x in v, or the zero report if there is none that still holds.
func (x *index) lastReport(v *fsm.View, cluster string) report {
	r, _ := decode[report](get(v, x.reportKey()))
	if r.Cluster != cluster || r.Round != x.source.Round || r.Done > v.Offset || !x.exists(v) {
		return report{}
	}
	if !x.isNext() {
		r.Held = "" // The switch has ended before the next report.
	}
	return r
}

// get returns the item of a key, or nil.
func get(v *fsm.View, key string) *state.Item {
	item, _ := v.State.Get(key, v.Time)
	return item
}

// decode returns the value of item. ok is false if item is nil or has another type of value.
func decode[T any](item *state.Item) (value T, ok bool) {
	var decoded T
	if item == nil || json.Unmarshal([]byte(item.Value()), &decoded) != nil {
		return value, false
	}
	return decoded, true
}

// encode returns the JSON of a value of this package, all of whose types can be encoded.
func encode(value any) []byte {
	encoded, _ := json.Marshal(value, jsontext.AllowInvalidUTF8(true), jsontext.AllowDuplicateNames(true))
	return encoded
}

func putKey(key string, value any) *record.StatePut {
	return &record.StatePut{Key: []byte(key), Value: encode(value)}
}

func deleteKey(key string) *record.StateDelete { return &record.StateDelete{Key: []byte(key)} }

// member returns a string in a JSON object without decoding what follows it, or "" if there is no such string.
func member(object, name string) string { return strings.Join(filter.StringsAt(object, name), "") }
