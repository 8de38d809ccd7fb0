package commands

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kissvdb/kissvdb/api/access"
)

// ruleWarnings warns about negated conditions in an access rule that allow more than the same filter would
// in MongoDB. For example, a rule that excludes documents whose field equals "secret" still allows
// documents whose field is the array ["secret"]. There is one warning for each such field.
func ruleWarnings(rule access.Rule) (warnings []string) {
	e := exclusions{values: map[string][]string{}, arrays: map[string]bool{}}
	e.visit("", rule.Where, false)
	for _, field := range slices.Sorted(maps.Keys(e.values)) {
		if e.arrays[field] {
			continue
		}
		values := e.values[field]
		warnings = append(warnings, fmt.Sprintf(
			`the rule for %s does not exclude an array such as [%s] in %q, because $ne, $nin and $not compare `+
				`the whole value. If the field can be an array, write `+
				`{%[3]q:{"$nin":[%[4]s],"$not":{"$elemMatch":{"$in":[%[4]s]}}}}`,
			rule.Resource, values[0], field, strings.Join(values, ",")))
	}
	return warnings
}

// exclusions collects the negated conditions of a valid filter by field.
type exclusions struct {
	// values maps each field to the JSON-encoded strings and numbers that it must not equal.
	values map[string][]string
	// arrays is true for each field on which the filter also excludes array elements.
	arrays map[string]bool
}

// visit records the values that a condition on the given field excludes. If the field name is empty, the
// condition is a whole filter. The last argument is true if the condition is nested in an odd number of
// negations.
func (e exclusions) visit(field string, condition json.RawMessage, negated bool) {
	var members map[string]json.RawMessage
	if json.Unmarshal(condition, &members) != nil {
		isList := strings.HasPrefix(string(condition), "[")
		isFlag := string(condition) == "true" || string(condition) == "false"
		if negated && field != "" && !isList && !isFlag {
			e.values[field] = append(e.values[field], string(condition))
		}
		return
	}
	for _, name := range slices.Sorted(maps.Keys(members)) {
		switch operand := members[name]; name {
		case "$eq", "$ne", "$not":
			e.visit(field, operand, negated != (name != "$eq"))
		case "$and", "$or", "$in", "$nin":
			var elements []json.RawMessage
			_ = json.Unmarshal(operand, &elements) // The filter has been validated.
			for _, element := range elements {
				e.visit(field, element, negated != (name == "$nin"))
			}
		case "$contains":
			e.arrays[field] = e.arrays[field] || negated
		case "$elemMatch":
			e.arrays[field] = e.arrays[field] || negated
			e.visit("", operand, negated)
		default:
			if field == "" && !strings.HasPrefix(name, "$") {
				e.visit(name, operand, negated)
			}
		}
	}
}
