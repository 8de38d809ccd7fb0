package api

import (
	"bytes"
	"encoding/json/jsontext"
	"net/http"
	"regexp"
	"strings"

	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// The functions in this file examine a large body before it is decoded, and often before all of it has arrived. They
// decide only where the request waits for memory.

// batonMember matches the member by which a Hrana request continues an earlier request.
var batonMember = regexp.MustCompile(`"baton"\s*:\s*"`)

// continuesTransaction guesses from the start of its body whether r belongs to an SQL transaction. Such a request
// must not queue for memory behind the writes that wait for its lock.
func continuesTransaction(r *http.Request, start []byte) bool {
	start = start[:min(len(start), smallTransfer)]
	if isHrana(r.URL.Path) {
		return batonMember.Match(start)
	}
	return strings.HasPrefix(r.URL.Path, "/v1/sql/") &&
		(r.Header[stepHeader] != nil || bytes.Contains(start, []byte(`"transaction"`)))
}

// txWritesSQL reports whether the start of a body of /v1/tx has an SQL operation.
func txWritesSQL(start []byte) bool {
	const operationDepth = 3
	// Most bodies need not be parsed, because the name appears neither literally nor with escapes.
	if !bytes.Contains(start, []byte(opSQL)) && !bytes.Contains(start, []byte(`\u00`)) {
		return false
	}
	return hasMember(start, "op", func(depth int, value string) bool { return depth == operationDepth && value == opSQL })
}

// writeMember matches the beginning of a common write in a Hrana request, even if the statement is cut off.
var writeMember = regexp.MustCompile(`"sql"\s*:\s*"(\s|\\[nrt])*(?i:insert|replace|update|delete|create)`)

// hranaWritesSQL reports whether the start of a Hrana request has a statement that may need the SQL write lock. That
// includes every statement that an earlier request has stored.
func hranaWritesSQL(start []byte) bool {
	if writeMember.Match(start[:min(len(start), smallTransfer)]) {
		return true
	}
	if bytes.Contains(start, []byte(`"sql_id"`)) && batonMember.Match(start) {
		return true
	}
	return hasMember(start, "sql", func(_ int, sql string) bool { return mayTakeWriteLock(sql) }) ||
		hasMember(start, "type", func(_ int, name string) bool { return name == "sequence" })
}

func mayTakeWriteLock(sql string) bool {
	class, err := syntax.Classify(sql)
	switch class.Verb {
	case syntax.VerbRead, syntax.VerbExplain, syntax.VerbCommit, syntax.VerbRollback:
		return false
	case syntax.VerbBegin:
		return class.Mode == record.SQLImmediate
	}
	return err == nil
}

// hasMember reports whether the start of a JSON text has a member of the given name whose string value matches. The
// members of the outermost object have the depth 1.
func hasMember(start []byte, name string, matches func(depth int, value string) bool) bool {
	dec := jsontext.NewDecoder(bytes.NewBuffer(wire.TrimBOM(start)),
		jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	for named := false; ; {
		token, err := dec.ReadToken()
		if err != nil {
			return false
		}
		depth := dec.StackDepth()
		if named && token.Kind() == '"' && matches(depth, token.String()) {
			return true
		}
		container, length := dec.StackIndex(depth)
		named = container == '{' && length%2 == 1 && token.String() == name
	}
}
