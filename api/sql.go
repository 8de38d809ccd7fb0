package api

import (
	"context"
	"encoding/json/jsontext"
	"errors"
	"mime"
	"net/http"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/budget"
	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

// sqlHandlers serves /v1/sql, and decodes the SQL operations of /v1/tx.
type sqlHandlers struct {
	db                  *node.SQL
	keys                *node.State
	policy              streamPolicy
	queries, statements prometheus.Counter
}

func (h *sqlHandlers) query(w *response, r *request) error {
	var body queryBody
	if err := r.decodeJSON(&body); err != nil {
		return err
	}
	h.noteTransaction(r, body.transactionMember)
	statement, err := body.statement(r.sqlGrant())
	if err != nil {
		return err
	}
	r.calls = true
	tx, err := h.transaction(w, r, body.transactionMember)
	if err != nil {
		return err
	}
	w.repeatable = w.repeatable && tx == nil
	h.queries.Inc()
	var res record.SQLResult
	var offset uint64
	lines := acceptsNDJSON(r.Header)
	switch {
	case tx != nil:
		res, offset, err = tx.Query(r.deadline(), statement.SQLStatement, lines)
	case lines && !r.bearer.token.IsVisitor(): // A stream has no limit on its time or size.
		return h.streamRows(w, r, statement, body.rowFormat)
	default:
		res, offset, err = h.collectRows(r, statement)
	}
	if err != nil {
		return err
	}
	if lines {
		return h.sendRows(w, r, offset, &res, body.rowFormat)
	}
	rows := &sqlRows{&res, body.rowFormat}
	if err := rows.reserve(w); err != nil {
		return err
	}
	if body.Arrays {
		return w.replyChunked(offset, &resultSet{newColumnInfo(res.Columns, res.Types), rows})
	}
	return w.replyChunked(offset, &struct {
		Rows    *sqlRows `json:"rows"`
		Columns []string `json:"columns"`
	}{rows, res.Columns})
}

// openRows prepares to run s at the current offset, and returns the query that s stands for at that offset.
func (h *sqlHandlers) openRows(
	ctx context.Context, s sqlStatement, level node.Read,
) (*node.Rows, record.SQLStatement, error) {
	if s.call != nil {
		return h.db.CallRows(ctx, s.call, level)
	}
	rows, err := h.db.Rows(ctx, s.SQL, level)
	return rows, s.SQLStatement, err
}

// collectRows returns the whole result of a query, and its offset.
func (h *sqlHandlers) collectRows(r *request, s sqlStatement) (record.SQLResult, uint64, error) {
	ctx := node.WithQueryLimits(r.deadline(), r.write.SQLLimits)
	rows, statement, err := h.openRows(ctx, s, r.level)
	if err != nil {
		return record.SQLResult{}, 0, err
	}
	defer rows.Close()
	res, err := rows.Query(ctx, statement)
	return res, rows.Offset, err
}

// streamRows streams a query result of any size as NDJSON. The first line describes the columns. If an
// error occurs after the first row, it is sent as the last line.
func (h *sqlHandlers) streamRows(w *response, r *request, s sqlStatement, format rowFormat) error {
	rows, statement, err := h.openRows(r.deadline(), s, r.level)
	if err != nil {
		return err
	}
	open, markClosed := context.WithCancel(context.Background())
	closeRows := sync.OnceFunc(func() {
		markClosed()
		rows.Close()
	})
	defer closeRows()
	w.transfer.SetKind(budget.Cursors) // A query with a large body remains a read, so that later bodies wait for it.
	w.setOffset(rows.Offset)
	out := newRowStream(w, format, h.policy, demandWhile(open, rows.Linger))
	defer out.close()
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer afterDone(h.policy.draining, func() {
		cancel()
		w.interrupt()
	})()
	err = rows.Stream(node.WithQueryLimits(ctx, r.write.SQLLimits), statement, out)
	closeRows() // Release the database connection now, because sending the last lines may block on a slow client.
	if err != nil && r.Context().Err() == nil && h.policy.draining.Err() != nil {
		err = fault.New(fault.Overloaded, "this node is shutting down: ask another node").At(rows.Offset)
	}
	switch f, isFault := errors.AsType[*fault.Error](err); {
	case err == nil:
	case !out.started:
		return err
	case isFault && f.Code != fault.Internal:
		out.appendLine(newErrorBody(f, w.requestID))
	default:
		// The usual cause is that the client has disconnected.
		w.log.Debug("row stream aborted", "request_id", w.requestID, "cause", err)
		panic(http.ErrAbortHandler)
	}
	return out.end(r)
}

// sendRows sends a complete result in the format of streamRows.
func (h *sqlHandlers) sendRows(w *response, r *request, offset uint64, res *record.SQLResult, format rowFormat) error {
	if err := w.reserve((&sqlRows{res, format}).footprint()); err != nil {
		return err
	}
	w.setOffset(offset)
	out := newRowStream(w, format, h.policy)
	defer out.close()
	out.Head(res.Columns, res.Types)
	for _, row := range res.Rows {
		if out.Row(row) && out.Flush() != nil {
			panic(http.ErrAbortHandler)
		}
	}
	return out.end(r)
}

func (h *sqlHandlers) exec(w *response, r *request) error {
	x, err := h.readExec(r)
	if err != nil {
		return err
	}
	return h.serveExec(w, r, x)
}

// serveExec runs x, and responds with its results.
func (h *sqlHandlers) serveExec(w *response, r *request, x exec) error {
	script := x.IsScript() // A list of statements may become a script when it runs, but keeps its kind of response.
	res, err := h.run(w, r, &x)
	auditSQL(w, r, err, string(x.Transaction), x.SQLExec)
	if err != nil {
		return err
	}
	h.statements.Add(float64(max(uint64(len(res.SQL)), res.SQLTotal.Statements)))
	results := make([]*execResult, 0, len(res.SQL))
	for i, statement := range x.All {
		if i == len(res.SQL) {
			break
		}
		results = append(results, h.result(r.deadline(), statement.SQL, &res.SQL[i], x.format))
	}
	switch total := res.SQLTotal; {
	case script:
		lastID := x.format.appendInt(nil, total.LastInsertID)
		return w.replyChunked(res.Offset, &scriptResult{total.Statements, total.RowsAffected, lastID, results})
	case x.several:
		return w.replyChunked(res.Offset, &resultList[*execResult]{results})
	case len(results) != 1:
		return errResultCount(len(results))
	}
	return w.replyChunked(res.Offset, results[0])
}

// run runs the statements of an exec request, in their transaction if they have one.
func (h *sqlHandlers) run(w *response, r *request, x *exec) (res record.Result, err error) {
	if err := decodeLockWait(r); err != nil {
		return res, err
	}
	tx, err := h.transaction(w, r, x.transactionMember)
	if err != nil {
		return res, err
	}
	if x.call != nil {
		return h.execCall(r, x)
	}
	r.body.forget()
	if tx == nil {
		return h.db.Exec(r.deadline(), x.SQLExec, &r.write)
	}
	before := tx.After
	if res, err = tx.Exec(r.deadline(), x.SQLExec, &r.write); tx.After != before {
		setStep(w, tx)
	}
	return res, err
}

// readExec reads the body of an exec request. With the content type application/sql, the whole body is an
// SQL script.
func (h *sqlHandlers) readExec(r *request) (exec, error) {
	if media, _, err := mime.ParseMediaType(r.Header.Get("Content-Type")); err == nil && media == "application/sql" {
		text, err := r.body.read(r.Request)
		if err != nil {
			return exec{}, err
		}
		script, err := decodeScript(r.sqlGrant(), wire.TrimBOM(text), nil)
		return exec{SQLExec: script}, err
	}
	var body execBody
	if err := r.decodeJSON(&body); err != nil {
		return exec{}, err
	}
	h.noteTransaction(r, body.transactionMember)
	x, err := body.exec(r.sqlGrant())
	if err != nil || x.IsScript() {
		return x, err
	}
	return x, r.chargeCalls(0, statementsOf(x.SQLExec))
}

// txExec decodes an sql.exec operation of /v1/tx. Row format options in the operation override the options
// of the whole transaction.
func (h *sqlHandlers) txExec(in txInput) (operation, error) {
	if err := h.db.CheckEnabled(); err != nil {
		return operation{}, err
	}
	body := txExecBody{rowFormat: in.rows}
	if err := in.decode(&body); err != nil {
		return operation{}, err
	}
	// Every token can send a transaction, so check its permission before the parameters take memory.
	if err := in.bearer.checkWrite(access.SQL); err != nil {
		return operation{}, err
	}
	statement, err := body.statement(sqlGrant{quota: in.quota})
	sql := statement.SQL // The result must not keep a second copy of the parameters.
	return operation{
		record:   record.NewSQLExec(statement.SQLStatement),
		resource: access.SQL,
		result: func(ctx context.Context, res *record.Result) (any, error) {
			h.statements.Inc()
			if len(res.SQL) != 1 {
				return nil, errResultCount(len(res.SQL))
			}
			return h.result(ctx, sql, &res.SQL[0], body.rowFormat), nil
		},
	}, err
}

func errResultCount(n int) error { return fault.New(fault.Internal, "a statement has %d results", n) }

// result returns the result of a statement that writes.
func (h *sqlHandlers) result(ctx context.Context, sql []byte, res *record.SQLResult, format rowFormat) *execResult {
	result := &execResult{RowsAffected: res.RowsAffected, LastInsertID: format.appendInt(nil, res.LastInsertID)}
	if len(res.Columns) == 0 {
		return result
	}
	result.Rows = &sqlRows{res, format}
	if format.Arrays {
		result.columnInfo = newColumnInfo(res.Columns, h.db.Types(ctx, sql, res))
	}
	return result
}

// resultSet holds the rows of a response. It also describes the columns if the rows are encoded as arrays.
type resultSet struct {
	*columnInfo
	Rows *sqlRows `json:"rows,omitzero"`
}

type execResult struct {
	RowsAffected uint64         `json:"rows_affected"`
	LastInsertID jsontext.Value `json:"last_insert_id"`
	resultSet
}

type scriptResult struct {
	Statements   uint64         `json:"statements"`
	RowsAffected uint64         `json:"rows_affected"`
	LastInsertID jsontext.Value `json:"last_insert_id"`
	Results      []*execResult  `json:"results"`
}
