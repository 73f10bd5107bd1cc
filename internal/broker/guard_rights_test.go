package broker

import (
	"reflect"
	"slices"
	"testing"

	"sekali/internal/access/auth"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestDenyForAddressRange(t *testing.T) {
	s := startSecure(t, nil)
	s.topic("t", 1, nil)
	s.allow("alice", auth.Describe, auth.Topic, "t")
	admin, alice := s.raw("PLAINTEXT"), s.loggedIn("alice")
	for _, c := range []struct {
		host             string
		created, offsets int16
	}{
		{"127.0.0.0/33", kerr.InvalidRequest.Code, 0},
		{"10.0.0.0/8", 0, 0},
		{"::/0", 0, 0},
		{"127.0.0.0/8", 0, kerr.TopicAuthorizationFailed.Code},
	} {
		create := &kmsg.CreateACLsRequest{Version: 3, Creations: []kmsg.CreateACLsRequestCreation{{
			ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: "t", Principal: "User:alice", Host: c.host,
			ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral, Operation: kmsg.ACLOperationAll,
			PermissionType: kmsg.ACLPermissionTypeDeny}}}
		if got := call[*kmsg.CreateACLsResponse](t, admin, create).Results[0].ErrorCode; got != c.created {
			t.Errorf("CreateAcls for %s: code %d, want %d", c.host, got, c.created)
		}
		resp := call[*kmsg.ListOffsetsResponse](t, alice, endOf("t"))
		if got := resp.Topics[0].Partitions[0].ErrorCode; got != c.offsets {
			t.Errorf("ListOffsets after a DENY for %s: code %d, want %d", c.host, got, c.offsets)
		}
	}
}

func TestDeleteTopicsWithDescribeOnly(t *testing.T) {
	s := startSecure(t, nil)
	s.topic("there", 1, nil)
	s.allow("alice", auth.Describe, auth.Topic, "there")
	s.allow("alice", auth.Describe, auth.Topic, "missing")
	alice := s.loggedIn("alice")
	for name, want := range map[string]*kerr.Error{
		"there": kerr.TopicAuthorizationFailed, "hidden": kerr.TopicAuthorizationFailed,
		"missing": kerr.UnknownTopicOrPartition,
	} {
		for _, req := range []*kmsg.DeleteTopicsRequest{
			{Version: 5, TopicNames: []string{name}},
			{Version: 6, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: &name}}},
		} {
			got := call[*kmsg.DeleteTopicsResponse](t, alice, req).Topics
			if len(got) != 1 || got[0].ErrorCode != want.Code {
				t.Errorf("%s, version %d: %+v, want %s", name, req.Version, got, want.Message)
			}
		}
	}
}

func TestLeaderEpochWithClusterAction(t *testing.T) {
	s := startSecure(t, nil)
	s.topic("t", 1, nil)
	s.allow("alice", auth.ClusterAction, auth.Cluster, auth.ClusterName)
	for user, want := range map[string]int16{"alice": 0, "bob": kerr.TopicAuthorizationFailed.Code} {
		req := &kmsg.OffsetForLeaderEpochRequest{Version: 4, ReplicaID: -2,
			Topics: []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: "t",
				Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{CurrentLeaderEpoch: -1}}}}}
		if got := codesIn(reflect.ValueOf(call[kmsg.Response](t, s.loggedIn(user), req))); !slices.Contains(got, want) {
			t.Errorf("%s: codes %v, want %d", user, got, want)
		}
	}
}
