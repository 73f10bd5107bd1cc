package main

import (
	"os"
	"strings"
	"testing"
)

func TestServeRefusesAWayInThatNobodyChose(t *testing.T) {
	const logins = "SASL_PLAINTEXT://127.0.0.1:0"
	const named = "--set=sekali.http.listeners=" + logins
	for want, flags := range map[string][]string{
		"protocol in sekali.http.listeners": {"--listen", logins, "--http", "127.0.0.1:0"},
		"comes from --http, write":          {"--listen", logins, "--http", "127.0.0.1:0", named},
		"comes from --listen, write":        {"--listen", "127.0.0.1:0", "--http", logins},
		"protocol in listeners":             {"--listen", "127.0.0.1:0", "--http", logins},
	} {
		code, _, errs := command("", append([]string{"serve", "--data", t.TempDir(), "--admin", "none"}, flags...)...)
		if code == exitOK || !strings.Contains(errs, want) {
			t.Errorf("%v: status %d, said %q", flags, code, errs)
		}
	}
}

func TestThePackagedFilesChooseNoOpenListener(t *testing.T) {
	for _, file := range []string{"container.properties", "server.properties"} {
		text, err := os.ReadFile("../../packaging/" + file)
		ok(t, err)
		onLoopback := strings.NewReplacer("0.0.0.0:9092", "127.0.0.1:0", "127.0.0.1:9092", "127.0.0.1:0")

		config := savedFile(t, onLoopback.Replace(string(text)))
		code, _, errs := command("", "serve", "--config", config, "--data", t.TempDir(),
			"--admin", "none", "--http", "SASL_PLAINTEXT://127.0.0.1:0")
		if code == exitOK || !strings.Contains(errs, "protocol in listeners") {
			t.Errorf("%s: status %d, said %q", file, code, errs)
		}
	}
}

func TestAPasswordInAURLIsNotPrinted(t *testing.T) {
	for _, name := range []string{"sekali.tier.url", "sekali.tier.endpoint", "sasl.oauthbearer.jwks.endpoint.url"} {
		code, out, errs := command("", "serve", "--print-config", "--set", name+"=https://ana:hunter2@example.com")
		if code == exitOK || strings.Contains(out+errs, "hunter2") || !strings.Contains(errs, name) {
			t.Errorf("%s: status %d, said %q", name, code, out+errs)
		}
	}
}
