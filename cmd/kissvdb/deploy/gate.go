package deploy

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/kissvdb/kissvdb/api/access"
	"github.com/kissvdb/kissvdb/api/client"
	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// unknownUser is the value of all parameters that a token would set.
const unknownUser = "an unknown user"

// resourceLiteral matches the SQL strings with which a gate recognizes its collections.
var resourceLiteral = regexp.MustCompile(`'(doc/[\w.-]+)'`)

// reviewGates warns about the mistakes that would keep a gate closed. They are not errors, because only the nodes know
// whether they have gated collections, and without any a set may use the name for another purpose. The texts must compile.
func reviewGates(ctx context.Context, tx *client.SQLTx, r *review, texts []*text) error {
	for _, t := range texts {
		if t.name != access.GateName {
			continue
		}
		mistake, err := t.gateMistake(ctx, tx)
		if err != nil {
			return err
		}
		if mistake != nil {
			r.warn(t.statements[0].at.errorf("set %s, statement %s: as the gate of GATED_COLLECTIONS, this stays closed, because %w",
				t.set, t.name, mistake))
		}
	}
	return nil
}

// gateMistake checks t as a gate. It runs t for each collection that t names, on behalf of a user who has no rows.
func (t *text) gateMistake(ctx context.Context, tx *client.SQLTx) (mistake, err error) {
	if t.writes {
		return errors.New("it writes"), nil
	}
	sql, params := t.statements[0].sql, client.Named{}
	for _, param := range syntax.ParamNames(sql) {
		if name := param[1:]; name != access.GateParam && !strings.HasPrefix(name, "_") {
			return fmt.Errorf("it has the parameter %s, but gets only :%s and the token's parameters", param, access.GateParam), nil
		}
		params[param[1:]] = unknownUser
	}
	named := resourceLiteral.FindAllStringSubmatch(sql, -1)
	if named == nil {
		named = [][]string{{"", "doc/any"}}
	}
	for _, match := range named {
		if _, used := params[access.GateParam]; used {
			params[access.GateParam] = match[1]
		}
		rows, err := tx.Query(ctx, sql, params)
		if isRefusal(err) {
			continue // The query may need a real user.
		}
		if err != nil {
			return nil, err
		}
		if _, _, mistake := access.GateRule(resultOf(rows)); mistake != nil && !errors.Is(mistake, access.ErrGateClosed) {
			return mistake, nil
		}
	}
	return nil, nil
}

// resultOf converts rows to the form in which a node has them.
func resultOf(rows *client.Rows) *record.SQLResult {
	res := &record.SQLResult{Columns: rows.Columns}
	for _, row := range rows.Rows {
		values := make([]record.SQLValue, len(rows.Columns))
		for i, column := range rows.Columns {
			if value := wire.Lookup([]byte(row), column); value != nil {
				values[i], _ = wire.DecodeSQLParam(value) // The values of a result are valid parameters.
			}
		}
		res.Rows = append(res.Rows, values)
	}
	return res
}
