package main

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/testkit/rawclient"
)

type quotaOp = kmsg.AlterClientQuotasRequestEntryOp

func quotaOf(key string, value float64) quotaOp { return quotaOp{Key: key, Value: value} }
func noQuota(key string) quotaOp                { return quotaOp{Key: key, Remove: true} }

// quotaEntry reads an entity as "user=alice client-id", where a type without a name is its default.
func quotaEntry(entity string, ops ...quotaOp) kmsg.AlterClientQuotasRequestEntry {
	e := kmsg.AlterClientQuotasRequestEntry{Ops: ops}
	for word := range strings.FieldsSeq(entity) {
		kind, name, named := strings.Cut(word, "=")
		if e.Entity = append(e.Entity, kmsg.AlterClientQuotasRequestEntryEntity{Type: kind}); named {
			e.Entity[len(e.Entity)-1].Name = &name
		}
	}
	return e
}

func sortedText(words []string, separator string) string {
	slices.Sort(words)
	return strings.Join(words, separator)
}

// alterQuotas returns each entity's code, and waits until the broker applies what was stored.
func (s *side) alterQuotas(version int16, dry bool, entries ...kmsg.AlterClientQuotasRequestEntry) string {
	resp, ok := ask[*kmsg.AlterClientQuotasResponse](s,
		&kmsg.AlterClientQuotasRequest{Version: version, ValidateOnly: dry, Entries: entries})
	if !ok {
		return s.failure
	}
	var all []string
	for _, e := range resp.Entries {
		var parts []string
		for _, p := range e.Entity {
			parts = append(parts, fmt.Sprintf("%s=%.20s", p.Type, value(p.Name)))
		}
		all = append(all, fmt.Sprintf("%s: code %d", sortedText(parts, " "), e.ErrorCode))
	}
	// Kafka's broker learns of a change from its controller, in the order of the changes.
	s.marks++
	ask[*kmsg.AlterClientQuotasResponse](s, &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{
		quotaEntry("client-id=mark", quotaOf("producer_byte_rate", float64(s.marks)))}})
	s.until(func() bool {
		return strings.HasSuffix(s.findQuotas(1, true, "client-id=mark"), fmt.Sprint("=", s.marks))
	})
	return sortedText(all, "; ")
}

// findQuotas reads a filter as an entity, in which "*" is any name. The marks are left out unless they are asked for.
func (s *side) findQuotas(version int16, strict bool, filter string) string {
	req := &kmsg.DescribeClientQuotasRequest{Version: version, Strict: strict}
	for _, p := range quotaEntry(filter).Entity {
		c := kmsg.DescribeClientQuotasRequestComponent{EntityType: p.Type, Match: p.Name}
		if p.Name == nil {
			c.MatchType = kmsg.QuotasMatchTypeDefault
		} else if *p.Name == "*" {
			c.MatchType, c.Match = kmsg.QuotasMatchTypeAny, nil
		}
		req.Components = append(req.Components, c)
	}
	resp, ok := ask[*kmsg.DescribeClientQuotasResponse](s, req)
	if !ok {
		return s.failure
	}
	var all []string
	for _, e := range resp.Entries {
		var parts, values []string
		for _, p := range e.Entity {
			parts = append(parts, p.Type+"="+value(p.Name))
		}
		for _, v := range e.Values {
			values = append(values, fmt.Sprint(v.Key, "=", v.Value))
		}
		if entity := sortedText(parts, " "); !strings.Contains(entity, "mark") || strings.Contains(filter, "mark") {
			all = append(all, entity+": "+sortedText(values, " "))
		}
	}
	return fmt.Sprintf("code %d, %s", resp.ErrorCode, sortedText(all, "; "))
}

// clearQuotas deletes every quota, so that no later script meets one.
func (s *side) clearQuotas() {
	found, _ := ask[*kmsg.DescribeClientQuotasResponse](s, &kmsg.DescribeClientQuotasRequest{})
	var entries []kmsg.AlterClientQuotasRequestEntry
	for _, e := range found.Entries {
		var entry kmsg.AlterClientQuotasRequestEntry
		for _, p := range e.Entity {
			entry.Entity = append(entry.Entity, kmsg.AlterClientQuotasRequestEntryEntity{Type: p.Type, Name: p.Name})
		}
		for _, v := range e.Values {
			entry.Ops = append(entry.Ops, noQuota(v.Key))
		}
		entries = append(entries, entry)
	}
	ask[*kmsg.AlterClientQuotasResponse](s, &kmsg.AlterClientQuotasRequest{Entries: entries})
	s.until(func() bool {
		left, _ := ask[*kmsg.DescribeClientQuotasResponse](s, &kmsg.DescribeClientQuotasRequest{})
		return len(left.Entries) == 0
	})
}

// invalidQuotas: each is rejected, and nothing is stored.
func invalidQuotas(s *side) {
	const produce, connections = "producer_byte_rate", "connection_creation_rate"
	rate := quotaOf(produce, 1e9)
	for _, entity := range []string{"", "planet=x", "user=", "client-id=", "ip=", "user=u ip=192.0.2.1", "client-id ip",
		"user=u planet", "ip=1::2::3"} {
		s.see("entity "+entity, "%s", s.alterQuotas(1, false, quotaEntry(entity, rate), quotaEntry("user=nothing")))
	}
	s.see("address that is none", "%s", s.alterQuotas(1, false, quotaEntry("ip=1::2::3", quotaOf(connections, 5))))
	for _, entry := range []struct{ entity, key string }{
		{"user=u", produce}, {"user=u", "consumer_byte_rate"}, {"client-id=c", "request_percentage"},
		{"user=u client-id=c", "controller_mutation_rate"}, {"ip=192.0.2.1", connections},
		{"user=u", connections}, {"ip=192.0.2.1", produce}, {"user=u", "no_such_rate"}, {"user=u", ""},
	} {
		var codes []string
		for _, v := range []float64{0, -1, 0.5, 1, 1.5, 1 << 31, 1 << 63, 1e19, math.NaN(), math.Inf(1), math.Inf(-1)} {
			_, code, _ := strings.Cut(s.alterQuotas(1, true, quotaEntry(entry.entity, quotaOf(entry.key, v))), ": code ")
			codes = append(codes, fmt.Sprint(v, ": ", code))
		}
		s.see("values of "+entry.key+" for "+entry.entity, "%s", strings.Join(codes, ", "))
	}
	s.see("one bad value", "%s", s.alterQuotas(0, false, quotaEntry("user=u", rate, quotaOf("request_percentage", -1))))
	s.see("key twice", "%s", s.alterQuotas(1, false, quotaEntry("user=u", rate, noQuota(produce))))
	s.see("removing no key", "%s", s.alterQuotas(1, false, quotaEntry("user=u", noQuota("no_such_rate"))))
	s.see("no entries", "%s", s.alterQuotas(1, false))
	s.see("nothing is stored", "%s", s.findQuotas(1, false, ""))
	for _, filter := range []string{"planet=x", "=x", "user=u user=v", "user=* ip=*", "user="} {
		s.see("filter "+filter, "%s", s.findQuotas(1, false, filter))
	}
	s.see("long name", "%s", s.alterQuotas(1, true, quotaEntry("user="+strings.Repeat("u", 1001), rate)))
	s.see("entity twice", "%s", s.alterQuotas(1, false, quotaEntry("user=u", rate), quotaEntry("user=u", noQuota(produce))))
	s.see("after an entity twice", "%s", s.findQuotas(1, false, ""))
	s.clearQuotas()
}

// storedQuotas sets quotas that nobody reaches, and finds them by every kind of filter.
func storedQuotas(s *side) {
	var entries []kmsg.AlterClientQuotasRequestEntry
	for i, entity := range []string{"user=u", "user", "client-id=c", "client-id", "user=u client-id=c", "user=u client-id",
		"client-id=c user", "user client-id", "user=CN=ü,O=<default>", "user=x user=y"} {
		entries = append(entries, quotaEntry(entity, quotaOf("producer_byte_rate", 1e9+float64(i))))
	}
	for _, entity := range []string{"ip", "ip=192.0.2.1", "ip=2001:db8::1", "ip=localhost"} {
		entries = append(entries, quotaEntry(entity, quotaOf("connection_creation_rate", 100_000)))
	}
	s.see("set", "%s", s.alterQuotas(1, false, append(entries, quotaEntry("planet=x"))...))
	s.see("set and remove", "%s", s.alterQuotas(0, false,
		quotaEntry("user=u", quotaOf("request_percentage", 12.5), quotaOf("controller_mutation_rate", 0.1),
			quotaOf("consumer_byte_rate", 1), noQuota("producer_byte_rate")),
		quotaEntry("user=y", noQuota("producer_byte_rate"))))
	for _, filter := range []string{"", "user=u", "user", "user=*", "client-id=c", "client-id", "client-id=*",
		"user=u client-id=*", "user client-id", "ip=*", "ip", "ip=192.0.2.1", "user=nobody", "user=<default>"} {
		s.see("filter "+filter, "%s", s.findQuotas(0, false, filter))
		s.see("strict filter "+filter, "%s", s.findQuotas(1, true, filter))
	}
	s.clearQuotas()
}

// throttling overdraws each quota by far, on a new connection and under a client id of its own.
func throttling(s *side) {
	s.topic("throttled", 1)
	long := strings.Repeat("w", 30_000)
	s.alterQuotas(1, false, quotaEntry("client-id=writer", quotaOf("producer_byte_rate", 1000)),
		quotaEntry("client-id="+long+"a", quotaOf("producer_byte_rate", 1000)),
		quotaEntry("client-id=reader", quotaOf("consumer_byte_rate", 1000)),
		quotaEntry("client-id=admin", quotaOf("controller_mutation_rate", 0.1)),
		quotaEntry("client-id=old-admin", quotaOf("controller_mutation_rate", 0.1)),
		quotaEntry("client-id=asker", quotaOf("request_percentage", 1e-6)))
	as := func(id string) {
		s.must(s.connect())
		s.c.ID = id
	}
	seeThrottled := func(step string, resp kmsg.ThrottleResponse, what string) {
		ms, _ := resp.Throttle()
		s.must(s.c.Send(&kmsg.ApiVersionsRequest{}))
		_, _, err := s.c.ReceiveFrame(500 * time.Millisecond)
		s.see(step, "%s, throttled %v, muted %v", what, ms > 0, err != nil)
	}
	for _, id := range []string{"writer", "free", long + "a", long + "b"} {
		as(id)
		resp, _ := ask[*kmsg.ProduceResponse](s, rawclient.Produce(12, "throttled", 0, rawclient.Batch(0, -1, -1, -1, 1, 1e5)))
		seeThrottled("produce as "+strings.Replace(id, long, "long ", 1), resp, produceText(resp))
	}
	as("reader")
	var fetched *kmsg.FetchResponse
	for i := 0; i < 2 && (fetched == nil || fetched.ThrottleMillis == 0); i++ {
		fetched, _ = ask[*kmsg.FetchResponse](s, rawclient.Fetch(12, "throttled", 0, 0))
	}
	seeThrottled("fetch", fetched, fmt.Sprintf("code %d, %d topics", fetched.ErrorCode, len(fetched.Topics)))
	as("asker")
	var listed *kmsg.MetadataResponse
	for i := 0; i < 2 && (listed == nil || listed.ThrottleMillis == 0); i++ {
		listed, _ = ask[*kmsg.MetadataResponse](s, &kmsg.MetadataRequest{Version: 12})
	}
	seeThrottled("request time", listed, fmt.Sprint(listed.ThrottleMillis, " ms"))
	create := func(step, id string, version int16, name string) {
		as(id)
		resp, _ := ask[*kmsg.CreateTopicsResponse](s, &kmsg.CreateTopicsRequest{Version: version, TimeoutMillis: 10_000,
			Topics: []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: 4, ReplicationFactor: 1}}})
		seeThrottled(step, resp, fmt.Sprint("code ", resp.Topics[0].ErrorCode))
	}
	create("create into debt", "admin", 7, "mutated-1")
	create("create in debt", "admin", 7, "mutated-2")
	create("create what exists in debt", "admin", 7, "throttled")
	create("create with version 5", "old-admin", 5, "mutated-3")
	for version := int16(3); version >= 2; version-- {
		as("admin")
		resp, _ := ask[*kmsg.CreatePartitionsResponse](s, &kmsg.CreatePartitionsRequest{Version: version,
			TimeoutMillis: 10_000, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "throttled", Count: 2}}})
		seeThrottled(fmt.Sprint("grow with version ", version), resp, fmt.Sprint("code ", resp.Topics[0].ErrorCode))
	}
	for version := int16(5); version >= 4; version-- {
		as("admin")
		resp, _ := ask[*kmsg.DeleteTopicsResponse](s, &kmsg.DeleteTopicsRequest{Version: version, TimeoutMillis: 10_000,
			TopicNames: []string{"mutated-1"}})
		seeThrottled(fmt.Sprint("delete with version ", version), resp, fmt.Sprint("code ", resp.Topics[0].ErrorCode))
	}
	as("raw")
	s.clearQuotas()
}

// quotaToolRuns are runs of kafka-configs that leave no quota behind.
func quotaToolRuns() []tool {
	run := func(args string, want ...string) tool {
		return tool{class: "ConfigCommand", args: "--bootstrap-server {B} " + args, want: want}
	}
	invalid := run("--alter --client app --add-config producer_byte_rate=1.5", `must be a whole number`)
	invalid.fails = true
	return []tool{
		run("--alter --entity-type users --entity-name alice --entity-type clients --entity-default "+
			"--add-config producer_byte_rate=1048576,request_percentage=50", `^Completed updating config for user alice\.$`),
		run("--describe --entity-type users --entity-type clients",
			`^Quota configs for user-principal 'alice', the default client-id are .*producer_byte_rate=1048576\.0`),
		run("--alter --user alice --client-defaults --delete-config producer_byte_rate,request_percentage", `^Completed`),
		run("--alter --entity-type ips --entity-name 192.0.2.1 --add-config connection_creation_rate=5", `^Completed`),
		run("--describe --entity-type ips", `^Quota configs for ip '192\.0\.2\.1' are connection_creation_rate=5\.0$`),
		run("--alter --ip 192.0.2.1 --delete-config connection_creation_rate", `^Completed`),
		invalid,
	}
}
