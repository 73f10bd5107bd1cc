// Package overlong mends a response that kmsg does not encode, because one of its strings is longer than the protocol
// allows. An error message can be that long if it quotes the request.
package overlong

import (
	"math"
	"reflect"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Cut shortens each string of the response to the protocol's limit.
func Cut(r kmsg.Response) { cutStrings(reflect.ValueOf(r)) }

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
