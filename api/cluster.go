package api

import (
	"cmp"
	"context"
	"net/http"

	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node/cluster"
)

// clusterHandlers serves /v1/cluster.
type clusterHandlers struct {
	members *cluster.Members
	data    interface {
		Checksum(context.Context) (fsm.Checksum, error)
		Checksums() []fsm.Checksum
		Offset() uint64
	}
	limits *limits
}

func (h *clusterHandlers) get(w *response, r *request) error {
	view, err := h.members.Cluster(r.deadline())
	if err != nil {
		return err
	}
	return w.sendJSON(http.StatusOK, view)
}

type memberBody struct {
	ID      wire.Text         `json:"id"`
	Address wire.Text         `json:"address"`
	Voter   wire.OptionalBool `json:"voter"`
}

func (h *clusterHandlers) addMember(w *response, r *request) error {
	body := memberBody{Voter: true}
	if err := r.decodeJSON(&body); err != nil {
		return err
	}
	if err := cmp.Or(wire.Require("id", body.ID), wire.Require("address", body.Address)); err != nil {
		return err
	}
	id, address := string(body.ID), string(body.Address)
	if address == "" {
		return fault.New(fault.InvalidArgument, "address is empty")
	}
	if err := cmp.Or(h.limits.id.CheckLength("address", len(address)), h.limits.checkID(id)); err != nil {
		return err
	}
	if !record.CollectionName(id) { // Node ids follow the same rules as collection names.
		return fault.New(fault.InvalidArgument,
			"id %q is not a valid name: only A-Z a-z 0-9 _ . - are allowed, and no leading dot", id)
	}
	err := h.members.Add(r.deadline(), id, address, bool(body.Voter))
	audit(w, r, err, "add_member", id, "address", address, "voter", bool(body.Voter))
	if err != nil {
		return err
	}
	return w.sendJSON(http.StatusOK, okResult{true})
}

func (h *clusterHandlers) removeMember(w *response, r *request) error {
	err := h.members.Remove(r.deadline(), r.id)
	audit(w, r, err, "remove_member", r.id)
	if err != nil {
		return err
	}
	return w.sendJSON(http.StatusOK, deleteResult{true})
}

func (h *clusterHandlers) rebuildMember(w *response, r *request) error {
	err := h.members.Rebuild(r.deadline(), r.id)
	audit(w, r, err, "rebuild_member", r.id)
	if err != nil {
		return err
	}
	return w.sendJSON(http.StatusOK, okResult{true})
}

type leaderBody struct {
	ID wire.OptionalText `json:"id"`
}

// transferLeadership hands the leadership to another node. The request body, which names that node, is
// optional.
func (h *clusterHandlers) transferLeadership(w *response, r *request) error {
	var body leaderBody
	if r.ContentLength != 0 {
		if err := r.decodeOptionalJSON(&body); err != nil {
			return err
		}
	}
	if body.ID != nil {
		if err := h.limits.checkID(string(body.ID)); err != nil {
			return err
		}
	}
	if err := h.members.TransferLeadership(r.deadline(), string(body.ID)); err != nil {
		return err
	}
	return w.sendJSON(http.StatusOK, okResult{true})
}

func (h *clusterHandlers) addChecksum(w *response, r *request) error {
	sum, err := h.data.Checksum(r.deadline())
	if err != nil {
		return err
	}
	return w.reply(sum.Offset, sum)
}

func (h *clusterHandlers) listChecksums(w *response, _ *request) error {
	sums := h.data.Checksums()
	return w.reply(h.data.Offset(), sums)
}
