package api

import (
	"time"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

// beginBody is the request body of /v1/sql/begin.
type beginBody struct {
	Mode      wire.OptionalText `json:"mode"`
	TimeoutMS wire.OptionalUint `json:"timeout_ms"`
}

// transactionMember holds the JSON field "transaction", which identifies the SQL transaction of a request.
type transactionMember struct {
	Transaction wire.OptionalText `json:"transaction"`
}

func (b *beginBody) mode() (record.SQLMode, error) {
	switch mode := string(b.Mode); {
	case b.Mode == nil, mode == "immediate":
		return record.SQLImmediate, nil
	case mode == "deferred":
		return record.SQLDeferred, nil
	case mode == "read":
		return record.SQLReadOnly, nil
	}
	return 0, fault.New(fault.InvalidArgument, "mode is %q, it must be immediate, deferred or read", wire.Clip(b.Mode))
}

func (b *beginBody) timeout() (time.Duration, error) {
	switch ms, most := b.TimeoutMS.Value, uint64(node.MaxSQLTimeout.Milliseconds()); {
	case !b.TimeoutMS.Set:
		return node.DefaultSQLTimeout, nil
	case ms == 0 || ms > most:
		return 0, fault.New(fault.InvalidArgument, "timeout_ms is %d, it must be from 1 to %d", ms, most)
	default:
		return time.Duration(ms) * time.Millisecond, nil
	}
}

func (h *sqlHandlers) begin(w *response, r *request) error {
	var body beginBody
	if r.ContentLength != 0 {
		if err := r.decodeOptionalJSON(&body); err != nil {
			return err
		}
	}
	mode, err := body.mode()
	if err != nil {
		return err
	}
	timeout, err := body.timeout()
	if err != nil {
		return err
	}
	check := r.bearer.checkWrite
	if mode == record.SQLReadOnly {
		check = r.bearer.checkRead
	}
	if err := check(access.SQL); err != nil {
		return err
	}
	if err := decodeLockWait(r); err != nil {
		return err
	}
	if err := decodeTimeout(w, r, nil); err != nil {
		return err
	}
	tx, offset, err := h.db.Begin(r.deadline(), r.bearer.principal, mode, timeout, &r.write)
	if err != nil {
		return err
	}
	setStep(w, tx)
	id := tx.ID()
	// The prefix draftsMark tells the client that statements may be answered before they are replicated.
	if r.Header.Get(draftsHeader) == "allow" {
		id = draftsMark + id
	}
	return w.replyChunked(offset, &struct {
		Transaction string `json:"transaction"`
	}{id})
}

// transaction returns the SQL transaction whose id is in m, or nil if m has no id. It also decodes the
// statement timeout of r. An id can end with the position of a statement that was not yet replicated (see
// transactionID); the method then waits until the log contains that statement.
func (h *sqlHandlers) transaction(w *response, r *request, m transactionMember) (*node.SQLTransaction, error) {
	if m.Transaction == nil {
		return nil, decodeTimeout(w, r, nil)
	}
	if err := r.sqlGrant().checkUnrestricted("open transactions"); err != nil {
		return nil, err
	}
	id := parseTransactionID(string(m.Transaction))
	tx := h.db.Transaction(id.plain, r.bearer.principal)
	tx.Meter = r.write.Meter
	if err := decodeTimeout(w, r, tx); err != nil {
		return nil, err
	}
	if err := decodeStep(r.Header, tx); err != nil {
		return nil, err
	}
	if id.lastDraft.IsZero() {
		return tx, nil
	}
	return tx, awaitDrafts(r.deadline(), *tx, id.lastDraft)
}

// noteTransaction sets r.transaction, if the body names a transaction. It must precede the decoding of the statements.
func (h *sqlHandlers) noteTransaction(r *request, m transactionMember) {
	if m.Transaction != nil {
		r.transaction = h.db.Transaction(parseTransactionID(string(m.Transaction)).plain, r.bearer.principal)
	}
}

// redo serves /v1/sql/redo, with which a client resends a statement of its transaction that a node has
// answered but may not have replicated. The statement is written to the Raft log.
func (h *sqlHandlers) redo(w *response, r *request) error {
	x, err := h.readExec(r)
	if err != nil {
		return err
	}
	if err := wire.Require("transaction", x.Transaction); err != nil {
		return err
	}
	tx, err := h.transaction(w, r, x.transactionMember)
	if err != nil {
		return err
	}
	if tx.After.Step == 0 {
		return fault.New(fault.InvalidArgument, "%s must have the position of the draft", stepHeader)
	}
	offset, err := tx.Redo(r.deadline(), x.SQLExec, &r.write)
	auditSQL(w, r, err, string(x.Transaction), x.SQLExec)
	if err != nil {
		return err
	}
	return w.reply(offset, okResult{true})
}

func (h *sqlHandlers) commit(w *response, r *request) error {
	body, err := readEnd(r)
	if err != nil {
		return err
	}
	tx, err := h.transaction(w, r, body)
	if err != nil {
		return err
	}
	if parseTransactionID(string(body.Transaction)).marked && tx.After.IsZero() {
		return refuseCommitWithoutStep(r.deadline(), tx)
	}
	offset, err := tx.Commit(r.deadline(), &r.write)
	if err != nil {
		return err
	}
	return w.reply(offset, okResult{true})
}

func (h *sqlHandlers) rollback(w *response, r *request) error {
	body, err := readEnd(r)
	if err != nil {
		return err
	}
	id := parseTransactionID(string(body.Transaction))
	offset, err := h.db.Transaction(id.plain, r.bearer.principal).Rollback(r.deadline(), &r.write)
	if err != nil {
		return err
	}
	return w.reply(offset, okResult{true})
}

// abort aborts the transaction or statement that holds the SQL write lock.
func (h *sqlHandlers) abort(w *response, r *request) error {
	aborted, offset, err := h.db.Abort(r.deadline())
	if err != nil {
		return err
	}
	return w.replyChunked(offset, &struct {
		Aborted bool `json:"aborted"`
	}{aborted})
}

// readEnd reads the body of a commit or a rollback.
func readEnd(r *request) (body transactionMember, err error) {
	if !r.bearer.mayRead(access.SQL) {
		if err := r.bearer.checkWrite(access.SQL); err != nil {
			return body, err
		}
	}
	if err := r.decodeJSON(&body); err != nil {
		return body, err
	}
	return body, wire.Require("transaction", body.Transaction)
}
