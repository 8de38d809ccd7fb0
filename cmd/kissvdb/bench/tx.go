package bench

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strconv"
)

const (
	txTable   = "kissvdb_bench"
	txVectors = 64 // the number of distinct vectors that the transactions write
)

// runTx measures transactions that each write to every data model.
func runTx(ctx context.Context, cfg Config, to targets) (*Report, error) {
	if err := createCollection(to.leader, cfg.Vectors.Collection, cfg.Vectors.Dim); err != nil {
		return nil, err
	}
	hasSQL, err := createTable(to.leader)
	if err != nil {
		return nil, err
	}
	d := randomDataset(txVectors, cfg.Vectors.Dim)
	workers := newWorkers(cfg, to, func(c *conn, number int) step {
		random := rand.New(rand.NewPCG(4, uint64(number)))
		t := &txClient{cfg: cfg, conn: c, random: random, vectors: &d.base, sql: hasSQL}
		return t.request
	})
	return measure(ctx, cfg, workers)
}

// createTable creates the SQL table for the transaction benchmark. hasSQL is false if the node has SQL
// disabled.
func createTable(to target) (hasSQL bool, err error) {
	c := newConn(to, requestTimeout)
	defer c.close()
	const create = `{"sql":"CREATE TABLE IF NOT EXISTS ` + txTable + `(id INTEGER PRIMARY KEY, value TEXT)"}`
	status, response, err := c.do("POST", "/v1/sql/exec", []byte(create))
	var refused struct{ Error string }
	switch {
	case err != nil:
		return false, err
	case status == 200:
		return true, nil
	case json.Unmarshal(response, &refused) == nil && refused.Error == "not_enabled":
		return false, nil
	}
	return false, fmt.Errorf("create table: %d %.200s", status, response)
}

// txClient runs transactions on one connection.
type txClient struct {
	cfg     Config
	conn    *conn
	random  *rand.Rand
	vectors *matrix[float32]
	sql     bool
	body    []byte
}

// request sends one transaction that writes a key, a document, a vector and, if SQL is enabled, a row.
func (t *txClient) request() (got int, err error) {
	n := t.random.IntN(t.cfg.Keys)
	b := append(t.body[:0], `{"operations":[{"op":"state.put","key":"`...)
	b = append(appendKey(b, n), `","value":`...)
	b = appendValue(b, t.cfg.ValueBytes, t.random)
	b = append(b, `},{"op":"doc.put","collection":"bench","id":"`...)
	b = append(appendKey(b, n), `","doc":`...)
	b = appendValue(b, t.cfg.ValueBytes, t.random)
	b = append(b, `},{"op":"vector.upsert","collection":"`...)
	b = append(append(b, t.cfg.Vectors.Collection...), `","id":"`...)
	b = append(strconv.AppendInt(b, int64(n), 10), `",`...)
	b = appendVector(b, t.vectors.row(n%t.vectors.rows), t.cfg.Vectors.Base64)
	if t.sql {
		b = append(b, `},{"op":"sql.exec","sql":"INSERT OR REPLACE INTO `+txTable+` VALUES(?, ?)","params":[`...)
		b = append(strconv.AppendInt(b, int64(n), 10), `,"text"]`...)
	}
	t.body = append(b, `}]}`...)
	status, response, err := t.conn.do("POST", "/v1/tx", t.body)
	if err == nil && status != 200 {
		err = fmt.Errorf("tx: %d %.200s", status, response)
	}
	return 1, err
}
