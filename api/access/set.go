package access

import (
	"encoding/json/jsontext"
	"fmt"
	"iter"
	"strings"
	"unicode/utf8"

	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

const (
	// subjectParam is the parameter that holds the token's subject, and claimPrefix precedes the name of a claim.
	subjectParam = "_sub"
	claimPrefix  = "_claim_"

	maxSetName = 255
)

// Set is a token's permission to call the texts of a statement set, which are stored in the database. It is immutable.
type Set struct {
	Name string

	// public is true for the set of visitors, who may call only the queries that do not depend on a token.
	public  bool
	subject []byte
	params  map[string]record.SQLValue
	claims  jsontext.Value // a JSON object, or nil for the cluster's own tokens
	texts   *textCache     // shared by all tokens of a Verifier
	// fallback is the set of visitors, or nil if there is none or if it has the same name.
	fallback *Set
}

// Fallback returns the set whose queries the bearer may call if s lacks their names, or nil if there is none.
func (s *Set) Fallback() *Set { return s.fallback }

// Set returns the set whose texts the bearer may call, or nil if there is none.
func (t *Token) Set() *Set {
	if t == nil {
		return nil
	}
	return t.set
}

// newProviderSet returns the Set for an OpenID provider's token with the given claims.
func newProviderSet(name, subject string, claims jsontext.Value) *Set {
	return &Set{Name: name, subject: []byte(subject), claims: claims}
}

// CheckSetName returns an error if no token can name the set.
func CheckSetName(name string) error {
	if name == "" || len(name) > maxSetName || !utf8.ValidString(name) {
		return fmt.Errorf("the name of a set must have 1 to %d bytes of UTF-8", maxSetName)
	}
	return nil
}

// Bind is like Statement.Bind for sql, which is the text that has the given name in the set.
func (s *Set) Bind(name, sql string, object jsontext.Value) (iter.Seq[record.SQLStatement], error) {
	return s.bind(name, sql, object, nil)
}

// BindUpload is like Bind, and binds body as the blob BodyParam.
func (s *Set) BindUpload(name, sql string, object jsontext.Value, body []byte) (iter.Seq[record.SQLStatement], error) {
	return s.bind(name, sql, object, &record.SQLValue{Type: record.SQLBlob, Bytes: body})
}

func (s *Set) bind(name, sql string, object jsontext.Value, upload *record.SQLValue) (iter.Seq[record.SQLStatement], error) {
	text, err := s.texts.parse(name, sql)
	if s.public && (err != nil || !text.isPublic) {
		return nil, ErrNotPublic
	}
	if err == nil {
		err = text.checkSigned(s.signed)
	}
	if err != nil {
		return nil, fault.New(fault.InvalidArgument, "%v", err)
	}
	return text.bind(object, upload, s.signed)
}

func (s *Set) signed(name string) (record.SQLValue, bool) {
	if claim, ok := strings.CutPrefix(name, claimPrefix); ok {
		return claimValue(wire.Lookup(s.claims, claim)), true
	}
	value, ok := s.params[name]
	if !ok && name == subjectParam {
		return record.SQLValue{Type: record.SQLText, Bytes: s.subject}, true
	}
	return value, ok
}

// claimValue converts a claim to a parameter. An array or an object becomes JSON text, and an absent claim NULL.
func claimValue(claim jsontext.Value) record.SQLValue {
	if len(claim) == 0 {
		return record.SQLValue{}
	}
	if kind := claim.Kind(); kind == '{' || kind == '[' {
		return record.SQLValue{Type: record.SQLText, Bytes: claim}
	}
	value, _ := wire.DecodeSQLParam(claim) // Only arrays and objects can fail.
	return value
}
