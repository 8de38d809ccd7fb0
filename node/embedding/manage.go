package embedding

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/state"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

const (
	// probeTimeout leaves a provider time to load the model of a new setting.
	probeTimeout = 25 * time.Second
	// indexNumbers is the range of index.Number. Programs that copy keys can read these numbers as floats.
	indexNumbers = 1e12
)

// Set makes setting the way in which a collection is embedded, and returns an offset at which that holds. If the
// collection has another setting, that one stays active until the new index has caught up.
func (s *Service) Set(ctx context.Context, collection string, setting Setting) (offset uint64, err error) {
	if strings.HasPrefix(collection, reservedPrefix) {
		return 0, invalid("collections that begin with %s are reserved, and cannot be embedded", reservedPrefix)
	}
	if err := setting.validate(); err != nil {
		return 0, err
	}
	// Canceling a switch creates no index, and thus needs neither the provider nor all members.
	create := sync.OnceValues(func() (*index, error) { return s.newIndex(ctx, setting) })
	return s.update(ctx, collection, func(src *source, _ error) (_ *source, err error) {
		switch {
		case src == nil:
			src = &source{Collection: collection}
			src.Active, err = create()
		case src.Active.Setting.equal(&setting):
			src.Next = nil
		case src.Next == nil || !src.Next.Setting.equal(&setting):
			src.Next, err = create()
		}
		return src, err
	})
}

// checkVersions returns an error if a member is too old to hide the passages from tokens.
func (s *Service) checkVersions(ctx context.Context) error {
	for _, m := range s.node.Members.Poll(ctx) {
		info, _ := s.node.Members.LastInfo(m.ID)
		var minor int
		if _, err := fmt.Sscanf(info.Version, "0.%d", &minor); err == nil && minor < 8 {
			return fault.New(fault.Overloaded,
				"embedding needs version 0.8 on all members: update %s (version %s) first", m.ID, info.Version)
		}
	}
	return nil
}

// newIndex returns an index that the members and the provider can work with.
func (s *Service) newIndex(ctx context.Context, setting Setting) (*index, error) {
	if err := s.checkVersions(ctx); err != nil {
		return nil, err
	}
	if setting.TitleField != "" {
		if err := s.node.UseFormat(ctx, record.FormatTitles); err != nil {
			return nil, err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	x := &index{Number: rand.Uint64N(indexNumbers), Setting: setting}
	vectors, err := s.provider.wakeAndEmbed(ctx, x, probeText)
	if err != nil {
		if err.cause == misconfigured || err.cause == rejected || err.cause == forbidden {
			return nil, invalid("%v (check the model, EMBED_API_KEY and EMBED_URL, which usually ends with /v1)", err)
		}
		return nil, fault.New(fault.Unavailable, "%v", err)
	}
	switch dim := len(vectors[0]); {
	case setting.Dimensions != 0 && dim != setting.Dimensions:
		return nil, invalid("dimensions is %d, but the provider answers with %d", setting.Dimensions, dim)
	case dim > s.maxDim:
		return nil, invalid("the model has %d dimensions, but at most %d are allowed (MAX_VECTOR_DIM)", dim, s.maxDim)
	}
	x.Probe = record.AppendVector(nil, vectors[0])
	x.Checksum = x.checksum()
	return x, nil
}

// Retry queues everything that was set aside again, and has all documents of a collection compared with their
// passages. It returns the offset of its write.
func (s *Service) Retry(ctx context.Context, collection string) (offset uint64, err error) {
	return s.update(ctx, collection, func(src *source, missing error) (*source, error) {
		if src != nil {
			src.Round++
		}
		return src, missing
	})
}

// update replaces the source of a collection by the result of change, which gets the source or the reason why there
// is none. It writes nothing if the source stays the same.
func (s *Service) update(
	ctx context.Context, collection string, change func(src *source, missing error) (*source, error),
) (uint64, error) {
	for {
		item, offset, err := s.readSourceItem(ctx, collection, node.Read{Linearizable: true})
		if err != nil {
			return 0, err
		}
		src, err := change(sourceOf(collection, item, offset))
		if err != nil {
			return 0, err
		}
		if item != nil {
			if item.Value() == string(encode(src)) {
				return offset, nil
			}
			src.revision = item.Revision
		}
		if res, err := s.node.State.Put(ctx, *src.put(), nil); !fault.Is(err, fault.RevisionMismatch) {
			return res.Offset, err
		}
	}
}

// Drop deletes the setting of a collection with all that was derived from it. The result reports whether there was a
// setting. If Drop fails after it has deleted the setting, the rest is deleted in the background.
func (s *Service) Drop(ctx context.Context, collection string, w *node.Write) (record.Result, error) {
	res, err := s.node.State.Delete(ctx, *deleteKey(sourceKey(collection)), w)
	if err != nil || res.Replayed {
		return res, err
	}
	if err := s.cleanUp(ctx, res.Offset); err != nil {
		s.orphans.Notify()
		return res, fault.New(fault.Timeout, "the setting is deleted, but not yet all of its passages: %v", err)
	}
	res.Offset = s.node.Offset()
	return res, nil
}

// cleanUp deletes what is no longer needed at the given offset.
func (s *Service) cleanUp(ctx context.Context, offset uint64) error {
	if err := s.node.Await(ctx, node.Read{MinOffset: offset}); err != nil {
		return err
	}
	if err := s.deleteOrphans(ctx); err != nil {
		return err
	}
	c, err := s.readControl(ctx)
	if err == nil && c.lease != nil && len(c.sources) == 0 {
		_, err = transact(ctx, s.node, deleteKey(leaseKey))
	}
	return err
}

// readSource returns the source of a collection, and the offset at which it was read.
func (s *Service) readSource(ctx context.Context, collection string, r node.Read) (*source, uint64, error) {
	item, offset, err := s.readSourceItem(ctx, collection, r)
	if err != nil {
		return nil, 0, err
	}
	src, err := sourceOf(collection, item, offset)
	return src, offset, err
}

func (s *Service) readSourceItem(
	ctx context.Context, collection string, r node.Read,
) (item *state.Item, offset uint64, err error) {
	r.Meter = nil // A lookup is not a scan.
	key := sourceKey(collection)
	err = s.node.ReadView(ctx, r, func(v *fsm.View, _ int64) { item, offset = get(v, key), v.Offset })
	return item, offset, err
}

// sourceOf is like decodeSource for an item that may be nil.
func sourceOf(collection string, item *state.Item, offset uint64) (*source, error) {
	if item == nil {
		return nil, fault.New(fault.NotFound,
			"the collection %s is not embedded: run kissvdb embed set, or PUT /v1/embed/%[1]s", collection).At(offset)
	}
	return decodeSource(item)
}
