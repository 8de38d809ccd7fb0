package failover

import (
	"github.com/hashicorp/raft"

	"github.com/kissvdb/kissvdb/internal/task"
	"github.com/kissvdb/kissvdb/replication/election"
)

// A leader sends its heartbeats on connections that it has opened itself, whereas followers forward writes on
// connections that they open. A leader that accepts no connections therefore looks healthy to raft, although writes
// through all other nodes fail. It notices this because the voters' pings, which are due about once a second, stay away.

// Pinged must be called whenever the member with the given id calls peer.MethodTerm. It does not block.
func (h *Handover) Pinged(id string) {
	h.callers.Store(id, struct{}{})
	h.deafAt.Store(nil)
}

// deaf reports whether this node has handed over because it could not be called, and has not been called since.
func (h *Handover) deaf() bool {
	messages := h.deafAt.Load()
	return messages != nil && *messages == h.cfg.Raft.LeaderMessages()
}

// WatchCallers transfers the leadership whenever this node leads, but several voters cannot reach it and another voter
// could serve them. It returns when Config.Tasks ends.
func (h *Handover) WatchCallers() {
	for {
		h.callers.Clear()
		led := h.cfg.Raft.State() == raft.Leader
		if !task.Sleep(h.cfg.Tasks, h.cfg.Timeouts.Heartbeat) {
			return
		}
		if led && h.cutOff() {
			h.toBetterConnected()
		}
	}
}

// cutOff reports whether this node leads, and several voters have not pinged it.
func (h *Handover) cutOff() bool {
	silent := 0
	for _, v := range h.cfg.Roster.OtherVoters() {
		if _, pinged := h.callers.Load(v.ID); !pinged {
			silent++
		}
	}
	return silent >= election.MinCutOff && h.cfg.Raft.State() == raft.Leader
}

// toBetterConnected transfers the leadership if the members confirm that another voter could serve more of them.
func (h *Handover) toBetterConnected() {
	for _, next := range h.findSuccessors(h.cfg.Tasks, election.Succession.BetterConnected) {
		if !h.cutOff() {
			return
		}
		h.cfg.Logger.Warn("other voters cannot connect to this node: handing over leadership", "to", next.ID)
		h.deafAt.Store(new(h.cfg.Raft.LeaderMessages()))
		if err := h.cfg.Raft.Transfer(h.cfg.Tasks, next.ID); err != nil {
			h.cfg.Logger.Warn("leadership could not be handed over", "to", next.ID, "error", err)
		}
	}
}
