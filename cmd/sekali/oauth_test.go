package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sekali/internal/access/oauth/oauthtest"
)

func TestCommandsLogInWithOAuth(t *testing.T) {
	p := oauthtest.Start()
	defer p.Close()
	words := []string{"--data", t.TempDir(), "--admin", "none"}
	for _, s := range append(p.Settings(), "listeners=SASL_PLAINTEXT://127.0.0.1:0", "authorizer.class.name=acl",
		"super.users=User:root", "listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config="+
			"org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;") {
		words = append(words, "--set", s)
	}
	d := startDaemon(t, words...)
	defer d.stop(t)
	for _, c := range []struct {
		id, secret, words string
		ok                bool
		says              string
	}{
		{"root", oauthtest.Secret, "topic create t", true, ""},
		{"root", oauthtest.Secret, "produce t", true, ""},
		{"root", oauthtest.Secret, "consume t --from start --count 1", true, "one\n"},
		{"alice", oauthtest.Secret, "acl list", false, "CLUSTER_AUTHORIZATION_FAILED"},
		{"root", "hunter2", "topic list", false, "invalid_client"},
		{"root", "hunter2", "mirror run m --from " + d.addr, false, "invalid_client"},
		{strings.Repeat("a", 2000), oauthtest.Secret, "topic list", false, "broker's log"},
	} {
		file := filepath.Join(t.TempDir(), "client.properties")
		text := "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url=" +
			p.URL + "/token\nsasl.oauthbearer.client.credentials.client.id=" + c.id +
			"\nsasl.oauthbearer.client.credentials.client.secret=" + c.secret
		ok(t, os.WriteFile(file, []byte(text), 0o600))
		code, out, errs := command("one\n", append(strings.Fields(c.words), "-b", d.addr, "--command-config", file)...)
		if (code == exitOK) != c.ok || !strings.Contains(out+errs, c.says) || strings.Contains(errs, c.secret) {
			t.Errorf("%s: status %d, %q, %q", c.words, code, out, errs)
		}
	}
}
