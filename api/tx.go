package api

import (
	"context"
	"net/http"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

// txOperation is an operation of a transaction: its record, and a function that appends
// the result to rw.out in the format of the operation's own route.
type txOperation struct {
	record node.Operation
	answer func(rw *response, res *record.Result) error // appends the result
	shape  rowShape                                     // of the rows of sql.exec
}

func (s *Server) transact(rw *response, r *http.Request) error {
	if _, err := s.writeQuery(rw, r); err != nil {
		return err
	}
	body, err := rw.readVectors(r, inOperations)
	if err != nil {
		return err
	}
	operations, refused := s.decodeTx(&rw.vectors, body)
	if allowed, err := rw.checkOperations(operations); err != nil {
		operations, refused = allowed, err
	}
	records := make([]node.Operation, len(operations))
	for i := range operations {
		records[i] = operations[i].record
	}
	ctx, cancel := s.deadline(r)
	defer cancel()
	if refused != nil {
		if err := s.node.CheckOperations(ctx, records); err != nil {
			return err // of an earlier operation
		}
		return refused
	}
	res, err := s.node.Transact(ctx, records)
	if err != nil {
		return err
	}
	return s.sendTx(ctx, rw, operations, &res)
}

// sendTx sends the results of all operations.
func (s *Server) sendTx(ctx context.Context, rw *response, operations []txOperation, res *record.Result) error {
	if len(res.Batch) != len(operations) {
		return fault.New(fault.Internal, "transaction of %d operations has %d results", len(operations), len(res.Batch))
	}
	rw.setOffset(res.Offset)
	rw.out = append(rw.out[:0], `{"results":[`...)
	for i := range operations {
		if i > 0 {
			rw.out = append(rw.out, ',')
		}
		s.countOperation(&res.Batch[i])
		if x, ok := operations[i].record.(*record.SQLExec); ok {
			s.addTypes(ctx, res.Batch[i].SQL, x.Statements, operations[i].shape)
		}
		if err := operations[i].answer(rw, &res.Batch[i]); err != nil {
			return err
		}
		if err := rw.writeLong(); err != nil {
			return err
		}
	}
	rw.out = append(rw.out, `]}`...)
	return rw.finishJSON()
}

// countOperation updates the metrics like the operation's own route.
func (s *Server) countOperation(res *record.Result) {
	switch res.Kind {
	case record.KindStatePut, record.KindDocPatch:
		s.metrics.statePuts.Inc()
	case record.KindStateDelete:
		if res.Deleted {
			s.metrics.stateDeletes.Inc()
		}
	case record.KindDocDelete:
		s.metrics.stateDeletes.Add(float64(res.Count))
	case record.KindVectorDeleteMatching:
		s.metrics.vectorOps.Add(float64(res.Count))
	case record.KindVectorPut, record.KindVectorDelete:
		s.metrics.vectorOps.Inc()
	case record.KindSQLExec:
		s.metrics.sql.statements.Inc()
	}
}

// decodeTx decodes the body of a transaction. It checks the number of operations first
// and then each operation completely. An error is about the first invalid operation,
// and is returned with those before it.
func (s *Server) decodeTx(vectors *vectors, body []byte) (operations []txOperation, err error) {
	obj, err := object(body, "the body")
	if err != nil {
		return nil, err
	}
	shape, err := decodeShape(obj)
	if err != nil {
		return nil, err
	}
	var raw []byte
	for obj.next() {
		name := obj.member()
		if v := obj.value(); string(name) == "operations" {
			raw = v.raw
		}
	}
	if len(raw) == 0 || raw[0] != '[' {
		return nil, unprocessable("operations must be an array")
	}
	switch n := elements(raw); {
	case n == 0:
		return nil, fault.New(fault.InvalidArgument, "operations required")
	case n > record.MaxTx:
		return nil, fault.New(fault.InvalidArgument, "too many operations: %d, %s", n, describeLimit(record.MaxTx, ""))
	default:
		operations = make([]txOperation, 0, n)
		for array := (scanner{b: raw}); array.next(); {
			op, err := s.decodeTxOperation(vectors, array.value().raw, shape)
			if err != nil {
				return operations, fault.InOperation(err, len(operations))
			}
			operations = append(operations, op)
		}
		return operations, nil
	}
}
