package kafkaconf

import (
	"slices"
	"strings"
	"testing"
)

func TestTable(t *testing.T) {
	if names := Names(); len(slices.Compact(slices.Clone(names))) != len(names) {
		t.Error("a name is listed twice")
	}
	for _, s := range All() {
		if found, ok := Lookup("listener.name.inside." + s.Name); !ok || found.Name != s.Name || s.Type == 0 {
			t.Errorf("%s of type %d: found %q", s.Name, s.Type, found.Name)
		}
		if s.HasDefault && !s.IsDefault(" "+s.Default+" ") {
			t.Errorf("%s does not accept its default %q", s.Name, s.Default)
		}
	}
}

func TestParse(t *testing.T) {
	for _, c := range [][3]string{
		{"socket.send.buffer.bytes", "1MiB", "1048576"},
		{"replica.lag.time.max.ms", "1m", "60000"},
		{"auto.leader.rebalance.enable", " TRUE", "true"},
		{"process.roles", "broker , controller", "broker,controller"},
		{"process.roles", "broker,boss", "error: not one of broker, controller"},
		{"num.io.threads", "0", "error: not between 1 and 2147483647"},
		{"replica.fetch.max.bytes", "2GiB", "error: not between 0 and 2147483647 bytes"},
		{"offsets.topic.replication.factor", "32768", "error: not between 1 and 32767"},
		{"remote.log.manager.task.retry.jitter", "0.6", "error: more than 0.5"},
		{"log.cleaner.io.buffer.load.factor", "NaN", "error: expected a number"},
	} {
		s, _ := Lookup(c[0])
		got, err := s.Parse(c[1])
		if err != nil {
			got = "error: " + err.Error()
		}
		if got != c[2] {
			t.Errorf("%s=%s: got %q, want %q", c[0], c[1], got, c[2])
		}
	}
}

func TestKnown(t *testing.T) {
	for name := range strings.FieldsSeq("zookeeper.connect log.message.format.version rsm.config.bucket num.io.threads") {
		if !Known(name) {
			t.Errorf("%s is not known", name)
		}
	}
	for _, name := range []string{"", "zookeeper.conect", "Num.Io.Threads", "listener.name..num.io.threads"} {
		if Known(name) {
			t.Errorf("%q is known", name)
		}
	}
}
