package broker

import (
	"net/http"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/auth"
	"sekali/internal/engine"
	"sekali/internal/front/fronttag"
	"sekali/internal/testkit/rawclient"
)

// createMirrored asks for a topic of the mirror dr/1, and returns the code of its admission or else its own.
func createMirrored(t *testing.T, c *rawclient.Client, name string) int16 {
	t.Helper()
	req := &kmsg.CreateTopicsRequest{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{{
		Topic: name, NumPartitions: 1, ReplicationFactor: -1,
		Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: "sekali.mirror", Value: new("dr/1")}}}}}
	fronttag.AttachOwner(&req.UnknownTags, "dr/1")
	resp := call[*kmsg.CreateTopicsResponse](t, c, req)
	if a, _ := fronttag.AdmissionOf(&resp.UnknownTags); a.Code != 0 {
		return a.Code
	}
	return resp.Topics[0].ErrorCode
}

// mirrorFirst sends the first batch of a topic as the mirror dr/1.
func mirrorFirst(t *testing.T, c *rawclient.Client, topic string, timeoutMs int32) (int16, fronttag.Verdict) {
	t.Helper()
	req := rawclient.Produce(12, topic, 0, rawclient.Batch(0, 7, 0, 0, 1, 10))
	req.TimeoutMillis = timeoutMs
	fronttag.Mirrored{Owner: "dr/1"}.Attach(&req.Topics[0].Partitions[0].UnknownTags)
	p := call[*kmsg.ProduceResponse](t, c, req).Topics[0].Partitions[0]
	return p.ErrorCode, fronttag.OutcomeOf(&p.UnknownTags).Verdict
}

func TestMirrorRights(t *testing.T) {
	t.Parallel()
	const journal = "__mirror.dr"
	s := startSecure(t, nil)
	s.coordinate()
	s.allow("alice", auth.ClusterAction, auth.Cluster, auth.ClusterName)
	s.allow("alice", auth.Create, auth.Topic, journal)
	for _, op := range []auth.Operation{auth.Create, auth.Read, auth.Write} {
		s.allow("bob", op, auth.Topic, journal)
	}
	codes := func(user string) (all [3]int16) {
		c := s.loggedIn(user)
		all[0] = createMirrored(t, c, journal)
		all[1], _ = mirrorFirst(t, c, journal, 60_000)
		all[2] = call[*kmsg.FetchResponse](t, c, rawclient.Fetch(12, journal, 0, 0)).Topics[0].Partitions[0].ErrorCode
		return all
	}
	if with, without := codes("alice"), codes("bob"); with != [3]int16{} || without != [3]int16{31, 31, 29} {
		t.Errorf("create, append and fetch give %v with ClusterAction and %v without", with, without)
	}

	c, hold := s.loggedIn("bob"), at(endOf(engine.TxnTopic), 7)
	fronttag.Hold{Token: 1}.Attach(&hold.UnknownTags)
	holds := func() bool {
		held, _ := fronttag.Held(&call[*kmsg.ListOffsetsResponse](t, c, hold).UnknownTags)
		return held
	}
	if s.allow("bob", auth.Describe, auth.Topic, engine.TxnTopic); holds() {
		t.Error("a hold without Read")
	}
	s.allow("bob", auth.Read, auth.Topic, engine.TxnTopic)
	eventually(t, "a hold", holds)
	if holds() {
		t.Error("a second hold prolongs the first")
	}
}

func TestMirrorNeedsItsFeatureLevel(t *testing.T) {
	inBubble(t, testMirrorNeedsItsFeatureLevel)
}

func testMirrorNeedsItsFeatureLevel(t *testing.T) {
	c := startTrio(t, withSettings(t, "sekali.cluster.level.max", "3"))
	if code := createMirrored(t, c.node(1).dial(), "t"); code != kerr.UnsupportedVersion.Code {
		t.Errorf("code %d", code)
	}
}

func TestMirrorLearnsOnlyCommittedEnds(t *testing.T) {
	inBubble(t, testMirrorLearnsOnlyCommittedEnds)
}

func testMirrorLearnsOnlyCommittedEnds(t *testing.T) {
	c := startTrio(t, nil)
	if code := createMirrored(t, c.node(1).dial(), "t"); code != 0 {
		t.Fatalf("code %d", code)
	}
	c.awaitISR("t", 3)
	leader := c.leader("t", 0)
	conn := c.node(leader).dial()
	c.isolate(leader)
	for range 2 { // the append, and a retry that finds it in the log
		if code, verdict := mirrorFirst(t, conn, "t", 50); code == 0 || verdict == fronttag.Moved {
			t.Fatalf("a leader without followers responds with code %d and verdict %d", code, verdict)
		}
	}
	c.heal()
	eventually(t, "the committed end", func() bool {
		_, verdict := mirrorFirst(t, c.node(c.leader("t", 0)).dial(), "t", 1000)
		return verdict == fronttag.Moved
	})
	c.awaitISR("t", 3)
	c.converge()
}

func TestOrdinaryTopicWithTheNameOfAJournal(t *testing.T) {
	t.Parallel()
	const name = "__mirror.dr"
	for _, journal := range []bool{false, true} {
		s := startSecure(t, withSettings(t, "sekali.http.listeners", "SASL_PLAINTEXT://127.0.0.1:0",
			"super.users", adminUser+";"+auth.Anonymous))
		c, page, admission := s.dial(), "status 200", kerr.ProducerFenced.Code
		if journal {
			page, admission = "status 403", createMirrored(t, c, name)
		} else {
			s.topic(name, 1, nil)
		}
		list := &kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{{Topic: new(name)}}}
		if internal := call[*kmsg.MetadataResponse](t, c, list).Topics[0].IsInternal; internal != journal {
			t.Errorf("journal: %v, internal: %v", journal, internal)
		}
		change := &kmsg.DeleteACLsRequest{Version: 3}
		fronttag.AttachOwner(&change.UnknownTags, "dr/1")
		if a, _ := fronttag.AdmissionOf(&call[*kmsg.DeleteACLsResponse](t, c, change).UnknownTags); a.Code != admission {
			t.Errorf("journal: %v, the mirror's change gets code %d", journal, a.Code)
		}
		s.allow("alice", auth.Read, auth.Topic, name)
		browse(t, s.ConsoleURLs()[0]+"/records?topic="+name, func(r *http.Request) { r.SetBasicAuth("alice", "alice") }).
			has(page)
	}
}
