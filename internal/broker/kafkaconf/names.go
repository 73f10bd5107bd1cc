package kafkaconf

import (
	"slices"
	"strings"
)

// former are the broker settings that some release of Kafka had and 4.4 has not.
var former = strings.Fields(`
	advertised.host.name advertised.port host.name port
	auto.include.jmx.reporter metrics.jmx.blacklist metrics.jmx.whitelist
	authorizer.zookeeper.connection.timeout.ms authorizer.zookeeper.max.in.flight.requests
	authorizer.zookeeper.session.timeout.ms authorizer.zookeeper.url
	broker.id.generation.enable reserved.broker.max.id
	control.plane.listener.name controlled.shutdown.max.retries controlled.shutdown.retry.backoff.ms
	delegation.token.master.key eligible.leader.replicas.enable
	group.coordinator.new.enable group.share.enable group.share.max.groups share.fetch.max.fetch.records
	inter.broker.protocol.version leader.imbalance.per.broker.percentage
	log.message.downconversion.enable log.message.format.version log.message.timestamp.difference.max.ms
	metadata.log.segment.min.bytes offsets.commit.required.acks
	password.encoder.cipher.algorithm password.encoder.iterations password.encoder.key.length
	password.encoder.keyfactory.algorithm password.encoder.old.secret password.encoder.secret
	quota.consumer.default quota.producer.default unstable.metadata.versions.enable
	zookeeper.clientCnxnSocket zookeeper.connect zookeeper.connection.timeout.ms zookeeper.max.in.flight.requests
	zookeeper.metadata.migration.enable zookeeper.metadata.migration.min.batch.size zookeeper.session.timeout.ms
	zookeeper.set.acl zookeeper.sync.time.ms
	zookeeper.ssl.cipher.suites zookeeper.ssl.client.enable zookeeper.ssl.crl.enable zookeeper.ssl.enabled.protocols
	zookeeper.ssl.endpoint.identification.algorithm zookeeper.ssl.keystore.location zookeeper.ssl.keystore.password
	zookeeper.ssl.keystore.type zookeeper.ssl.ocsp.enable zookeeper.ssl.protocol zookeeper.ssl.truststore.location
	zookeeper.ssl.truststore.password zookeeper.ssl.truststore.type`)

// Kafka's metrics reporters and tiered storage read settings that its ConfigDef does not list.
var (
	pluginNames = []string{
		"kafka.csv.metrics.dir", "kafka.csv.metrics.reporter.enabled", "metrics.jmx.exclude", "metrics.jmx.include",
	}
	pluginPrefixes = []string{"metrics.context.", "rlmm.config.", "rsm.config."}
)

// Former reports whether only releases of Kafka before 4.4 have the setting.
func Former(name string) bool { return slices.Contains(former, name) }

// Known reports whether Kafka has, or once had, a broker setting of that name.
func Known(name string) bool {
	_, ok := Lookup(name)
	return ok || Former(name) || slices.Contains(pluginNames, name) ||
		slices.ContainsFunc(pluginPrefixes, func(p string) bool { return strings.HasPrefix(name, p) })
}

// Names returns the names of present and former settings, sorted.
func Names() []string {
	names := slices.Concat(former, pluginNames)
	for _, s := range all() {
		names = append(names, s.Name)
	}
	slices.Sort(names)
	return names
}

// Protects reports whether an operator relies on the setting to keep somebody out or something secret, so that a broker
// must not accept a value and then ignore it. Settings that only tune Kerberos, or how a broker authenticates to other
// brokers, do not count: neither can be switched on without a setting that does.
func Protects(name string) bool {
	_, base := SplitListener(name)
	has := func(prefixes ...string) bool {
		return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(base, p) })
	}
	if has("sasl.kerberos.", "sasl.login.refresh.", "sasl.mechanism.", "ssl.endpoint.identification.algorithm") {
		return false
	}
	return has("ssl.", "sasl.", "principal.builder.class", "authorizer.class.name", "connections.max.reauth.ms") ||
		strings.HasSuffix(base, ".policy.class.name")
}
