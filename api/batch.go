package api

import (
	"errors"
	"net/http"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// batchOperation is an operation of a batch: a put, or the reason why it was refused.
type batchOperation struct {
	put     record.StatePut
	refused *fault.Error
	result  *record.Result
}

// batch is the body of a batch.
type batch struct {
	atomic     bool
	operations []batchOperation
}

func (s *Server) batchState(rw *response, r *http.Request) error {
	q, err := s.writeQuery(rw, r)
	if err != nil {
		return err
	}
	body, err := rw.readJSON(r)
	if err != nil {
		return err
	}
	b, err := s.decodeBatch(body)
	if err != nil {
		return err
	}
	if text, given := q.get("atomic"); given && !b.atomic && text != "false" && text != "0" {
		return fault.New(fault.InvalidArgument, "atomic belongs in the body of a batch, not in its query")
	}
	if err := s.checkBatch(rw, &b); err != nil {
		return err
	}
	offset, err := s.proposeBatch(r, &b)
	if err != nil {
		return err
	}
	rw.setOffset(offset)
	rw.out = appendBatchResults(rw.out[:0], b.operations)
	rw.sendJSON(http.StatusOK)
	return nil
}

// checkBatch checks the operations. An atomic batch is refused with the first error.
func (s *Server) checkBatch(rw *response, b *batch) error {
	for i := range b.operations {
		op := &b.operations[i]
		err := s.checkPut(&op.put)
		if err == nil {
			err = rw.checkWrite(access.Key(string(op.put.Key)))
		}
		if errors.As(err, &op.refused) && b.atomic {
			return fault.InOperation(err, i)
		}
	}
	return nil
}

// checkPut checks a put as far as this is possible without the store.
func (s *Server) checkPut(put *record.StatePut) error {
	if err := s.checkOperationKey(put.Key); err != nil {
		return err
	}
	if err := s.checkValue(put.Value); err != nil {
		return err
	}
	return record.Validate(put)
}

// checkOperationKey returns an error if a key in a body cannot be written.
func (s *Server) checkOperationKey(key []byte) error {
	if len(key) == 0 {
		return fault.New(fault.InvalidArgument, "key is empty")
	}
	if err := s.checkKey(string(key)); err != nil {
		return err
	}
	return checkWritable(string(key))
}

// proposeBatch writes the accepted operations as one record and assigns the results. It
// returns the offset that they reflect.
func (s *Server) proposeBatch(r *http.Request, b *batch) (uint64, error) {
	rec := record.StateBatch{Atomic: b.atomic, Puts: make([]record.StatePut, 0, len(b.operations))}
	for i := range b.operations {
		if b.operations[i].refused == nil {
			rec.Puts = append(rec.Puts, b.operations[i].put)
		}
	}
	if len(rec.Puts) == 0 {
		return s.node.Offset(), nil
	}
	ctx, cancel := s.deadline(r)
	defer cancel()
	res, err := s.node.State.Batch(ctx, rec)
	if err != nil {
		return 0, err
	}
	if len(res.Batch) != len(rec.Puts) {
		return 0, fault.New(fault.Internal, "batch of %d puts has %d results", len(rec.Puts), len(res.Batch))
	}
	results := res.Batch
	for i := range b.operations {
		op := &b.operations[i]
		if op.refused != nil {
			continue
		}
		op.result, results = &results[0], results[1:]
		op.refused = op.result.Fault
		if op.refused == nil {
			s.metrics.statePuts.Inc()
		}
	}
	return res.Offset, nil
}

// decodeBatch reads the body of a batch.
func (s *Server) decodeBatch(body []byte) (batch, error) {
	obj, err := object(body, "the body")
	if err != nil {
		return batch{}, err
	}
	var b batch
	var operations value
	for obj.next() {
		name := obj.member()
		switch v := obj.value(); string(name) {
		case "atomic":
			if b.atomic, err = v.optionalBool("atomic", false); err != nil {
				return batch{}, err
			}
		case "operations":
			operations = v
		}
	}
	if len(operations.raw) == 0 || operations.raw[0] != '[' {
		return batch{}, unprocessable("operations must be an array")
	}
	if b.operations, err = s.decodeOperations(operations.raw); err != nil {
		return batch{}, err
	}
	return b, nil
}

// decodeOperations decodes an array of operations. It checks their number first, so
// that a batch that is too large uses no memory.
func (s *Server) decodeOperations(raw []byte) ([]batchOperation, error) {
	n := elements(raw)
	switch {
	case n == 0:
		return nil, fault.New(fault.InvalidArgument, "operations required")
	case n > s.cfg.MaxStateBatch:
		return nil, fault.New(fault.InvalidArgument, "too many operations: %d, %s", n, describeLimit(s.cfg.MaxStateBatch, "MAX_STATE_BATCH"))
	}
	operations := make([]batchOperation, 0, n)
	for array := (scanner{b: raw}); array.next(); {
		put, err := decodeOperation(array.value().raw)
		if err != nil {
			return nil, fault.InOperation(err, len(operations))
		}
		operations = append(operations, batchOperation{put: put})
	}
	return operations, nil
}

// decodeOperation decodes a put with its key.
func decodeOperation(raw []byte) (record.StatePut, error) {
	obj, err := object(raw, "an operation")
	if err != nil {
		return record.StatePut{}, err
	}
	var put record.StatePut
	for obj.next() {
		name := obj.member()
		v := obj.value()
		known, err := decodePutMember(&put, name, v)
		if !known && string(name) == "key" {
			put.Key, err = v.text("key")
		}
		if err != nil {
			return record.StatePut{}, err
		}
	}
	switch {
	case put.Key == nil:
		return record.StatePut{}, unprocessable("key is missing")
	case put.Value == nil:
		return record.StatePut{}, unprocessable("value is missing")
	}
	return put, nil
}

func appendBatchResults(dst []byte, operations []batchOperation) []byte {
	dst = append(dst, `{"results":[`...)
	for i := range operations {
		if i > 0 {
			dst = append(dst, ',')
		}
		op := &operations[i]
		if op.refused == nil {
			dst = appendPutResult(append(dst, `{"status":"ok",`...), op.put.Key, op.result)
			continue
		}
		dst = appendString(append(dst, `{"status":"error","key":`...), op.put.Key)
		dst = appendErrorPair(append(dst, `,"error":`...), op.refused)
		dst = append(dst, '}')
	}
	return append(dst, `]}`...)
}
