package api

import (
	"context"
	"net/http"
	"strconv"

	"github.com/kissvdb/kissvdb/fsm/record"
)

func (s *Server) querySQL(rw *response, r *http.Request) error {
	if err := s.node.SQL.CheckEnabled(); err != nil {
		return err
	}
	_, level, err := s.readQuery(rw, r)
	if err != nil {
		return err
	}
	body, err := rw.readJSON(r)
	if err != nil {
		return err
	}
	obj, err := object(body, "the body")
	if err != nil {
		return err
	}
	shape, err := decodeShape(obj)
	if err != nil {
		return err
	}
	statement, err := decodeStatement(obj)
	if err != nil {
		return err
	}
	s.metrics.sql.queries.Inc()
	if wantsLines(r.Header) {
		return s.streamSQL(rw, r, statement, shape, level)
	}
	ctx, cancel := s.deadline(r)
	defer cancel()
	res, offset, err := s.node.SQL.Query(ctx, statement, level)
	if err != nil {
		return err
	}
	rw.setOffset(offset)
	rw.out = append(rw.out[:0], '{')
	if shape.arrays {
		rw.out = append(shape.appendHead(rw.out, res.Columns, res.Types), ',')
		if err := rw.writeRows(&res, shape); err != nil {
			return err
		}
	} else {
		if err := rw.writeRows(&res, shape); err != nil {
			return err
		}
		rw.out = appendNames(append(rw.out, `,"columns":`...), res.Columns)
	}
	rw.out = append(rw.out, '}')
	return rw.finishJSON()
}

func (s *Server) execSQL(rw *response, r *http.Request) error {
	if err := s.node.SQL.CheckEnabled(); err != nil {
		return err
	}
	if _, err := s.writeQuery(rw, r); err != nil {
		return err
	}
	x, err := readExec(rw, r)
	if err != nil {
		return err
	}
	ctx, cancel := s.deadline(r)
	defer cancel()
	res, err := s.node.SQL.Exec(ctx, x.SQLExec)
	if err != nil {
		return err
	}
	s.metrics.sql.statements.Add(float64(max(uint64(len(res.SQL)), res.SQLTotal.Statements)))
	rw.setOffset(res.Offset)
	s.addTypes(ctx, res.SQL, x.Statements, x.shape)
	if x.Script {
		rw.out = strconv.AppendUint(append(rw.out[:0], `{"statements":`...), res.SQLTotal.Statements, 10)
		rw.out = strconv.AppendUint(append(rw.out, `,"rows_affected":`...), res.SQLTotal.RowsAffected, 10)
		rw.out = x.shape.appendInt(append(rw.out, `,"last_insert_id":`...), res.SQLTotal.LastInsertID)
		rw.out = append(rw.out, `,"results":[`...)
	} else if rw.out = rw.out[:0]; x.several {
		rw.out = append(rw.out, `{"results":[`...)
	}
	for i := range res.SQL {
		if i > 0 {
			rw.out = append(rw.out, ',')
		}
		if err := rw.writeExecuted(&res.SQL[i], x.shape); err != nil {
			return err
		}
	}
	if x.several || x.Script {
		rw.out = append(rw.out, `]}`...)
	}
	return rw.finishJSON()
}

// addTypes adds the declared types of the columns to results, if the shape shows them.
func (s *Server) addTypes(ctx context.Context, results []record.SQLResult, statements []record.SQLStatement, shape rowShape) {
	for i := range results {
		if shape.arrays && len(results[i].Columns) > 0 {
			results[i].Types = s.node.SQL.Types(ctx, statements[i].SQL)
		}
	}
}

// writeExecuted writes the result of a statement that writes.
func (rw *response) writeExecuted(res *record.SQLResult, shape rowShape) error {
	rw.out = strconv.AppendUint(append(rw.out, `{"rows_affected":`...), res.RowsAffected, 10)
	rw.out = shape.appendInt(append(rw.out, `,"last_insert_id":`...), res.LastInsertID)
	if len(res.Columns) > 0 {
		rw.out = append(rw.out, ',')
		if shape.arrays {
			rw.out = append(shape.appendHead(rw.out, res.Columns, res.Types), ',')
		}
		if err := rw.writeRows(res, shape); err != nil {
			return err
		}
	}
	rw.out = append(rw.out, '}')
	return nil
}

// writeRows writes rows as the member of this name.
func (rw *response) writeRows(res *record.SQLResult, shape rowShape) error {
	names := quotedNames(res.Columns)
	rw.out = append(rw.out, `"rows":[`...)
	for i, row := range res.Rows {
		if i > 0 {
			rw.out = append(rw.out, ',')
		}
		rw.out = shape.appendRow(rw.out, names, row)
		if err := rw.writeLong(); err != nil {
			return err
		}
	}
	rw.out = append(rw.out, ']')
	return nil
}
