package broker

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// loggedRun runs fn against a node and returns the node's log.
func loggedRun(t *testing.T, change func(*Config), fn func(*node)) string {
	t.Helper()
	var logged bytes.Buffer
	n := start(t, func(c *Config) {
		c.Log = slog.New(slog.NewTextHandler(&logged, nil))
		if change != nil {
			change(c)
		}
	})
	fn(n)
	n.stop()
	return logged.String()
}

// wantOnce fails unless the log has each text exactly once.
func wantOnce(t *testing.T, logged string, texts ...string) {
	t.Helper()
	for _, want := range texts {
		if n := strings.Count(logged, want); n != 1 {
			t.Errorf("%q is %d times in the log:\n%s", want, n, logged)
		}
	}
}

func (n *node) firstUse(topic string) {
	r := kmsg.NewPtrMetadataRequest()
	r.Version, r.AllowAutoTopicCreation, r.Topics = 9, true, []kmsg.MetadataRequestTopic{{Topic: &topic}}
	call[*kmsg.MetadataResponse](n.t, n.dial(), r)
}

// MirrorMaker creates a topic with the source's settings and writes to it whether or not that succeeded.
func TestMirroredTopicKeepsItsRecords(t *testing.T) {
	logged := loggedRun(t, nil, func(n *node) {
		n.topic("lz4", 1, map[string]string{"compression.type": "lz4", "retention.ms": "-1"})
		put(t, n.dial(), "lz4", 1, 10)
		for topic, set := range map[string]map[string]string{
			"old":       {"message.format.version": "2.8", "cleanup.policy": "compact"},
			"typo":      {"segmnt.ms": "1"},
			"bad\nname": nil,
		} {
			if _, err := n.dial().CreateTopic(topic, 1, set); err == nil {
				t.Fatalf("%q was created", topic)
			}
			n.firstUse(topic)
		}
		topics := n.store.Catalog().ByName
		if c := topics["lz4"].Config; c.Value("compression.type") != "lz4" || c.RetainMs != -1 {
			t.Errorf("lz4 has %v", c.Set)
		}
		if c := topics["old"].Config; c.RetainMs != -1 || c.RetainBytes != -1 || c.Compact {
			t.Errorf("old has %v", c.Set)
		}
		if c := topics["typo"].Config; len(c.Set) != 0 {
			t.Errorf("typo has %v", c.Set)
		}
	})
	wantOnce(t, logged, `without effect" what="compression.type=lz4: batches are stored as the producer`,
		`WARN msg="topic creation rejected" topic=old error=INVALID_CONFIG reason="setting message.format.version`,
		`WARN msg="topic created automatically" topic=old`, `INFO msg="topic created automatically" topic=typo`,
		`msg="topic creation rejected" topic="bad\nname"`, `msg="automatic topic creation rejected" topic="bad\nname"`)
}

func TestUnauthorizedCreationIsLogged(t *testing.T) {
	logged := loggedRun(t, func(c *Config) { c.Security.Authorizer = "acl" }, func(n *node) {
		if _, err := n.dial().CreateTopic("secret", 1, nil); err == nil {
			t.Error("it was created")
		}
	})
	wantOnce(t, logged, `msg="topic creation rejected" topic=secret error=TOPIC_AUTHORIZATION_FAILED`)
}
