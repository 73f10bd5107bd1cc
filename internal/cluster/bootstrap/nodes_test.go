package bootstrap

import (
	"context"
	"net/netip"
	"strings"
	"testing"
)

func TestParseNodes(t *testing.T) {
	for list, want := range map[string]string{
		"a,b,c":                      "a:9192,b:9192,c:9192",
		" A.example , b:7000,c:080,": "a.example:9192,b:7000,c:80",
		"::1,[0::2],[::3]:5":         "[::1]:9192,[::2]:9192,[::3]:5",
		"h:1,h:3,h:5":                "h:1,h:3,h:5",
		"10.0.0.1":                   "10.0.0.1:9192",
		"":                           "write HOST or HOST:PORT",
		"a,,b":                       "write HOST or HOST:PORT",
		"a b c":                      "with commas",
		"http://a,b,c":               "write HOST or HOST:PORT",
		"9192,9194,9196":             "write HOST or HOST:PORT",
		"0@a, 1@b:7,2@[::1]":         "a:9192,b:7,[::1]:9192",
		"1@a,2@b,3@c":                "a:9192,b:9192,c:9192",
		"0@a,2@b,1@c":                "must count up",
		"0@a,b,c":                    "must count up",
		"5@a,6@b,7@c":                "must count up",
		"a,1@b,2@c":                  "write HOST or HOST:PORT",
		"a,b":                        "list three",
		"a,b,A:9192":                 "listed twice",
		"h:2,h:1,h:5":                "two apart",
		"0.0.0.0,b,c":                "other nodes reach",
		"a:65535,b,c":                "from 1 to 65534",
		"a:0,b,c":                    "from 1 to 65534",
		"a,b,c,d,e,f,g,h,i,j":        "at most 9",
	} {
		nodes, err := ParseNodes(list)
		if got := strings.Join(nodes, ","); err == nil && got != want || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %q, %v; want %s", list, got, err, want)
		}
	}
}

func testMachine(name string) machine {
	hosts := map[string]string{"own": "10.0.0.2", "alias": "127.0.1.1", "far": "10.0.0.9"}
	return machine{
		name: name, addrs: []netip.Addr{netip.MustParseAddr("10.0.0.2")},
		lookup: func(_ context.Context, host string) []netip.Addr {
			for _, text := range []string{host, hosts[host]} {
				if ip, err := netip.ParseAddr(text); err == nil {
					return []netip.Addr{ip}
				}
			}
			return nil
		},
	}
}

func TestLocate(t *testing.T) {
	for _, c := range []struct {
		list, name, client string
		want               int32
	}{
		{"10.0.0.1,10.0.0.2,10.0.0.3", "", "0.0.0.0:9092", 2},
		{"far,x,own", "", ":9092", 3},
		{"127.0.0.1,127.0.0.2,127.0.0.3", "", "127.0.0.3:9092", 3},
		{"s-1.svc,s-10.svc,s-2.svc", "S-1", "", 1},
		{"a,b,c", "b.example", "", 2},
		{"a,b,c", "d", "", -1},
		{"127.0.0.1:1,127.0.0.1:3,127.0.0.1:5", "", "127.0.0.1:9092", -1},
	} {
		nodes, err := ParseNodes(c.list)
		must(t, err)
		got, err := testMachine(c.name).locate(t.Context(), nodes, 1, c.client)
		if got != c.want || c.want < 0 && !strings.Contains(err.Error(), "--node") {
			t.Errorf("%+v: node %d, %v", c, got, err)
		}
	}
}

func TestBindAddr(t *testing.T) {
	for listed, want := range map[string]string{
		"own:1": "10.0.0.2:1", "10.0.0.2:1": "10.0.0.2:1", "127.0.0.2:1": "127.0.0.2:1", "localhost:1": "localhost:1",
		"alias:1": ":1", "far:1": ":1", "unknown:1": ":1",
	} {
		if got := testMachine("").bindAddr(t.Context(), listed); got != want {
			t.Errorf("%s: %s, want %s", listed, got, want)
		}
	}
}
