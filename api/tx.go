package api

import (
	"cmp"
	"context"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"reflect"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

// operation is a decoded operation of a transaction.
type operation struct {
	record node.Operation
	// resource is the resource to which a token needs write access, or read access if readOnly is set. The
	// zero value requires access to everything (the pattern *).
	resource access.Resource
	readOnly bool
	// result builds the same response, and updates the same metrics, as the equivalent standalone route.
	result func(context.Context, *record.Result) (any, error)
}

func (op *operation) authorize(r *request) error {
	resource := cmp.Or(op.resource, access.Everything)
	// Call checkItemWrite even for a read-only operation, for its side effect: it adds the token's per-item
	// rules to the log record, and these rules restrict reads too.
	err := r.checkItemWrite(resource)
	if op.readOnly {
		return r.bearer.checkRead(resource)
	}
	return err
}

// txInput holds the raw JSON of a transaction operation and the context needed to decode it.
type txInput struct {
	object  jsontext.Value
	bearer  bearer
	vectors *vectors  // the decoder for the vectors in the request body
	quota   *quota    // the quota that all operations share
	rows    rowFormat // the transaction's default format for SQL rows
	points  int       // the number of points in the earlier vector.upsert_batch operations
}

// decode decodes the operation into the struct that out points to.
func (in txInput) decode(out any) error { return wire.DecodeObject(in.object, "an operation", out) }

// txCollection holds the JSON fields that every transaction operation on a collection has.
type txCollection struct {
	Op         jsontext.Value `json:"op"`
	Collection jsontext.Value `json:"collection"`
}

// decodeStrict is like decode, but rejects unknown fields. The struct must therefore have a field for "op".
func (in txInput) decodeStrict(out any) error {
	err := json.Unmarshal(in.object, out, json.RejectUnknownMembers(true), wire.SkipDuplicateCheck)
	if semantic, ok := errors.AsType[*json.SemanticError](err); ok && errors.Is(err, json.ErrUnknownName) {
		known := wire.ShapeOfType(reflect.TypeOf(out).Elem()).Members
		return errUnknown("member", semantic.JSONPointer.LastToken(), known)
	}
	return wire.TranslateError(err)
}

// collection validates and returns the "collection" field of the operation.
func (in txInput) collection(l *limits) ([]byte, error) {
	name, err := wire.LookupText(in.object, "collection")
	if err != nil {
		return nil, err
	}
	return name, l.checkCollection(string(name))
}

// operationTable describes each kind of transaction operation, keyed by its name.
type operationTable map[string]struct {
	// decode decodes and validates the operation in the same way as the equivalent standalone route.
	decode func(txInput) (operation, error)
	// shape lists the operation's fields other than "op". It is nil if decode rejects unknown fields
	// itself.
	shape *wire.Shape
}

// shape returns a wire.Shape that selects the known fields of an operation by its "op" field.
func (t operationTable) shape() *wire.Shape {
	byOp := map[string]*wire.Shape{}
	for name, op := range t {
		if op.shape != nil {
			withOp := *op.shape
			withOp.Members = append([]string{"op"}, withOp.Members...)
			byOp[name] = &withOp
		}
	}
	return &wire.Shape{ByOp: byOp}
}

// operationName returns the "op" field of the operation v.
func operationName(v jsontext.Value) ([]byte, error) {
	if err := wire.CheckObject(v, "an operation"); err != nil {
		return nil, err
	}
	return wire.LookupText(v, "op")
}

type txBody struct {
	rowFormat
	Operations jsontext.Value `json:"operations"`
}

// decodeTx decodes the body of a transaction. If an operation is invalid, decodeTx returns its error
// together with the operations that precede it.
func (t operationTable) decodeTx(
	v jsontext.Value, sender bearer, vectors *vectors, quota *quota,
) ([]operation, error) {
	var body txBody
	if err := wire.DecodeObject(v, "the body", &body); err != nil {
		return nil, err
	}
	limit := wire.Limit{Max: record.MaxTx}
	points := 0
	return wire.DecodeList(body.Operations, "operations", limit, func(v jsontext.Value) (operation, error) {
		name, err := operationName(v)
		if err != nil {
			return operation{}, err
		}
		op, ok := t[string(name)]
		if !ok {
			return operation{}, wire.Unprocessable("there is no operation %q", wire.Clip(name))
		}
		in := txInput{object: v, bearer: sender, vectors: vectors, quota: quota, rows: body.rowFormat, points: points}
		decoded, err := op.decode(in)
		if batch, ok := decoded.record.(*record.VectorPutAll); ok {
			points += len(batch.Items)
		}
		return decoded, err
	})
}

// txHandler serves /v1/tx.
type txHandler struct {
	node interface {
		CheckOperations(context.Context, []node.Operation) error
		Transact(context.Context, []node.Operation, *node.Write) (record.Result, error)
	}
	operations operationTable
	maxDim     int
}

// transact runs a transaction. If several operations fail validation or authorization, it reports the error
// of the earliest operation, regardless of which check found it.
func (h *txHandler) transact(w *response, r *request) error {
	body, err := r.readVectors("operations", h.maxDim)
	if err != nil {
		return err
	}
	counted := r.newQuota()
	operations, refused := h.operations.decodeTx(body, r.bearer, &r.vectors, counted)
	if refused == nil {
		refused = counted.takeLogged(len(r.vectors.values)) // A number of one digit takes four bytes.
	}
	records := make([]node.Operation, 0, len(operations))
	for i, op := range operations {
		if err := op.authorize(r); err != nil {
			refused = fault.InOperation(err, i)
			break
		}
		records = append(records, op.record)
	}
	if refused != nil {
		return cmp.Or(h.node.CheckOperations(r.deadline(), records), refused)
	}
	res, err := h.node.Transact(r.deadline(), records, &r.write)
	for _, rec := range records {
		if x, ok := rec.(*record.SQLExec); ok {
			auditSQL(w, r, err, "", x)
		}
	}
	if err != nil {
		return err
	}
	if len(res.Batch) != len(operations) {
		return fault.New(fault.Internal, "transaction of %d operations has %d results", len(operations), len(res.Batch))
	}
	results := make([]any, len(operations))
	for i, op := range operations {
		if results[i], err = op.result(r.deadline(), &res.Batch[i]); err != nil {
			return err
		}
	}
	return w.replyChunked(res.Offset, &resultList[any]{results})
}
