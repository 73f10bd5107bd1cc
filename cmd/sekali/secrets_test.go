package main

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestSecretsAreNotShown: however a secret is given, and however wrongly, the refusal does not hold it.
func TestSecretsAreNotShown(t *testing.T) {
	const secret = "hunter2"
	dir := t.TempDir()
	serve := []string{"serve", "--data", dir, "--print-config"}
	refused := func(given string, words ...string) {
		t.Helper()
		if code, out, errs := command("", words...); code == exitOK || strings.Contains(out+errs, secret) {
			t.Errorf("%q to %s: status %d, said %q", given, words[0], code, errs)
		}
	}
	for _, text := range []string{
		"ssl.keystore.password=@", "ssl.key.password=@", "ssl.truststore.password: @",
		"listener.name.a.ssl.key.password=@",
	} {
		file := savedFile(t, strings.ReplaceAll(text, "@", secret))
		for _, format := range []string{"--json=false", "--json"} {
			code, out, errs := command("", append(serve, "--config", file, format)...)
			if code != exitOK || strings.Contains(out+errs, secret) {
				t.Errorf("%q with %s: status %d, said %q", text, format, code, errs)
			}
		}
	}
	for _, text := range []string{
		"ssl.keystore.key @",
		`sasl.jaas.config=x password="@";`, `listener.name.a.plain.sasl.jaas.config=x user_a="@";`,
		"sasl.oauthbearer.client.credentials.client.secret=@",
		"ssl.keystore.pasword=@", "sl.key.pasword=@", "ssl.key.password@", "ssl.key.password-@=1", "=@",
		"ssl.keystore.key=@\xff", "ssl.key.password@\nssl.key.password@", "ssl.keystore.key=\n@",
		"ssl.keystore.key=-----BEGIN PRIVATE KEY-----\nMII@==\n-----END PRIVATE KEY-----",
		"ssl.keystore.location=-----BEGIN PRIVATE KEY----- @", "ssl.keystore.location=/a,ssl.key.password=@",
		"security.protocol=SSL\\\nssl.key.password=@", "num.partitions=1\\\nssl.key.password=@",
	} {
		text = strings.ReplaceAll(text, "@", secret)
		file := filepath.Join(dir, "given.properties")
		ok(t, os.WriteFile(file, []byte(text+"\n"), 0o600))
		refused(text, append(serve, "--config", file)...)
		refused(text, append(serve, "--set", text)...)
		if _, err := securityOpts(file, io.Discard); err != nil && strings.Contains(err.Error(), secret) {
			t.Errorf("%q to --command-config: %v", text, err)
		}
	}
	refused("Latin-1", append(serve, "--config", savedFile(t, "ssl.key.password="+secret+"\xff"))...)
	refused("a blank", append(serve, "--set", "ssl.key.password", secret)...)
	t.Setenv("SEKALI_SSL_KEY_PASSWORD", secret)
	t.Setenv("SEKALI_NUM_PARTITIONS", "1 ssl.key.password="+secret)
	refused("the environment", serve...)
}
