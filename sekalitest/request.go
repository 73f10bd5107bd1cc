package sekalitest

import (
	"bytes"
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/wire"
	"sekali/internal/wire/errcodes"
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
	frame := wire.Encode(r.header, errcodes.Reject(r.msg, code))
	defer frame.Release()
	var out bytes.Buffer
	_ = wire.SendCopy(&out, []*wire.Frame{frame}) // a Buffer takes everything
	return out.Bytes()
}
