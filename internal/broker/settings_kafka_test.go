package broker

import (
	"context"
	"errors"
	"math"
	"net/netip"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/broker/kafkaconf"
	"sekali/internal/broker/settings"
	"sekali/internal/vfs"
)

// givenSettings sets pairs of names and values.
func givenSettings(t *testing.T, pairs ...string) func(*Config) {
	return func(c *Config) {
		t.Helper()
		for i := 0; i < len(pairs); i += 2 {
			if err := c.Set(pairs[i], pairs[i+1]); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func mustAlter(t *testing.T, c *rawConn, resource string, ops ...op) {
	t.Helper()
	if code, why := alter(c, false, brokerKind, resource, ops...); code != 0 {
		t.Fatalf("%s: error %d: %s", ops[0].Name, code, why)
	}
}

// kafkaValues returns what Kafka's ConfigDef declares valid for a setting: default, bounds and listed values.
func kafkaValues(s kafkaconf.Setting) []string {
	values := append([]string{}, s.Values...)
	if s.HasDefault {
		values = append(values, s.Default)
	}
	if s.Min != "" {
		values = append(values, s.Min)
	}
	if _, most, ok := s.Bounds(); ok {
		values = append(values, strconv.FormatInt(most, 10))
	}
	if s.Type == kmsg.ConfigTypeBoolean {
		values = append(values, "TRUE", "false")
	}
	return values
}

func TestKafkasValuesAreAccepted(t *testing.T) {
	rejected := map[string]string{
		"num.partitions=2147483647":                       "no topic of that size can be created, in Kafka either",
		"offsets.topic.num.partitions=2147483647":         "the same",
		"transaction.state.log.num.partitions=2147483647": "the same",
		"compression.gzip.level=2147483647":               "Kafka checks it by code that declares no bounds",
		"sasl.enabled.mechanisms=GSSAPI":                  "there is no Kerberos",
	}
	for _, s := range kafkaconf.All() {
		for _, v := range kafkaValues(s) {
			c := Defaults()
			if !settings.IsSetting(s.Name) && kafkaconf.Protects(s.Name) && !s.IsDefault(v) {
				if c.Set(s.Name, v) == nil {
					t.Errorf("%s=%s is accepted and protects nothing", s.Name, v)
				}
				continue
			}
			if err := c.Set(s.Name, " "+v+" "); (err != nil) != (rejected[s.Name+"="+v] != "") {
				t.Errorf("%s=%s: %v", s.Name, v, err)
			}
		}
		if least, err := strconv.ParseInt(s.Min, 10, 64); err == nil {
			if c := Defaults(); c.Set(s.Name, strconv.FormatInt(least-1, 10)) == nil {
				t.Errorf("%s accepts %d, which is below Kafka's bound", s.Name, least-1)
			}
		}
	}
}

func TestDefaultsAreKafkas(t *testing.T) {
	own := map[string]string{
		"listeners":                           "nothing is exposed until somebody asks for it",
		"listener.security.protocol.map":      "a listener without an entry has the protocol of its name",
		"log.dir":                             "data does not belong in /tmp",
		"log.cleaner.io.max.bytes.per.second": "compaction must not starve writers",
		"max.connections":                     "bounded",
		"queued.max.request.bytes":            "bounded",
		"sasl.enabled.mechanisms":             "there is no Kerberos",
		"ssl.keystore.type":                   "the content of the file decides",
		"ssl.truststore.type":                 "the same",
	}
	c := Defaults()
	for _, s := range kafkaconf.All() {
		if settings.IsSetting(s.Name) && s.HasDefault && (c.Get(s.Name) == s.Default) != (own[s.Name] == "") {
			t.Errorf("%s is %q by default, in Kafka %q", s.Name, c.Get(s.Name), s.Default)
		}
	}
}

func TestSpecialValuesAndUnits(t *testing.T) {
	for _, tc := range []struct {
		name, value, reported string
		holds                 func(*Config) bool
	}{
		{"queued.max.request.bytes", "-1", "-1", func(c *Config) bool { return c.InFlightBytesMax > 1<<40 }},
		{"queued.max.request.bytes", "1GB", "1000000000", func(c *Config) bool { return c.InFlightBytesMax == 1e9 }},
		{"queued.max.request.bytes", "5", "1048576", func(c *Config) bool { return c.InFlightBytesMax == 1<<20 }},
		{"log.cleaner.io.max.bytes.per.second", "1.7976931348623157E308", "1.7976931348623157E308",
			func(c *Config) bool { return c.Store.Clean.Rate == math.MaxInt64 }},
		{"log.cleaner.io.max.bytes.per.second", "1e6", "1e6", func(c *Config) bool { return c.Store.Clean.Rate == 1e6 }},
		{"log.cleaner.io.max.bytes.per.second", "1KiB", "1024", func(c *Config) bool { return c.Store.Clean.Rate == 1024 }},
		{"log.cleaner.backoff.ms", "0", "0", func(c *Config) bool { return c.Store.Clean.Every < time.Millisecond }},
		{"connections.max.idle.ms", "-1", "-1", func(c *Config) bool { return c.IdleMax == math.MaxInt64 }},
		{"connections.max.idle.ms", "9223372036854775807", "9223372036854775807",
			func(c *Config) bool { return c.IdleMax > 100*365*24*time.Hour }},
		{"connections.max.idle.ms", "PT1H", "3600000", func(c *Config) bool { return c.IdleMax == time.Hour }},
		{"max.connections", "0", "0", func(c *Config) bool { return c.ConnsMax == 0 }},
		{"offset.metadata.max.bytes", "0", "0", func(c *Config) bool { return c.Groups.MetadataMax == 0 }},
		{"group.min.session.timeout.ms", "0", "0", func(c *Config) bool { return c.Groups.SessionMinMs == 0 }},
		{"socket.request.max.bytes", "2147483647", "2147483647", func(c *Config) bool { return c.Limits.Produce == 1<<31-1 }},
		{"offsets.retention.minutes", "1d", "1440", func(c *Config) bool { return c.Groups.RetainMs == 86_400_000 }},
		{"log.retention.ms", "7d", "604800000", func(c *Config) bool { return c.Store.Topic.RetainMs == 604_800_000 }},
		{"log.retention.ms", "-5", "-1", func(c *Config) bool { return c.Store.Topic.RetainMs == -1 }},
		{"log.retention.hours", "2d", "48", func(c *Config) bool { return c.Store.Topic.RetainMs == 172_800_000 }},
		{"log.segment.bytes", "512MiB", "536870912", func(c *Config) bool { return c.Store.Topic.SegmentBytes == 512<<20 }},
		{"sekali.durability", "Written", "written", func(c *Config) bool { return c.Store.Written }},
	} {
		c := Defaults()
		givenSettings(t, tc.name, tc.value)(&c)
		c.Fill()
		if got := c.Get(tc.name); got != tc.reported || !tc.holds(&c) {
			t.Errorf("%s=%s: reported as %s, want %s; in force: %v", tc.name, tc.value, got, tc.reported, tc.holds(&c))
		}
	}
}

func TestErrorsNameTheSettingOnceAndTheUnit(t *testing.T) {
	for _, tc := range [][3]string{
		{"log.retention.ms", "7x", "milliseconds"}, {"log.retention.hours", "90m", "hours"},
		{"fetch.max.bytes", "7d", "bytes"}, {"fetch.max.bytes", "3GiB", "2147483647 bytes"},
		{"log.segment.bytes", "17", "2147483647 bytes"}, {"log.cleanup.policy", "shred", "compact"},
	} {
		c := Defaults()
		err := c.Set(tc[0], tc[1])
		bad, ok := errors.AsType[*settings.SettingError](err)
		if !ok || !strings.Contains(bad.Reason, tc[2]) || strings.Count(err.Error(), tc[0]) != 1 ||
			strings.Count(err.Error(), tc[1]) != 1 {
			t.Errorf("%s=%s: %v", tc[0], tc[1], err)
		}
	}
}

func TestNodeID(t *testing.T) {
	for _, tc := range []struct {
		settings []string
		fresh    int32
	}{
		{nil, 1}, {[]string{"broker.id", "-1"}, 1}, {[]string{"node.id", "0"}, 0}, {[]string{"broker.id", "0"}, 0},
		{[]string{"broker.id", "7"}, 7},
	} {
		n := startNode(t, givenSettings(t, tc.settings...))
		c, id := n.dial(), strconv.Itoa(int(tc.fresh))
		if got := ask[*kmsg.MetadataResponse](c, at(kmsg.NewPtrMetadataRequest(), 12)); got.Brokers[0].NodeID != tc.fresh {
			t.Errorf("%v: broker %d, want %d", tc.settings, got.Brokers[0].NodeID, tc.fresh)
		}
		all := describe(c, brokerKind, id)
		if value(all, "node.id") != id+"/4" || value(all, "broker.id") != id+"/4" {
			t.Errorf("%v: node.id %s, broker.id %s", tc.settings, value(all, "node.id"), value(all, "broker.id"))
		}
		n.stop()
		if again := startNodeOn(t, n.fs); again.nodeID != tc.fresh {
			t.Errorf("%v: node %d after a start without settings", tc.settings, again.nodeID)
		}

		old := startNode(t)
		old.stop()
		var lines logLines
		n = startNodeOn(t, old.fs, givenSettings(t, tc.settings...), func(c *Config) { c.Log = lines.logger() })
		warned := len(lines.with("setting", "node.id"))+len(lines.with("setting", "broker.id")) == 1
		if n.nodeID != 1 || warned != (tc.fresh != 1) {
			t.Errorf("%v on the directory of node 1: node %d, warned: %v", tc.settings, n.nodeID, warned)
		}
	}
}

func TestRackAndAdvertisedHost(t *testing.T) {
	n := startNode(t, givenSettings(t, "broker.rack", "eu-1a"), func(c *Config) { c.Listeners[0].Advertise = ":9999" })
	machine, err := vfs.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	c := n.dial()
	b := ask[*kmsg.MetadataResponse](c, at(kmsg.NewPtrMetadataRequest(), 12)).Brokers[0]
	if b.Host != machine || b.Port != 9999 || b.Rack == nil || *b.Rack != "eu-1a" {
		t.Errorf("Metadata: %+v", b)
	}
	d := ask[*kmsg.DescribeClusterResponse](c, at(kmsg.NewPtrDescribeClusterRequest(), 0)).Brokers[0]
	if d.Rack == nil || *d.Rack != "eu-1a" {
		t.Errorf("DescribeCluster: %+v", d)
	}
}

func TestKafkasSettingsAreDescribed(t *testing.T) {
	n := startNode(t, givenSettings(t, "default.replication.factor", "3", "num.io.threads", "16",
		"log.retention.hours", "2", "delegation.token.secret.key", "hush"))
	got := describe(n.dial(), brokerKind, itoa(n.nodeID))
	byName := map[string]settings.Described{}
	for _, d := range got.Configs {
		byName[d.Name] = d
	}
	for _, s := range kafkaconf.All() {
		d, ok := byName[s.Name]
		secret := s.Type == kmsg.ConfigTypePassword
		if !ok && !s.Internal || d.IsSensitive != secret || secret && (d.Value != nil || len(d.ConfigSynonyms) > 0) {
			t.Errorf("%s: %+v", s.Name, d)
		}
	}
	for name, want := range map[string]string{
		"default.replication.factor": "1/4", "offsets.topic.replication.factor": "1/4", "log.dirs": "/data/4",
		"transaction.state.log.replication.factor": "1/4", "transaction.state.log.min.isr": "1/4",
		"num.io.threads": "16/4", "num.network.threads": "3/5", "log.retention.hours": "2/4",
		"log.retention.ms": "7200000/4", "log.roll.hours": "168/5", "process.roles": "broker,controller/4",
	} {
		if v := value(got, name); v != want {
			t.Errorf("%s: %q, want %q", name, v, want)
		}
	}
}

// Whatever Kafka lets an operator change for the whole cluster can be changed, is reported, and outlives a restart.
func TestKafkasDynamicSettings(t *testing.T) {
	n := startNode(t)
	c := n.dial()
	var ops []op
	for _, s := range kafkaconf.All() {
		if !s.HasDefault {
			s.Default = "60000"
		}
		switch s.Update {
		case kafkaconf.ClusterWide:
			ops = append(ops, set(s.Name, s.Default))
		case kafkaconf.ReadOnly:
			if code, why := alter(c, true, brokerKind, itoa(n.nodeID), set(s.Name, s.Default)); code != 42 {
				t.Errorf("%s is read-only in Kafka: error %d: %s", s.Name, code, why)
			}
		case kafkaconf.PerBroker:
			if code, why := alter(c, true, brokerKind, "", set(s.Name, s.Default)); code != 42 {
				t.Errorf("%s for all brokers: error %d: %s", s.Name, code, why)
			}
		}
	}
	mustAlter(t, c, "", ops...)
	n.stop()
	n = startNodeOn(t, n.fs)
	c = n.dial()
	node, cluster := describe(c, brokerKind, itoa(n.nodeID)), describe(c, brokerKind, "")
	for _, o := range ops {
		if want := *o.Value + "/3"; value(node, o.Name) != want || value(cluster, o.Name) != want {
			t.Errorf("%s: %q and %q, want %q", o.Name, value(node, o.Name), value(cluster, o.Name), want)
		}
	}
}

func TestChangesAreStoredAsPlainNumbers(t *testing.T) {
	n := startNode(t)
	mustAlter(t, n.dial(), "", set("log.retention.ms", "1d"), set("log.cleaner.io.buffer.size", "1MiB"))
	got := n.store.BrokerConfig("")
	if got["log.retention.ms"] != "86400000" || got["log.cleaner.io.buffer.size"] != "1048576" {
		t.Errorf("stored: %v", got)
	}
}

func TestProtectionIsNeverAcceptedAndIgnored(t *testing.T) {
	n := startNode(t, givenSettings(t, "ssl.client.auth", "required"))
	c, self := n.dial(), itoa(n.nodeID)
	const own = "listener.name.plaintext."
	for _, o := range []op{
		set(own+"ssl.client.auth", "none"), set("ssl.client.auth", "requested"), set("ssl.enabled.protocols", "TLSv1.3"),
		set(own+"ssl.keystore.location", "/k.pem"), set(own+"ssl.keystore.password", "hush"),
		set(own+"plain.sasl.jaas.config", "hush"), set("sasl.jaas.config", "hush"), set(own+"max.connections", "5"),
		set("principal.builder.class", "org.example.B"), set("listeners", "SSL://:1"),
		set("listener.security.protocol.map", "PLAINTEXT:SSL"), set("create.topic.policy.class.name", "org.example.P"),
		set("super.users", "User:a"), set("rsm.config.key", "hush"),
	} {
		if code, why := alter(c, false, brokerKind, self, o); code == 0 || strings.Contains(why, "hush") {
			t.Errorf("%s: error %d: %s", o.Name, code, why)
		}
	}
	if stored := n.store.BrokerConfig(self); len(stored) > 0 {
		t.Errorf("stored: %v", stored)
	}
	mustAlter(t, c, self, set(own+"ssl.client.auth", "required"), set("sasl.kerberos.min.time.before.relogin", "58000"))
}

func TestUnsupportedResourcesAreNamed(t *testing.T) {
	c := startNode(t).dial()
	for kind, want := range map[kmsg.ConfigResourceType]string{16: "client metrics"} {
		_, why := alter(c, false, kind, "x", set("a", "b"))
		if !strings.Contains(why, want) || !strings.Contains(*describe(c, kind, "x").ErrorMessage, want) {
			t.Errorf("type %d: %s", kind, why)
		}
	}
}

func TestConnectionLimitsByHostName(t *testing.T) {
	n := startNode(t)
	n.settings.SetResolver(func(_ context.Context, _, host string) ([]netip.Addr, error) {
		if host != "app.test" {
			return nil, errors.New("no such host")
		}
		return []netip.Addr{netip.MustParseAddr("::ffff:192.0.2.1"), netip.MustParseAddr("2001:db8::1")}, nil
	})
	c := n.dial()
	const overrides = "max.connections.per.ip.overrides"
	mustAlter(t, c, "", set(overrides, "app.test:200"))
	if code, why := alter(c, false, brokerKind, "", set(overrides, "gone.test:1")); code != 40 {
		t.Errorf("a name without an address: error %d: %s", code, why)
	}
	conf := n.settings.Current()
	if conf.ConnsMaxFrom("192.0.2.1") != 200 || conf.ConnsMaxFrom("2001:db8::1") != 200 ||
		conf.ConnsMaxFrom("192.0.2.2") == 200 || conf.Get(overrides) != "app.test:200" {
		t.Errorf("limits %v of %s", conf.ConnsMaxFrom("192.0.2.1"), conf.Get(overrides))
	}
}

func TestAcceptRate(t *testing.T) {
	var r acceptRate
	for i, want := range []time.Duration{0, 0, 500, 1000, 1000} {
		if got := r.delay(time.Hour, 2); got != want*time.Millisecond {
			t.Errorf("connection %d waits %v, want %d ms", i, got, want)
		}
	}
	if got := r.delay(time.Hour+3*time.Second, 2); got != 0 {
		t.Errorf("after a pause a connection waits %v", got)
	}
}

// A longer expiry must hold while the logs are recovered, or a restart would forget producers too early.
func TestStoredExpiryHoldsFromTheStart(t *testing.T) {
	n := startNode(t)
	mustAlter(t, n.dial(), "", set("producer.id.expiration.ms", "2d"), set("num.recovery.threads.per.data.dir", "5"))
	mustAlter(t, n.dial(), itoa(n.nodeID), set("producer.id.expiration.ms", "3d"))
	n.stop()
	n = startNodeOn(t, n.fs)
	opened := n.cfg.Store
	if err := n.settings.Preload(t.Context(), n.meta, &opened); err != nil {
		t.Fatal(err)
	}
	if opened.ProducerExpire != 72*time.Hour || opened.RecoveryThreads != 5 {
		t.Errorf("opened with expiry %v and %d threads", opened.ProducerExpire, opened.RecoveryThreads)
	}
}
