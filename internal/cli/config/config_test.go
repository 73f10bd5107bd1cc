package config

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestPrecedence: defaults < file < environment < --set < named flags.
func TestPrecedence(t *testing.T) {
	layers := []Layer{
		{Source: "f.properties", Values: map[string]string{
			"num.partitions": "2", "sekali.durability": "fsync", "log.segment.bytes": "1048576",
		}},
		{Source: "environment", Values: map[string]string{"num.partitions": "3", "log.retention.ms": "5000"}},
		{Source: "--set", Values: map[string]string{"num.partitions": "4", "log.retention.hours": "2"}},
		{Source: "flag", Values: map[string]string{"sekali.durability": "written"}},
	}
	want := []map[string]string{
		{"num.partitions": "1", "sekali.durability": "fsync"},
		{"num.partitions": "2", "sekali.durability": "fsync"},
		{"num.partitions": "3", "sekali.durability": "fsync"},
		{"num.partitions": "4", "sekali.durability": "fsync"},
		{"num.partitions": "4", "sekali.durability": "written"},
	}
	for n := range want {
		c, err := Resolve(layers[:n]...)
		if err != nil {
			t.Fatal(err)
		}
		for name, value := range want[n] {
			if got := c.Get(name); got != value {
				t.Errorf("with %d layers %s is %s, want %s", n, name, got, value)
			}
		}
	}
	c, err := Resolve(layers...)
	if err != nil {
		t.Fatal(err)
	}
	if got := c.Store.Topic.SegmentBytes; got != 1<<20 {
		t.Errorf("log.segment.bytes of the file did not reach the topics: %d", got)
	}
	if got := c.Store.Topic.RetainMs; got != 2*3600*1000 {
		t.Errorf("retention is %d ms: log.retention.hours of --set must win over log.retention.ms of the environment", got)
	}
	if c.From["num.partitions"] != "--set" || c.From["log.segment.bytes"] != "f.properties" {
		t.Errorf("sources: %v", c.From)
	}
}

// TestSettingsOfACluster: a server.properties of three brokers is accepted as it is.
func TestSettingsOfACluster(t *testing.T) {
	file := Layer{Source: "server.properties", Values: map[string]string{"min.insync.replicas": "2",
		"default.replication.factor": "3"}}
	c, err := Resolve(file)
	if err != nil {
		t.Fatal(err)
	}
	if c.Store.Topic.MinISR != 2 {
		t.Errorf("min.insync.replicas is %d, want 2", c.Store.Topic.MinISR)
	}
}

func TestUnknownAndForeignSettings(t *testing.T) {
	set := func(name, value string) error {
		_, err := Resolve(Layer{Source: "--set", Values: map[string]string{name: value}})
		return err
	}
	err := set("log.segment.byte", "1")
	if err == nil || !strings.Contains(err.Error(), "did you mean log.segment.bytes") {
		t.Errorf("a mistyped setting: %v", err)
	}
	if err = set("log.segment.bytes", "many"); err == nil || !strings.Contains(err.Error(), "--set") {
		t.Errorf("a malformed value must name its source: %v", err)
	}
	for name, value := range map[string]string{
		"authorizer.class.name": "org.example.A", "sasl.enabled.mechanisms": "GSSAPI", "ssl.keystore.type": "BCFKS",
		"ssl.keystore.key": "p", "listener.security.protocol.map": "A:TLS", "ssl.cipher.suites": "X",
		"listener.name.a.ssl.client.auth": "perhaps", "listener.name.a.sasl.jaas.config": "x",
		"listener.name.a.plain.sasl.jaas.config": "x", "process.roles": "controller",
	} {
		if err := set(name, value); err == nil {
			t.Errorf("%s=%s asks for what is not there and must not be passed over", name, value)
		}
	}
	c, err := Resolve(Layer{Source: "f", Values: map[string]string{
		"zookeeper.connect": "x", "num.io.threads": "8",
	}})
	if err != nil || len(c.Warnings) != 1 {
		t.Errorf("a setting that Kafka once had gives one warning: %v, %v", c, err)
	}
	c, err = Resolve(Layer{Source: "f", Values: map[string]string{"num.network.threads": "3", "num.io.threads": "8"}})
	if err != nil || len(c.Warnings) != 1 || !strings.HasSuffix(c.Warnings[0], "num.io.threads, num.network.threads") {
		t.Errorf("settings without meaning: %v %v", c, err)
	}
}

// TestKafkasDataDirectory: records go where a server.properties of Kafka says, not beside the place of the start.
func TestKafkasDataDirectory(t *testing.T) {
	env, _ := Env([]string{"SEKALI_LOG_DIRS=/env"})
	for _, c := range []struct {
		want   string
		layers []Layer
	}{
		{"/a", []Layer{{Source: "file", Values: map[string]string{"log.dirs": " /a "}}}},
		{"/a", []Layer{{Source: "file", Values: map[string]string{"log.dirs": "/a", "log.dir": "/b"}}}},
		{"/b", []Layer{{Source: "file", Values: map[string]string{"log.dirs": "", "log.dir": "/b"}}}},
		{"/flag", []Layer{{Source: "file", Values: map[string]string{"log.dirs": "/a"}},
			{Source: "flag", Values: map[string]string{"log.dir": "/flag"}}}},
		{"/env", []Layer{{Source: "file", Values: map[string]string{"log.dir": "/a"}}, env}},
		{"", []Layer{{Source: "file", Values: map[string]string{"log.dirs": "/a,/b"}}}},
	} {
		conf, err := Resolve(c.layers...)
		switch {
		case c.want == "" && (err == nil || !strings.Contains(err.Error(), "one directory")):
			t.Errorf("%v: several directories: %v", c.layers, err)
		case c.want != "" && (err != nil || conf.Store.Dir != c.want || len(conf.Warnings) > 0):
			t.Errorf("%v: want %s, got %+v, %v", c.layers, c.want, conf, err)
		}
	}
}

func TestEnvironment(t *testing.T) {
	l, unknown := Env([]string{
		"SEKALI_LOG_SEGMENT_BYTES=4096", "SEKALI_DURABILITY=written", "PATH=/bin", "SEKALI_PORT_9092_TCP=tcp://10.0.0.1:9092",
	})
	want := map[string]string{"log.segment.bytes": "4096", "sekali.durability": "written"}
	if !maps.Equal(l.Values, want) {
		t.Errorf("environment gave %v, want %v", l.Values, want)
	}
	if len(unknown) != 1 || unknown[0] != "SEKALI_PORT_9092_TCP" {
		t.Errorf("unknown variables: %v", unknown)
	}
}

// TestControllersListener: clients are not served where Kafka's controller listened, which may have asked nobody who he
// is.
func TestControllersListener(t *testing.T) {
	file := filepath.Join(t.TempDir(), "server.properties")
	text := "process.roles=broker,controller\ncontroller.listener.names=CONTROLLER\n" +
		"listeners=CONTROLLER://:9093, PLAINTEXT://127.0.0.1:9092\n" +
		"advertised.listeners=PLAINTEXT://node:9092,CONTROLLER://node:9093\n" +
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	l, err := File(file)
	if err != nil {
		t.Fatal(err)
	}
	c, err := Resolve(l)
	if err != nil || len(c.Listeners) != 1 || c.Listeners[0].Advertise != "node:9092" {
		t.Errorf("listeners %+v, %v", c, err)
	}
}
