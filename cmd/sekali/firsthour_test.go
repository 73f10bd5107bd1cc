package main

import (
	"os"
	"strings"
	"testing"

	"sekali/internal/testkit/porttest"
)

func setVariables(t *testing.T, words ...string) {
	for _, word := range words {
		variable, value, _ := strings.Cut(word, "=")
		t.Setenv(variable, value)
	}
}

// TestImageWithWurstmeistersVariables: the image's own command serves a Compose file that was written for that image.
func TestImageWithWurstmeistersVariables(t *testing.T) {
	settings, err := os.ReadFile("../../packaging/container.properties")
	ok(t, err)
	file := savedFile(t, strings.ReplaceAll(string(settings), "/var/lib/sekali", t.TempDir()))

	addr := porttest.Peers(t, 1)[0]
	host, port, _ := strings.Cut(addr, ":")
	setVariables(t, "KAFKA_ADVERTISED_HOST_NAME="+host, "KAFKA_HOST_NAME="+host, "KAFKA_PORT="+port,
		"KAFKA_ZOOKEEPER_CONNECT=zk:2181", "KAFKA_CREATE_TOPICS=orders:3:1,rates:1:1:compact")

	d := startDaemon(t, "--config", file, "--admin", "none")
	if code, _, errs := command("one\n", "produce", "orders", "-p", "2", "-b", addr); code != exitOK {
		t.Errorf("a write to the third partition: %s", errs)
	}
	if _, out, errs := command("", "topic", "describe", "rates", "-b", addr); !strings.Contains(out, "compact") {
		t.Errorf("rates is not compacted: %s%s", out, errs)
	}
	d.stop(t)

	setVariables(t, "KAFKA_CREATE_TOPICS=orders:1:1")
	d = startDaemon(t, "--config", file, "--admin", "none")
	if _, out, errs := command("", "consume", "orders", "-e", "-b", addr); out != "one\n" {
		t.Errorf("after a restart: %q, %s", out, errs)
	}
	d.stop(t)
}

// TestJavaStores: the daemon and the commands prove themselves to each other with the files that keytool writes.
func TestJavaStores(t *testing.T) {
	stores := func(suffix, keyPassword string) string {
		const dir = "../../internal/base/tlsconf/testdata/"
		return "ssl.keystore.type=JKS\nssl.keystore.location=" + dir + "key." + suffix +
			"\nssl.keystore.password=store-pass\nssl.key.password=" + keyPassword +
			"\nssl.truststore.location=" + dir + "trust." + suffix + "\nssl.truststore.password=trust-pass\n"
	}
	jks, pkcs12 := stores("jks", "key-pass"), stores("p12", "store-pass")

	for _, sides := range [][2]string{{jks, pkcs12}, {pkcs12, jks}} {
		words := []string{"--data", t.TempDir(), "--admin", "none", "--config",
			savedFile(t, "listeners=SSL://127.0.0.1:0\nssl.client.auth=required\n"+sides[0])}
		d := startDaemon(t, words...)

		client := savedFile(t, "security.protocol=SSL\n"+sides[1])
		code, described, errs := command("", "config", "list", "ssl", "-b", d.addr, "--command-config", client)
		d.stop(t)
		if code != exitOK || !strings.Contains(described, "ssl.key.password") {
			t.Errorf("status %d: %s", code, errs)
		}

		_, printed, _ := command("", append([]string{"serve", "--print-config"}, words...)...)
		if !strings.Contains(printed, "\n#ssl.key.password=[hidden]\n") {
			t.Errorf("the printed settings do not mark the password:\n%s", printed)
		}
		if shown := described + printed + d.log.String(); strings.Contains(shown, "-pass\n") ||
			strings.Contains(shown, "store-pass") {
			t.Errorf("a password is shown:\n%s", shown)
		}
	}
}
