package api

import (
	"context"
	"encoding/json/jsontext"
	"fmt"
	"reflect"

	"github.com/kissvdb/kissvdb/api/metrics"
	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
	"github.com/kissvdb/kissvdb/node/livequery"
)

// liveHandler serves /v1/sql/live. Its connections begin and end by the rules of event streams.
type liveHandler struct {
	db      *node.SQL
	streams *streamHandler
	metrics *metrics.Live
	kept    keptMemory
}

func (h *liveHandler) serve(w *response, r *request) error {
	closed, err := h.streams.countStream(w, r)
	if err != nil {
		return err
	}
	defer closed()
	var body liveBody
	if err := r.decodeJSON(&body); err != nil {
		return err
	}
	requested, err := body.statements(r.sqlGrant())
	if err != nil {
		return err
	}
	r.calls = true
	release, err := h.kept.keep(footprint(reflect.ValueOf(requested)), w.budget.Size()/2, "statements and parameters")
	if err != nil {
		return err
	}
	defer release()
	if err := h.streams.checkServing(); err != nil {
		return err
	}
	statements, err := h.resolve(r, requested)
	if err != nil {
		return err
	}
	encoding := body.liveEncoding()
	if r.bearer.token.IsVisitor() {
		encoding.Name += " for visitors" // Other users must not wait for a run that waits among the visitors.
	}
	query := h.db.Live(statements, encoding)
	defer query.Close()
	first, err := query.Start(r.deadline(), r.level)
	h.count(&first)
	if err != nil {
		return err
	}
	quota := liveQuota{limiter: h.streams.limiter, token: r.bearer.token, budget: w.budget}
	s := &liveStream{h: h, r: r, query: query, quota: quota, out: h.streams.newEventWriter(w, r)}
	h.metrics.Connections.Inc()
	defer h.metrics.Connections.Dec()
	return h.streams.respond(r, s.out, func(ctx context.Context) error { return s.run(ctx, &first) })
}

// resolve looks up the texts of the requested calls.
func (h *liveHandler) resolve(r *request, requested []sqlStatement) (statements []livequery.Statement, err error) {
	statements = make([]livequery.Statement, len(requested))
	for i, s := range requested {
		if s.call == nil {
			statements[i].SQLStatement = s.SQLStatement
		} else if statements[i], err = h.db.LiveCall(r.deadline(), s.call, r.level); err != nil {
			return nil, fault.InOperation(err, i)
		}
	}
	return statements, nil
}

// count counts run in the metrics. It is no run for them if other connections have done all of its work.
func (h *liveHandler) count(run *node.LiveRun) {
	h.metrics.Audits.Add(float64(run.Audits))
	h.metrics.Missed.Add(float64(run.Missed))
	if run.Executed {
		h.metrics.Runs.Inc()
	}
}

// liveBody is the request body of /v1/sql/live: one statement, or a list of statements.
type liveBody struct {
	statementBody
	rowFormat
	Statements jsontext.Value `json:"statements"`
}

func (b *liveBody) statements(g sqlGrant) ([]sqlStatement, error) {
	bodies, err := b.list()
	if err != nil {
		return nil, err
	}
	statements := make([]sqlStatement, len(bodies))
	for i := range bodies {
		if statements[i], err = bodies[i].statement(g); err != nil {
			return nil, fault.InOperation(err, i)
		}
	}
	return statements, nil
}

func (b *liveBody) list() ([]statementBody, error) {
	switch {
	case !hasStatements(b.Statements, b.SQL):
		return []statementBody{b.statementBody}, nil
	case b.Statements.Kind() != '[':
		return nil, wire.Unprocessable("statements must be an array")
	case !wire.IsNull(b.SQL) || !wire.IsNull(b.Params):
		return nil, fault.New(fault.InvalidArgument, "statements cannot be combined with sql or params")
	}
	values, n := wire.Split(b.Statements, node.MaxLiveStatements)
	if n == 0 || n > node.MaxLiveStatements {
		return nil, fault.New(fault.InvalidArgument,
			"statements has %d elements, but must have 1 to %d", n, node.MaxLiveStatements)
	}
	bodies := make([]statementBody, n)
	for i, v := range values {
		if err := wire.DecodeObject(v, "a statement", &bodies[i]); err != nil {
			return nil, fault.InOperation(err, i)
		}
	}
	return bodies, nil
}

func (f rowFormat) liveEncoding() livequery.Encoding {
	return livequery.Encoding{Name: fmt.Sprint(f), Encode: f.encodeResult}
}

// encodeResult encodes a result like the response to a query. It stops once it has more than limit bytes.
func (f rowFormat) encodeResult(res *record.SQLResult, limit int) []byte {
	dst := []byte(`{"rows":[`)
	names := quotedNames(res.Columns)
	for i := 0; i < len(res.Rows) && len(dst) <= limit; i++ {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = f.appendRow(dst, names, res.Rows[i])
	}
	dst = wire.Append(append(dst, `],"columns":`...), res.Columns)
	if f.Arrays {
		dst = wire.Append(append(dst, `,"types":`...), newColumnInfo(res.Columns, res.Types).Types)
	}
	return append(dst, '}')
}
