package embedding

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/node"
)

// lookups is the number of items that are looked up in one view of the store, for which writes have to wait.
const lookups = 128

// difference is what separates an index from one version of a document.
//
// The removals must be written before the additions, and both in order, but they need not share a transaction.
// Whatever part of them has been written, the next comparison finds the rest.
type difference struct {
	doc       *document
	removals  []node.Operation // deletes, which a cluster accepts even if it is full
	additions []node.Operation
	missing   []passage // the passages that still need the provider
	isEdit    bool      // whether the index has passages of some version of the document
}

func (d *difference) need() need {
	content := xxhash.New()
	for _, p := range d.doc.passages {
		_, _ = content.WriteString(p.id) // This cannot fail.
	}
	return need{len(d.missing), content.Sum64(), group{filter: xxhash.Sum64(d.doc.Filter), isEdit: d.isEdit}}
}

func (d *difference) isEmpty() bool { return len(d.removals)+len(d.additions)+len(d.missing) == 0 }

// holdings is what an index has for a document.
type holdings struct {
	manifest, failure *state.Item
	listed            []string          // the passages in the manifest
	points            map[string]string // the metadata of those that have a point
}

// providerResults is what the provider has said about some passages, by their ids. The zero value is empty.
type providerResults struct {
	vectors  map[string][]float32
	refusals map[string]string
	suspects map[string]bool // the passages that have failed, but have had no trial
	// parsed holds the documents from which the passages came, so that they need not be split again.
	parsed map[string]*document
}

func newProviderResults() *providerResults {
	return &providerResults{
		vectors: map[string][]float32{}, refusals: map[string]string{}, suspects: map[string]bool{},
		parsed: map[string]*document{},
	}
}

// compare returns the difference between x and the document with the given id. The additions store those of the
// document's passages that are in results.
func (s *Service) compare(ctx context.Context, x *index, id string, results *providerResults) (*difference, error) {
	item, has, err := s.readHoldings(ctx, x, id)
	if err != nil {
		return nil, err
	}
	doc := results.parsed[id]
	if doc == nil || doc.item != item {
		doc = x.parse(id, item)
	}
	return x.differenceTo(doc, has, results), nil
}

func (x *index) differenceTo(doc *document, has *holdings, results *providerResults) *difference {
	d := &difference{doc: doc, isEdit: has.manifest != nil}
	d.removeObsolete(x, has)
	d.updateFilters(x, has)
	refused := d.recordFailure(x, has, results)
	d.addPoints(x, has, results, refused)
	return d
}

// readHoldings returns the item of a document, which may be nil, and what x has for it.
func (s *Service) readHoldings(ctx context.Context, x *index, id string) (item *state.Item, has *holdings, err error) {
	has = &holdings{points: map[string]string{}}
	manifestKey, failureKey := x.manifestKey(id), x.failureKey(id)
	err = s.view(ctx, func(v *fsm.View) {
		item, has.manifest, has.failure = get(v, x.documentPrefix()+id), get(v, manifestKey), get(v, failureKey)
	})
	if err != nil {
		return nil, nil, err
	}
	m, _ := decode[manifest](has.manifest)
	has.listed = m.Passages
	for ids := range slices.Chunk(has.listed, lookups) {
		err := s.view(ctx, func(v *fsm.View) {
			for _, id := range ids {
				if point, _, found := v.Vectors.Get(x.name, id, v.Time); found {
					has.points[id] = point.Meta
				}
			}
		})
		if err != nil {
			return nil, nil, err
		}
	}
	return item, has, ctx.Err()
}

// removeObsolete deletes the passages that the document no longer has.
func (d *difference) removeObsolete(x *index, has *holdings) {
	for _, id := range has.listed {
		if _, stored := has.points[id]; stored && !d.doc.ids[id] {
			d.removals = append(d.removals, &record.VectorDelete{Collection: []byte(x.name), ID: []byte(id)})
		}
	}
	if has.manifest != nil && len(d.doc.passages) == 0 {
		d.removals = append(d.removals, deleteKey(has.manifest.Key()))
	}
}

// updateFilters copies changed filter fields to the passages that stay.
func (d *difference) updateFilters(x *index, has *holdings) {
	prefix := d.doc.metadataPrefix()
	for _, p := range d.doc.passages {
		if stored, ok := has.points[p.id]; !ok || strings.HasPrefix(stored, prefix) {
			continue
		}
		meta := d.doc.metadata(p)
		update := record.VectorUpdate{Collection: []byte(x.name), ID: []byte(p.id), Meta: meta, SetMeta: true}
		d.additions = append(d.additions, &record.VectorPatch{VectorUpdate: update, MaxBytes: uint64(len(meta))})
	}
}

// recordFailure brings the document's failure up to date, and returns the ids of the passages that are set aside.
func (d *difference) recordFailure(x *index, has *holdings, results *providerResults) (refused map[string]bool) {
	refused = map[string]bool{}
	f := failure{Failure: Failure{ID: d.doc.ID}, Round: x.source.Round}
	if old, _ := decode[failure](has.failure); old.Round == f.Round {
		f.Error = old.Error
		for _, id := range old.Passages {
			refused[id] = true
		}
	}
	for _, p := range d.doc.passages {
		if message, ok := results.refusals[p.id]; ok {
			refused[p.id], f.Error = true, message
		}
		if refused[p.id] {
			f.Passages = append(f.Passages, p.id)
		}
	}
	if len(f.Passages) == 0 {
		f.Error = d.doc.excess
	}
	if f.Error != "" {
		d.putIfChanged(has.failure, putKey(x.failureKey(f.ID), &f))
	} else if has.failure != nil {
		d.removals = append(d.removals, deleteKey(has.failure.Key()))
	}
	return refused
}

// addPoints stores the new passages that have a vector in results, and notes the others as missing.
func (d *difference) addPoints(x *index, has *holdings, results *providerResults, refused map[string]bool) {
	var points []node.Operation
	for _, p := range d.doc.passages {
		_, stored := has.points[p.id]
		switch vector := results.vectors[p.id]; {
		case stored || refused[p.id]:
		case vector == nil:
			d.missing = append(d.missing, p)
		default:
			points = append(points, &record.VectorPut{
				Collection: []byte(x.name), ID: []byte(p.id),
				Vector: record.AppendVector(nil, vector), Meta: d.doc.metadata(p),
			})
		}
	}
	if len(points) > 0 {
		d.putIfChanged(has.manifest, putKey(x.manifestKey(d.doc.ID), d.doc.manifest()))
		d.additions = append(d.additions, points...)
	}
}

func (d *difference) putIfChanged(old *state.Item, put *record.StatePut) {
	if old == nil || old.Value() != string(put.Value) {
		d.additions = append(d.additions, put)
	}
}

// sweep calls visit with pages of the ids of all documents that exist, and then of the deleted documents for which
// x still has something. It stops at the first error.
func (s *Service) sweep(ctx context.Context, x *index, visit func(ids []string) error) error {
	documents := x.documentPrefix()
	err := s.eachPage(ctx, documents, func(items []*state.Item) error {
		ids := make([]string, len(items))
		for i, item := range items {
			ids[i] = strings.Clone(item.Key()[len(documents):]) // A key keeps its whole document alive.
		}
		return visit(ids)
	})
	if err != nil {
		return err
	}
	visitDeleted := func(items []*state.Item) error {
		ids := make([]string, len(items))
		for i, item := range items {
			ids[i] = member(item.Value(), "id")
		}
		err := s.view(ctx, func(v *fsm.View) {
			ids = slices.DeleteFunc(ids, func(id string) bool { return get(v, documents+id) != nil })
		})
		if err != nil {
			return err
		}
		return visit(ids)
	}
	if err := s.eachPage(ctx, x.manifestPrefix(), visitDeleted); err != nil {
		return err
	}
	return s.eachPage(ctx, x.failurePrefix(), visitDeleted)
}

// errEnough ends a visit of pages early.
var errEnough = errors.New("no further page is needed")

// eachPage calls visit with pages of the items whose keys have the given prefix. Each page is read at a later
// offset. It stops at the first error.
func (s *Service) eachPage(ctx context.Context, prefix string, visit func([]*state.Item) error) error {
	for after := ""; ctx.Err() == nil; {
		items, _, err := s.node.State.List(ctx, prefix, after, lookups, state.AllKeys, node.Read{Continues: true})
		if err != nil || len(items) == 0 {
			return err
		}
		if err := visit(items); err != nil {
			return err
		}
		after = items[len(items)-1].Key()
	}
	return ctx.Err()
}
