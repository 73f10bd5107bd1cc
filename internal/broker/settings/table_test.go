package settings

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"sekali/internal/storage/store"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestSettingsTable(t *testing.T) {
	all := All()
	if !slices.IsSortedFunc(all, func(a, b Setting) int { return strings.Compare(a.Name, b.Name) }) {
		t.Error("the table is not sorted")
	}
	for i, s := range all {
		if i > 0 && all[i-1].Name == s.Name {
			t.Errorf("%s is there twice", s.Name)
		}
		if s.Doc == "" || !strings.HasSuffix(s.Doc, ".") || s.Type == kmsg.ConfigTypeUnknown {
			t.Errorf("%s: type %d, %q", s.Name, s.Type, s.Doc)
		}
		if store.IsServerSetting(s.Name) {
			t.Errorf("%s is also the default of a topic setting", s.Name)
		}
	}
}

// Each setting takes a value, gives it back in full, and takes back what it gives.
func TestSettingsRoundTrip(t *testing.T) {
	values := map[string]string{
		"advertised.listeners":      "PLAINTEXT://kafka.example:9092",
		"listeners":                 "PLAINTEXT://127.0.0.1:1,OTHER://127.0.0.1:2",
		"auto.create.topics.enable": "true", "delete.topic.enable": "false", "log.dir": "/data",
		"sekali.audit.file": "/var/log/audit",

		"sekali.admin": "127.0.0.1:9644", "sekali.durability": "written", "sekali.flush": "syncfs",
		"sekali.log.level": "warn", "sekali.unsafe.fs": "true", "sekali.single.node": "true",
		"max.connections.per.ip": "0", "max.connections.per.ip.overrides": "10.0.0.1:5,2001:db8::1:7",
		"sekali.client.metrics.enable": "false", "sekali.client.metrics.interval.ms": "5000",
		"sekali.http.hosts": "a.example", "sekali.http.listeners": "PLAINTEXT://127.0.0.1:3",
		"sekali.http.idempotency.ms": "5000", "sekali.http.read.max.bytes": "2048", "sekali.http.request.max.bytes": "4096",
		"sekali.recycle.segments": "true", "sekali.import.incomplete": "true",
		"sekali.wal": "true", "sekali.wal.bytes": "2097152", "sekali.connection.quotas.enable": "false",
		"remote.log.storage.system.enable": "true", "sekali.tier.cache.bytes": "2097152",
		"sekali.zeros.ahead": "false", "sekali.cluster.trust.flushes": "never", "queued.max.request.bytes": "4194304",
		"fetch.max.bytes":                "4096",
		"allow.everyone.if.no.acl.found": "true", "authorizer.class.name": "acl", "super.users": "User:a;User:CN=b,O=c",
		"listener.security.protocol.map": "OTHER:SASL_SSL,PLAINTEXT:PLAINTEXT", "sasl.enabled.mechanisms": "PLAIN",
		"sasl.server.max.receive.size": "2048", "ssl.client.auth": "required", "ssl.enabled.protocols": "TLSv1.3",
		"ssl.protocol": "TLSv1.2", "ssl.cipher.suites": "TLS_AES_256_GCM_SHA384", "principal.builder.class": "",
		"sasl.oauthbearer.allow.unverified.issuer": "true", "sasl.oauthbearer.allow.unverified.audience": "true",
		"ssl.keystore.type": "PEM", "ssl.truststore.type": "PEM", "sekali.initial.topics": "a:1:1",
		"ssl.keystore.password": Hidden, "ssl.key.password": Hidden, "ssl.truststore.password": Hidden,
		"ssl.keystore.key": Hidden, "ssl.keystore.certificate.chain": Hidden, "ssl.truststore.certificates": Hidden,
		"ssl.principal.mapping.rules":    "RULE:^CN=(.*)$/$1/L,DEFAULT",
		"sekali.request.other.max.bytes": "65536", "socket.request.max.bytes": "65536",
		"transaction.partition.verification.enable": "false", "transaction.state.log.segment.bytes": "2000000",
		"transaction.two.phase.commit.enable": "true", "sekali.restored.open": "true",
		"sekali.security.remove": "acls,logins", "sekali.oauthbearer.allow.password.users": "true",
		"sekali.share.verify.producers": "false", "sekali.share.auto.create.enable": "false",
		"offsets.topic.segment.bytes": "3000000", "group.consumer.regex.refresh.interval.ms": "20000",
		"log.cleaner.enable": "false", "log.cleaner.dedupe.buffer.size": "2000000",
		"log.cleaner.io.max.bytes.per.second": "70000", "sekali.scrub.io.max.bytes.per.second": "80000",
		"group.consumer.migration.policy": "upgrade",
		"log.segment.bytes":               "5000000", "log.retention.ms": "1234567",

		"errors.deadletterqueue.auto.create.topics.enable": "true",
		"group.share.delivery.count.limit":                 "7",
		"group.share.max.partition.max.record.locks":       "5000",
		"group.share.max.record.lock.duration.ms":          "90000",
		"group.share.min.delivery.count.limit":             "3",
		"group.share.min.partition.max.record.locks":       "200",
		"group.share.min.record.lock.duration.ms":          "2000",
		"group.share.partition.max.record.locks":           "300",
		"group.share.record.lock.duration.ms":              "4000",
	}
	c := Config{Listeners: []Listener{{Name: "PLAINTEXT", Addr: "127.0.0.1:9092"}}}
	names := []string{"log.segment.bytes", "log.retention.ms"}
	for _, s := range All() {
		names = append(names, s.Name)
	}
	slices.Sort(names) // advertised.listeners comes before listeners, which keeps what was advertised
	for _, name := range names {
		v, ok := values[name]
		if !ok {
			v = "11"
		}
		if err := c.Set(name, v); err != nil {
			t.Errorf("%v", err)
		}
	}
	for _, name := range names {
		want, ok := values[name]
		if !ok {
			want = "11"
		}
		if got := c.Get(name); got != want {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}
	again := Config{}
	for _, name := range slices.Backward(names) { // listeners before those advertised
		if err := again.Set(name, c.Get(name)); err != nil {
			t.Errorf("%v", err)
		}
	}
	for _, name := range names {
		if a, b := c.Get(name), again.Get(name); a != b {
			t.Errorf("%s: %q became %q", name, a, b)
		}
	}
	if c.Store.Topic.SegmentBytes != 5000000 || !c.Store.Written || !c.KeepTopics ||
		c.LogLevel.Level() != slog.LevelWarn {
		t.Errorf("values did not arrive: %+v", c)
	}
	if got := c.Get("no.such.setting"); got != "" {
		t.Errorf("an unknown setting is %q", got)
	}
}

// What holds without any setting can be written down and read back.
func TestDefaultsRoundTrip(t *testing.T) {
	c := Defaults()
	c.Listeners = []Listener{{Name: "PLAINTEXT", Addr: "127.0.0.1:9092"}}
	again := Config{Listeners: c.Listeners}
	for _, s := range All() {
		if err := again.Set(s.Name, c.Get(s.Name)); err != nil {
			t.Errorf("%v", err)
		}
	}
	for _, s := range All() {
		if a, b := c.Get(s.Name), again.Get(s.Name); a != b {
			t.Errorf("%s: %q became %q", s.Name, a, b)
		}
	}
}

func TestSettingsRefuse(t *testing.T) {
	for _, bad := range [][2]string{
		{"nope", "1"}, {"", ""}, {"node.id", "x"}, {"node.id", "-1"}, {"node.id", "2147483648"}, {"node.id", ""},
		{"num.partitions", "0"}, {"num.partitions", "10001"}, {"max.connections", "1.5"},
		{"connections.max.idle.ms", "0"}, {"connections.max.idle.ms", "9223372036854775808"},
		{"max.connections.per.ip", "-1"}, {"max.connections.per.ip.overrides", "10.0.0.1"},
		{"max.connections.per.ip.overrides", "no host:1"}, {"max.connections.per.ip.overrides", "10.0.0.1:-1"},
		{"auto.create.topics.enable", "yes"}, {"delete.topic.enable", "1"},
		{"sekali.durability", "maybe"}, {"sekali.flush", ""}, {"sekali.log.level", "loud"},
		{"listeners", "h:1,h:2"}, {"listeners", "A://"}, {"listeners", "A://h:1,A://h:2"},
		{"advertised.listeners", "NOBODY://h:1"}, {"log.segment.bytes", "x"}, {"log.segment.bytes", "-5"},
	} {
		c := Config{Listeners: []Listener{{Name: "A"}}}
		if err := c.Set("log.retention.ms", "5"); err != nil {
			t.Fatal(err)
		}
		err := c.Set(bad[0], bad[1])
		var se *SettingError
		if !errors.As(err, &se) || se.Name != bad[0] || se.Value != bad[1] || se.Reason == "" {
			t.Errorf("%s=%q: %v, want a *SettingError that names both", bad[0], bad[1], err)
		}
		if c.Get("log.retention.ms") != "5" || c.Store.Topic.RetainMs != 5 {
			t.Errorf("%s=%q changed another setting", bad[0], bad[1])
		}
	}
}
