package api

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
)

// TestDescriptionSuitsGenerators checks the rules without which generated clients fail or return wrong values.
// e2e/thirdparty/generated tests such clients.
func TestDescriptionSuitsGenerators(t *testing.T) {
	t.Parallel()
	spec, err := openapi3.NewLoader().LoadFromData(openapi)
	if err != nil {
		t.Fatal(err)
	}
	w := schemaWalk{t: t, seen: map[schemaUse]bool{}}
	for name, s := range spec.Components.Schemas {
		w.visit(name, s, inComponents)
	}
	for path, item := range spec.Paths.Map() {
		for method, op := range item.Operations() {
			w.visitOperation(method+" "+path, op, item.Parameters)
		}
	}
}

// schemaPlace says where a schema is used.
type schemaPlace int

const (
	inComponents schemaPlace = iota
	inParameter
	inRequest
	inResponse
)

type schemaUse struct {
	schema *openapi3.Schema
	place  schemaPlace
}

// schemaWalk checks each schema once for each place in which it is used.
type schemaWalk struct {
	t    *testing.T
	seen map[schemaUse]bool
}

func (w schemaWalk) visitOperation(route string, op *openapi3.Operation, shared openapi3.Parameters) {
	for _, p := range slices.Concat(shared, op.Parameters) {
		w.visit(route+"."+p.Value.Name, p.Value.Schema, inParameter)
	}
	if op.RequestBody != nil {
		for _, body := range op.RequestBody.Value.Content {
			w.visit(route, body.Schema, inRequest)
		}
	}
	for status, response := range op.Responses.Map() {
		content := response.Value.Content
		if len(content) > 1 && content["application/json"] != nil {
			w.t.Errorf("%s %s: lists a type beside JSON, which clients would accept but read as JSON", route, status)
		}
		for _, body := range content {
			w.visit(route+" "+status, body.Schema, inResponse)
		}
		for name, header := range response.Value.Headers {
			w.visit(route+"."+name, header.Value.Schema, inParameter)
		}
	}
}

func (w schemaWalk) visit(path string, ref *openapi3.SchemaRef, place schemaPlace) {
	if ref == nil || w.seen[schemaUse{ref.Value, place}] {
		return
	}
	s := ref.Value
	w.seen[schemaUse{s, place}] = true
	if problem := schemaProblem(path[strings.LastIndex(path, ".")+1:], s, place); problem != "" {
		w.t.Errorf("%s: %s", path, problem)
	}
	for name, member := range s.Properties {
		if place == inRequest && !slices.Contains(s.Required, name) {
			if problem := optionalMemberProblem(s, name); problem != "" {
				w.t.Errorf("%s.%s: %s", path, name, problem)
			}
		}
		w.visit(path+"."+name, member, place)
	}
	for _, part := range slices.Concat(s.AllOf, s.AnyOf, s.OneOf, openapi3.SchemaRefs{s.Items, s.AdditionalProperties.Schema}) {
		w.visit(path, part, place)
	}
}

func schemaProblem(name string, s *openapi3.Schema, place schemaPlace) string {
	isOpen := s.AdditionalProperties.Has != nil || s.AdditionalProperties.Schema != nil
	switch {
	case s.Type.Is("integer") && s.Format != "int64" && s.Format != "int":
		return "an integer needs the format int64, or int if it always fits in 32 bits"
	case s.Type.Is("integer") && s.Format == "int" && s.Max == nil && isLargeQuantity(name):
		return "needs the format int64"
	case s.Default != nil && place != inParameter:
		return "openapi-typescript requires a member that has a default; put the default into the description"
	case s.Type.Is("object") && len(s.Properties) == 0 && !isOpen:
		return "a free-form object needs additionalProperties: true, or TypeScript and ogen allow no members"
	case s.Items != nil && s.Items.Value.Nullable && len(s.Items.Value.AllOf)+len(s.Items.Value.Properties) > 0:
		return "Java refuses null in an array of objects with known members; use a free-form object and x-oneOf"
	case len(s.OneOf) > 0 && place == inResponse:
		return "Java and Python cannot tell the forms of a response apart; list all members, and the forms in x-oneOf"
	case len(s.OneOf) > 0 && !isSafeUnion(s.OneOf, "string array") && !areOperations(s.OneOf),
		len(s.AnyOf) > 0 && !isSafeUnion(s.AnyOf, "integer string"):
		return "generated clients convert values between the forms of this union; use a free-form value and x-oneOf"
	}
	return ""
}

func isLargeQuantity(name string) bool {
	name = strings.ToLower(name)
	if name == "wait_ms" {
		return false
	}
	return slices.ContainsFunc([]string{"_ms", "offset", "revision", "bytes", "count", "memory", "rows", "index"},
		func(word string) bool { return strings.Contains(name, word) })
}

// isSafeUnion reports whether the forms have exactly the given types, for which the generated clients are tested.
func isSafeUnion(forms openapi3.SchemaRefs, types string) bool {
	var have []string
	for _, form := range forms {
		have = append(have, form.Value.Type.Slice()...)
	}
	return len(have) == len(forms) && strings.Join(have, " ") == types
}

// areOperations reports whether each form has a title, which names its class, and its own constant in the member op.
func areOperations(forms openapi3.SchemaRefs) bool {
	seen := map[string]bool{}
	for _, form := range forms {
		op := property(form.Value, "op")
		if form.Value.Title == "" || op == nil || len(op.Enum) != 1 {
			return false
		}
		seen[fmt.Sprint(op.Enum[0])] = true
	}
	return len(seen) == len(forms)
}

// optionalMemberProblem checks that whatever a generated client sends for a member that is not set means "absent".
func optionalMemberProblem(object *openapi3.Schema, name string) string {
	s := object.Properties[name].Value
	isFreeForm := s.Type.Slice() == nil && len(s.OneOf) == 0 && (len(s.AllOf) == 0 || s.AllOf[0].Value.Type.Slice() == nil)
	isOmitted := len(s.AllOf) == 1 && s.AllOf[0].Value.AdditionalProperties.Has != nil && !s.Nullable
	isCollection := s.Type.Is("array") || s.Type.Is("object") && len(s.Properties) == 0
	switch {
	// For these members, the server takes null or an empty array as absent.
	case slices.Contains([]string{"params", "meta_patch", "value", "statements", "args", "named_args", "files"}, name):
	case name == "meta" && object.Properties["meta_patch"] == nil:
	case isFreeForm && !isOmitted:
		return "clients send null for a free-form member that is not set; describe it like the meta of PointUpdate"
	case isCollection && !s.Nullable:
		return "Java sends an empty collection for a member that is not set, unless the member is nullable"
	}
	return ""
}
