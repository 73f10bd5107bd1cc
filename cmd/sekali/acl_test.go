package main

import (
	"strings"
	"testing"
)

// TestRulesAsWritten: a comma is a part of a name, and a host that no client can have is refused.
func TestRulesAsWritten(t *testing.T) {
	x := &tools{t, startDaemon(t, "--data", t.TempDir(), "--listen", "127.0.0.1:0", "--admin", "none",
		"--set", "authorizer.class.name=acl", "--set", "super.users=User:ANONYMOUS")}
	defer x.d.stop(t)
	t.Run("commas", func(t *testing.T) {
		x := *x
		x.t = t
		about := []string{"--principal", "User:CN=pay,O=Example", "--group", "a,b", "--transactional-id", "c,d"}
		x.must(append([]string{"acl", "add", "--operation", "describe"}, about...)...)
		out := x.must(append([]string{"acl", "list"}, about...)...)
		if strings.Count(out, about[1]) != 2 || !strings.Contains(out, "a,b") || !strings.Contains(out, "c,d") {
			t.Errorf("rules: %q", out)
		}
	})
	deny := []string{"acl", "add", "--deny", "--principal", "User:a", "--operation", "all", "--topic", "t", "--host"}
	for _, host := range []string{"localhost", "10.0.0.*", "10.0.0.1:9092", "[::1]", "0.0.0.0", "::", ""} {
		x.refused("--host for each", append(deny, host)...)
	}
	x.refused("not a CIDR range", append(deny, "10.0.0.0/33")...)
	for _, host := range []string{"*", "127.0.0.1", "::ffff:127.0.0.1", "0:0:0:0:0:0:0:1", "127.0.0.0/8", "::/0"} {
		x.must(append(deny, host)...)
	}
}
