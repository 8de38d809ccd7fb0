package wire

import (
	"reflect"
	"strings"
)

// Shape lists the members of an object in a request body, so that unknown ones can be found.
type Shape struct {
	Members []string          // nil = not checked
	Inner   map[string]*Shape // of the object or the array of objects in a member
	ByOp    map[string]*Shape // instead of Members: the shape for each value of the member op
	Deletes bool              // the object requests a delete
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

// With sets the shape of the objects in a member, and returns s.
func (s *Shape) With(member string, inner *Shape) *Shape {
	s.Inner = map[string]*Shape{member: inner}
	return s
}

// Deleting marks s as the shape of a delete, and returns it.
func (s *Shape) Deleting() *Shape {
	s.Deletes = true
	return s
}
