package api

import (
	"cmp"
	"context"
	"errors"
	"reflect"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

// operation is a decoded operation of a transaction.
type operation struct {
	record node.Operation
	// resource is what a token must be allowed to write, or to read if readOnly is set. If
	// it is not set, only the pattern * grants it.
	resource access.Resource
	readOnly bool
	// result returns what the operation's own route would send, and updates the same metrics.
	result func(context.Context, *record.Result) (any, error)
}

func (op *operation) authorize(r *request) error {
	resource := cmp.Or(op.resource, access.Everything)
	err := r.checkItemWrite(resource) // adds the rules, which limit a read, too
	if op.readOnly {
		return r.bearer.checkRead(resource)
	}
	return err
}

// txInput is an operation before it is decoded.
type txInput struct {
	object  jsontext.Value
	bearer  bearer
	vectors *vectors  // of the body
	rows    rowFormat // of the transaction
	points  int       // in the batches of the earlier operations
}

// decode decodes the operation into the struct that out points to.
func (in txInput) decode(out any) error { return wire.DecodeObject(in.object, "an operation", out) }

// txCollection holds the members that every operation on a collection has.
type txCollection struct {
	Op         jsontext.Value `json:"op"`
	Collection jsontext.Value `json:"collection"`
}

// decodeStrict is decode that refuses unknown members. The struct must have op, too.
func (in txInput) decodeStrict(out any) error {
	err := json.Unmarshal(in.object, out, json.RejectUnknownMembers(true))
	if semantic, ok := errors.AsType[*json.SemanticError](err); ok && errors.Is(err, json.ErrUnknownName) {
		known := wire.ShapeOfType(reflect.TypeOf(out).Elem()).Members
		return errUnknown("member", semantic.JSONPointer.LastToken(), known)
	}
	return wire.TranslateError(err)
}

// collection returns the checked member collection.
func (in txInput) collection(l *limits) ([]byte, error) {
	name, err := wire.LookupText(in.object, "collection")
	if err != nil {
		return nil, err
	}
	return name, l.checkCollection(string(name))
}

// operationTable holds the types of operations by name.
type operationTable map[string]struct {
	// decode checks an operation like a request to its own route.
	decode func(txInput) (operation, error)
	// shape has the members besides op; nil = decode refuses unknown ones itself.
	shape *wire.Shape
}

// shape returns the shape of an operation of any type.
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

// operationName returns the member op of an operation.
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

// decodeTx decodes the body of a transaction. An error is about the first invalid operation,
// and is returned with the operations before it.
func (t operationTable) decodeTx(v jsontext.Value, sender bearer, vectors *vectors) ([]operation, error) {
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
		in := txInput{object: v, bearer: sender, vectors: vectors, rows: body.rowFormat, points: points}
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

// transact runs a transaction. If several operations are refused before the log, the error
// is that of the first, whichever check has found it.
func (h *txHandler) transact(w *response, r *request) error {
	body, err := r.readVectors("operations", h.maxDim)
	if err != nil {
		return err
	}
	operations, refused := h.operations.decodeTx(body, r.bearer, &r.vectors)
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
			auditSQL(w, r, err, "", x.Statements)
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
