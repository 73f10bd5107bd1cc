package settings

import (
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/cluster"
	"sekali/internal/storage/store"
)

// acts reports whether a broker setting that was changed at run time has an effect on this node.
func (c *Config) acts(name string) bool {
	if t, ok := topicDefault(name); ok {
		return t.Acts(c.Cluster != nil)
	}

	_, onCluster := c.clusterDoc(name)
	needsCluster := name == moveRateSetting || name == healSetting
	return onCluster || (IsSetting(name) && (!needsCluster || c.Cluster != nil))
}

// warnOfChanges names the run-time changes that are new in live and do nothing, or put acknowledged records at risk.
func (st *Live) warnOfChanges(old, live *liveSettings) {
	fresh := changedValues(old.cluster, live.cluster)
	maps.Copy(fresh, changedValues(old.node, live.node))
	warnIdle(st.log, slices.DeleteFunc(slices.Sorted(maps.Keys(fresh)), live.conf.acts))

	for name, risky := range map[string]string{minISRSetting: "1", "unclean.leader.election.enable": "true"} {
		if live.conf.Cluster != nil && strings.EqualFold(strings.TrimSpace(fresh[name]), risky) {
			st.log.Warn("a run-time default lets the cluster lose acknowledged records", "setting", name, "value", risky,
				"help", "sekali config unset "+name)
		}
	}
}

// changedValues returns the entries of set that old does not have.
func changedValues(old, set map[string]string) map[string]string {
	fresh := map[string]string{}
	for name, value := range set {
		if was, had := old[name]; !had || was != value {
			fresh[name] = value
		}
	}
	return fresh
}

func warnIdle(log *slog.Logger, names []string, args ...any) {
	if len(names) > 0 {
		log.Warn("run-time settings are stored, but do nothing here", append(args, "settings", strings.Join(names, ", "))...)
	}
}

// WithEffect is the value of a topic setting for a person to read, with a note if it does less than it says.
func WithEffect(c Described, replicas int, clustered bool) string {
	var value string
	if c.Value != nil {
		value = *c.Value
	}

	if n, _ := strconv.Atoi(value); c.Name == minISRSetting && n > replicas {
		return strconv.Itoa(replicas) + " (all replicas; set to " + value + ")"
	}
	if c.Name == store.IDSettingPrefix+"max.ids" && c.Value == nil {
		return "no limit"
	}
	idle := func(t store.Setting) bool { return t.Name == c.Name && !t.Acts(clustered) }
	if slices.ContainsFunc(store.Settings(), idle) {
		return strings.TrimSpace(value + " (no effect)")
	}
	return value
}

// internalCopies returns the replication factor or the minimum ISR of an internal topic of a cluster, if that is what a
// setting describes: the least among its partitions, or what it would be created with.
func (c *Config) internalCopies(v *cluster.View, name string) ([]sourced, bool) {
	const floorSetting = "transaction.state.log.min.isr"
	topic := "__transaction_state"
	if name == "offsets.topic.replication.factor" {
		topic = "__consumer_offsets"
	} else if name != floorSetting && name != "transaction.state.log.replication.factor" {
		return nil, false
	}

	var factors, floors []int
	if t := v.Topic(topic); t != nil {
		for _, p := range t.Partitions {
			if p != nil {
				factors, floors = append(factors, p.Factor()), append(floors, p.Floor)
			}
		}
	}
	if factors == nil {
		factors = []int{c.fittingFactor()}
		floors = []int{cluster.Floor(int(c.Store.Topic.StatedMinISR()), factors[0])}
	}

	if name == floorSetting {
		factors = floors
	}
	return []sourced{{name, strconv.Itoa(slices.Min(factors)), kmsg.ConfigSourceStaticBrokerConfig}}, true
}
