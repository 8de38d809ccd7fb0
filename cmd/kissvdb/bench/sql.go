package bench

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
)

// sqlFill is the number of rows that each INSERT statement writes when the benchmark table is filled.
const sqlFill = 10_000

// runSQL inserts single rows, or selects them by primary key.
func runSQL(ctx context.Context, cfg Config, to targets) (*Report, error) {
	if err := prepareTable(ctx, cfg, to.leader); err != nil {
		return nil, err
	}
	report, err := measure(ctx, cfg, newWorkers(cfg, to, func(c *conn, number int) step {
		return newSQLClient(cfg, c, uint64(number)).request
	}))
	if cfg.Op == OpSQLSelect {
		report.Missed = report.Done - report.got
	}
	return report, err
}

// prepareTable creates the table, and fills it for selects.
func prepareTable(ctx context.Context, cfg Config, to target) error {
	c := newConn(to, requestTimeout)
	defer c.close()
	exec := func(sql string) error {
		status, response, err := c.do("POST", "/v1/sql/exec", []byte(`{"sql":"`+sql+`"}`))
		if err == nil && status != 200 {
			err = fmt.Errorf("%d %.200s", status, response)
		}
		return err
	}
	err := exec("CREATE TABLE IF NOT EXISTS bench (id INTEGER PRIMARY KEY, value TEXT)")
	for first := 0; cfg.Op == OpSQLSelect && first < cfg.Keys && err == nil; first += sqlFill {
		err = errors.Join(ctx.Err(), exec(fmt.Sprintf(
			"WITH RECURSIVE n(i) AS (SELECT %d UNION ALL SELECT i + 1 FROM n WHERE i < %d) "+
				"INSERT OR REPLACE INTO bench SELECT i, substr(hex(randomblob(%d)), 1, %d) FROM n",
			first, min(first+sqlFill, cfg.Keys)-1, cfg.ValueBytes/2+1, cfg.ValueBytes)))
	}
	if err != nil {
		return fmt.Errorf("prepare the table bench: %w", err)
	}
	return nil
}

// sqlClient runs one statement after the other on a connection.
type sqlClient struct {
	cfg    Config
	conn   *conn
	random *rand.Rand
	path   string
	body   []byte
}

func newSQLClient(cfg Config, c *conn, number uint64) *sqlClient {
	s := &sqlClient{cfg: cfg, conn: c, random: rand.New(rand.NewPCG(3, number)), path: "/v1/sql/exec"}
	if cfg.Op == OpSQLSelect {
		s.path = "/v1/sql/query"
		if cfg.Consistency != "" {
			s.path += "?consistency=" + cfg.Consistency
		}
	}
	return s
}

// request inserts or selects one row. It returns 0 if a select found no row, and 1 for any other success.
func (s *sqlClient) request() (got int, err error) {
	if s.cfg.Op == OpSQLSelect {
		s.body = append(s.body[:0], `{"sql":"SELECT id, value FROM bench WHERE id = ?","params":[`...)
		s.body = append(strconv.AppendInt(s.body, int64(s.random.IntN(s.cfg.Keys)), 10), `]}`...)
	} else {
		s.body = append(s.body[:0], `{"sql":"INSERT INTO bench (value) VALUES (?)","params":["`...)
		s.body = append(appendLetters(s.body, s.cfg.ValueBytes, s.random), `"]}`...)
	}
	status, response, err := s.conn.do("POST", s.path, s.body)
	switch {
	case err != nil:
		return 0, err
	case status != 200:
		return 0, fmt.Errorf("%s: %d %.200s", s.path, status, response)
	case string(response[:min(len(response), len(emptyResult))]) == emptyResult:
		return 0, nil
	}
	return 1, nil
}

// emptyResult is the start of the response to a query without results.
const emptyResult = `{"rows":[]`
