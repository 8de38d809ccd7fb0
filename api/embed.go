package api

import (
	"cmp"
	"math"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
	"github.com/kissvdb/kissvdb/node/embedding"
)

const defaultAskLimit = 5

// embedHandlers serves the settings of embedded collections, and questions to them.
type embedHandlers struct {
	service *embedding.Service
	limits  *limits
}

type embedBody struct {
	Model          wire.Text         `json:"model"`
	Fields         wire.Strings      `json:"fields"`
	FilterFields   wire.Strings      `json:"filter_fields"`
	TitleField     wire.OptionalText `json:"title_field"`
	Dimensions     wire.OptionalUint `json:"dimensions"`
	PassageBytes   wire.OptionalUint `json:"passage_bytes"`
	MaxPassages    wire.OptionalUint `json:"max_passages"`
	PassagePrefix  wire.OptionalText `json:"passage_prefix"`
	QuestionPrefix wire.OptionalText `json:"question_prefix"`
}

func (h *embedHandlers) set(w *response, r *request) error {
	var body embedBody
	if err := r.decodeJSON(&body); err != nil {
		return err
	}
	switch {
	case body.Model == nil:
		return wire.ErrMissing("model")
	case body.Fields == nil:
		return wire.ErrMissing("fields")
	case body.Dimensions.Set && body.Dimensions.Value == 0:
		return fault.New(fault.InvalidArgument, "dimensions is 0: omit it to use the dimension of the model")
	}
	offset, err := h.service.Set(r.deadline(), r.collection, embedding.Setting{
		Model: string(body.Model), Fields: body.Fields, FilterFields: body.FilterFields,
		TitleField:    string(body.TitleField),
		Dimensions:    intOr(body.Dimensions, 0),
		PassageBytes:  intOr(body.PassageBytes, embedding.DefaultPassageBytes),
		MaxPassages:   intOr(body.MaxPassages, embedding.DefaultMaxPassages),
		PassagePrefix: string(body.PassagePrefix), QuestionPrefix: string(body.QuestionPrefix),
	})
	audit(w, r, err, "set_embedding", "doc/"+r.collection)
	if err != nil {
		return err
	}
	return h.replyAfterWrite(w, r, offset)
}

// intOr returns n, or fallback if n is not set.
func intOr(n wire.OptionalUint, fallback int) int {
	if !n.Set {
		return fallback
	}
	return int(min(n.Value, math.MaxInt))
}

func (h *embedHandlers) retry(w *response, r *request) error {
	if err := r.discardBody(); err != nil {
		return err
	}
	offset, err := h.service.Retry(r.deadline(), r.collection)
	if err != nil {
		return err
	}
	return h.replyAfterWrite(w, r, offset)
}

// replyAfterWrite sends the status after a write at the given offset. Its error must not claim that nothing was
// written.
func (h *embedHandlers) replyAfterWrite(w *response, r *request, offset uint64) error {
	status, err := h.service.Status(r.deadline(), r.collection, offset, node.Read{MinOffset: offset})
	if err != nil {
		return fault.New(fault.Timeout, "the request has taken effect, but the status cannot be read: %v", err)
	}
	return w.reply(status.Offset, status)
}

func (h *embedHandlers) status(w *response, r *request) error {
	if r.level.Scope.Of(record.Documents, r.collection) != nil {
		return errForbidden("read all of", access.Documents(r.collection))
	}
	// The parameter takes precedence over Kiss-Min-Offset, which a client raises with each response.
	target, err := r.query.uint("min_offset", 0)
	if err != nil {
		return err
	}
	if !r.level.Linearizable {
		target = cmp.Or(target, r.level.MinOffset)
		r.level.Linearizable = target == 0
	}
	status, err := h.service.Status(r.deadline(), r.collection, target, r.level)
	if err != nil {
		return err
	}
	return w.reply(status.Offset, status)
}

// drop deletes an existing setting even on a node without a provider, so that its passages can always be removed.
func (h *embedHandlers) drop(w *response, r *request) error {
	if err := r.discardBody(); err != nil {
		return err
	}
	res, err := h.service.Drop(r.deadline(), r.collection, &r.write)
	if err == nil && !res.Deleted {
		err = h.service.CheckEnabled()
	}
	audit(w, r, err, "drop_embedding", "doc/"+r.collection)
	if err != nil {
		return err
	}
	return w.reply(res.Offset, &deleteResult{res.Deleted})
}

type askBody struct {
	filterMembers
	Text        wire.Text         `json:"text"`
	Language    wire.OptionalText `json:"language"`
	TextWeight  textWeightMember  `json:"text_weight"`
	Limit       wire.OptionalUint `json:"limit"`
	PerDocument wire.OptionalUint `json:"per_document"`
	Fields      fieldsMember      `json:"fields"`
}

type askResult struct {
	Hits     []passageHit `json:"hits"`
	Semantic bool         `json:"semantic"`
}

type passageHit struct {
	ID         string      `json:"id"`
	Field      string      `json:"field"`
	Passage    string      `json:"passage"`
	Score      score       `json:"score"`
	Similarity *score      `json:"similarity,omitzero"`
	Doc        *projection `json:"doc,omitzero"`
	Revision   uint64      `json:"revision"`
}

func (h *embedHandlers) ask(w *response, r *request) (err error) {
	var where compactFilter
	body := askBody{filterMembers: where.members()}
	if err := r.decodeJSON(&body); err != nil {
		return err
	}
	if err := wire.Require("text", body.Text); err != nil {
		return err
	}
	q := &embedding.Question{
		Text: string(body.Text), Language: string(body.Language), TextWeight: body.TextWeight.weight,
		Limit: intOr(body.Limit, defaultAskLimit), PerDocument: intOr(body.PerDocument, 1),
		MayEmbed: r.gates.questionLimit(r.bearer.token),
	}
	if q.Filter, err = where.parse("filter", h.limits, r.newQuota()); err != nil {
		return err
	}
	answer, err := h.service.Ask(r.deadline(), r.collection, q, r.level)
	if err != nil {
		return err
	}
	result := &askResult{Hits: make([]passageHit, len(answer.Hits)), Semantic: answer.Semantic}
	for i, hit := range answer.Hits {
		found := newFoundDoc(hit.Document, body.Fields.fields)
		result.Hits[i] = passageHit{
			ID: found.ID, Field: hit.Field, Passage: hit.Passage, Score: score(float32(hit.Score)), Revision: found.Revision,
		}
		if answer.Semantic {
			result.Hits[i].Similarity = new(score(hit.Similarity))
		}
		if body.Fields.fields != nil {
			result.Hits[i].Doc = &found.Doc
		}
	}
	return w.replyChunked(answer.Offset, result)
}
