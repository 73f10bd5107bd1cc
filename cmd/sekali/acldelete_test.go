package main

import (
	"slices"
	"testing"
)

func TestACLDeleteUndoesAnAddWithTheSameFlags(t *testing.T) {
	x := &tools{t, startDaemon(t, "--data", t.TempDir(), "--listen", "127.0.0.1:0", "--admin", "none",
		"--set", "authorizer.class.name=acl", "--set", "super.users=User:ANONYMOUS")}
	defer x.d.stop(t)

	// Each of these differs in one flag from a rule that is deleted below.
	for _, flags := range [][]string{
		{"--principal=User:a", "--topic=t", "--operation=read"},
		{"--principal=User:a", "--topic=t", "--operation=write", "--deny"},
		{"--principal=User:a", "--topic=t", "--operation=write", "--prefixed"},
		{"--principal=User:a", "--topic=t", "--operation=write", "--host=192.0.2.1"},
		{"--principal=User:a", "--topic=u", "--operation=write"},
		{"--principal=User:z", "--topic=t", "--operation=write"},
	} {
		x.must(slices.Concat([]string{"acl", "add"}, flags)...)
	}
	want := x.must("acl", "list")

	undo := func(added, deleted []string) {
		t.Helper()
		x.must(slices.Concat([]string{"acl", "add"}, added)...)
		x.must(slices.Concat([]string{"acl", "delete", "--execute"}, deleted)...)
		if got := x.must("acl", "list"); got != want {
			t.Fatalf("after deleting %q, the ACLs are\n%s\nwant\n%s", deleted, got, want)
		}
	}
	for _, flags := range [][]string{
		{"--principal=User:a", "--topic=t", "--operation=write"},
		{"--principal=User:a", "--topic=t", "--operation=read", "--deny"},
		{"--principal=User:a", "--topic=t", "--operation=write", "--host=192.0.2.0/24"},
		{"--principal=User:a", "--principal=User:b", "--topic=t", "--transactional-id=p", "--producer"},
		{"--principal=User:a", "--topic=t", "--group=g", "--consumer", "--prefixed"},
		{"--principal=User:a", "--cluster", "--operation=describe,alter"},
	} {
		undo(flags, flags)
	}

	// Without an operation, --deny and --host only narrow the selection.
	undo([]string{"--principal=User:z", "--topic=t", "--operation=all", "--deny"},
		[]string{"--principal=User:z", "--deny"})
	undo([]string{"--principal=User:z", "--topic=t", "--operation=all", "--host=::1"}, []string{"--all", "--host=::1"})

	// A script's empty variable must not select everything.
	x.refused("which --operation", "acl", "delete", "--principal=User:a", "--topic=t", "--operation=", "--execute")
	x.must("acl", "delete", "--principal=User:a", "--host=", "--execute")
	x.must("acl", "delete", "--principal=", "--topic=t", "--execute")
	x.refused("need a --principal", "acl", "delete", "--topic=t", "--operation=write", "--execute")

	if got := x.must("acl", "list"); got != want {
		t.Errorf("the ACLs are\n%s\nwant\n%s", got, want)
	}
}
