// Package errcodes finds the error codes in a response of any kind, and makes a response that has a given one. It goes
// by the names of kmsg's fields, so it needs no change for a new request or a new error.
package errcodes

import (
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// errorsMax is how many errors Find returns for one response.
const errorsMax = 8

// Error is a code with what it is about. Names that neither the request nor the response gives are empty.
type Error struct {
	Code    int16
	Message string

	Topic        string
	TopicID      [16]byte
	Group, TxnID string
}

// Find returns the first few errors of a response that differ in more than their partition. For a response without an
// error it reads only the codes, and allocates nothing.
func Find(req kmsg.Request, resp kmsg.Response) []Error {
	s, v := shapes()[resp.Key()], reflect.ValueOf(resp).Elem()
	if !s.fails(v) {
		return nil
	}

	var f finder
	if asked, ok := req.(*kmsg.FindCoordinatorRequest); ok {
		f.keyIsTxnID = asked.CoordinatorType == 1
	}
	f.walk(s, v, f.named(Error{}, reflect.ValueOf(req).Elem()))
	return f.found
}

// shape says in which fields a struct has error codes, by their indexes.
type shape struct {
	codes []int
	lists []list // only those whose elements can have a code
}

type list struct {
	field int
	shape
}

// shapes has that of each response, by its key.
var shapes = sync.OnceValue(func() (all *[kmsg.MaxKey + 1]shape) {
	all = new([kmsg.MaxKey + 1]shape)
	for key := range all {
		if resp := kmsg.ResponseForKey(int16(key)); resp != nil {
			all[key] = shapeOf(reflect.TypeOf(resp).Elem())
		}
	}
	return all
})

func shapeOf(t reflect.Type) (s shape) {
	for i := range t.NumField() {
		switch f := t.Field(i); {
		case strings.HasSuffix(f.Name, "ErrorCode"):
			s.codes = append(s.codes, i)
		case f.Type.Kind() == reflect.Slice && f.Type.Elem().Kind() == reflect.Struct:
			if inner := shapeOf(f.Type.Elem()); len(inner.codes)+len(inner.lists) > 0 {
				s.lists = append(s.lists, list{i, inner})
			}
		}
	}
	return s
}

func (s *shape) fails(v reflect.Value) bool {
	for _, field := range s.codes {
		if v.Field(field).Int() != 0 {
			return true
		}
	}

	for i := range s.lists {
		l := &s.lists[i]
		elements := v.Field(l.field)
		for j := range elements.Len() {
			if l.fails(elements.Index(j)) {
				return true
			}
		}
	}
	return false
}

type finder struct {
	keyIsTxnID bool // FindCoordinator has one field for groups and transactional ids
	found      []Error
}

// walk collects the errors of a struct. outer has the names that the structs around it give.
func (f *finder) walk(s shape, v reflect.Value, outer Error) {
	if len(f.found) >= errorsMax || !s.fails(v) {
		return
	}

	e := f.named(outer, v)
	for _, field := range s.codes {
		if e.Code = int16(v.Field(field).Int()); e.Code != 0 && !slices.Contains(f.found, e) {
			f.found = append(f.found, e)
		}
	}

	for _, l := range s.lists {
		elements := v.Field(l.field)
		for j := range elements.Len() {
			f.walk(l.shape, elements.Index(j), e)
		}
	}
}

// named returns e with the names and the message that a struct has.
func (f *finder) named(e Error, v reflect.Value) Error {
	key := &e.Group
	if f.keyIsTxnID {
		key = &e.TxnID
	}

	for i := range v.NumField() {
		var to *string
		switch v.Type().Field(i).Name {
		case "ErrorMessage", "AcknowledgeErrorMessage":
			to = &e.Message
		case "Topic":
			to = &e.Topic
		case "TopicID":
			e.TopicID, _ = reflect.TypeAssert[[16]byte](v.Field(i))
		case "Group", "GroupID":
			to = &e.Group
		case "TransactionalID":
			to = &e.TxnID
		case "Key", "CoordinatorKey":
			to = key
		}

		if text := reflect.Indirect(v.Field(i)); to != nil && text.Kind() == reflect.String && text.Len() > 0 {
			*to = text.String()
		}
	}
	return e
}
