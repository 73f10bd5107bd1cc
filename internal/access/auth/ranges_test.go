package auth

import (
	"errors"
	"slices"
	"testing"
)

// The expected values are those of Kafka 4.4.0's CidrUtils.
func TestHostRanges(t *testing.T) {
	const local, private, local6, global6, link6 = "127.0.0.1", "10.1.2.3", "::1", "2001:db8::5", "fe80::1%eth0"
	for cidr, want := range map[string][]string{
		"127.0.0.0/8": {local}, "127.9.9.9/8": {local}, "127.0.0.1/32": {local}, "127.0.0.0/31": {local},
		"127.0.0.2/31": {}, "0.0.0.0/0": {local, private}, "010.001.0.0/16": {private}, "10.0.0.0/08": {private},
		"::/0": {local6, global6, link6}, "::/1": {local6, global6}, "::1/128": {local6}, "[::1]/128": {local6},
		"2001:db8::/32": {global6}, "2001:DB8::ffff/032": {global6}, "2001:db8::/+32": {global6},
		"fe80::/10": {link6}, "fe80::%1/10": {link6}, "::127.0.0.1/96": {local6},

		"10.0.0.0/008": nil, "10.0.0.0/+8": nil, "10.0.0.0/33": nil, "10/8": nil, "10.0.0.0/": nil, "*/8": nil,
		"10.0.0.0/255.0.0.0": nil, " 10.0.0.0/8": nil, "256.0.0.0/8": nil, "10.0.0.0.0/8": nil, "2001:db8::/129": nil,
		"::ffff:127.0.0.0/104": nil, "::ffff:0:0/96": nil, "::ffff:7f00:1/128": nil,
	} {
		if err := CheckHost(cidr); errors.Is(err, ErrBinding) != (want == nil) {
			t.Errorf("CheckHost(%q) = %v", cidr, err)
		}
		deny := Binding{Topic, "t", Literal, anyUser, cidr, Write, Deny}
		if err := deny.Check(); err != nil {
			t.Errorf("a stored ACL for %q would not load: %v", cidr, err)
		}
		r := newRules([]Binding{deny})
		denied := func(host string) bool { return r.look(Principal{"User:a", host}, Write, resource{Topic, "t"}).denied }
		for _, client := range []string{local, private, local6, global6, link6} {
			if got := denied(client); got != slices.Contains(want, client) {
				t.Errorf("%s in %q: %v", client, cidr, got)
			}
		}
		if denied("::ffff:"+local) != denied(local) {
			t.Errorf("%q treats a mapped address differently from its IPv4 form", cidr)
		}
	}
}
