package wire

import (
	"encoding/json/jsontext"
	"reflect"
	"strings"
)

// Shape lists the known fields of a JSON object in a request body, so that unknown fields can be detected.
type Shape struct {
	// Members lists the names of the known fields. If it is nil, names are not checked against it.
	Members []string
	// Inner maps a field name to the shape of the object, or of each object in the array, that the field
	// holds.
	Inner map[string]*Shape
	// ByOp is used instead of Members for transaction operations. It maps each value of the "op" field to a
	// shape.
	ByOp map[string]*Shape
	// Deletes is true if the object requests a deletion.
	Deletes bool
	// Closed is true if strict mode rejects every unknown field, although the object is nested.
	Closed bool
}

// NewShape returns the shape of an object with these members.
func NewShape(members ...string) *Shape { return &Shape{Members: members} }

// ShapeOf returns the shape of the objects that are decoded into the struct T.
func ShapeOf[T any]() *Shape { return ShapeOfType(reflect.TypeFor[T]()) }

// ShapeOfType is ShapeOf for a reflect.Type.
func ShapeOfType(t reflect.Type) *Shape {
	s := new(Shape)
	for _, field := range reflect.VisibleFields(t) {
		if tag, ok := field.Tag.Lookup("json"); ok {
			name, _, _ := strings.Cut(tag, ",")
			s.Members = append(s.Members, name)
		}
	}
	return s
}

// With sets inner as the shape of the objects nested in the given member, and returns s.
func (s *Shape) With(member string, inner *Shape) *Shape {
	s.Inner = map[string]*Shape{member: inner}
	return s
}

// HasInner reports whether object has one of the members in s.Inner.
func (s *Shape) HasInner(object jsontext.Value) bool {
	for member := range s.Inner {
		if Lookup(object, member) != nil {
			return true
		}
	}
	return false
}

// Deleting marks s as the shape of a delete, and returns it.
func (s *Shape) Deleting() *Shape {
	s.Deletes = true
	return s
}

// Close sets s.Closed, and returns s.
func (s *Shape) Close() *Shape {
	s.Closed = true
	return s
}
