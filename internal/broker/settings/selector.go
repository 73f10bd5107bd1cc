package settings

import "log/slog"

const (
	selectorSetting = "replica.selector.class"
	rackSelector    = "org.apache.kafka.common.replica.RackAwareReplicaSelector"
)

// WarnOfSelector logs why a cluster node's replica selector does not do what it was set for.
func (c *Config) WarnOfSelector(log *slog.Logger) {
	switch class := c.idle[selectorSetting]; {
	case class == "":
	case class != rackSelector:
		log.Warn("the replica selector is unknown; consumers read from leaders", "class", class,
			"help", "set "+selectorSetting+"="+rackSelector)
	case c.rack == "":
		log.Warn("this node has no rack, so it serves no consumers as a follower", "help", "set broker.rack")
	}
}
