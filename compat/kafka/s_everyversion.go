package main

import (
	"fmt"
	"reflect"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/testkit/rawclient"
	"sekali/internal/wire"
)

// everyVersion sends each request in each version that sekali serves, once about a topic that exists and once about
// one that does not. It shows which error codes the response has, and where: old versions put them in other places.
func everyVersion(s *side) {
	const topic = "every-version"
	id := s.topic(topic, 1)
	for kind := range int8(2) { // Kafka creates the topics of its coordinators on first use
		s.until(func() bool {
			r := &kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: topic, CoordinatorType: kind}
			resp, ok := ask[*kmsg.FindCoordinatorResponse](s, r)
			return ok && resp.ErrorCode == 0
		})
	}
	s.until(func() bool { // and fetches its first producer ids then
		resp, ok := ask[*kmsg.InitProducerIDResponse](s, kmsg.NewPtrInitProducerIDRequest())
		return ok && resp.ErrorCode == 0
	})
	for _, api := range wire.Versions() {
		for version := api.Min; version <= api.Max; version++ {
			step := fmt.Sprintf("%s v%d", kmsg.NameForKey(api.Key), version)
			name := fmt.Sprintf("every-%d-%d", api.Key, version)
			absent := &sample{name: name, topic: name, topicID: [16]byte{9}}
			s.seeCodes(step, absent.request(api.Key, version))
			if absent.namesTopic && api.Key != kmsg.DeleteTopics.Int16() {
				present := &sample{name: name + "-b", topic: topic, topicID: id}
				s.seeCodes(step+" with its topic", present.request(api.Key, version))
			}
		}
	}
}

func (s *side) seeCodes(step string, r kmsg.Request) {
	s.must(s.connect()) // some requests end their connection
	if resp, ok := ask[kmsg.Response](s, r); ok {
		s.see(step, "%s", strings.Join(errorCodes("response", reflect.ValueOf(resp).Elem()), ", "))
	} else {
		s.see(step, "%s", s.failure)
	}
}

// errorCodes lists the codes other than 0 in a part of a response, each with its place.
func errorCodes(place string, v reflect.Value) (codes []string) {
	for field, value := range v.Fields() {
		switch {
		case strings.HasSuffix(field.Name, "ErrorCode") && value.Int() != 0:
			codes = append(codes, fmt.Sprint(place, " ", value.Int()))
		case value.Kind() == reflect.Slice && field.Type.Elem().Kind() == reflect.Struct:
			for i := range value.Len() {
				codes = append(codes, errorCodes(field.Name, value.Index(i))...)
			}
		}
	}
	return codes
}

// sample makes requests that have one entry in each list.
type sample struct {
	name, topic string // name is every other string
	topicID     [16]byte
	namesTopic  bool
}

// sampleNumbers has the fields whose default is no valid value.
var sampleNumbers = map[string]int64{
	"Acks": -1, "NumPartitions": 1, "ReplicationFactor": 1, "MaxVersionLevel": 1, "UpgradeType": 1,
	"ResourceType": 2, "ResourcePatternType": 3, "Operation": 3, "PermissionType": 3, "Timestamp": -1,
}

func (m *sample) request(key, version int16) kmsg.Request {
	r := kmsg.RequestForKey(key)
	m.fill("", reflect.ValueOf(r).Elem())
	r.SetVersion(version)
	return r
}

func (m *sample) fill(name string, v reflect.Value) {
	isTopic := strings.Contains(name, "Topic") || name == "ResourceName"
	switch kind := v.Kind(); {
	case name == "UnknownTags", name == "Upsertions": // a request cannot both delete and set a credential
	case name == "Records":
		v.SetBytes(rawclient.Batch(0, -1, -1, -1, 1, 10))
	case name == "TopicID":
		m.namesTopic = true
		v.Set(reflect.ValueOf(m.topicID))
	case kind == reflect.String && isTopic:
		m.namesTopic = true
		v.SetString(m.topic)
	case kind == reflect.String:
		v.SetString(m.name)
	case kind == reflect.Pointer && (name == "Topic" || name == "GroupID" || name == "MemberID"):
		v.Set(reflect.New(v.Type().Elem()))
		m.fill(name, v.Elem())
	case v.CanInt() && sampleNumbers[name] != 0:
		v.SetInt(sampleNumbers[name])
	case kind == reflect.Slice && v.Type().Elem().Kind() != reflect.Uint8:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		m.fill(name, v.Index(0))
	case kind == reflect.Struct:
		v.Addr().Interface().(interface{ Default() }).Default()
		for field, value := range v.Fields() {
			m.fill(field.Name, value)
		}
	}
}
