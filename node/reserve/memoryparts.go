package reserve

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/replication"
)

// MemoryParts maps the name of each component of a node to its memory use in bytes.
type MemoryParts map[string]int64

// A memoryPart is a component whose memory grows with requests. It is either data, or a cache that is
// evicted before writes are refused.
type memoryPart struct {
	name string
	// advice tells an operator how to shrink the part. It is empty for parts that do not count as data.
	advice string
	// outside is true if the part is allocated outside of Go's heap and lowers the heap's memory limit, instead
	// of being counted as memory in use.
	outside bool
	// index is true for indexes, which are evicted in favor of data and are not counted as in use.
	index   bool
	measure func(s memorySources) int64
}

// memorySources holds the components whose memory is measured.
type memorySources struct {
	store   *fsm.FSM
	replica *replication.Replica
}

// otherPart is the key in MemoryParts for memory that is in use but cannot be attributed to a component.
const otherPart = "other"

// memoryParts lists all parts. docs/MONITORING.md describes them, and the console has their labels.
func memoryParts() []memoryPart {
	return []memoryPart{
		{name: "keys", advice: "delete keys or documents", measure: memorySources.keys},
		{name: "vectors", advice: "delete vectors and vacuum their collection", measure: memorySources.vectors},
		{name: "tombstones", advice: "wait until tombstones are forgotten", measure: memorySources.tombstones},
		{name: "idempotency_keys", advice: "wait until idempotency keys are forgotten", measure: memorySources.answers},
		{name: "sql_transactions", advice: "end the open SQL transaction", measure: memorySources.sqlTransactions},
		{name: "log", measure: memorySources.log},
		{name: "indexes", index: true, measure: memorySources.indexes},
		{name: "update_indexes", index: true, measure: memorySources.updateIndexes},
		{name: "events", measure: memorySources.events},
		{name: "sql", outside: true, measure: memorySources.sql},
	}
}

func (s memorySources) keys() (bytes int64) {
	s.store.View(func(v *fsm.View) {
		rows, replaced := v.Docs.Memory()
		bytes = v.State.Memory() + rows + replaced
	})
	return bytes
}

func (s memorySources) vectors() int64 { return s.store.Vectors().Memory() }

func (s memorySources) tombstones() (bytes int64) {
	s.store.View(func(v *fsm.View) { bytes = v.State.Size().Deleted })
	return bytes
}

func (s memorySources) answers() (bytes int64) {
	s.store.View(func(v *fsm.View) { bytes = int64(v.Idempotency.Bytes) })
	return bytes
}

func (s memorySources) sqlTransactions() int64 { return int64(s.store.SQLTransactions().Stats().Bytes) }

func (s memorySources) updateIndexes() (bytes int64) {
	s.store.View(func(v *fsm.View) { bytes = v.State.IndexMemory() })
	return bytes
}

func (s memorySources) log() int64     { return s.replica.Memory() }
func (s memorySources) indexes() int64 { return s.store.Cache().Stats().Bytes }
func (s memorySources) events() int64  { return s.store.Events().CacheBytes() }
func (s memorySources) sql() int64     { return s.store.SQLQueries().CacheBytes() }

// measure returns the sizes of all parts. used is the total memory in use, including cached indexes.
func (s memorySources) measure(used int64) MemoryParts {
	parts := MemoryParts{}
	for _, p := range memoryParts() {
		parts[p.name] = p.measure(s)
		if !p.outside {
			used -= parts[p.name]
		}
	}
	parts[otherPart] = max(used, 0)
	return parts
}

// InUse returns the total size of the components that count as memory in use. It excludes otherPart, the
// indexes, and the components that have memoryPart.outside set.
func (p MemoryParts) InUse() (bytes uint64) {
	for _, part := range memoryParts() {
		if !part.outside && !part.index {
			bytes += uint64(p[part.name])
		}
	}
	return bytes
}

// namedParts is the maximum number of parts that the error for a refused write lists.
const namedParts = 3

// largest returns the names of up to namedParts parts, largest first. It omits parts that are smaller than
// a tenth of the largest part.
func (p MemoryParts) largest() []string {
	names := slices.SortedFunc(maps.Keys(p), func(a, b string) int {
		return cmp.Or(cmp.Compare(p[b], p[a]), cmp.Compare(a, b))
	})
	names = names[:min(len(names), namedParts)]
	if small := slices.IndexFunc(names, func(name string) bool { return p[name] < p[names[0]]/10 }); small >= 0 {
		return names[:small]
	}
	return names
}

// explain returns a phrase to append to the description of a memory shortage. The phrase names the components
// that use the most memory, and says how to shrink them. Members of version 0.3 do not report their components,
// so p may be empty, in which case the advice is generic.
func (p MemoryParts) explain() string {
	if len(p) == 0 {
		return ": delete data, or give it more memory"
	}
	var sizes, advice []string
	for _, name := range p.largest() {
		sizes = append(sizes, fmt.Sprintf("%s %d MiB", name, p[name]>>20))
		if a := adviceFor(name); a != "" && !slices.Contains(advice, a) {
			advice = append(advice, a)
		}
	}
	advice = append(advice, "give it more memory")
	return fmt.Sprintf("; the largest parts are %s: %s", strings.Join(sizes, ", "), strings.Join(advice, ", or "))
}

// adviceFor returns advice on how to shrink the named part. It returns "" for an unknown part, which a
// newer member may report.
func adviceFor(name string) string {
	for _, p := range memoryParts() {
		if p.name == name {
			return p.advice
		}
	}
	return ""
}
