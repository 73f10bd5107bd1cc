package bootstrap

import (
	"io"
	"strings"
	"testing"

	"sekali/internal/cluster/peer"
)

func TestDecide(t *testing.T) {
	up := func(r record) reply {
		r.Nodes = []string{"a", "b", "c"}
		return reply{status: status{record: r, Seen: "me"}}
	}
	var (
		down     = reply{err: io.EOF}
		stranger = reply{err: peer.ErrSecret}
		empty    = record{}
		prepared = record{Phase: ready, Nonce: "n"}
		inX      = record{Phase: member, Cluster: "x", Founders: []string{"n"}}
		inY      = record{Phase: member, Cluster: "y"}
		orphan   = record{Phase: joining}
	)
	for name, c := range map[string]struct {
		own  record
		b, c reply
		want action
		err  string
	}{
		"all are up":                  {empty, up(empty), up(prepared), prepare, ""},
		"one is down":                 {prepared, up(prepared), down, wait, ""},
		"one has no nonce yet":        {prepared, up(prepared), up(empty), wait, ""},
		"all have nonces":             {prepared, up(prepared), up(prepared), found, ""},
		"one cannot call back":        {prepared, up(prepared), reply{status: status{record: prepared}}, wait, ""},
		"counted as a founder":        {prepared, up(inX), down, adopt, ""},
		"not counted":                 {record{Phase: ready, Nonce: "m"}, up(inX), down, replace, ""},
		"emptied beside another":      {empty, up(empty), up(inX), replace, ""},
		"emptied and alone":           {empty, down, down, wait, ""},
		"a peer has data":             {prepared, up(prepared), up(orphan), wait, ""},
		"this node has data":          {orphan, up(empty), up(empty), wait, ""},
		"peers of two clusters":       {empty, up(inX), up(inY), wait, ""},
		"a member needs nobody":       {inX, down, down, run, ""},
		"one stranger stops no one":   {inX, stranger, down, run, ""},
		"one stranger stops founding": {empty, stranger, up(empty), wait, ""},
		"two strangers":               {inX, stranger, stranger, wait, "secret"},
		"outvoted":                    {inX, up(inY), up(inY), wait, "different clusters"},
		"another process":             {inX, down, reply{status: status{Seen: "other"}}, wait, "used twice"},
	} {
		c.own.Node, c.own.Nodes, c.b.node, c.c.node = 1, []string{"a", "b", "c"}, 2, 3
		s, err := decide(c.own, "me", []reply{c.b, c.c})
		if s.action != c.want || (err != nil) != (c.err != "") || err != nil && !strings.Contains(err.Error(), c.err) {
			t.Errorf("%s: %+v, %v; want action %d, error %q", name, s, err, c.want, c.err)
		}
	}
}
