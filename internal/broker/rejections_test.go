package broker

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/quota"
	"sekali/internal/broker/api"
)

func TestConnectionQuotasCanBeSuspended(t *testing.T) {
	for enable, want := range map[string]bool{"true": false, "false": true} {
		var log logLines
		n, _ := frozenNode(t, func(c *Config) {
			c.Log = log.logger()
			if err := c.Set("sekali.connection.quotas.enable", enable); err != nil {
				t.Fatal(err)
			}
		})
		n.setQuota("ip", quota.Connections, 1)
		admitted := true
		for range 5 {
			admitted = n.withinConnectionQuota("HTTP", "127.0.0.1")
		}
		if logged := len(log.with("limit", "connection_creation_rate")) > 0; admitted != want || logged == want {
			t.Fatalf("enable=%s: admitted %v, logged %v", enable, admitted, logged)
		}
		for i := 0; want && i < 5; i++ {
			call[*kmsg.ApiVersionsResponse](t, n.dial(), &kmsg.ApiVersionsRequest{})
		}
	}
}

func TestRejectedMigrationIsLogged(t *testing.T) {
	var log logLines
	n, c := grouped(t, func(c *Config) {
		c.Log = log.logger()
		if err := c.Set("group.consumer.migration.policy", "disabled"); err != nil {
			t.Fatal(err)
		}
	})
	n.topic("t1", 1, nil)
	stable(t, c, "old")
	upgrade := call[*kmsg.ConsumerGroupHeartbeatResponse](t, c, consumerJoin("old", "a", "t1"))
	call[*kmsg.ConsumerGroupHeartbeatResponse](t, c, consumerJoin("new", "a", "t1"))
	call[*kmsg.JoinGroupResponse](t, c, joinRequest(9, "new", ""))
	lines := log.with("msg", "group member rejected")
	if len(lines) != 2 || lines[0]["reason"] != api.OrEmpty(upgrade.ErrorMessage) || lines[1]["group"] != "new" {
		t.Errorf("logged %v", lines)
	}
}
