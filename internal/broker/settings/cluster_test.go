package settings

import (
	"testing"

	corenode "sekali/internal/node"
)

func TestSettingsOfPreferredElections(t *testing.T) {
	for _, x := range []struct{ name, value, want string }{
		{rebalanceSetting, "true", "0s"}, {rebalanceSetting, "FALSE", "-1ns"}, {rebalanceIntervalSetting, "30", "30s"},
	} {
		c := Defaults()
		c.Cluster = &corenode.Cluster{}
		if err := c.Set(x.name, x.value); err != nil {
			t.Fatal(err)
		}
		if c.joinCluster(); c.Cluster.Timers.Rebalance.String() != x.want {
			t.Errorf("%s=%s: the interval is %v", x.name, x.value, c.Cluster.Timers.Rebalance)
		}
	}
}

func TestLimitsOfGroupSettingsAreComparedBetweenNodes(t *testing.T) {
	c := Defaults()
	shared := c.shared()
	for _, s := range groupSettings() {
		if value := shared[s.Name]; value == "" || value != c.Get(s.Name) {
			t.Errorf("%s is compared as %q", s.Name, value)
		}
	}
}

func TestTransactionSettingsAreComparedBetweenNodes(t *testing.T) {
	for name, value := range map[string]string{
		"transaction.two.phase.commit.enable": "true", "transactional.id.expiration.ms": "7",
		"transaction.max.timeout.ms": "7", "transaction.state.log.num.partitions": "7",
	} {
		c := Defaults()
		if err := c.Set(name, value); err != nil || c.shared()[name] != value {
			t.Errorf("%s is compared as %q, %v", name, c.shared()[name], err)
		}
	}
}

func TestTrustInFlushesReachesTheNode(t *testing.T) {
	for trust, want := range map[string]corenode.Trust{
		"always": corenode.TrustAlways, "until-reboot": corenode.TrustUntilReboot, "never": corenode.TrustNever,
		"true": corenode.TrustUntilReboot,
	} {
		c := Config{Cluster: &corenode.Cluster{}}
		err := c.Set("sekali.cluster.trust.flushes", trust)
		if c.joinCluster(); c.Cluster.Trust != want || (err != nil) != (trust == "true") {
			t.Errorf("%s: %d, %v, want %d", trust, c.Cluster.Trust, err, want)
		}
	}
}
