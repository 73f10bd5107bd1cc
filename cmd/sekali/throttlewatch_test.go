package main

import (
	"bytes"
	"strings"
	"syscall"
	"testing"
	"time"

	"sekali/internal/access/quota"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestCommandsReportThrottling(t *testing.T) {
	const throttled = "a quota throttles this client, for up to "
	x := withDaemon(t)
	x.must("quota", "set", "--default-user", "controller_mutation_rate=0.001", "producer_byte_rate=1")
	x.must("topic", "create", "z", "-p", "1")
	x.feeds("", exitFailed, "topic create y", "is used up; try again in 1", throttled)
	x.feeds("a\n", exitFailed, "produce y", "(controller_mutation_rate) throttles this client; try again in 1")
	x.feeds("a\n", exitOK, "produce z", throttled)
	x.feeds("a\n", exitFailed, "produce z --timeout 500ms", "quota")
}

func TestShortThrottlesAreReportedOnlyAfterFailure(t *testing.T) {
	var w throttleWatch
	var out bytes.Buffer
	w.report(&out, true)
	w.OnBrokerThrottle(kgo.BrokerMetadata{}, 20*time.Millisecond, true)
	if w.report(&out, false); out.Len() > 0 {
		t.Errorf("reported %q", &out)
	}
	if w.report(&out, true); !strings.Contains(out.String(), "up to 20ms") {
		t.Errorf("reported %q", &out)
	}
}

func TestClosedConnectionNamesQuotas(t *testing.T) {
	for _, f := range []clientFlags{{}, {Security: "client.properties"}} {
		if err := f.unreachable("h:1", syscall.ECONNRESET); !strings.Contains(err.Error(), "connection_creation_rate") {
			t.Error(err)
		}
	}
}

func TestQuotaSpellings(t *testing.T) {
	x := withDaemon(t)
	x.must("quota", "set", "--user", "<default>", "request_percentage=1e300")
	x.must("quota", "set", "--default-user", "request_percentage=1000000")
	x.refused("--default-client-id covers", "quota", "set", "--client-id=", "request_percentage=1")
	x.must("quota", "set", "--ip", "2001:db8::1", "connection_creation_rate=1")
	x.must("quota", "set", "--ip", "2001:db8:0:0:0:0:0:1", "connection_creation_rate=2")
	x.must("quota", "set", "--default-ip", "connection_creation_rate=1000")
	ok(t, alterQuotas(t.Context(), x.client(), quota.Entity{IP: quota.Name{Given: true, Text: "2001:db8::01"}},
		[]kmsg.AlterClientQuotasRequestEntryOp{{Key: "connection_creation_rate", Value: 3}}))
	x.wantQuotas("- - 2001:db8::01 connection_creation_rate 3 - - 2001:db8::1 connection_creation_rate 2",
		"--ip", "2001:DB8::1")
	x.must("quota", "delete", "--ip", "2001:db8::1")
	x.must("quota", "delete", "--default-ip")
	x.wantQuotas(`"<default>" - - request_percentage 1e+300 <default> - - request_percentage 1000000`)
}

func TestDescribeShowsProtocolsOfMixedGroup(t *testing.T) {
	x := withDaemon(t, "group.initial.rebalance.delay.ms=0")
	x.must("topic", "create", "orders", "-p", "1", "--set", "retention.ms=-1")
	x.fill("orders", 1, 1)
	x.join("g", "orders", 1, kgo.Balancers(kgo.RangeBalancer()))
	if out := x.must("group", "describe", "g"); strings.Contains(out, "PROTOCOL") {
		t.Error(out)
	}
	join := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	join.Group, join.MemberID, join.RebalanceTimeoutMillis = "g", "new", 60_000
	join.SubscribedTopicNames, join.Topics = []string{"orders"}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	_, err := join.RequestWith(t.Context(), x.client())
	ok(t, err)
	protocols := map[bool]string{}
	for _, m := range read[[]describedGroup](x, "group", "describe", "g")[0].Members {
		protocols[m.ID == "new"] = m.Protocol
	}
	out := x.must("group", "describe", "g")
	if protocols[true] != "consumer" || protocols[false] != "classic" || !strings.Contains(out, "PROTOCOL") {
		t.Errorf("%v\n%s", protocols, out)
	}
}
