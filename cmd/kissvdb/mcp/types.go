package mcp

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"slices"

	"github.com/google/jsonschema-go/jsonschema"

	"github.com/kissvdb/kissvdb/api/client"
)

// An argument has a type, which it both declares to the agent and decodes.
//
// Every schema names its types, because some applications send an argument without a type as a string. They also
// refuse a list of types, a reference, and an array without a schema for its items.
type argument struct {
	schema *schema
	// kind names the type in a refusal.
	kind string
	// set stores a JSON value, and reports whether it has the type.
	set func(json.RawMessage) bool
}

type schema = jsonschema.Schema

func text(into *string, description string) argument {
	return argument{&schema{Type: "string", Description: description}, "a string", func(value json.RawMessage) bool {
		return value[0] == '"' && decode(value, into)
	}}
}

// texts leaves out empty strings, which are never the name of a field.
func texts(into *[]string, description string) argument {
	declared := &schema{Type: "array", Items: &schema{Type: "string"}, Description: description}
	return argument{declared, "an array of strings", func(value json.RawMessage) bool {
		var all []string
		ok := decode(value, &all)
		*into = append(*into, slices.DeleteFunc(all, func(s string) bool { return s == "" })...)
		return ok
	}}
}

// integer takes every form of a whole number, such as 5.0, as JSON Schema does.
func integer[T int | uint64](into *T, most T, description string) argument {
	declared := &schema{Type: "integer", Minimum: new(0.0), Maximum: new(float64(most)), Description: description}
	return argument{declared, fmt.Sprint("an integer from 0 to ", most), func(value json.RawMessage) bool {
		var n float64
		if !decode(value, &n) || n != math.Trunc(n) || n < 0 || n > float64(most) {
			return false
		}
		*into = T(n)
		return true
	}}
}

// fraction takes a number from 0 to 1.
func fraction(into **float64, description string) argument {
	declared := &schema{Type: "number", Minimum: new(0.0), Maximum: new(1.0), Description: description}
	return argument{declared, "a number from 0 to 1", func(value json.RawMessage) bool {
		var n float64
		ok := decode(value, &n) && n >= 0 && n <= 1
		*into = &n
		return ok
	}}
}

func object(into any, description string) argument {
	return argument{&schema{Type: "object", Description: description}, "an object", func(value json.RawMessage) bool {
		return value[0] == '{' && decode(value, into)
	}}
}

func anyJSON(into *json.RawMessage, description string) argument {
	// Without references, a schema can describe only so many levels of arrays. Deeper arrays are accepted too.
	const arrayLevels = 3
	return argument{&schema{AnyOf: jsonTypes(arrayLevels), Description: description}, "JSON", func(value json.RawMessage) bool {
		return decode(value, into)
	}}
}

// parameters decodes the parameters of an SQL statement into the form that the client takes.
func parameters(into *[]any, description string) argument {
	forms := []*schema{{Type: "array", Items: &schema{AnyOf: jsonTypes(1)}}, {Type: "object"}}
	return argument{&schema{AnyOf: forms, Description: description}, "an array or an object", func(value json.RawMessage) bool {
		if value[0] != '{' {
			return decode(value, into)
		}
		named := client.Named{}
		*into = []any{named}
		return decode(value, &named)
	}}
}

// jsonTypes returns a schema for each type of JSON, with the given number of levels of arrays.
func jsonTypes(arrayLevels int) []*schema {
	types := []*schema{{Type: "object"}, {Type: "string"}, {Type: "number"}, {Type: "boolean"}, {Type: "null"}}
	if arrayLevels > 0 {
		types = append(types, &schema{Type: "array", Items: &schema{AnyOf: jsonTypes(arrayLevels - 1)}})
	}
	return types
}

// decode is like json.Unmarshal, but keeps all digits of a number, and only reports whether it has succeeded.
func decode(value json.RawMessage, into any) bool {
	decoder := json.NewDecoder(bytes.NewReader(value))
	decoder.UseNumber()
	return decoder.Decode(into) == nil
}
