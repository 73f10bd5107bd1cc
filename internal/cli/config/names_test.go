package config

import (
	"strconv"
	"strings"
	"testing"

	"sekali/internal/broker/kafkaconf"
)

func TestAllUnknownNamesAtOnce(t *testing.T) {
	_, err := Resolve(
		Layer{Source: "file", Values: map[string]string{"num.partition": "1", "zookeeper.conect": "z", "port": "1"}},
		Layer{Source: "--set", Values: map[string]string{"num.io.thread": "8"}})
	want := "file: unknown setting num.partition, did you mean num.partitions?\n" +
		"file: unknown setting zookeeper.conect, did you mean zookeeper.connect?\n" +
		"--set: unknown setting num.io.thread, did you mean num.io.threads?"
	if err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
	many := map[string]string{}
	for i := range 1000 {
		many["x"+strconv.Itoa(i)] = ""
	}
	if _, err := Resolve(Layer{Source: "file", Values: many}); err == nil || !strings.Contains(err.Error(), "980 more") {
		t.Errorf("1000 unknown names: %v", err)
	}
}

func TestFormerSettingsGiveOneWarning(t *testing.T) {
	values := map[string]string{"num.io.threads": "16", "num.network.threads": "many"}
	for _, name := range kafkaconf.Names() {
		if kafkaconf.Former(name) {
			values[name] = "hush"
		}
	}
	c, err := Resolve(Layer{Source: "file", Values: values})
	if err != nil || len(c.Warnings) != 1 || strings.Contains(c.Warnings[0], "hush") {
		t.Fatalf("%v, %v", c, err)
	}
	for name := range values {
		if !strings.Contains(c.Warnings[0], name) {
			t.Errorf("the warning does not name %s", name)
		}
	}
	if c.Get("num.io.threads") != "16" || c.Get("zookeeper.ssl.keystore.password") != "" {
		t.Errorf("kept for DescribeConfigs: %q, %q", c.Get("num.io.threads"), c.Get("zookeeper.ssl.keystore.password"))
	}
}

// A file that writes out all of Kafka's defaults starts, but for those that ask for Kerberos.
func TestKafkasDefaultsWrittenOut(t *testing.T) {
	values := map[string]string{}
	for _, s := range kafkaconf.All() {
		if s.HasDefault && s.Name != "sasl.enabled.mechanisms" {
			values[s.Name] = s.Default
		}
	}
	if c, err := Resolve(Layer{Source: "file", Values: values}); err != nil || len(c.Warnings) != 1 {
		t.Errorf("%v, %v", c, err)
	}
}

func TestPoliciesRejectTheStart(t *testing.T) {
	for _, name := range []string{"create.topic.policy.class.name", "alter.config.policy.class.name"} {
		_, err := Resolve(Layer{Source: "file", Values: map[string]string{name: "org.example.Policy"}})
		if err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: %v", name, err)
		}
		if _, err := Resolve(Layer{Source: "file", Values: map[string]string{name: ""}}); err != nil {
			t.Errorf("%s without a value: %v", name, err)
		}
	}
}

func TestControllerListenersAreDropped(t *testing.T) {
	values := map[string]string{"controller.listener.names": "controller",
		"listeners": "plaintext://:9092,CONTROLLER://:9093", "advertised.listeners": "CONTROLLER://node:9093"}
	dropControllers(values)
	if values["listeners"] != "plaintext://:9092" || values["advertised.listeners"] != "" {
		t.Errorf("left: %v", values)
	}
}

func TestAnInvalidValueStopsTheStart(t *testing.T) {
	for _, setting := range []string{
		"remote.log.storage.system.enable=maybe", "remote.log.reader.threads=0", "log.local.retention.ms=-3",
		"log.remote.copy.lag.ms=soon", "group.share.delivery.count.limit=100", "broker.id={{id}}",
		"errors.deadletterqueue.auto.create.topics.enable=maybe", "group.consumer.migration.policy=sideways",
	} {
		if _, err := resolveText(t, setting); err == nil || !strings.Contains(err.Error(), setting) {
			t.Errorf("%s: %v, want an error that names it", setting, err)
		}
	}
}
