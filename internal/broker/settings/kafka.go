package settings

import (
	"errors"
	"strconv"
	"strings"

	"sekali/internal/broker/fetchsession"
	"sekali/internal/broker/kafkaconf"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Most of Kafka's broker settings tune parts that this broker does not have. They are accepted, kept and reported, and
// have no effect.

// setIdle keeps the value of one of Kafka's settings that has no effect here. A secret is never kept.
func (c *Config) setIdle(name, value string) error {
	kafka, present := kafkaconf.Lookup(name)
	listener, base := kafkaconf.SplitListener(name)
	switch {
	case !kafkaconf.Known(name):
		return errors.New(unknownSetting)
	case kafkaconf.Protects(name) && !kafka.IsDefault(value):
		return errors.New("this protection is not supported, and is not accepted without effect")
	case listener != "" && strings.HasPrefix(base, "max.connection") && !kafka.IsDefault(value):
		return errors.New("limits for one listener are not supported; set " + base + " for the broker")
	case base == "log.dirs":
		return errors.New("there is one data directory; set log.dir")
	case HoldsSecret(value):
		return errors.New("the value seems to hold a secret")
	case isSecret(name):
		return nil
	}

	value = strings.TrimSpace(value)
	if present {
		var err error
		if value, err = kafka.Parse(value); err != nil {
			return err
		}
	}
	c.idle = with(c.idle, name, value)
	return nil
}

// isSecret reports whether the value of a setting must not be shown. The settings of Kafka's plugins all count as
// secret, since their types are unknown.
func isSecret(name string) bool {
	kafka, present := kafkaconf.Lookup(name)
	if present || kafkaconf.Former(name) {
		return kafka.Type == kmsg.ConfigTypePassword || NamesSecret(name) || strings.HasSuffix(name, ".master.key")
	}
	return kafkaconf.Known(name)
}

// fixedValue returns the value of one of Kafka's settings that describes this broker and that nobody can choose.
func (c *Config) fixedValue(name string) (string, bool) {
	if value, _, ok := c.clusterValue(name); ok {
		return value, true
	}
	switch name {
	case "default.replication.factor", "offsets.topic.replication.factor", "transaction.state.log.replication.factor",
		"transaction.state.log.min.isr", "share.coordinator.state.topic.replication.factor",
		"share.coordinator.state.topic.min.isr":
		return "1", true
	case "log.dirs", "metadata.log.dir":
		return c.Store.Dir, true
	case "process.roles":
		return "broker,controller", true
	case "group.coordinator.rebalance.protocols":
		return "classic,consumer", true
	case "group.consumer.assignors":
		return "uniform,range", true
	case "offsets.topic.compression.codec":
		return "0", true
	case "max.incremental.fetch.session.cache.slots":
		return strconv.Itoa(fetchsession.Slots), true
	case "max.request.partition.size.limit":
		return strconv.Itoa(DescribePartitionsMax), true
	}
	return "", false
}

// idleChain lists where the value of a setting without effect comes from, strongest first. It is empty for a setting
// that has no value.
func (st *Live) idleChain(name string) []sourced {
	if v, ok := st.static.fixedValue(name); ok {
		return []sourced{{name, v, kmsg.ConfigSourceStaticBrokerConfig}}
	}

	chain := st.changed(name)
	if v, ok := st.static.idle[name]; ok {
		chain = append(chain, sourced{name, v, kmsg.ConfigSourceStaticBrokerConfig})
	} else if v, ok := st.static.Store.Topic.Set[name]; ok {
		chain = append(chain, sourced{name, v, kmsg.ConfigSourceStaticBrokerConfig})
	}
	if kafka, _ := kafkaconf.Lookup(name); kafka.HasDefault {
		if name == "log.retention.hours" { // Kafka's 168 would tell a tool that records expire
			kafka.Default = st.defaults.Store.Topic.Value("retention.ms")
		}
		chain = append(chain, sourced{kafka.Name, kafka.Default, kmsg.ConfigSourceDefaultConfig})
	}
	return chain
}
