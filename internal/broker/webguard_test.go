package broker

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"sekali/internal/access/auth"
)

// The HTTP listeners of startSecureWeb.
const (
	webPlain = iota
	webCertificate
	webPassword
	webPasswordTLS
)

func startSecureWeb(t *testing.T) *secure {
	s := startSecure(t, securitySet(t, "transaction.two.phase.commit.enable=true", "sekali.http.hosts=pay.example",
		"sekali.http.listeners=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0,OWN://127.0.0.1:0",
		"listener.security.protocol.map=OWN:SASL_SSL", "listener.name.own.ssl.client.auth=requested"))
	s.topic("t", 1, hourWindow)
	return s
}

func (s *secure) webAs(user string) *webClient {
	return s.webAt(webPassword, user+":"+user, &http.Transport{})
}

var queueNeeds = []need{onTopic(auth.Read), {auth.Read, auth.Group, "q"}}

// webGuards has a request for each route, and the rights without any of which it is denied.
var webGuards = []struct {
	line, body string
	status     int // with them
	needs      []need
}{
	{"GET /v1/openapi.json", "", 200, nil},
	{"GET /v1/topics", "", 200, nil},
	{"GET /v1/topics/t", "", 200, []need{onTopic(auth.Describe)}},
	{"GET /v1/groups", "", 200, nil},
	{"PUT /v1/topics/t", "{}", 409, []need{onTopic(auth.Create)}},
	{"POST /v1/topics/t/record", "{}", 200, []need{onTopic(auth.Write)}},
	{produceT, oneRecord, 200, []need{onTopic(auth.Write)}},
	{"POST /topics/t", oneRecord, 200, []need{onTopic(auth.Write)}},
	{"POST /topics/t/partitions/0", oneRecord, 200, []need{onTopic(auth.Write)}},
	{"GET /", "", 200, nil},
	{"GET /brokers", "", 200, nil},
	{"GET /topics", "", 200, nil},
	{"GET /topics/t", "", 200, []need{onTopic(auth.Describe)}},
	{"GET /topics/t/partitions", "", 200, []need{onTopic(auth.Describe)}},
	{"GET /topics/t/partitions/0", "", 200, []need{onTopic(auth.Describe)}},
	{"GET /topics/t/partitions/0/offsets", "", 200, []need{onTopic(auth.Describe)}},
	{readT, "", 200, []need{onTopic(auth.Read)}},
	{searchT, "", 200, []need{onTopic(auth.Read)}},
	{"GET /v1/topics/t/events", "", 200, []need{onTopic(auth.Read)}},
	{postWrites, `{"writes": [{"topic": "t", "records": [{}]}],
		"offsets": [{"group": "g", "topic": "t", "partition": 0, "from": -1, "to": 1}]}`, 200,
		[]need{onTopic(auth.Write), onTopic(auth.Read), onGroup(auth.Read)}},
	{"GET /v1/groups/g/offsets?topic=t", "", 200, []need{onTopic(auth.Describe), onGroup(auth.Describe)}},
	{"PUT /v1/groups/g/offsets", `{"offsets": [{"topic": "t", "partition": 0, "offset": 1}]}`, 200,
		[]need{onTopic(auth.Read), onGroup(auth.Read)}},
	{"GET /v1/queues/q", "", 404, []need{{auth.Describe, auth.Group, "q"}}}, // with members, it needs their topics too
	{postQueue + "pause", "", 404, []need{{auth.AlterConfigs, auth.Group, "q"}, {auth.Describe, auth.Group, "q"}}},
	{postQueue + "resume", "", 404, []need{{auth.AlterConfigs, auth.Group, "q"}, {auth.Describe, auth.Group, "q"}}},
	{postQueue + "take", `{"topic": "t"}`, 200, queueNeeds},
	{postQueue + "postpone", strings.Replace(staleReceipts, "{", `{"delay_ms": 1, `, 1), 409, queueNeeds},
	{postQueue + "accept", staleReceipts, 409, queueNeeds},
	{postQueue + "release", staleReceipts, 409, queueNeeds},
	{postQueue + "reject", staleReceipts, 409, queueNeeds},
	{postQueue + "renew", staleReceipts, 409, queueNeeds},
	{postQueue + "dismiss", `{"letters": [{"topic": "t", "partition": 0, "offset": 0, "count": 1}]}`, 200, queueNeeds},
	{postQueue + "redrive", `{"letters": [{"topic": "t", "partition": 0, "offset": 0, "count": 1}]}`, 200, queueNeeds},
	{"GET /v1/queues/q/letters", "", 200, queueNeeds},
	{"PUT /v1/queues/q", `{"topic": "t", "settings": {"sekali.share.backoff.ms": "1"}}`, 200,
		append([]need{{auth.AlterConfigs, auth.Group, "q"}}, queueNeeds...)},
	{"POST /v1/transactions/x/recover", "", 200, []need{onTxn(auth.Write), onTxn(auth.TwoPhaseCommit)}},
	{"POST /v1/transactions/x/prepare", `{"claim": "0000000000000001"}`, 409,
		[]need{onTxn(auth.Write), onTxn(auth.TwoPhaseCommit)}},
	{"POST /v1/transactions/x/complete", `{"token": "1:0:1", "commit": true}`, 409,
		[]need{onTxn(auth.Write), onTxn(auth.TwoPhaseCommit)}},
}

func guardHeaders(line string, more ...string) []string {
	if strings.HasPrefix(line, "POST /topics/t") {
		return append(more, "Content-Type: application/vnd.kafka.json.v2+json")
	}
	return append(more, keyed(line))
}

// grant replaces all ACLs by those that give alice these rights, from a host.
func (s *secure) grant(host string, needs ...need) {
	s.t.Helper()
	_, err := s.auth.Remove(s.t.Context(), []auth.Filter{{Type: auth.AnyResource, Pattern: auth.AnyPattern,
		Operation: auth.AnyOperation, Permission: auth.AnyPermission}})
	var acls []auth.Binding
	for _, n := range needs {
		acls = append(acls, auth.Binding{Type: n.kind, Name: n.name, Pattern: auth.Literal, Principal: "User:alice",
			Host: host, Operation: n.op, Permission: auth.Allow})
	}
	if err == nil {
		err = s.auth.Add(s.t.Context(), acls)
	}
	if err != nil {
		s.t.Fatal(err)
	}
}

func TestHTTPRoutesAgainstRights(t *testing.T) {
	s := startSecureWeb(t)
	alice, bob, nobody := s.webAs("alice"), s.webAs("bob"), s.webAt(webPassword, "", &http.Transport{})
	covered := map[string]bool{}
	for _, g := range webGuards {
		method, path, _ := strings.Cut(strings.TrimSuffix(g.line, "?topic=t"), " ")
		covered[strings.ToLower(method)+alice.spec.route(path)] = true
		headers := guardHeaders(g.line)
		s.grant("127.0.0.1", g.needs...)
		alice.want(g.status, "", g.line, g.body, headers...)
		nobody.want(401, "unauthenticated", g.line, g.body, headers...)
		if g.needs == nil {
			continue
		}
		bob.want(403, `"denied"`, g.line, g.body, headers...)
		bob.want(403, `"denied"`, g.line, "a body that is never decoded", headers...)
		s.grant("192.0.2.1", g.needs...)
		alice.want(403, `"denied"`, g.line, g.body, headers...)
		for i, n := range g.needs { // also a repeat of what has succeeded
			rest := slices.Delete(slices.Clone(g.needs), i, i+1)
			if n.op != auth.Describe {
				rest = append(rest, need{auth.Describe, n.kind, n.name})
			}
			s.grant("*", rest...)
			alice.want(403, `"denied"`, g.line, g.body, headers...)
		}
		missing := strings.NewReplacer("/t/", "/missing/", `"t"`, `"missing"`)
		s.grant("*")
		alice.want(403, `"denied"`, missing.Replace(g.line), missing.Replace(g.body), headers...)
	}
	for path, methods := range alice.spec.at(alice.spec["paths"]) {
		for method := range alice.spec.at(methods) {
			if !covered[method+path] {
				t.Errorf("%s %s has no row", method, path)
			}
		}
	}
	bob.want(200, `{"topics":[]}`, "GET /v1/topics", "")
	bob.want(200, `{"groups":[]}`, "GET /v1/groups", "")
}

func TestACallerWithFewRightsHearsOfMissingLetters(t *testing.T) {
	s := startSecureWeb(t)
	s.grant("*", append([]need{{auth.AlterConfigs, auth.Group, "q"}}, queueNeeds...)...)
	alice := s.webAs("alice")

	alice.want(200, "", postQueue+"take", `{"topic": "t"}`)
	alice.want(200, "it has no dead letters", "PUT /v1/queues/q", `{"topic": "t"}`)
	alice.want(403, "dead-letter topic", "PUT /v1/queues/q", `{"topic": "t", "ordered": true}`)
}

func TestHTTPRoutesAgainstForeignPages(t *testing.T) {
	s := startSecureWeb(t)
	w := s.webClient()
	for _, g := range webGuards {
		w.want(403, "foreign-host", g.line, g.body, guardHeaders(g.line, "Host: other.example")...)
		if !strings.HasPrefix(g.line, "GET") {
			w.want(403, "cross-origin", g.line, g.body, guardHeaders(g.line, "Origin: https://other.example")...)
			w.want(415, "", g.line, g.body, "Content-Type: text/plain")
		}
	}
	preflight := w.want(405, "", "OPTIONS /v1/writes", "", "Origin: https://other.example",
		"Access-Control-Request-Method: POST")
	if text := fmt.Sprint(preflight.header); strings.Contains(text, "Access-Control") {
		t.Error(text)
	}
	w.want(200, `"records":[]`, readT, "", "Host: pay.example")
}

func TestHTTPPrincipals(t *testing.T) {
	s := startSecureWeb(t)
	s.allow("alice", auth.Write, auth.Topic, "t")
	over := func(listener int, user, certificate string) *webClient {
		return s.webAt(listener, user, &http.Transport{TLSClientConfig: s.ca.client(certificate)})
	}
	over(webCertificate, "", "Alice").want(200, "false", produceT, oneRecord, keyed("k"))
	over(webPasswordTLS, "alice:alice", "").want(200, "true", produceT, oneRecord, keyed("k"))
	over(webCertificate, "alice:alice", "bob").want(403, "", produceT, oneRecord)
	over(webPasswordTLS, "", "alice").want(401, "", produceT, oneRecord)
	over(webPasswordTLS, "alice:bob", "").want(401, "", produceT, oneRecord)

	// A key counts for one principal.
	over(webPlain, "", "").want(200, `"offset":2,"duplicate":false`, produceT, oneRecord, keyed("k"))
	for _, w := range []*webClient{s.webAs("alice"), s.webClient()} {
		if w.want(200, "", postWrites, `{"writes": [{"topic": "t", "records": [{}]}]}`, keyed("k")).replayed() {
			t.Error("the response to another principal is replayed")
		}
	}
}

func TestHTTPStreamEndsWithItsRightOrUser(t *testing.T) {
	s := startSecureWeb(t)
	for code, revoke := range map[string]func(){
		"denied":          func() { s.grant("*", onTopic(auth.Describe)) },
		"unauthenticated": func() { s.user("alice", "another", auth.SHA512) },
	} {
		s.user("alice", "alice", auth.SHA512)
		s.grant("*", onTopic(auth.Read))
		next, _ := s.webAs("alice").eventStream("/v1/topics/t/events")
		revoke()
		s.webClient().want(200, "", produceT, oneRecord)
		_, last := next()
		if _, more := next(); !strings.Contains(last, `"code":"`+code) || more != "" {
			t.Errorf("%s, then %s; want %s", last, more, code)
		}
	}
}
