package queueclients

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/localcluster"
)

// TestFranzGo runs that library's own tests, which skip themselves on a broker without share groups.
func TestFranzGo(t *testing.T) {
	parallel(t)
	s := start(t, 1, localcluster.Sekali(*binary))
	cmd := s.command("go", "test", "-vet=off", "-count=1", "-v", "-run", "^TestShareGroup",
		"github.com/twmb/franz-go/pkg/kgo")
	cmd.Env = append(cmd.Env, "KGO_SEEDS="+s.bootstrap(), "KGO_TEST_RF=1", "KGO_TEST_RECORDS=200000")
	if out := s.run(cmd); strings.Count(out, "\n--- PASS") < 3 {
		t.Errorf("fewer than three tests have passed:\n%s", out)
	}
}

func TestLibrdkafka(t *testing.T) {
	parallel(t)
	s := start(t, 3, localcluster.Sekali(*binary))
	s.fill("accept release reject")
	cmd := s.command("python3", "testdata/consumer.py", s.bootstrap(), "4")
	cmd.Env = append(cmd.Env, "PYTHONPATH="+*python)
	s.shows(s.run(cmd), "^accept:1 release:1 reject:1 release:2$")
	s.awaitLag(0)
}

func TestKafkaTools(t *testing.T) {
	parallel(t)
	s := start(t, 1, localcluster.Sekali(*binary))
	s.fill("a b c d e")
	s.consumes("a b c")
	s.shows(s.shareGroups("--list", "--state"), "billing Empty")
	s.shows(s.shareGroups("--describe", "--group", group), "billing orders 0 3 2$")
	s.shareGroups("--reset-offsets", "--group", group, "--topic", input, "--to-earliest", "--execute")
	s.awaitLag(5)
	s.shows(s.shareGroups("--delete-offsets", "--group", group, "--topic", input), "orders Successful")
	s.shows(s.shareGroups("--delete", "--group", group), "was successful")
}

// TestImportAndExport consumes a third of a queue in Kafka, a third in sekali, and the rest in Kafka again.
func TestImportAndExport(t *testing.T) {
	parallel(t)
	kafka := start(t, 1, localcluster.KafkaBroker{Lib: *jars, JVM: smallJVM, Settings: []string{
		"offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1"}}.Program(t.Context()))
	broker := kafka.Nodes[0]
	kafka.fill("a b c d e f")
	kafka.consumes("a b")
	kafka.awaitLag(4)
	kafka.ok(broker.Stop(kafka.ctx))

	s := start(t, 1, func(c *localcluster.Cluster, n *localcluster.Node) ([]string, error) {
		kafka.ok(os.CopyFS(n.Dir, os.DirFS(broker.Dir)))
		return localcluster.Sekali(*binary)(c, n)
	})
	s.consumes("c d")
	s.awaitLag(2)
	s.ok(s.Nodes[0].Stop(s.ctx))
	s.run(s.command(*binary, "export", s.Nodes[0].Dir, broker.Dir, "--replace"))

	kafka.ok(broker.Start())
	kafka.ok(kafka.AwaitInSync(kafka.ctx))
	t.Log(kafka.shareGroups("--reset-offsets", "--group", group, "--execute",
		"--from-file", filepath.Join(broker.Dir, "sekali-queue-1.csv")))
	kafka.consumes("e f")
}

// fill creates the input with a record for each word, and lets the queue begin at the first.
func (s site) fill(words string) {
	s.ok(s.CreateTopic(s.ctx, input, 1, map[string]string{"retention.ms": "-1"}))
	s.run(s.command(*binary, "group", "alter", group, "--set", "share.auto.offset.reset=earliest", "-b", s.bootstrap()))
	client, err := kgo.NewClient(kgo.SeedBrokers(s.Addrs()...), kgo.DefaultProduceTopic(input))
	s.ok(err)
	defer client.Close()
	for word := range strings.FieldsSeq(words) {
		s.ok(client.ProduceSync(s.ctx, kgo.StringRecord(word)).FirstErr())
	}
}

// consumes requires kafka-console-share-consumer to get these words next.
func (s site) consumes(words string) {
	s.Helper()
	s.shows(s.tool("ConsoleShareConsumer", "--group", group, "--topic", input,
		"--max-messages", fmt.Sprint(len(strings.Fields(words)))), "^"+words+"$")
}

func (s site) shareGroups(args ...string) string { return s.tool("group.ShareGroupCommand", args...) }

func (s site) tool(class string, args ...string) string {
	first := []string{"org.apache.kafka.tools.consumer." + class, "--bootstrap-server", s.bootstrap()}
	return s.run(s.java(append(first, args...)...))
}

// shows matches an output whose words are separated by single spaces.
func (s site) shows(out, pattern string) {
	s.Helper()
	if !regexp.MustCompile(pattern).MatchString(strings.Join(strings.Fields(out), " ")) {
		s.Fatalf("want %q, got:\n%s", pattern, out)
	}
}
