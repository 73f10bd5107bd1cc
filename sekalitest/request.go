package sekalitest

import (
	"bytes"
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/wire"
)

// request is a frame from a client.
type request struct {
	frame  []byte
	header wire.Header
	bodyAt int
	msg    kmsg.Request // nil if it is malformed or not served; the broker deals with those
}

func parse(frame []byte) *request {
	r := &request{frame: frame}
	header, body, err := wire.ParseHeader(frame[sizeBytes:], "")
	if err != nil {
		return r
	}

	if msg, err := wire.Decode(header, body); err == nil {
		r.header, r.msg = header, msg
		r.bodyAt = len(frame) - len(body)
	}
	return r
}

func (r *request) getsResponse() bool {
	produce, ok := r.msg.(*kmsg.ProduceRequest)
	return !ok || produce.Acks != 0
}

// acknowledgedBy reports whether the response to a Produce has a partition without an error.
func (r *request) acknowledgedBy(frame []byte) bool {
	resp := &kmsg.ProduceResponse{Version: r.header.Version}
	body := frame[sizeBytes+4:] // after the correlation id
	if resp.IsFlexible() {
		body = body[1:] // the header has no tags
	}
	if resp.ReadFrom(body) != nil {
		return false
	}

	return slices.ContainsFunc(resp.Topics, func(t kmsg.ProduceResponseTopic) bool {
		return slices.ContainsFunc(t.Partitions, func(p kmsg.ProduceResponseTopicPartition) bool { return p.ErrorCode == 0 })
	})
}

// topicRefs are the topics that a request mentions. Newer versions have ids in place of names.
type topicRefs struct {
	names []string
	ids   [][16]byte
}

// collect walks a value of package kmsg that is in a field of the given name.
func (t *topicRefs) collect(field string, v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		t.collect(field, v.Elem())
	case reflect.Struct:
		for i := range v.NumField() {
			if f := v.Type().Field(i); f.IsExported() {
				t.collect(f.Name, v.Field(i))
			}
		}
	case reflect.Slice:
		for i := 0; i < v.Len() && v.Type().Elem().Kind() != reflect.Uint8; i++ {
			t.collect(field, v.Index(i))
		}
	case reflect.String:
		if slices.Contains([]string{"Topic", "Topics", "TopicNames", "SubscribedTopicNames", "ResourceName"}, field) {
			t.names = append(t.names, v.String())
		}
	case reflect.Array:
		if id, ok := v.Interface().([16]byte); ok && field == "TopicID" && id != [16]byte{} {
			t.ids = append(t.ids, id)
		}
	}
}

// rejection is the frame of a response that has the code wherever it can have one.
func (r *request) rejection(code int16) []byte {
	resp := r.msg.ResponseKind()
	mirror(reflect.ValueOf(resp).Elem(), reflect.ValueOf(r.msg).Elem(), code)
	resp.SetVersion(r.header.Version)

	frame := wire.Encode(r.header, resp)
	defer frame.Release()
	var out bytes.Buffer
	_ = wire.SendCopy(&out, []*wire.Frame{frame}) // a Buffer takes everything
	return out.Bytes()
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
