package hrana

import (
	"context"
	"encoding/base64"
	"errors"

	"github.com/go-json-experiment/json"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// Limits of the SQL texts that a stream stores. They travel with each of its requests.
const (
	maxStored      = 1024
	maxStoredBytes = 2 << 20
	maxBatonBytes  = 5 << 20
)

// state is what a stream keeps between requests. A baton is its JSON in base64.
//
// Batons are not signed, because they grant nothing: a client can reach every state by requests,
// rights are checked for each statement, and a transaction obeys only the principal that began it.
type state struct {
	Requests       uint64           `json:"n"` // makes each baton differ from the previous one
	Stored         map[int32][]byte `json:"sql,omitempty"`
	ForeignKeysOff bool             `json:"foreign_keys_off,omitzero"`
	// CountersLost is set while last_insert_rowid() and changes() would not reflect the last write
	// of the stream. They last only as long as its transaction.
	CountersLost bool        `json:"counters_lost,omitzero"`
	Tx           transaction `json:"tx,omitzero"`
}

// transaction is the transaction that the client believes to be in.
type transaction struct {
	ID             string             `json:"id"`              // empty = none
	After          record.SQLPosition `json:"after,omitzero"`  // between requests; see node.SQLTransaction
	Failed         bool               `json:"failed,omitzero"` // its last statement has, so it may have ended
	Wrote          bool               `json:"wrote,omitzero"`
	ForeignKeysOff bool               `json:"foreign_keys_off,omitzero"` // it has been sent that pragma
	// Savepoints are the open ones if the first has begun the transaction, and so commits it.
	Savepoints []string `json:"savepoints,omitempty"`
}

var errBaton = fault.New(fault.InvalidArgument,
	"the baton is not valid on this server: send the baton of the last response, or null for a new stream")

// resume returns the stream of a baton, or a new one if that is empty.
func (c Client) resume(baton string) (*stream, error) {
	s := &stream{db: database{Client: c}, room: maxResponseBytes}
	if baton != "" && s.decode(baton) != nil {
		return nil, errBaton
	}
	s.resumed = s.Tx.ID
	s.db.transaction(s.Tx.ID).After = s.Tx.After
	return s, nil
}

func (st *state) decode(baton string) error {
	if len(baton) > maxBatonBytes {
		return errBaton
	}
	encoded, err := base64.RawURLEncoding.DecodeString(baton)
	if err == nil {
		err = json.Unmarshal(encoded, st, json.RejectUnknownMembers(true))
	}
	badPosition := !st.Tx.After.IsZero() && !st.Tx.After.IsValid()
	if err == nil && (st.Requests == 0 || len(st.Stored) > maxStored || badPosition) {
		return errBaton
	}
	return err
}

// suspend ends a request.
func (s *stream) suspend(ctx context.Context) continuation {
	if errors.Is(ctx.Err(), context.Canceled) && s.Tx.ID != s.resumed {
		s.close(ctx) // the client has gone, and will never learn of its transaction
	}
	if s.closed {
		return continuation{}
	}
	s.Requests++
	if s.Tx.ID != "" {
		s.Tx.After = s.db.flush(ctx, s.Tx.ID)
	}
	return continuation{Baton: new(base64.RawURLEncoding.EncodeToString(appendJSON(nil, &s.state)))}
}

// store stores an SQL text. Its size has no limit if it never gets into a baton.
func (s *stream) store(id int32, sql string) error {
	if _, used := s.Stored[id]; used {
		return fault.New(fault.InvalidArgument, "sql_id %d is in use", id)
	}
	size := len(sql)
	for _, stored := range s.Stored {
		size += len(stored)
	}
	if len(s.Stored) == maxStored || size > maxStoredBytes && !s.closes {
		return fault.New(fault.PayloadTooLarge,
			"a stream may store at most %d SQL texts and %d MiB in total", maxStored, maxStoredBytes>>20)
	}
	if s.Stored == nil {
		s.Stored = map[int32][]byte{}
	}
	s.Stored[id] = []byte(sql)
	return nil
}

func (st *state) sql(t text) (string, error) {
	if t.SQL != nil {
		return *t.SQL, nil
	}
	sql, ok := st.Stored[*t.SQLID]
	if !ok {
		return "", fault.New(fault.NotFound, "no SQL is stored with sql_id %d", *t.SQLID)
	}
	return string(sql), nil
}
