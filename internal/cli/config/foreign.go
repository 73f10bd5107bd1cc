package config

import (
	"fmt"
	"slices"
	"strings"

	"sekali/internal/broker/kafkaconf"
)

// kafkaKnows reports whether Kafka has, or once had, a broker setting of that name.
func kafkaKnows(name string) bool { return kafkaconf.Known(name) }

// dropControllers takes the listeners of Kafka's controller out of settings for a node that was one: other nodes came
// in there, often without a login, and clients must not.
func dropControllers(values map[string]string) {
	controllers := strings.Split(strings.ReplaceAll(values["controller.listener.names"], " ", ""), ",")
	for _, name := range []string{"listeners", "advertised.listeners"} {
		kept := slices.DeleteFunc(strings.Split(values[name], ","), func(l string) bool {
			listener, _, _ := strings.Cut(strings.TrimSpace(l), "://")
			return slices.ContainsFunc(controllers, func(c string) bool { return strings.EqualFold(c, listener) })
		})
		if text, set := values[name]; set && text != "" && (len(kept) > 0 || name != "listeners") {
			values[name] = strings.Join(kept, ",")
		}
	}
}

// nameDirectory gives the directory of log.dirs, by which Kafka's own server.properties names it, the name log.dir. As
// in Kafka it wins over a log.dir beside it. Several directories are an error: there is one here.
func nameDirectory(values map[string]string) error {
	dirs := strings.TrimSpace(values["log.dirs"])
	if strings.Contains(dirs, ",") {
		return fmt.Errorf("log.dirs=%s: this daemon keeps everything in one directory; move the partitions of all into one "+
			"(docs/kafka.md) and name that", dirs)
	}
	delete(values, "log.dirs")
	if dirs != "" {
		values["log.dir"] = dirs
	}
	return nil
}

// unsafeToIgnore says why a setting must not be passed over with a warning: whoever sets it relies on something that
// this version does not do. Empty: it may.
func unsafeToIgnore(name, value string) string {
	set := strings.TrimSpace(value) != ""
	base := name
	if rest, ok := strings.CutPrefix(name, "listener.name."); ok {
		_, base, _ = strings.Cut(rest, ".")
	}
	kafka, present := kafkaconf.Lookup(name)
	switch {
	case isSetting(name) || safelyIdle[base] || choosesPartOfJava(base, value) || present && kafka.IsDefault(value):
	case present && strings.HasSuffix(base, ".policy.class.name"):
		return "Java policies cannot be run, so nothing would be checked; restrict the operation with ACLs (sekali acl) " +
			"and leave this out"
	case strings.HasSuffix(base, "sasl.jaas.config") && set:
		return "users are not kept in the configuration; make them with: sekali user set NAME"
	case strings.HasPrefix(base, "sasl.") && set, strings.HasPrefix(base, "ssl.") && set,
		base == "principal.builder.class" && set:
		return "this version does not do that; leave it out to serve without"
	case name == "process.roles" && set && !strings.Contains(value, "broker"):
		return "this is a broker; there is no node that is a controller alone. Leave Kafka's controllers out, and " +
			"start each broker with --cluster HOST1,HOST2,HOST3 --node N"
	}
	return ""
}

// safelyIdle are settings about how nodes talk to one another, which one node does not.
var safelyIdle = map[string]bool{
	"sasl.mechanism.inter.broker.protocol": true, "sasl.mechanism.controller.protocol": true,
	"ssl.endpoint.identification.algorithm": true,
}

// choosesPartOfJava reports whether a setting only chooses among Java's own implementations of TLS, which all protect
// alike. Another value names a plugin, which may do more.
func choosesPartOfJava(name, value string) bool {
	switch name {
	case "ssl.keymanager.algorithm", "ssl.trustmanager.algorithm":
		return slices.Contains([]string{"PKIX", "SUNX509", "NEWSUNX509"}, strings.ToUpper(value))
	case "ssl.secure.random.implementation":
		return true
	}
	return false
}
