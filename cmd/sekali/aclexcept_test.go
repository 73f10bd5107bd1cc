package main

import "testing"

func TestDeleteAllACLsOfAUserExceptSome(t *testing.T) {
	x := &tools{t, startDaemon(t, "--data", t.TempDir(), "--listen", "127.0.0.1:0", "--admin", "none",
		"--set", "authorizer.class.name=acl", "--set", "super.users=User:ANONYMOUS")}
	defer x.d.stop(t)

	add := func(flags ...string) { x.must(append([]string{"acl", "add", "--principal=User:a"}, flags...)...) }
	add("--consumer=true", "--topic=t,u", "--group=g,h")
	add("--operation=write,describe", "--transactional-id=p", "--prefixed=true", "--host=::ffff:127.0.0.1,10.0.0.0/8")
	add("--deny", "--operation=all", "--topic=secret")
	x.must("acl", "add", "--principal=User:b", "--producer", "--topic=t")
	want := x.must("acl", "list")

	add("--producer=true", "--topic=t") // which shares Describe with the first
	const kept = `[{"consumer": true, "topic": "t,u", "group": "g,h"},
		{"operation": "write,describe", "transactional-id": "p", "prefixed": true, "host": "::ffff:127.0.0.1,10.0.0.0/8"}]`
	x.must("acl", "delete", "--principal=User:a", "--except="+kept, "--execute")

	x.refused("unknown field", "acl", "delete", "--principal=User:a", `--except=[{"topics": "t"}]`, "--execute")
	x.refused("takes a list", "acl", "delete", "--principal=User:a", "--except=", "--execute")
	x.refused("needs a --principal", "acl", "delete", "--all", "--except=[]", "--execute")

	if got := x.must("acl", "list"); got != want {
		t.Errorf("the ACLs are\n%s\nwant\n%s", got, want)
	}
}
