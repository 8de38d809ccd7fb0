package api

import (
	"cmp"
	"encoding/json/jsontext"
	"math"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/record"
)

type addBody struct {
	By  wire.SignedInt    `json:"by"`
	Min wire.SignedInt    `json:"min"`
	Max wire.SignedInt    `json:"max"`
	TTL wire.OptionalUint `json:"ttl_ms"`
}

func defaultAdd() addBody { return addBody{By: 1, Min: math.MinInt64, Max: math.MaxInt64} }

func (b *addBody) record(key []byte) record.StateAdd {
	return record.StateAdd{Key: key, By: int64(b.By), Min: int64(b.Min), Max: int64(b.Max), TTL: b.TTL.Optional}
}

func addResult(key string, res *record.Result) *keyItem {
	return &keyItem{key, wire.Raw(res.Value), versionOf(res)}
}

func (h *keyHandlers) add(w *response, r *request) error {
	body := defaultAdd()
	// Browsers must send a JSON body. Otherwise a page of any origin could send this request without a CORS
	// preflight.
	if r.ContentLength != 0 || r.Header["Origin"] != nil {
		if err := r.decodeOptionalJSON(&body); err != nil {
			return err
		}
	}
	res, err := h.store.Add(r.deadline(), body.record([]byte(r.key)), &r.write)
	if err != nil {
		return err
	}
	h.writer.puts.Inc()
	w.setETag(res.Revision)
	return w.reply(res.Offset, addResult(r.key, &res))
}

func (h *keyHandlers) txAdd(in txInput) (operation, error) {
	body := struct {
		txKey
		addBody
	}{addBody: defaultAdd()}
	err := in.decodeStrict(&body)
	// An addition requires full write access to the key. Call checkWrite here, because the transaction's
	// general check would also accept a token that has only per-item rules.
	return h.writer.putOperation(new(body.record(body.Key)), body.Key, func(res *record.Result) any {
		return addResult(string(body.Key), res)
	}), cmp.Or(err, body.check(h.limits), in.bearer.checkWrite(access.Key(string(body.Key))))
}

type touchBody struct {
	TTL        wire.OptionalUint `json:"ttl_ms"`
	IfRevision wire.OptionalUint `json:"if_revision"`
}

func (b *touchBody) record(key []byte) (record.StateTouch, error) {
	if !b.TTL.Set {
		return record.StateTouch{}, wire.ErrMissing("ttl_ms")
	}
	return record.StateTouch{Key: key, TTL: b.TTL.Value, IfRevision: b.IfRevision.Optional}, nil
}

func (h *keyHandlers) touch(w *response, r *request) error {
	var body touchBody
	if err := r.decodeJSON(&body); err != nil {
		return err
	}
	touch, err := body.record([]byte(r.key))
	if err != nil {
		return err
	}
	// Ignore the first result, which says whether the key must already exist. A touch never creates a key
	// anyway.
	if _, err := mergePrecondition(r, h.store, r.key, &touch.IfRevision); err != nil {
		return err
	}
	res, err := h.store.Touch(r.deadline(), touch, &r.write)
	if err != nil {
		return err
	}
	h.writer.puts.Inc()
	w.setETag(res.Revision)
	return w.reply(res.Offset, &putResult{r.key, versionOf(&res)})
}

func (h *keyHandlers) txTouch(in txInput) (operation, error) {
	var body struct {
		txKey
		touchBody
	}
	if err := cmp.Or(in.decodeStrict(&body), body.check(h.limits)); err != nil {
		return operation{}, err
	}
	touch, err := body.record(body.Key)
	return h.writer.putOperation(&touch, touch.Key, func(res *record.Result) any {
		return &putResult{string(touch.Key), versionOf(res)}
	}), err
}

// txKey holds the JSON fields that every transaction operation on a key has.
type txKey struct {
	Op  jsontext.Value `json:"op"`
	Key wire.Text      `json:"key"`
}

func (k *txKey) check(l *limits) error {
	return cmp.Or(wire.Require("key", k.Key), l.checkWritableKey(string(k.Key)))
}
