package broker

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"sekali/internal/access/auth"
	"sekali/internal/access/oauth"
	"sekali/internal/cluster"
	"sekali/internal/testkit/rawclient"
)

func deleteUser(n *node, name string, mechanisms ...auth.Mechanism) {
	n.t.Helper()
	var changes []auth.Change
	for _, m := range mechanisms {
		changes = append(changes, auth.Change{User: name, Mechanism: m})
	}
	if err := n.auth.Apply(n.t.Context(), changes); err != nil {
		n.t.Fatal(err)
	}
}

func TestALoginEndsWithItsPassword(t *testing.T) {
	for name, revoke := range map[string]func(*secure){
		"deleted":          func(s *secure) { deleteUser(s.node, "alice", auth.SHA256, auth.SHA512) },
		"another password": func(s *secure) { s.user("alice", "new", auth.SHA512) },
	} {
		t.Run(name, func(t *testing.T) {
			s := startSecureWeb(t)
			s.allow("alice", auth.Read, auth.Topic, "t")
			idle, waiting, other := s.loggedIn("alice"), s.loggedIn("alice"), s.loggedIn("bob")
			fetch := wait(11, "t", 0, 1, 300_000)
			if err := waiting.Send(fetch); err != nil {
				t.Fatal(err)
			}
			eventually(t, "a waiting fetch", func() bool { return s.parked() > 0 })

			revoke(s)
			if _, err := idle.Call(endOf("t")); err == nil {
				t.Error("a request was served")
			}
			receive[*kmsg.FetchResponse](t, waiting, fetch)
			if !waiting.Closed(10 * time.Second) {
				t.Error("the connection of the waiting fetch is open")
			}
			s.webAs("alice").want(401, "", "GET /v1/topics", "")
			call[*kmsg.ListOffsetsResponse](t, other, endOf("t"))
		})
	}
}

func TestAUserWhoChangesTheirOwnPasswordGetsTheResponse(t *testing.T) {
	s := startSecure(t, securitySet(t, "super.users=User:alice"))
	client, err := kgo.NewClient(kgo.SeedBrokers(s.at("SASL_PLAINTEXT")), kgo.RequestRetries(0),
		kgo.SASL(scram.Auth{User: "alice", Pass: "alice"}.AsSha256Mechanism()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()

	admin := kadm.NewClient(client)
	altered, err := admin.AlterUserSCRAMs(t.Context(), nil,
		[]kadm.UpsertSCRAM{{User: "alice", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "new"}})
	if err != nil || altered.Error() != nil {
		t.Fatalf("the change: %v, %v", err, altered.Error())
	}
	if _, err := admin.DescribeUserSCRAMs(t.Context()); err == nil {
		t.Error("a request was served under the old password")
	}
}

func TestADeletedUserIsDisconnectedFromEveryNode(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTrio(t, securitySet(t, "listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT",
			"sasl.enabled.mechanisms=PLAIN"))
		(&secure{node: c.node(1)}).user("alice", "alice", auth.SHA256)

		var clients []*rawclient.Client
		for _, n := range c.connected() {
			c.await("the user", func(*cluster.View) bool { return n.hasPassword("alice") })
			client := n.dial()
			handshake(t, client, 1, auth.Plain)
			if resp := authenticate(t, client, "\x00alice\x00alice"); resp.ErrorCode != 0 {
				t.Fatalf("login: code %d", resp.ErrorCode)
			}
			clients = append(clients, client)
		}

		deleteUser(c.node(1), "alice", auth.SHA256)
		for i, client := range clients {
			if !client.Closed(time.Second) {
				t.Errorf("connection %d is open", i)
			}
		}
	})
}

func TestATokenDoesNotGetThePrincipalOfAPasswordUser(t *testing.T) {
	p := startProvider(t)
	s := startOAuth(t, p, nil)
	carol := p.Token("carol", time.Hour)
	logInByToken(t, s.raw("SASL_PLAINTEXT"), carol)
	s.user("carol", "carol", auth.SHA256)

	for name, token := range map[string]string{
		"alice": p.Token("alice", time.Hour), "ANONYMOUS": p.Token("ANONYMOUS", time.Hour), "carol": carol,
	} {
		if resp := sendToken(t, s.raw("SASL_PLAINTEXT"), token); string(resp.SASLAuthBytes) != oauth.Rejection {
			t.Errorf("%s: %+v", name, resp)
		}
		s.webClient().want(401, "", "GET /v1/topics", "", "Authorization: Bearer "+token)
	}

	apart := startOAuth(t, p, nil, "sekali.oauthbearer.principal.prefix=oauth:")
	logInByToken(t, apart.raw("SASL_PLAINTEXT"), p.Token("alice", time.Hour))
}
