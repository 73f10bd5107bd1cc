package wire

import (
	"math"
	"reflect"
	"strings"
)

// cutStrings shortens each string of a response to what the protocol can carry, since kmsg encodes no response with a
// longer one. An error message can be that long if it quotes the request.
func cutStrings(v reflect.Value) {
	switch v.Kind() {
	case reflect.String:
		if v.Len() > math.MaxInt16 {
			v.SetString(strings.ToValidUTF8(v.String()[:math.MaxInt16], ""))
		}
	case reflect.Pointer:
		if text, ok := v.Interface().(*string); ok && text != nil {
			v.Set(reflect.ValueOf(new(*text))) // others may share the string
		}
		cutStrings(v.Elem())
	case reflect.Slice:
		for _, element := range v.Seq2() {
			cutStrings(element)
		}
	case reflect.Struct:
		for _, field := range v.Fields() {
			if field.CanSet() {
				cutStrings(field)
			}
		}
	}
}
