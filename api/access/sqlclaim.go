package access

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/api/wire"
	"github.com/kissvdb/kissvdb/fsm/record"
	"github.com/kissvdb/kissvdb/internal/fault"
)

// SQLClaim is a token's "sql" claim. It lets the bearer run either the texts of a set or the listed statements, without
// access to the resource SQL.
type SQLClaim struct {
	// Set is the name of a statement set.
	Set string `json:"set,omitempty"`
	// Params is a JSON object with the values of the parameters whose names begin with an underscore.
	Params jsontext.Value `json:"params,omitempty"`
	// Statements maps the names by which the bearer calls the statements to their texts.
	Statements map[string]string `json:"statements,omitzero"`
}

// UnmarshalJSON ignores a claim without a set or statements, which may be meant for another service. In any other
// claim, it rejects unknown and duplicate members.
func (c *SQLClaim) UnmarshalJSON(b []byte) error {
	var probe struct {
		Set        jsontext.Value `json:"set"`
		Statements jsontext.Value `json:"statements"`
	}
	if jsontext.Value(b).Kind() != '{' {
		return nil
	}
	err := json.Unmarshal(b, &probe, jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	if err != nil || wire.IsNull(probe.Set) && wire.IsNull(probe.Statements) {
		return err
	}
	type members SQLClaim
	err = json.Unmarshal(b, (*members)(c), json.RejectUnknownMembers(true))
	if err != nil || wire.IsNull(probe.Set) {
		return err
	}
	return CheckSetName(c.Set)
}

// Check returns an error if a node would refuse the claim, ignore one of its params, or could never bind the parameters
// of one of its statements.
func (c *SQLClaim) Check() error {
	set, statements, err := c.parse("")
	if err != nil {
		return err
	}
	if set != nil {
		return checkNoClaims(set.params)
	}
	for _, name := range slices.Sorted(maps.Keys(statements)) {
		if err := statements[name].unusable; err != nil {
			return err
		}
	}
	return nil
}

func checkNoClaims(params map[string]record.SQLValue) error {
	for _, name := range slices.Sorted(maps.Keys(params)) {
		if strings.HasPrefix(name, claimPrefix) {
			return fmt.Errorf("params cannot set %q: only an OpenID provider's token has a value for it", wire.Clip(name))
		}
	}
	return nil
}

// parse returns what the claim allows the given subject to call: either a set or statements.
func (c *SQLClaim) parse(subject string) (*Set, map[string]*Statement, error) {
	params, err := parseSignedParams(c.Params)
	switch {
	case err != nil:
		return nil, nil, err
	case c.Set != "" && c.Statements != nil:
		return nil, nil, errors.New("set cannot be combined with statements")
	case c.Set != "":
		return &Set{Name: c.Set, subject: []byte(subject), params: params}, nil, nil
	}
	statements := make(map[string]*Statement, len(c.Statements))
	for _, name := range slices.Sorted(maps.Keys(c.Statements)) {
		if statements[name], err = newStatement(name, c.Statements[name], params); err != nil {
			return nil, nil, err
		}
	}
	return nil, statements, nil
}

// parseSignedParams parses SQLClaim.Params. It refuses a name without an underscore, because the bearer would choose
// the value of that parameter although the signer meant to fix it.
func parseSignedParams(object jsontext.Value) (map[string]record.SQLValue, error) {
	var members map[string]jsontext.Value
	if len(object) > 0 && json.Unmarshal(object, &members) != nil {
		return nil, errors.New(`params must be a JSON object with distinct names, such as {"_me":7}`)
	}
	signed := make(map[string]record.SQLValue, len(members))
	for _, name := range slices.Sorted(maps.Keys(members)) {
		if !isSignedParam(name) {
			return nil, fmt.Errorf("the name %q in params must begin with _: the bearer sets all other parameters",
				wire.Clip(name))
		}
		value, err := wire.DecodeSQLParam(members[name])
		if refused, ok := errors.AsType[*fault.Error](err); ok {
			return nil, fmt.Errorf("%q in params: %s", wire.Clip(name), refused.Message)
		}
		signed[name] = value
	}
	return signed, nil
}
