package errcodes

import (
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Reject returns the response to a request that has the code wherever it can have one.
func Reject(req kmsg.Request, code int16) kmsg.Response {
	resp := req.ResponseKind()
	mirror(reflect.ValueOf(resp).Elem(), reflect.ValueOf(req).Elem(), code)
	resp.SetVersion(req.GetVersion())
	return resp
}

var (
	// identifying are the fields by which a part of a response names the part of the request that it is for.
	identifying = []string{
		"Topic", "TopicID", "Partition", "Group", "Key", "TransactionalID", "ResourceType", "ResourceName", "MemberID",
	}
	// listOfRequest names the list of a request that a response's list follows, where the two names differ.
	listOfRequest = map[string]string{
		"Coordinators": "CoordinatorKeys", "TransactionStates": "TransactionalIDs", "Topics": "TopicNames",
	}
)

// mirror fills a struct of a response with the code, and with an entry for each topic, partition or group of the same
// part of the request. That part is a struct too, or a bare name or number.
func mirror(resp, req reflect.Value, code int16) {
	if d, ok := resp.Addr().Interface().(interface{ Default() }); ok {
		d.Default()
	}

	for i := range resp.NumField() {
		name := resp.Type().Field(i).Name
		to, from := resp.Field(i), req
		if req.Kind() == reflect.Struct {
			from = req.FieldByName(name)
			if other := req.FieldByName(listOfRequest[name]); other.IsValid() && (!from.IsValid() || from.IsZero()) {
				from = other
			}
		}

		switch {
		case name == "ErrorCode":
			to.SetInt(int64(code))
		case !from.IsValid():
		case slices.Contains(identifying, name):
			copyName(to, from)
		case to.Kind() == reflect.Slice && to.Type().Elem().Kind() == reflect.Struct && from.Kind() == reflect.Slice:
			to.Set(reflect.MakeSlice(to.Type(), from.Len(), from.Len()))
			for j := range from.Len() {
				mirror(to.Index(j), from.Index(j), code)
			}
		}
	}
}

func copyName(to, from reflect.Value) {
	switch {
	case from.Type() == to.Type():
		to.Set(from)
	case reflect.PointerTo(from.Type()) == to.Type():
		to.Set(from.Addr())
	}
}
