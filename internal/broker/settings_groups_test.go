package broker

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"sekali/internal/access/auth"
	"sekali/internal/engine"
	"sekali/internal/feature"
	kt "sekali/internal/kraft/krafttest"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
	"sekali/meta"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	groupKind  = kmsg.ConfigResourceTypeGroupConfig
	ownSession = "consumer.session.timeout.ms"
	ownBeat    = "consumer.heartbeat.interval.ms"
)

// intervalOf joins a group with the consumer protocol and returns the heartbeat interval that the member is told.
func intervalOf(n *node, id string) int32 {
	n.t.Helper()
	resp := call[*kmsg.ConsumerGroupHeartbeatResponse](n.t, n.dial(), consumerJoin(id, "new", "t1"))
	if resp.ErrorCode != 0 {
		n.t.Fatalf("join %s: %+v", id, resp)
	}
	return resp.HeartbeatIntervalMillis
}

func wantGroupFeatures(t *testing.T, fs vfs.FS, want ...string) {
	t.Helper()
	if got, err := lastingFeatures(fs); err != nil || !slices.Equal(got, want) {
		t.Fatalf("features %v, %v; want %v", got, err, want)
	}
}

func TestGroupSettingsAreCheckedStoredAndInForce(t *testing.T) {
	n := startNode(t)
	c := n.dial()
	for _, bad := range []struct {
		id   string
		op   op
		want *kerr.Error
		why  string
	}{
		{"g", set(ownSession, "44999"), kerr.InvalidConfig, "group.consumer.min.session.timeout.ms (45000)"},
		{"g", set(ownBeat, "15001"), kerr.InvalidConfig, "group.consumer.max.heartbeat.interval.ms (15000)"},
		{"g", set("session.timeout.ms", "50000"), kerr.InvalidConfig, "not a group setting"},
		{"g", add(ownSession, "1"), kerr.InvalidConfig, "not allowed"},
		{"g", add("streams.rack.aware.assignment.tags", "a"), kerr.InvalidConfig, "not allowed"},
		{"", set(ownSession, "50000"), kerr.InvalidRequest, "Name a group"},
		{strings.Repeat("g", 1001), set(ownSession, "50000"), kerr.PolicyViolation, "1000 bytes"},
	} {
		if code, why := alter(c, false, groupKind, bad.id, bad.op); code != bad.want.Code || !strings.Contains(why, bad.why) {
			t.Errorf("%s: code %d, %s", bad.op.Name, code, why)
		}
	}
	for _, validateOnly := range []bool{true, false} {
		wantGroupFeatures(t, n.fs)
		if code, why := alter(c, validateOnly, groupKind, "g", set(ownBeat, "9s")); code != 0 {
			t.Fatal(why)
		}
	}
	wantGroupFeatures(t, n.fs, feature.OwnSettings)
	n.coordinate()
	if own, other := intervalOf(n.node, "g"), intervalOf(n.node, "h"); own != 9000 || other != 5000 {
		t.Errorf("heartbeat intervals %d and %d", own, other)
	}
	n.stop()

	n = startNodeOn(t, n.fs, func(c *Config) { _ = c.Set("group.consumer.max.heartbeat.interval.ms", "8000") })
	n.coordinate()
	c = n.dial()
	if got := describe(c, groupKind, "g"); value(got, ownBeat) != "9000/8" || value(got, ownSession) != "45000/5" {
		t.Errorf("described %s and %s", value(got, ownBeat), value(got, ownSession))
	}
	if got := intervalOf(n.node, "g"); got != 8000 || !slices.Equal(groupsWithSettings(n.node), []string{"g"}) {
		t.Errorf("under a lower limit: interval %d, groups %v", got, groupsWithSettings(n.node))
	}
	if code, _ := alter(c, false, groupKind, "g", unset(ownBeat)); code != 0 || intervalOf(n.node, "g") != 5000 ||
		len(groupsWithSettings(n.node)) != 0 {
		t.Errorf("after the deletion: code %d, groups %v", code, groupsWithSettings(n.node))
	}
}

func TestOwnSessionHoldsFromTheRestartOn(t *testing.T) {
	short := func(c *Config) {
		if err := errors.Join(c.Set("group.consumer.min.session.timeout.ms", "2"),
			c.Set("group.consumer.min.heartbeat.interval.ms", "1")); err != nil {
			t.Fatal(err)
		}
	}
	n := startNode(t, short)
	n.coordinate()
	intervalOf(n.node, "g")
	if code, why := alter(n.dial(), false, groupKind, "g", set(ownSession, "2"), set(ownBeat, "1")); code != 0 {
		t.Fatal(why)
	}
	n.stop()

	n = startNodeOn(t, n.fs, short)
	c, req := n.node.dial(), kmsg.NewPtrConsumerGroupDescribeRequest()
	req.Groups = []string{"g"}
	eventually(t, "the removal of a member that is silent since the restart", func() bool {
		return call[*kmsg.ConsumerGroupDescribeResponse](t, c, req).Groups[0].State == "Empty"
	})
}

func TestGroupSettingsNeedRightsOnTheGroup(t *testing.T) {
	n := startNode(t, func(c *Config) { c.Security.Authorizer = "acl" })
	grant := func(id string, operation auth.Operation) auth.Binding {
		return auth.Binding{Type: auth.Group, Name: id, Pattern: auth.Literal, Principal: "User:*", Host: "*",
			Operation: operation, Permission: auth.Allow}
	}
	if err := n.auth.Add(t.Context(), []auth.Binding{grant("mine", auth.AlterConfigs), grant("seen", auth.DescribeConfigs),
		grant("read", auth.Read)}); err != nil {
		t.Fatal(err)
	}
	c, denied := n.dial(), kerr.GroupAuthorizationFailed.Code
	for id, want := range map[string][2]int16{"mine": {0, 0}, "seen": {denied, 0}, "read": {denied, denied}} {
		altered, _ := alter(c, false, groupKind, id, set(ownSession, "50000"))
		if got := [2]int16{altered, describe(c, groupKind, id).ErrorCode}; got != want {
			t.Errorf("%s: alter and describe give %v, want %v", id, got, want)
		}
	}
}

// joinMixed adds a classic member to a group of the consumer protocol.
func joinMixed(n *node, id string) *kmsg.JoinGroupResponse {
	n.t.Helper()
	j := call[*kmsg.JoinGroupResponse](n.t, n.dial(), joinRequest(3, id, ""))
	if j.ErrorCode != 0 || j.LeaderID != "" {
		n.t.Fatalf("a classic member joins: %+v", j)
	}
	return j
}

func TestImportKeepsMixedGroupAndSettings(t *testing.T) {
	n := startNode(t)
	id := n.topic("t1", 2, nil)
	n.coordinate()
	intervalOf(n.node, "g")
	wantGroupFeatures(t, n.fs)
	member := joinMixed(n.node, "g")
	wantGroupFeatures(t, n.fs, feature.MixedGroups)
	n.stop()
	if err := errors.Join(n.fs.Remove("/data/"+store.FormatFile), n.fs.Remove("/data/"+store.FeaturesFile),
		n.fs.Remove("/data/"+meta.LogName)); err != nil {
		t.Fatal(err)
	}
	kt.Log(t, n.fs, "/data", "00000000000000000000.log", 0, kt.Record(2, kt.Text("t1"), id[:]),
		kt.Record(4, []byte{32}, kt.Text("g"), kt.Text(ownBeat), kt.Text("7000")))

	n = startNodeOn(t, n.fs)
	n.coordinate()
	if code, interval := beat(t, n.node.dial(), 4, "g", member), intervalOf(n.node, "g"); code != 0 || interval != 7000 {
		t.Errorf("heartbeat of the classic member: %d; interval of the other: %d", code, interval)
	}
	if got, err := lastingFeatures(n.fs); err != nil || len(got) != 2 {
		t.Errorf("features %v, %v", got, err)
	}
}

func TestMixedGroupAndItsSettingsOutliveTheCoordinator(t *testing.T) {
	inBubble(t, testMixedGroupAndItsSettingsOutliveTheCoordinator)
}

func testMixedGroupAndItsSettingsOutliveTheCoordinator(t *testing.T) {
	c := startTrio(t, nil)
	c.create("t1", 2, 1, 2, 3)
	first := c.coordinator("g")
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{
		{ResourceType: groupKind, ResourceName: "g", Configs: []op{set(ownBeat, "7000")}}}
	other := c.node(first.nodeID%3 + 1)
	if r := call[*kmsg.IncrementalAlterConfigsResponse](t, other.dial(), req).Resources[0]; r.ErrorCode != 0 {
		t.Fatalf("%+v", r)
	}
	eventually(t, "the setting on the coordinator", func() bool { return intervalOf(first, "g") == 7000 })
	member := joinMixed(first, "g")
	c.awaitISR(engine.OffsetsTopic, 3)
	c.kill(first.nodeID)
	next := c.coordinator("g")
	if code, interval := beat(t, next.dial(), 4, "g", member), intervalOf(next, "g"); code != 0 || interval != 7000 {
		t.Errorf("heartbeat of the classic member: %d; interval of the other: %d", code, interval)
	}
}

func groupsWithSettings(n *node) (ids []string) {
	req := &kmsg.ListConfigResourcesRequest{Version: 1, ResourceTypes: []int8{int8(groupKind)}}
	for _, r := range call[*kmsg.ListConfigResourcesResponse](n.t, n.dial(), req).ConfigResources {
		ids = append(ids, r.Name)
	}
	return ids
}
