package api

import (
	"reflect"
	"strings"
)

// shape lists the members of an object in a request body, for nameChecker.
type shape struct {
	members []string          // nil = not checked
	inner   map[string]*shape // of the object or the array of objects in a member
	byOp    map[string]*shape // instead of members: the shape for each value of the member op
	deletes bool              // the object requests a delete
}

func newShape(members ...string) *shape { return &shape{members: members} }

// shapeOf returns the shape of the objects that are decoded into the struct T.
func shapeOf[T any]() *shape { return shapeOfType(reflect.TypeFor[T]()) }

func shapeOfType(t reflect.Type) *shape {
	s := new(shape)
	for _, field := range reflect.VisibleFields(t) {
		if tag, ok := field.Tag.Lookup("json"); ok {
			name, _, _ := strings.Cut(tag, ",")
			s.members = append(s.members, name)
		}
	}
	return s
}

// with sets the shape of the objects in a member, and returns s.
func (s *shape) with(member string, inner *shape) *shape {
	s.inner = map[string]*shape{member: inner}
	return s
}

// deleting marks s as the shape of a delete, and returns it.
func (s *shape) deleting() *shape {
	s.deletes = true
	return s
}
