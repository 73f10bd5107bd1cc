package broker

import (
	"fmt"
	"path"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/testkit/metahook"
	"sekali/internal/vfs"
)

func numberedNames(n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprint("t", i))
	}
	return names
}

// listRequests has a request of each kind about all names. The entry of the first name is wrong.
func listRequests(names []string) []kmsg.Request {
	replace, topics := &kmsg.AlterConfigsRequest{}, &kmsg.IncrementalAlterConfigsRequest{}
	groups, grow := &kmsg.IncrementalAlterConfigsRequest{}, &kmsg.CreatePartitionsRequest{}
	users := &kmsg.AlterUserSCRAMCredentialsRequest{}
	for i, name := range names {
		value, count := new("50000"), int32(2)
		if i == 0 {
			value, count = new("soon"), 0
		}
		replace.Resources = append(replace.Resources, kmsg.AlterConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name,
			Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: "segment.ms", Value: value}}})
		topics.Resources = append(topics.Resources, kmsg.IncrementalAlterConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "retention.ms", Value: value}}})
		groups.Resources = append(groups.Resources, kmsg.IncrementalAlterConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: name,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "consumer.session.timeout.ms", Value: value}}})
		grow.Topics = append(grow.Topics, kmsg.CreatePartitionsRequestTopic{Topic: name, Count: count})
		users.Upsertions = append(users.Upsertions, kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
			Name: name, Mechanism: 1, Iterations: 2048 * count, Salt: []byte("s"), SaltedPassword: []byte("p")})
	}
	return []kmsg.Request{replace, topics, groups, users, grow,
		&kmsg.DeleteTopicsRequest{Version: 5, TopicNames: append([]string{"absent"}, names[1:]...)}}
}

// entryCodes returns the error codes in the list of a response.
func entryCodes(resp kmsg.Response) (codes []int64) {
	for _, name := range []string{"Resources", "Topics", "Results", "Groups"} {
		list := reflect.ValueOf(resp).Elem().FieldByName(name)
		for i := 0; list.IsValid() && i < list.Len(); i++ {
			codes = append(codes, list.Index(i).FieldByName("ErrorCode").Int())
		}
	}
	return codes
}

func TestListsShareTheirCommits(t *testing.T) {
	inBubble(t, testListsShareTheirCommits)
}

func testListsShareTheirCommits(t *testing.T) {
	names := numberedNames(40)
	for kind, n := range map[string]*node{"one node": startNode(t).node, "cluster": startTrio(t, nil).node(1)} {
		create, c := &kmsg.CreateTopicsRequest{Version: 7}, n.dial()
		for _, name := range names {
			create.Topics = append(create.Topics,
				kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: 1, ReplicationFactor: 1})
		}
		call[kmsg.Response](t, c, create)
		for _, req := range listRequests(names) {
			before, _ := n.meta.Barrier(t.Context())
			codes := entryCodes(call[kmsg.Response](t, c, req))
			after, _ := n.meta.Barrier(t.Context())
			if codes[0] == 0 || !slices.Equal(codes[1:], make([]int64, len(names)-1)) || after == before || after-before > 20 {
				t.Errorf("%s: %T took %d commits, with the codes %v", kind, req, after-before, codes)
			}
		}
	}
}

func TestWrongAssignmentHoldsUpNoOtherTopic(t *testing.T) {
	inBubble(t, testWrongAssignmentHoldsUpNoOtherTopic)
}

func testWrongAssignmentHoldsUpNoOtherTopic(t *testing.T) {
	c, req := startTrio(t, nil), &kmsg.CreatePartitionsRequest{}
	for i, name := range numberedNames(3) {
		c.create(name, 1, 1)
		req.Topics = append(req.Topics, kmsg.CreatePartitionsRequestTopic{Topic: name, Count: 2,
			Assignment: []kmsg.CreatePartitionsRequestTopicAssignment{{Replicas: []int32{int32(1 + i%2*8)}}}})
	}
	want := []int64{0, int64(kerr.InvalidReplicaAssignment.Code), 0}
	if codes := entryCodes(call[kmsg.Response](t, c.node(1).dial(), req)); !slices.Equal(codes, want) {
		t.Errorf("the codes are %v, want %v", codes, want)
	}
}

// slowRename is a disk on which moving a partition of topic t0 takes longer than the shortest timeout.
type slowRename struct{ vfs.FS }

func (fs slowRename) Rename(from, to string) error {
	if path.Base(from) == "t0-0" {
		time.Sleep(time.Second)
	}
	return fs.FS.Rename(from, to)
}

func TestDeletionOutlastsItsTimeout(t *testing.T) {
	t.Parallel()
	n, names := startNode(t, func(c *Config) { c.Store.FS = slowRename{c.Store.FS} }), numberedNames(2)
	for _, name := range names {
		n.topic(name, 1, nil)
	}
	c, req := n.node.dial(), &kmsg.DeleteTopicsRequest{Version: 5, TopicNames: names, TimeoutMillis: 1}
	if codes := entryCodes(call[kmsg.Response](t, c, req)); codes[1] != int64(kerr.RequestTimedOut.Code) {
		t.Errorf("the codes are %v", codes)
	}
	eventually(t, "the name is free", func() bool {
		_, err := c.CreateTopic("t1", 1, nil)
		return err == nil
	})
}

func TestAlteredQuotaNamesTheClientFirst(t *testing.T) {
	t.Parallel()
	req := &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user"}, {Type: "client-id"}}}}}
	got := call[*kmsg.AlterClientQuotasResponse](t, startNode(t).node.dial(), req).Entries[0]
	if got.ErrorCode != 0 || got.Entity[0].Type != "client-id" {
		t.Errorf("%+v", got)
	}
}

// TestACutOffNodeKeepsToTheRequestsTimeout: the node's own timeout is longer than the client waits.
func TestACutOffNodeKeepsToTheRequestsTimeout(t *testing.T) {
	inBubble(t, testACutOffNodeKeepsToTheRequestsTimeout)
}

func testACutOffNodeKeepsToTheRequestsTimeout(t *testing.T) {
	c := startTrio(t, func(c *Config) { c.Cluster.Timeout = time.Hour })
	c.create("t", 1, 1, 2)
	c.gate(3).shut()
	defer c.gate(3).open()
	for _, req := range []kmsg.Request{
		&kmsg.ElectLeadersRequest{TimeoutMillis: 1},
		moveOfT(1),
		&kmsg.ListPartitionReassignmentsRequest{TimeoutMillis: 1},
		&kmsg.DeleteTopicsRequest{Version: 5, TimeoutMillis: 1, TopicNames: []string{"t"}},
		&kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 1, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "u"}}},
		&kmsg.CreatePartitionsRequest{TimeoutMillis: 1, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "t", Count: 2}}},
	} {
		client := c.node(3).dial()
		frontWant(t, "send", client.Send(req), nil)
		defer func() { // all wait side by side
			if got := fmt.Sprintf("%+v", receive[kmsg.Response](t, client, req)); !strings.Contains(got, "ErrorCode:7 ") {
				t.Errorf("%T: %s", req, got)
			}
		}()
	}
}

func moveOfT(timeoutMs int32) kmsg.Request {
	return &kmsg.AlterPartitionAssignmentsRequest{TimeoutMillis: timeoutMs,
		Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: "t",
			Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: []int32{2, 1}}}}}}
}

func TestASlowMoveOrElectionEndsAtTheRequestsTimeout(t *testing.T) {
	inBubble(t, testASlowMoveOrElectionEndsAtTheRequestsTimeout)
}

func testASlowMoveOrElectionEndsAtTheRequestsTimeout(t *testing.T) {
	writes := newMetaGate(nil)
	defer writes.open()
	c := startTrio(t, func(c *Config) {
		c.Cluster.Timeout, c.Cluster.Meta = time.Hour, metahook.BeforeTxn(c.Cluster.Meta, writes.pass)
	})
	c.create("t", 1, 1, 2)
	c.awaitISR("t", 2)
	want := func(code int, req kmsg.Request) {
		got := fmt.Sprintf("%+v", call[kmsg.Response](t, c.node(3).dial(), req))
		if !strings.Contains(got, fmt.Sprintf("Partition:0 ErrorCode:%d ", code)) {
			t.Errorf("%T: %s, want %d", req, got, code)
		}
	}
	writes.shut()
	want(7, moveOfT(1))
	writes.open()
	want(0, moveOfT(60_000))
	writes.shut()
	want(7, &kmsg.ElectLeadersRequest{TimeoutMillis: 1})
}

func TestGroupsOfARequestShareTheirRoundTrips(t *testing.T) {
	inBubble(t, testGroupsOfARequestShareTheirRoundTrips)
}

// Only the links take time in a bubble, so the time of a request counts its round trips.
func testGroupsOfARequestShareTheirRoundTrips(t *testing.T) {
	const groups, roundTrip = 100, 200 * time.Microsecond
	c := startTrio(t, nil)
	c.create("t1", 1)
	n := c.coordinator(groupIn(0, "g"))

	var ids []string
	fetch, progress := &kmsg.OffsetFetchRequest{Version: 8}, &kmsg.DescribeShareGroupOffsetsRequest{}
	for i, name := range numberedNames(groups) {
		id := groupIn(0, name+"-")
		mustCommitOn(n, id, int64(i))

		ids = append(ids, id)
		fetch.Groups = append(fetch.Groups, offsetFetchRequest(id).Groups...)
		progress.Groups = append(progress.Groups, kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: id})
	}

	c.delayLinks()
	client := n.dial()
	for _, req := range []kmsg.Request{fetch, progress, &kmsg.DescribeGroupsRequest{Groups: ids},
		&kmsg.ConsumerGroupDescribeRequest{Groups: ids}, &kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: ids}} {
		began := time.Now()
		answered := len(entryCodes(call[kmsg.Response](t, client, req)))
		if trips := int(time.Since(began) / roundTrip); answered != groups || trips > groups/5 {
			t.Errorf("%T: %d groups in %d round trips", req, answered, trips)
		}
	}

	for i, g := range call[*kmsg.OffsetFetchResponse](t, client, fetch).Groups {
		if g.Group != ids[i] || g.Topics[0].Partitions[0].Offset != int64(i) {
			t.Fatalf("entry %d: %+v", i, g)
		}
	}
}
