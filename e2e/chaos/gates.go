package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/e2e/check"
	"github.com/kissvdb/kissvdb/e2e/harness"
)

// The gate of the collection "rooms" admits only the room with the guest in the table "guests". One transaction stores a new
// guest in both. A gate and a read that have different offsets therefore find no room.
const (
	rooms      = "rooms"
	roomPrefix = "doc:" + rooms + ":"
	roomCount  = 2

	// gateText also limits a user to the articles of the tenant with the user's name.
	gateText = "SELECT json_object('tenant', :_sub) AS filter WHERE :resource = 'doc/" + check.Articles + "' " +
		"UNION ALL SELECT json_object('guest', guest) FROM guests WHERE :resource = 'doc/" + rooms + "'"
)

// gateTables returns the statements that create the table of the gate. It is changed through a view; see setTables.
func gateTables() []string {
	return []string{
		"CREATE TABLE guests (id INTEGER PRIMARY KEY, guest TEXT)",
		"CREATE VIEW arrivals AS SELECT guest FROM guests",
		"CREATE TRIGGER arrives INSTEAD OF INSERT ON arrivals BEGIN REPLACE INTO guests VALUES (1, new.guest); END",
	}
}

// setToken returns a token with which user may only call the set "app", and read through its gate.
func setToken(user string, life time.Duration) (string, error) {
	claims := access.Claims{SQL: access.SQLClaim{Set: "app"}}
	claims.Subject, claims.ExpiresAt = user, jwt.NewNumericDate(time.Now().Add(life))
	return access.Sign(apiKey, claims)
}

// startGuests starts a client that changes the guest, and a client that reads the rooms through their gate.
func (r *run) startGuests(ctx context.Context, working *sync.WaitGroup) (err error) {
	host := r.cluster.newWorker(r.nextID(), r.Seed, r.Workload)
	reader := r.cluster.newWorker(r.nextID(), r.Seed, r.Workload)
	if reader.token, err = setToken("ann", r.Duration+time.Hour); err != nil {
		return err
	}
	working.Go(func() { r.fail(host.repeat(ctx, host.changeGuest)) })
	working.Go(func() { r.fail(reader.repeat(ctx, reader.findRoom)) })
	return nil
}

// changeGuest stores a new guest in the table and in a random room.
func (w *worker) changeGuest(ctx context.Context) (err error) {
	guest, id := w.unique(), fmt.Sprint(w.random.IntN(roomCount))
	room := check.Write{Name: roomPrefix + id, Value: fmt.Sprintf(`{"guest":%q}`, guest)}
	op := check.Op{Client: w.id, Call: w.history.Now(), Writes: []check.Write{room}}
	op.Offset, op.Outcome, err = w.send(ctx, "/v1/tx", object{"operations": []object{
		{"op": "sql.exec", "sql": "INSERT INTO arrivals VALUES (?)", "params": []string{guest}},
		{"op": "doc.put", "collection": rooms, "id": id, "doc": json.RawMessage(room.Value)},
	}}, nil)
	w.history.Add(op)
	if op.Outcome == check.Refused {
		return fmt.Errorf("%v: %w", &op, err)
	}
	return nil
}

// findRoom requires that the gate shows exactly one room. It records a refusal as a read that has found no room at all.
func (w *worker) findRoom(ctx context.Context) (err error) {
	read := &check.Read{Prefix: roomPrefix, AtLeast: prepared, Saw: check.Store{}}
	op := check.Op{Client: w.id, Call: w.history.Now(), Outcome: check.Done, Read: read}
	var found struct {
		Documents []struct {
			ID       string
			Doc      json.RawMessage
			Revision uint64
		}
	}
	path := fmt.Sprintf("/v1/doc/%s/find?min_offset=%d", rooms, prepared)
	op.Offset, err = w.nextNode().Do(ctx, http.MethodPost, path, object{}, &found)
	failure, _ := errors.AsType[*harness.Failure](err)
	switch {
	case failure != nil && failure.Status == http.StatusForbidden:
	case err != nil:
		return unlessCausedByFault(err)
	case len(found.Documents) != 1:
		return fmt.Errorf("the gate shows %d rooms at offset %d", len(found.Documents), op.Offset)
	default:
		room := found.Documents[0]
		read.Contains = string(room.Doc)
		read.Saw[roomPrefix+room.ID] = check.Item{Value: string(room.Doc), Revision: room.Revision}
	}
	w.history.Add(op)
	return nil
}
