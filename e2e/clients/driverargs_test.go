package clients_test

import (
	"cmp"
	"database/sql"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/kissvdb/kissvdb/api/client"
)

// args holds the arguments of any call of a case.
type args struct {
	Calls     []driverCall
	Endpoints []string
	PageSize  int   `json:"page_size"`
	Retry     int64 `json:"retry_ms"`
	Combine   *bool
	Token     string
	TokenFile string `json:"token_file"`
	Cancel    int64  `json:"cancel_ms"`
	Timeout   int64  `json:"timeout_ms"`

	Key, ID, Collection string
	Value, Doc, Patch   any
	TTL                 *int64  `json:"ttl_ms"`
	KeepTTL             bool    `json:"keep_ttl"`
	IfRevision          *uint64 `json:"if_revision"`
	IdempotencyKey      string  `json:"idempotency_key"`
	Linearizable        bool
	By                  float64
	Min, Max            *int64
	// Prefix is either a key prefix or, in a text search, a bool that enables prefix matching.
	Prefix     any
	Operations []args
	Atomic     bool
	Op         string

	Filter client.Filter
	Sort   []string
	Fields []string `json:"fields"`
	Limit  *int

	Set, Add map[string]any
	Unset    []string
	Upsert   bool
	Expect   *int `json:"expect_documents"`

	Name, Queue string
	Try         bool
	Payload     any
	Delay       int64 `json:"delay_ms"`
	Claim       int64 `json:"claim_ms"`
	Attempts    int
	MaxAttempts int `json:"max_attempts"`

	Text, Language string
	In             map[string]float64
	Match          client.Match
	Syntax         client.Syntax
	TextWeight     *float64 `json:"text_weight"`
	Offset         int
	Facets         []string
	Highlight      bool

	client.Embedding
	PerDocument int `json:"per_document"`

	Dim        int
	Metric     client.Metric
	ExistOK    bool `json:"exist_ok"`
	Vector     []float32
	Meta       any
	Items      []args
	K          int
	WithMeta   bool `json:"include_meta"`
	WithVector bool `json:"include_vector"`
	MetaPatch  any  `json:"meta_patch"`

	SQL        string
	Params     any
	Statements []args

	Hex, Type string
	Repeat    int

	After     uint64
	Types     []string
	KeyPrefix string `json:"key_prefix"`
}

// convert replaces "$native" placeholders in the arguments with Go values.
func (a *args) convert() {
	a.Value, a.Params = native(a.Value), native(a.Params)
	a.Doc, a.Patch, a.Payload, a.Meta = native(a.Doc), native(a.Patch), native(a.Payload), native(a.Meta)
	native(map[string]any(a.Filter))
	native(a.Set)
	for i := range a.Operations {
		a.Operations[i].convert()
	}
	for i := range a.Statements {
		a.Statements[i].convert()
	}
}

// uuid resembles the types of UUID packages.
type uuid [16]byte

func (u uuid) MarshalText() ([]byte, error) {
	return fmt.Appendf(nil, "%x-%x-%x-%x-%x", u[:4], u[4:6], u[6:8], u[8:10], u[10:]), nil
}

// native converts decoded JSON to the values that a program would use. It modifies maps
// and slices in place.
func native(value any) any {
	switch value := value.(type) {
	case float64:
		if value == math.Trunc(value) {
			return int64(value)
		}
	case []any:
		for i := range value {
			value[i] = native(value[i])
		}
	case map[string]any:
		if name, ok := value["$native"].(string); name == "large" {
			return strings.Repeat("x", 16<<20)
		} else if ok {
			return map[string]any{
				"undefined": make(chan int), "nan": math.NaN(), "function": func() {}, "set": map[[1]int]bool{{1}: true},
				"now": client.StoreTime(0), "literal_now": client.Literal(client.StoreTime(0)),
				"real": 5.0, "integer": int64(1<<53 + 1), "blob": []byte{1, 2, 3}, "uuid": uuid{15: 1},
				"time": time.Date(2024, 2, 29, 12, 30, 0, 0, time.UTC), "decimal": sql.NullString{String: "0.10", Valid: true},
			}[name]
		}
		for name := range value {
			value[name] = native(value[name])
		}
	}
	return value
}

func (a *args) put() (options []client.PutOption) {
	if a.TTL != nil {
		options = append(options, client.TTL(time.Duration(*a.TTL)*time.Millisecond))
	}
	if a.KeepTTL {
		options = append(options, client.KeepTTL())
	}
	if a.IfRevision != nil {
		options = append(options, client.IfRevision(*a.IfRevision))
	}
	return options
}

func (a *args) addOptions() (options []client.AddOption) {
	if a.Min != nil {
		options = append(options, client.Min(*a.Min))
	}
	if a.Max != nil {
		options = append(options, client.Max(*a.Max))
	}
	if a.TTL != nil {
		options = append(options, client.InitialTTL(millis(*a.TTL)))
	}
	return options
}

func (a *args) update() client.Update {
	return client.Update{
		Filter: a.Filter, Sort: a.Sort, Limit: *cmp.Or(a.Limit, new(0)),
		Set: a.Set, Unset: a.Unset, Add: a.Add, Upsert: a.Upsert, ExpectDocuments: a.Expect,
	}
}

func (a *args) conditions() (revisions []client.Revision) {
	if a.IfRevision != nil {
		revisions = append(revisions, client.IfRevision(*a.IfRevision))
	}
	return revisions
}

func (a *args) delete() (options []client.DeleteOption) {
	for _, revision := range a.conditions() {
		options = append(options, revision)
	}
	return options
}

// increase decodes the old value and adds a.By to it. If the value is an object, it adds to the field n.
func (a *args) increase(decode func(into any) error) (any, error) {
	var old any
	err := decode(&old)
	if object, ok := old.(map[string]any); ok {
		object["n"] = object["n"].(float64) + a.By
		return object, nil
	}
	n, _ := old.(float64)
	return n + a.By, err
}

func (a *args) point() client.Point { return client.Point{ID: a.ID, Vector: a.Vector, Meta: a.Meta} }

func (a *args) points() (points []client.Point) {
	for _, item := range a.Items {
		points = append(points, item.point())
	}
	return points
}

func (a *args) find() (options []client.FindOption) {
	if a.Sort != nil {
		options = append(options, client.SortBy(a.Sort...))
	}
	if a.Fields != nil {
		options = append(options, client.Fields(a.Fields...))
	}
	if a.Limit != nil {
		options = append(options, client.Limit(*a.Limit))
	}
	if a.WithVector {
		options = append(options, client.WithVectors())
	}
	return options
}

func (a *args) search() client.Search {
	return client.Search{
		Vector: a.Vector, K: a.K, Filter: a.Filter, WithMeta: a.WithMeta, WithVector: a.WithVector,
		Text: a.Text, Language: a.Language, In: a.In, Prefix: a.Prefix == true, Match: a.Match,
		Syntax: a.Syntax, TextWeight: a.TextWeight,
	}
}

func (a *args) params() []any {
	switch params := a.Params.(type) {
	case []any:
		return params
	case map[string]any:
		return []any{client.Named(params)}
	}
	return nil
}

func (a *args) statements() (statements []client.Statement) {
	for _, s := range a.Statements {
		statements = append(statements, client.Statement{SQL: s.SQL, Params: s.params()})
	}
	return statements
}
