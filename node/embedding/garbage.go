package embedding

import (
	"context"
	"regexp"
	"slices"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/fsm/vector"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

// indexName matches the collection and the keys of an index. Its groups are the index's name and the source's hash.
var indexName = regexp.MustCompile(`^(` + regexp.QuoteMeta(reservedPrefix) + `([0-9a-f]{16})\.\d+)(?::|$)`)

// collectGarbage deletes the orphans, or arranges for another attempt.
func (s *Service) collectGarbage(ctx context.Context) {
	if s.deleteOrphans(ctx) != nil {
		s.orphans.Notify()
	}
}

// deleteOrphans deletes the indexes that no source names. A source names an index before anything of it is stored,
// and never again once it has stopped, so this needs neither the lease nor recent data.
func (s *Service) deleteOrphans(ctx context.Context) error {
	var keys *state.Store
	var collections []*vector.Reader
	err := s.view(ctx, func(v *fsm.View) { keys, collections = v.State.Copy(), v.Vectors.Readers(v.Offset, v.Time) })
	if err != nil {
		return err
	}
	for _, name := range findOrphans(keys, collections) {
		if err := s.deleteIndex(ctx, name); err != nil {
			return err
		}
	}
	return nil
}

func findOrphans(keys *state.Store, collections []*vector.Reader) (orphans []string) {
	var matches [][]string
	for _, c := range collections {
		matches = append(matches, indexName.FindStringSubmatch(c.Name()))
	}
	for after := ""; ; {
		next := keys.List(reservedPrefix, after, 1, 0, state.AllKeys)
		if len(next) == 0 {
			break
		}
		after = next[0].Key()
		if match := indexName.FindStringSubmatch(after); match != nil {
			matches = append(matches, match)
			after = match[1] + ":" + state.End
		}
	}
	for _, match := range matches {
		if match != nil && !isNamed(keys, match[1], match[2]) {
			orphans = append(orphans, match[1])
		}
	}
	slices.Sort(orphans)
	return slices.Compact(orphans)
}

// isNamed reports whether the source with the given hash may name an index.
func isNamed(keys *state.Store, name, hash string) bool {
	item, ok := keys.Get(sourcePrefix+hash, 0)
	if !ok {
		return false
	}
	src, err := decodeSource(item)
	return err != nil || slices.ContainsFunc(src.indexes(), func(x *index) bool { return x.name == name })
}

func (s *Service) deleteIndex(ctx context.Context, name string) error {
	dropping, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	_, err := s.node.Vectors.Drop(dropping, record.VectorDrop{Collection: []byte(name)}, nil)
	if err != nil && !fault.Is(err, fault.NotFound) {
		return err
	}
	return s.eachPage(ctx, name+":", func(items []*state.Item) error {
		deletes := make([]node.Operation, len(items))
		for i, item := range items {
			deletes[i] = deleteKey(item.Key())
		}
		_, err := transact(ctx, s.node, deletes...)
		return err
	})
}
