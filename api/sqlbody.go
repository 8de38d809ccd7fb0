package api

import (
	"mime"
	"net/http"
	"unicode/utf8"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
	"github.com/kissvdb/kissvdb/node"
)

// execBody is the body of an exec request.
type execBody struct {
	record.SQLExec
	several bool // it has a list of statements
	shape   rowShape
}

// readExec reads the body of an exec request: one statement, several in one
// transaction, or a script. A script may also be the whole body.
func readExec(rw *response, r *http.Request) (x execBody, err error) {
	if media, _, err := mime.ParseMediaType(r.Header.Get("Content-Type")); err == nil && media == "application/sql" {
		if err := rw.readBody(r); err != nil {
			return x, err
		}
		x.SQLExec, err = decodeScript(skipMark(rw.in), nil)
		return x, err
	}
	body, err := rw.readJSON(r)
	if err != nil {
		return x, err
	}
	return decodeExec(body)
}

func decodeExec(body []byte) (x execBody, err error) {
	obj, err := object(body, "the body")
	if err != nil {
		return x, err
	}
	if x.shape, err = decodeShape(obj); err != nil {
		return x, err
	}
	list, script, err := statementList(obj)
	if err != nil {
		return x, err
	}
	if script {
		text, params, err := statementParts(obj)
		if err == nil {
			x.SQLExec, err = decodeScript(text, params)
		}
		return x, err
	}
	if list == nil {
		one, err := decodeStatement(obj)
		x.Statements = append(x.Statements, one)
		return x, err
	}
	x.several = true
	if n := elements(list); n == 0 || n > node.MaxStatements {
		return x, fault.New(fault.InvalidArgument, "statements has %d, it must have from 1 to %d; a script may have more", n, node.MaxStatements)
	}
	for array := (scanner{b: list}); array.next(); {
		obj, err := object(array.value().raw, "a statement")
		if err != nil {
			return x, err
		}
		one, err := decodeStatement(obj)
		if err != nil {
			return x, err
		}
		x.Statements = append(x.Statements, one)
	}
	return x, nil
}

// decodeScript splits a script into statements. params has names and applies to all of
// them.
func decodeScript(text []byte, params *value) (x record.SQLExec, err error) {
	if !utf8.Valid(text) {
		return x, errNotUTF8(text)
	}
	if x, err = node.SQLScript(text); err != nil || params == nil {
		return x, err
	}
	if params.raw[0] != '{' {
		return x, unprocessable("a script takes its params by name: params must be an object")
	}
	named, err := decodeNamed(*params)
	for i := 0; i < len(x.Statements) && err == nil; i++ {
		x.Statements[i].Params, err = node.NamedSQLParams(x.Statements[i].SQL, named)
	}
	return x, err
}

func errNotUTF8(text []byte) error {
	encoding := encodingOf(text)
	if encoding == "" {
		return fault.New(fault.InvalidArgument, "the body must be UTF-8, and has bytes that are not")
	}
	return fault.New(fault.InvalidArgument, "the body must be UTF-8, and looks like %s: save or convert it as UTF-8", encoding)
}

// statementList returns the member statements, or nil, and whether the body has a
// script instead.
func statementList(obj scanner) (list []byte, script bool, err error) {
	single := false
	for obj.next() {
		name := obj.member()
		v := obj.value()
		switch {
		case v.isNull():
		case string(name) == "sql":
			single = true
		case string(name) == "script":
			if script, err = v.optionalBool("script", false); err != nil {
				return nil, false, err
			}
		case string(name) == "statements":
			if v.raw[0] != '[' {
				return nil, false, unprocessable("statements must be an array")
			}
			list = v.raw
		}
	}
	if list != nil && (single || script) {
		return nil, false, unprocessable("statements excludes sql and script")
	}
	return list, script, nil
}

// decodeStatement decodes a statement with its parameters.
func decodeStatement(obj scanner) (x record.SQLStatement, err error) {
	text, params, err := statementParts(obj)
	if err != nil {
		return x, err
	}
	x.SQL = text
	switch {
	case params == nil:
	case params.raw[0] == '{':
		named, err := decodeNamed(*params)
		if err != nil {
			return x, err
		}
		x.Params, err = node.NamedSQLParams(text, named)
		return x, err
	default:
		x.Params, err = decodeParams(*params)
	}
	return x, err
}

// statementParts returns the members sql and params. params may be nil.
func statementParts(obj scanner) (text []byte, params *value, err error) {
	for obj.next() {
		name := obj.member()
		v := obj.value()
		switch {
		case v.isNull():
		case string(name) == "sql":
			if text, err = v.text("sql"); err != nil {
				return nil, nil, err
			}
		case string(name) == "params":
			params = &v
		}
	}
	if text == nil {
		return nil, nil, unprocessable("sql is missing")
	}
	return text, params, nil
}

func decodeParams(v value) ([]record.SQLValue, error) {
	if v.raw[0] != '[' {
		return nil, unprocessable("params must be an array, or an object of names")
	}
	params := make([]record.SQLValue, 0, elements(v.raw))
	for array := (scanner{b: v.raw}); array.next(); {
		p, err := decodeParam(array.value())
		if err != nil {
			return nil, err
		}
		params = append(params, p)
	}
	return params, nil
}

// decodeNamed decodes params that are an object.
func decodeNamed(v value) (map[string]record.SQLValue, error) {
	named := map[string]record.SQLValue{}
	for obj := (scanner{b: v.raw}); obj.next(); {
		name := string(obj.member())
		p, err := decodeParam(obj.value())
		if err != nil {
			return nil, err
		}
		named[name] = p
	}
	return named, nil
}
