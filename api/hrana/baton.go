package hrana

import (
	"context"
	"encoding/base64"
	"encoding/json/v2"
	"errors"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// These constants limit the SQL texts that a stream stores with store_sql. The texts must stay small,
// because they are part of the baton, the encoded stream state that the client sends with every request.
const (
	maxStored      = 1024
	maxStoredBytes = 2 << 20
	maxBatonBytes  = 5 << 20
)

// state is what a stream keeps between requests. It is encoded as JSON in base64 to form the baton, which
// the client sends back with its next request.
//
// Batons are not signed, because forging a baton gains nothing: a client can reach every state through
// ordinary requests, permissions are checked for each statement, and only the principal that began a
// transaction can use it.
//
// Nodes refuse a baton with an unknown member, so an added member would break streams during an upgrade.
type state struct {
	// Requests counts the requests of the stream, so that the encoded state (the baton) differs from one
	// response to the next. Its upper half holds the stream's id, and its lower half also some flags.
	Requests       uint64           `json:"n"`
	Stored         map[int32][]byte `json:"sql,omitempty"`
	ForeignKeysOff bool             `json:"foreign_keys_off,omitzero"`
	// CountersLost is true if the transaction of the stream's last write has ended. It is false if that transaction is
	// open but has no INSERT, and otherwise nil. Nodes of version 0.8 refuse the counters if it is true, and turn false
	// into nil.
	CountersLost *bool       `json:"counters_lost,omitzero"`
	Tx           transaction `json:"tx,omitzero"`
}

const (
	defersKeys = 1 << (31 - iota) // PRAGMA defer_foreign_keys waits for the stream's next transaction.
	isIdle                        // The stream has turned foreign keys off, and has sent no write since.
	hasCopied                     // The stream has filled a table from a query.
)

// id returns the number by which a stored pragma knows the stream, or 0 if the stream has none.
func (st *state) id() uint32 { return uint32(st.Requests >> 32) }

// transaction describes the transaction that is open from the client's point of view.
type transaction struct {
	// ID is empty if no transaction is open.
	ID string `json:"id"`
	// After identifies the last statement whose result the client has received, so that the node that
	// serves the next request can detect lost statements. See node.SQLTransaction.After.
	After record.SQLPosition `json:"after,omitzero"`
	// Failed is true if the last statement has failed, which may have ended the transaction.
	Failed bool `json:"failed,omitzero"`
	// Wrote is true once a write has succeeded.
	Wrote bool `json:"wrote,omitzero"`
	// ForeignKeysOff is true if PRAGMA foreign_keys=OFF is in effect in the transaction.
	ForeignKeysOff bool `json:"foreign_keys_off,omitzero"`
	// Savepoints lists the open savepoints, but only if the transaction was begun by a SAVEPOINT statement.
	// Releasing the first savepoint then commits the transaction.
	Savepoints []string `json:"savepoints,omitempty"`
}

var errBaton = fault.New(fault.InvalidArgument,
	"the baton is not valid on this server: send the baton of the last response, or null for a new stream")

// resume restores the stream that baton describes, for the request body. It returns a new stream if baton is empty.
func (c Client) resume(baton string, body []byte) (*stream, error) {
	s := &stream{db: database{Client: c}, room: maxResponseBytes, body: body}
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

// suspend is called at the end of a request. Unless the stream is closed, it encodes the stream's state as
// a baton, which the client sends back with its next request.
func (s *stream) suspend(ctx context.Context) continuation {
	if errors.Is(ctx.Err(), context.Canceled) && s.Tx.ID != s.resumed {
		// The client has disconnected and will never receive the id of the new transaction, so roll it
		// back.
		s.close(ctx)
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

// store saves sql under id for later statements. The size limit does not apply if this request closes the
// stream, because the text then never has to be sent to the client as part of the stream's state.
func (s *stream) store(id int32, sql string) error {
	if _, used := s.Stored[id]; used {
		return fault.New(fault.InvalidArgument, "sql_id %d is in use", id)
	}
	size := len(sql)
	for _, stored := range s.Stored {
		size += len(stored)
	}
	if len(s.Stored) == maxStored || size > maxStoredBytes && !s.endsWithClose {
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
