package broker

import (
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali/internal/access/auth"
	"sekali/internal/broker/api"
	"sekali/internal/broker/changes"
	"sekali/internal/clock"
	"sekali/internal/front"
	"sekali/internal/front/fronttag"
	"sekali/internal/front/queueadmin"
	"sekali/internal/storage/store"
	"sekali/internal/testkit/rawclient"
)

func withAudit(t *testing.T, settings ...string) func(*Config) {
	dir := t.TempDir()
	return func(c *Config) {
		securitySet(t, "transaction.two.phase.commit.enable=true", "sekali.admin=127.0.0.1:0",
			"sekali.audit.file="+filepath.Join(dir, fmt.Sprint("audit", c.NodeID)))(c)
		securitySet(t, settings...)(c)
	}
}

// trail reads an audit log piece by piece.
type trail struct {
	n    *node
	read int
}

func startAudited(t *testing.T) (*secure, *trail) {
	s := startSecure(t, withAudit(t,
		"sekali.http.listeners=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0"))
	s.coordinate()
	s.topic("t", 1, hourWindow)
	log := &trail{n: s.node}
	log.next()
	return s, log
}

// next returns the lines since its last call, without quotation marks. An event is queued before its response leaves.
func (l *trail) next() string {
	t := l.n.t
	eventually(t, "the audit log is written", func() bool { return l.n.audit.Stats().Waiting == 0 })
	text := read(t, l.n.cfg.AuditFile())[l.read:]
	text = text[:strings.LastIndexByte(text, '\n')+1]
	l.read += len(text)
	for line := range strings.Lines(text) {
		if !json.Valid([]byte(line)) || strings.Contains(line, "s3cret") {
			t.Errorf("malformed, or with a secret: %s", line)
		}
	}
	return strings.ReplaceAll(text, `"`, "")
}

// want expects a new line for each pattern, which has all of the pattern's words.
func (l *trail) want(patterns ...string) {
	l.n.t.Helper()
	text := l.next()
	for _, pattern := range patterns {
		if !hasAuditLine(text, pattern) {
			l.n.t.Errorf("no line with %s in\n%s", pattern, text)
		}
	}
}

func hasAuditLine(text, pattern string) bool {
	for line := range strings.Lines(text) {
		all := !strings.Contains(line, "since:") // the count of earlier events
		for word := range strings.FieldsSeq(pattern) {
			all = all && strings.Contains(line, word)
		}
		if all {
			return true
		}
	}
	return false
}

func TestAuditOfLogins(t *testing.T) {
	s, log := startAudited(t)
	s.loggedIn("alice")
	log.want("event:login,principal:User:alice,host:127.0.0.1,via:kafka,listener:SASL_PLAINTEXT PLAIN,outcome:success")
	for want, messages := range map[string][]string{
		"User:bob action:PLAIN,outcome:failure":           {"PLAIN", "\x00bob\x00s3cret"},
		"event:login,host: action:PLAIN,outcome:failure":  {"PLAIN", "\x00s3cret\x00bob"},
		"User:bob action:SCRAM-SHA-256,outcome:failure":   {"SCRAM-SHA-256", "n,,n=bob,r=abc", "s3cret"},
		"event:login,host: SCRAM-SHA-512,outcome:failure": {"SCRAM-SHA-512", "s3cret"},
		"action:SASL,outcome:failure,error:unsupported":   {"s3cret"},
	} {
		c := s.raw("SASL_PLAINTEXT")
		handshake(t, c, 1, messages[0])
		for _, m := range messages[1:] {
			authenticate(t, c, m)
		}
		log.want(want)
	}
	if _, err := s.raw("SASL_PLAINTEXT").Call(endOf("t")); err == nil {
		t.Fatal("served before the login")
	}
	log.want("event:denial via:kafka error:unauthenticated")

	s.webAs("alice").want(200, "", "GET /v1/topics", "")
	s.webAt(webPassword, "bob:s3cret", &http.Transport{}).want(401, "", "GET /v1/topics", "")
	s.webAt(webPassword, "s3cret:bob", &http.Transport{}).want(401, "", "GET /v1/topics", "")
	s.webAt(webPassword, "", &http.Transport{}).want(401, "", "GET /v1/topics", "")
	s.webAt(webCertificate, "", &http.Transport{TLSClientConfig: s.ca.client("carol")}).want(200, "", "GET /v1/topics", "")
	s.webClient().want(403, "", "GET /v1/topics", "", "Host: other.example")
	s.webClient().want(403, "", produceT, oneRecord, "Origin: https://other.example")
	log.want("User:alice via:http Basic,outcome:success", "User:bob Basic,outcome:failure", "login,host: Basic",
		"via:http error:unauthenticated", "User:carol TLS,outcome:success", "error:foreign-host", "error:cross-origin")

	c, err := tls.Dial("tcp", s.at("SSL"), s.ca.client("dave"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	eventually(t, "dave's login", func() bool { return hasAuditLine(log.next(), "User:dave kafka TLS,outcome:success") })
}

func TestAuditOfACertificateWithoutAPrincipal(t *testing.T) {
	s := startSecure(t, withAudit(t, "sekali.http.listeners=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0",
		"ssl.principal.mapping.rules=RULE:^CN=(nobody)$/$1/"))
	s.webAt(webCertificate, "", &http.Transport{TLSClientConfig: s.ca.client("carol")}).want(403, "", "GET /v1/topics", "")
	(&trail{n: s.node}).want("event:login,host: via:http TLS,outcome:failure certificate")
}

func TestAuditOfDenialsWithoutACLs(t *testing.T) {
	n := start(t, withAudit(t))
	n.topic("t", 1, nil)
	asReplica := wait(11, "t", 0, 0, 0)
	asReplica.ReplicaID = 2
	call[kmsg.Response](t, n.dial(), asReplica)
	get(t, "http://"+n.adminAddr().String()+"/console/records?topic=t&time=-1h")
	(&trail{n: n}).want("event:denial via:kafka error:nodes-only", "event:denial via:admin")
}

func TestAuditCountsRetriesOfAnAutomaticCreation(t *testing.T) {
	n := start(t, func(c *Config) { withAudit(t)(c); c.Clock = clock.NewSim(rawclient.Time) })
	r := &api.Request{Caller: &conn{lis: n.listeners[0]}, Msg: &kmsg.MetadataRequest{}}
	for range 3 {
		changes.AutoCreated(n.audit, r, store.NewTopic{Name: "t"}, syscall.ENOSPC)
	}
	if text := (&trail{n: n}).next(); strings.Count(text, "name:t,outcome:unknown") != 1 {
		t.Errorf("want one line, got\n%s", text)
	}
}

func TestAuditOfADeniedDismissal(t *testing.T) {
	s, log := startAudited(t)
	s.webClient().want(200, "", "PUT /v1/queues/q", `{"topic": "t"}`)
	s.user("alice", "alice", auth.SHA256)
	s.grant("*", need{auth.Read, auth.Topic, "t"}, need{auth.Describe, auth.Group, "q"})

	alice := s.Front().As(front.Identity{Principal: "User:alice", Host: "127.0.0.1"})
	_, err := queueadmin.Dismiss(t.Context(), alice, "q", []queueadmin.Letter{{Topic: "t", Offset: 7, Count: 1}})
	if !errors.Is(err, front.ErrDenied) {
		t.Fatal(err)
	}
	log.want("event:change,principal:User:alice dismiss_first:7")
}

func TestAuditOfTokens(t *testing.T) {
	p := startProvider(t)
	s := startOAuth(t, p, withAudit(t, "sekali.http.listeners=SASL_PLAINTEXT://127.0.0.1:0"))
	good, old := p.Token("app", time.Hour), p.Token("s3cret", -time.Hour)
	logInByToken(t, s.raw("SASL_PLAINTEXT"), good)
	sendToken(t, s.raw("SASL_PLAINTEXT"), old)
	s.webClient().want(200, "", "GET /v1/topics", "", "Authorization: Bearer "+good)
	s.webClient().want(401, "", "GET /v1/topics", "", "Authorization: Bearer "+old)
	(&trail{n: s.node}).want("User:app OAUTHBEARER,outcome:success", "OAUTHBEARER,outcome:failure expired",
		"User:app Bearer,outcome:success", "Bearer,outcome:failure expired")
	for part := range strings.SplitSeq(good+"."+old, ".") {
		if strings.Contains(read(t, s.cfg.AuditFile()), part[:16]) {
			t.Errorf("the log has %s", part)
		}
	}
}

func TestAuditOfConsoleAdminPortAndProcess(t *testing.T) {
	s, log := startAudited(t)
	get(t, s.webAs("bob").url+"/console/nodes")
	get(t, "http://"+s.adminAddr().String()+"/console")
	if err := s.Front().As(front.Owner).EnsureTopic(t.Context(), "own", 1, nil); err != nil {
		t.Fatal(err)
	}
	log.want("event:login User:bob via:console", "event:denial User:bob via:console DESCRIBE,resource:CLUSTER",
		"event:denial,host:127.0.0.1,via:admin", "Process:sekali,via:process,action:CreateTopics name:own,outcome:success")
}

func TestAuditGivesEachItemItsOutcome(t *testing.T) {
	s, log := startAudited(t)
	for _, name := range []string{"mine", "t", "bad"} {
		s.allow("alice", auth.Create, auth.Topic, name)
	}
	const one = `"NumPartitions":1,"ReplicationFactor":1`
	call[kmsg.Response](t, s.loggedIn("alice"), requestOf(t, kmsg.CreateTopics, 7, `{"Topics":[{"Topic":"theirs",`+one+`},
		{"Topic":"mine",`+one+`},{"Topic":"t",`+one+`},{"Topic":"bad",`+one+`,"Configs":[
		{"Name":"pasword","Value":"s3cret"},{"Name":"password=s3cret"},{"Name":"retention.ms","Value":"s3cret"}]}]}`))
	log.want("event:change User:alice name:theirs,outcome:denied", "name:mine,outcome:success",
		"name:t,outcome:failure,error:TOPIC_ALREADY_EXISTS", "name:bad,outcome:failure retention.ms:[hidden]")

	call[kmsg.Response](t, s.dial(), &kmsg.DeleteTopicsRequest{Version: 6,
		Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: s.store.Catalog().ByName["mine"].ID}}})
	log.want("DeleteTopics name:mine,outcome:success")

	createMirrored(t, s.dial(), "copy")
	commit := requestOf(t, kmsg.OffsetCommit, 9, commitJSON)
	fronttag.AttachOwner(fronttag.OwnerTags(commit), "gone/1")
	call[kmsg.Response](t, s.dial(), commit)
	log.want("name:copy,outcome:success,details:{mirror:", "OffsetCommit failure,error:PRODUCER_FENCED mirror:gone/1")
}

func TestAuditInACluster(t *testing.T) {
	inBubble(t, testAuditInACluster)
}

func testAuditInACluster(t *testing.T) {
	c := startIDTrio(t, func(c *Config) {
		withHTTP(c)
		withAudit(t)(c)
		c.Admin = "" // it would be a socket
	})
	for id := 1; id <= 3; id++ {
		c.create(fmt.Sprint("t", id), 1) // so that no commit repeats another
	}
	for id := int32(1); id <= 3; id++ { // two of them are not the coordinator
		c.node(id).webClient().insist("PUT /v1/groups/g/offsets",
			fmt.Sprintf(`{"offsets":[{"topic":"t%d","partition":0,"offset":0}]}`, id))
	}
	var all strings.Builder
	for id := int32(1); id <= 3; id++ {
		all.WriteString((&trail{n: c.node(id)}).next())
	}
	for id := 1; id <= 3; id++ {
		if !hasAuditLine(all.String(), fmt.Sprint("host:127.0.0.1,via:http,listener:PLAINTEXT,action:OffsetCommit,"+
			"resource:GROUP,name:g,outcome:success,details:{topic:t", id)) {
			t.Errorf("the commit through node %d lacks its caller:\n%s", id, &all)
		}
	}
}
