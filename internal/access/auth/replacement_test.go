package auth

import (
	"crypto/x509/pkix"
	"encoding/asn1"
	"strings"
	"testing"
)

// The expected values are those of Kafka 4.4.0's SslPrincipalMapper, except for ${1} and $$, which it rejects.
func TestReplacementSyntax(t *testing.T) {
	subject, err := asn1.Marshal(pkix.Name{CommonName: "a"}.ToRDNSequence())
	if err != nil {
		t.Fatal(err)
	}
	for replacement, want := range map[string]string{
		`$1\@x`: "a@x", `CORP\\$1`: `CORP\a`, `\$$1`: "$a", `$1\\`: `a\`, `$1@$4`: "a@$4", `$12`: "a2", `$01`: "a",
		`${n}x`: "ax", `$0`: "CN=a", `b\/$1`: "b/a", `${1}`: "a", `$1$$`: "a$",
	} {
		rules, err := ParseNameRules("RULE:^CN=(?<n>.*)$/" + replacement + "/,RULE:x/y/")
		if err != nil {
			t.Fatalf("%s: %v", replacement, err)
		}
		if got, _ := rules.Principal(subject); got != UserPrefix+want {
			t.Errorf("%s gives %q, want User:%s", replacement, got, want)
		}
	}
	if _, err := ParseNameRules("RULE:^(?!x)(.*)$/$1/"); err == nil || !strings.Contains(err.Error(), "RE2") {
		t.Errorf("look-ahead: %v", err)
	}
}
