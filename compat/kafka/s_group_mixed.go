package main

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// configure changes settings of the row's group, and records the code when the change is in force.
func (a *actor) configure(what string, validate bool, changes ...change) {
	resp, _ := ask[*kmsg.IncrementalAlterConfigsResponse](a.s, incremental(resourceGroup, a.id, validate, changes...))
	a.applied()
	a.applied() // Kafka shows a change a moment before its coordinator has it
	a.see(what, "code %d, then%s", resp.Resources[0].ErrorCode, a.ownSettings())
}

// applied changes the row's topic and waits until that is seen, and so every change before it.
func (a *actor) applied() {
	a.s.marks++
	v := fmt.Sprint(1_000_000 + a.s.marks)
	ask[*kmsg.IncrementalAlterConfigsResponse](a.s,
		incremental(resourceTopic, a.topic, false, change{opSet, "retention.bytes", v}))
	a.s.until(func() bool {
		got, _ := a.s.describeConfigs(4, resourceTopic, a.topic, false, "retention.bytes")
		return len(got.Configs) == 1 && *got.Configs[0].Value == v
	})
}

func (a *actor) ownSettings() (text string) {
	for _, c := range a.settings() {
		if c.Source == kmsg.ConfigSourceGroupConfig {
			text += " " + c.Name + "=" + value(c.Value)
		}
	}
	return text
}

func (a *actor) settings() []kmsg.DescribeConfigsResponseResourceConfig {
	got, _ := a.s.describeConfigs(4, resourceGroup, a.id, true)
	slices.SortFunc(got.Configs, func(x, y kmsg.DescribeConfigsResponseResourceConfig) int {
		return slices.Compare([]byte(x.Name), []byte(y.Name))
	})
	return got.Configs
}

// listed records whether ListConfigResources names the group.
func (a *actor) listed() {
	r := kmsg.NewPtrListConfigResourcesRequest()
	r.Version, r.ResourceTypes = 1, []int8{int8(resourceGroup)}
	resp, _ := ask[*kmsg.ListConfigResourcesResponse](a.s, r)
	a.see("listed", "code %d, %v", resp.ErrorCode, slices.ContainsFunc(resp.ConfigResources,
		func(c kmsg.ListConfigResourcesResponseConfigResource) bool { return c.Name == a.id }))
}

const (
	resourceGroup = kmsg.ConfigResourceTypeGroupConfig
	ownSession    = "consumer.session.timeout.ms"
	ownHeartbeat  = "consumer.heartbeat.interval.ms"
)

// groupSettingRows are the tables of the settings of groups.
var groupSettingRows = []tableRow{
	{"describe", func(a *actor) {
		a.configure("set", false, change{opSet, ownSession, " 50000"}, change{opSet, "share.isolation.level", "read_committed"})
		for _, c := range a.settings() {
			text := fmt.Sprintf("%s, type %d, source %d, read only %v, sensitive %v, synonyms", value(c.Value),
				c.ConfigType, c.Source, c.ReadOnly, c.IsSensitive)
			for _, y := range c.ConfigSynonyms {
				text += fmt.Sprintf(" %s=%s(%d)", y.Name, value(y.Value), y.Source)
			}
			a.s.see("describe: "+c.Name, "%s", text)
		}
		got, _ := a.s.describeConfigs(4, resourceGroup, "", false)
		a.s.see("describe: no name", "code %d", got.ErrorCode)
	}},
	{"alter", func(a *actor) {
		a.listed()
		a.configure("validate only", true, change{opSet, ownSession, "50000"})
		a.configure("good and bad", false, change{opSet, ownSession, "50000"}, change{opSet, ownHeartbeat, "x"})
		a.configure("session not above heartbeat", false, change{opSet, ownSession, "900"}, change{opSet, ownHeartbeat, "900"})
		a.configure("append to no list", false, change{opAppend, ownSession, "1"})
		a.configure("append", false, change{opAppend, "streams.rack.aware.assignment.tags", "a,b"})
		a.configure("set a list", false, change{opSet, "streams.rack.aware.assignment.tags", "a,b"})
		a.configure("subtract", false, change{opSubtract, "streams.rack.aware.assignment.tags", "a"})
		a.listed()
		a.configure("delete", false, change{opDelete, "streams.rack.aware.assignment.tags", "null"})
		a.listed()
		resp, _ := ask[*kmsg.IncrementalAlterConfigsResponse](a.s,
			incremental(resourceGroup, "", false, change{opSet, ownSession, "50000"}))
		a.see("no name", "code %d", resp.Resources[0].ErrorCode)
	}},
	{"replace", func(a *actor) {
		a.configure("set", false, change{opSet, ownSession, "50000"})
		for _, beat := range []string{"x", "1000"} {
			r := kmsg.NewPtrAlterConfigsRequest()
			r.Version, r.Resources = 2, []kmsg.AlterConfigsRequestResource{{ResourceType: resourceGroup, ResourceName: a.id,
				Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: ownHeartbeat, Value: &beat}}}}
			resp, _ := ask[*kmsg.AlterConfigsResponse](a.s, r)
			a.applied()
			a.see("with "+beat, "code %d, then%s", resp.Resources[0].ErrorCode, a.ownSettings())
		}
	}},
	{"values", func(a *actor) {
		for _, setting := range [][]string{
			{ownSession, "499", "500", "60000", "60001", "x", "", "null"}, {ownHeartbeat, "99", "100", "1499", "1500"},
			{"consumer.assignment.interval.ms", "-1", "0", "15000", "15001"}, {"consumer.assignor.offload.enable", "FALSE", "1"},
			{"share.session.timeout.ms", "44999", "45000"}, {"share.record.lock.duration.ms", "14999", "60000", "60001"},
			{"share.delivery.count.limit", "1", "10", "11"}, {"share.partition.max.record.locks", "99", "4000", "4001"},
			{"share.auto.offset.reset", "earliest", "none", "by_duration:PT1H", "by_duration:P", "by_duration:-PT1H"},
			{"share.isolation.level", "READ_COMMITTED"}, {"streams.num.standby.replicas", "2", "3"},
			{"streams.num.warmup.replicas", "20", "21"}, {"streams.task.offset.interval.ms", "14999", "15000"},
			{"streams.assignor.name", "sticky", "range"}, {"streams.rack.aware.assignment.tags", "a,a"},
			{"errors.deadletterqueue.topic.name", "dead", "__dead"}, {"no.such", "1"}, {"session.timeout.ms", "50000"},
		} {
			for _, v := range setting[1:] {
				resp, _ := ask[*kmsg.IncrementalAlterConfigsResponse](a.s,
					incremental(resourceGroup, a.id, true, change{opSet, setting[0], v}))
				a.see(setting[0]+"="+v, "code %d", resp.Resources[0].ErrorCode)
			}
		}
	}},
	{"in force", func(a *actor) {
		a.configure("set", false, change{opSet, ownSession, "50000"}, change{opSet, ownHeartbeat, "7000"})
		m := a.newMember("A")
		m.send("join", m.full())
		a.configure("delete", false, change{opDelete, ownHeartbeat, "null"})
		m.send("same", m.same())
	}},
}

// unhurried gives the group a long session, and its assignments at once.
func (a *actor) unhurried() {
	a.configure("settings", false, change{opSet, ownSession, "60000"}, change{opSet, "consumer.assignment.interval.ms", "0"})
}

// owner makes a Stable classic group whose only member has both partitions.
func (m *member) owner(protocol string, userData []byte) *member {
	m.a.assignable()
	m.a.unhurried()
	m.a.s.members = nil
	m.join(protocol)
	assignment := kmsg.ConsumerMemberAssignment{UserData: userData,
		Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: m.a.topic, Partitions: []int32{0, 1}}}}
	r := m.syncRequest(5, m)
	r.Protocol, r.GroupAssignment[0].MemberAssignment = &protocol, assignment.AppendTo(nil)
	m.syncAs("sync", r)
	m.a.base = m.generation
	return m
}

// rejoin joins with these partitions still owned, and syncs.
func (m *member) rejoin(owned ...int32) *member {
	sub := kmsg.ConsumerMemberMetadata{Version: 1, Topics: []string{m.a.topic},
		OwnedPartitions: []kmsg.ConsumerMemberMetadataOwnedPartition{{Topic: m.a.topic, Partitions: owned}}}
	r := m.joinRequest(9, m.id, "range")
	r.Protocols[0].Metadata = sub.AppendTo(nil)
	m.joinAs(fmt.Sprintf("join with %v", owned), r)
	return m.sync()
}

// memberTypes records ConsumerGroupDescribe without the member ids, which the broker may have chosen.
func (a *actor) memberTypes() {
	r := kmsg.NewPtrConsumerGroupDescribeRequest()
	r.Version, r.Groups = 1, []string{a.id}
	resp, _ := ask[*kmsg.ConsumerGroupDescribeResponse](a.s, r)
	g := resp.Groups[0]
	var all []string
	for _, m := range g.Members {
		all = append(all, fmt.Sprintf("type %d, epoch %d, regex %s", m.MemberType, m.MemberEpoch, value(m.SubscribedTopicRegex)))
	}
	slices.Sort(all)
	a.see("member types", "code %d, %s, epoch %d, assigned %d, %v", g.ErrorCode, g.State, g.Epoch, g.AssignmentEpoch, all)
}

// mixed is a Stable group in which a classic member has partition 0, and one of the consumer protocol partition 1.
func (a *actor) mixed() (*member, *newMember) {
	x, m := a.member("X").owner("range", nil), a.newMember("A")
	m.send("join", m.full())
	x.beat().rejoin().beat()
	m.send("assigned", m.same())
	return x, m
}

// mixedRows are the tables of groups with members of both protocols.
var mixedRows = []tableRow{
	{"eager member, there and back", func(a *actor) {
		x, m := a.mixed()
		a.memberTypes()
		a.group(6)
		r := m.same()
		r.MemberEpoch = -1
		m.send("leave", r)
		a.memberTypes()
		x.beat().stable()
		m.send("after the downgrade", m.same())
	}},
	{"cooperative member", func(a *actor) {
		x, m := a.member("X").owner("range", nil), a.newMember("A")
		m.send("join", m.full())
		x.sync().beat().rejoin(0, 1).beat()
		m.send("waits", m.same())
		a.memberTypes()
		x.rejoin(0).beat()
		m.send("assigned", m.same())
	}},
	{"static member, there and back", func(a *actor) {
		x, m := a.member("X").static("i").owner("range", nil), a.newMember("A")
		r := m.full()
		r.InstanceID = x.instance
		m.send("take over", r)
		x.beat()
		r = m.same()
		r.InstanceID, r.MemberEpoch = x.instance, -2
		m.send("leave for a while", r)
		a.member("Y").static("i").join("range").sync().beat()
		a.group(5)
	}},
	{"upgrade during a rebalance", func(a *actor) {
		x, m := a.member("X").owner("range", nil), a.newMember("A")
		x.join("range")
		m.send("join", m.full())
		x.sync().rejoin().beat()
		m.send("assigned", m.same())
	}},
	{"downgrade during a rebalance", func(a *actor) {
		x, m := a.mixed()
		a.member("Y").join("range").sync()
		r := m.same()
		r.MemberEpoch = -1
		m.send("leave", r)
		x.beat()
	}},
	{"custom assignor", func(a *actor) {
		x, m := a.member("X").owner("custom", []byte{1}), a.newMember("A")
		m.send("join", m.full())
		x.beat()
	}},
	{"standard assignor with user data", func(a *actor) {
		a.member("X").owner("cooperative-sticky", []byte{1})
		m := a.newMember("A")
		m.send("join", m.full())
	}},
	{"requests at fault", func(a *actor) {
		x, _ := a.mixed()
		x.beatAs(4, x.id, x.generation-1)
		x.beatAs(4, "nobody", x.generation)
		sync := x.syncRequest(5)
		sync.Protocol = kmsg.StringPtr("other")
		x.syncAs("sync with another protocol", sync)
		y := a.member("Y")
		y.joinAs("no common protocol", y.joinRequest(9, "", "other"))
		join := y.joinRequest(9, "", "range")
		y.joinAs("no id", join)
		join.ProtocolType = "connect"
		y.joinAs("no consumer", join)
		join = y.joinRequest(3, "", "range")
		join.Protocols[0].Metadata = []byte{0}
		y.joinAs("malformed", join)
	}},
	{"classic member comes and goes", func(a *actor) {
		x, m := a.mixed()
		y := a.member("Y").join("range").sync()
		x.beat()
		y.leave(4, [2]string{y.id, ""}, [2]string{"nobody", ""})
		y.leave(4, [2]string{x.id, ""})
		m.send("alone", m.same(1))
		y.leave(4, [2]string{m.id, ""})
		m.send("removed", m.same())
	}},
	{"offsets", func(a *actor) {
		x, m := a.mixed()
		a.init().addOffsets(3, a.id, a.pid, a.epoch)
		for _, id := range []string{x.id, m.id} {
			for epoch := m.epoch - 2; epoch <= m.epoch+1; epoch++ {
				a.commit(8, a.id, id, epoch)
				a.commit(9, a.id, id, epoch)
				a.commitOffset(3, a.id, a.pid, a.epoch, epoch, id)
			}
		}
		a.commit(9, a.id, x.id, x.generation-1, andPartition1)
		a.committed(a.id).end(true).committed(a.id)
	}},
}
