package hrana

import (
	"encoding/base64"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/fsm/sqlite/syntax"
)

// maxElements limits the length of every array in a request, and the number of statements in a sequence.
const maxElements = 1 << 16

// checker is implemented by the parts of a request that need validation after they are decoded.
type checker interface{ check() error }

// list is a JSON array whose elements are validated as they are decoded. Without that, a long array of tiny
// invalid elements such as {} would take far more memory than its encoded size before it is rejected.
type list[T any] []T

// UnmarshalJSONFrom implements json.UnmarshalerFrom.
func (l *list[T]) UnmarshalJSONFrom(dec *jsontext.Decoder) error {
	if dec.PeekKind() == '[' {
		*l = list[T]{}
	}
	return decodeElements(dec, func(element *T) { *l = append(*l, *element) })
}

// args is like a list of values, but keeps them in the compact form that the log uses.
type args struct{ record.SQLParams }

// UnmarshalJSONFrom implements json.UnmarshalerFrom.
func (a *args) UnmarshalJSONFrom(dec *jsontext.Decoder) error {
	return decodeElements(dec, func(v *value) { a.Add(v.decoded) })
}

// decodeElements reads an array or null, and passes each element to add after validating it.
func decodeElements[T any](dec *jsontext.Decoder, add func(*T)) error {
	switch start, err := dec.ReadToken(); {
	case err != nil || start.Kind() == 'n':
		return err
	case start.Kind() != '[':
		return errors.New("an array is expected")
	}
	for n := 0; dec.PeekKind() != ']'; n++ {
		if n == maxElements {
			return fmt.Errorf("an array may have at most %d elements", maxElements)
		}
		element := new(T)
		if err := json.UnmarshalDecode(dec, element); err != nil {
			return err
		}
		if err := any(element).(checker).check(); err != nil {
			return &json.SemanticError{JSONPointer: dec.StackPointer(), Err: err}
		}
		add(element)
	}
	_, err := dec.ReadToken()
	return err
}

func require(present bool, member string) error {
	if present {
		return nil
	}
	return fmt.Errorf("%s is missing", member)
}

type pipelineRequest struct {
	Baton    string              `json:"baton"`
	Requests list[streamRequest] `json:"requests"`
}

func (p *pipelineRequest) check() error { return require(p.Requests != nil, "requests") }

// steps returns the number of requests and of the steps of their batches.
func (p *pipelineRequest) steps() int {
	n := len(p.Requests)
	for _, r := range p.Requests {
		if r.Batch != nil {
			n += len(r.Batch.Steps)
		}
	}
	return n
}

type cursorRequest struct {
	Baton string `json:"baton"`
	Batch *batch `json:"batch"`
}

func (r *cursorRequest) check() error { return r.Batch.check() }

type streamRequest struct {
	Type  string `json:"type"`
	Stmt  *stmt  `json:"stmt"`
	Batch *batch `json:"batch"`
	text
}

func (r *streamRequest) check() error {
	switch r.Type {
	case "execute":
		return r.Stmt.check()
	case "batch":
		return r.Batch.check()
	case "sequence", "describe":
		return r.text.check()
	case "store_sql":
		return require(r.SQL != nil && r.SQLID != nil, "sql or sql_id")
	case "close_sql":
		return require(r.SQLID != nil, "sql_id")
	case "get_autocommit", "close":
		return nil
	}
	return fmt.Errorf("%q is not a valid request type", r.Type)
}

// text holds either an SQL text or the id of a text that was saved with store_sql.
type text struct {
	SQL   *string `json:"sql"`
	SQLID *int32  `json:"sql_id"`
}

func (t *text) check() error {
	if (t.SQL == nil) == (t.SQLID == nil) {
		return errors.New("exactly one of sql and sql_id is expected")
	}
	return nil
}

type stmt struct {
	text
	Args      args           `json:"args"`
	NamedArgs list[namedArg] `json:"named_args"`
	WantRows  *bool          `json:"want_rows"`
}

func (s *stmt) check() error {
	if s == nil {
		return require(false, "stmt")
	}
	return s.text.check()
}

func (s *stmt) wantsRows() bool { return s.WantRows == nil || *s.WantRows }

// bind returns sql with the arguments of s as positional parameters. Named arguments take precedence over
// positional arguments, and may omit the prefix of the name, such as ":". Named arguments that sql does not
// use are ignored.
func (s *stmt) bind(sql string) (record.SQLStatement, error) {
	bound := record.SQLStatement{SQL: []byte(sql), Params: s.Args.SQLParams}
	if len(s.NamedArgs) == 0 {
		return bound, nil
	}
	named := make(map[string]*value, len(s.NamedArgs))
	for i := range s.NamedArgs {
		named[s.NamedArgs[i].Name] = &s.NamedArgs[i].Value
	}
	values := slices.Collect(s.Args.All)
	for i, name := range syntax.ParamNames(sql) {
		v := named[name]
		if v == nil && name != "" {
			v = named[name[1:]]
		}
		switch {
		case v != nil && i < s.Args.Len():
			values[i] = v.decoded
		case v != nil:
			values = append(values, v.decoded)
		case i >= s.Args.Len():
			return bound, refuse("there is no argument for parameter %d %.100s", i+1, name)
		}
	}
	bound.Params = record.NewSQLParams(values...)
	return bound, nil
}

type namedArg struct {
	Name  string `json:"name"`
	Value value  `json:"value"`
}

func (a *namedArg) check() error {
	if a.Name == "" {
		return require(false, "name")
	}
	return a.Value.check()
}

type value struct {
	Type   string         `json:"type"`
	Value  jsontext.Value `json:"value"`
	Base64 *string        `json:"base64"`

	decoded record.SQLValue // the decoded value, which check sets
}

func (v *value) check() (err error) {
	switch d := &v.decoded; {
	case v.Type == "null":
	case v.Type == "integer":
		d.Type = record.SQLInteger
		d.Int, err = strconv.ParseInt(strings.Trim(string(v.Value), `"`), 10, 64)
	case v.Type == "float" && v.Value.Kind() == '0':
		d.Type = record.SQLReal
		d.Real, _ = strconv.ParseFloat(string(v.Value), 64) // A number that is out of range becomes infinity.
	case v.Type == "text" && v.Value.Kind() == '"':
		d.Type = record.SQLText
		// The only possible error is about lone surrogates, which AppendUnquote has replaced.
		d.Bytes, _ = jsontext.AppendUnquote(nil, v.Value)
	case v.Type == "blob" && v.Base64 != nil:
		d.Type = record.SQLBlob
		d.Bytes, err = base64.RawStdEncoding.DecodeString(strings.TrimRight(*v.Base64, "="))
	default:
		err = errors.ErrUnsupported
	}
	if err != nil {
		return fmt.Errorf(
			"invalid value of type %q: the types are null, integer (64 bits), float, text, and blob with base64",
			v.Type)
	}
	v.Value, v.Base64 = nil, nil
	return nil
}

type batch struct {
	Steps list[step] `json:"steps"`
}

func (b *batch) check() error {
	if b == nil || b.Steps == nil {
		return require(false, "batch with steps")
	}
	for i := range b.Steps {
		if b.Steps[i].Condition.refersFrom(i) {
			return fmt.Errorf("the condition of step %d refers to a step that is not before it", i)
		}
	}
	return nil
}

type step struct {
	Condition *condition `json:"condition"` // A step without a condition always runs.
	Stmt      *stmt      `json:"stmt"`
}

func (s *step) check() error {
	if s.Condition != nil {
		if err := s.Condition.check(); err != nil {
			return err
		}
	}
	return s.Stmt.check()
}

type condition struct {
	Type  string          `json:"type"`
	Step  *uint32         `json:"step"`
	Cond  *condition      `json:"cond"`
	Conds list[condition] `json:"conds"`
}

func (c *condition) check() error {
	if c == nil {
		return require(false, "cond")
	}
	switch c.Type {
	case "ok", "error":
		return require(c.Step != nil, "step")
	case "not":
		return c.Cond.check()
	case "and", "or":
		return require(c.Conds != nil, "conds")
	case "is_autocommit":
		return nil
	}
	return fmt.Errorf("%q is not a valid condition type", c.Type)
}

// refersFrom reports whether c refers to step i or a later one.
func (c *condition) refersFrom(i int) bool {
	return c != nil && (c.Step != nil && int64(*c.Step) >= int64(i) || c.Cond.refersFrom(i) ||
		slices.ContainsFunc(c.Conds, func(inner condition) bool { return inner.refersFrom(i) }))
}
