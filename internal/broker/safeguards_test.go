package broker

import (
	"context"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"sekali/internal/access/auth"
	"sekali/internal/access/safeguard"
	"sekali/internal/base/retention"
	"sekali/internal/vfs"
	"sekali/meta"
)

const (
	withLogins = "listeners=SASL_PLAINTEXT://127.0.0.1:0"
	withACLs   = "authorizer.class.name=acl"
)

func onDiskWith(t *testing.T, fs vfs.FS, settings ...string) func(*Config) {
	return func(c *Config) {
		c.Store.FS = fs
		securitySet(t, settings...)(c)
	}
}

// configOn is the daemon's default configuration, with a free port.
func configOn(t *testing.T, fs vfs.FS, settings ...string) Config {
	c := Defaults()
	c.Listeners[0].Addr, c.Admin = "127.0.0.1:0", ""
	c.Log, c.Store.Dir = slog.New(slog.DiscardHandler), "/data"
	onDiskWith(t, fs, settings...)(&c)
	return c
}

func wantOpenFails(t *testing.T, want string, c Config) {
	t.Helper()
	s, err := Open(t.Context(), c)
	if err == nil {
		t.Fatalf("the node has started, want %q; its shutdown: %v", want, s.Shutdown(context.Background()))
	}
	if !strings.Contains(err.Error(), want) {
		t.Fatalf("got %q, want %q", err, want)
	}
}

func wantRefusal(t *testing.T, want string, fs vfs.FS, settings ...string) {
	t.Helper()
	wantOpenFails(t, want, configOn(t, fs, settings...))
}

func changeMeta(n *node, ops ...meta.Op) {
	n.t.Helper()
	if _, err := n.meta.Txn(n.t.Context(), nil, ops); err != nil {
		n.t.Fatal(err)
	}
}

func TestALockedNodeDoesNotComeUpOpen(t *testing.T) {
	const openWeb = "sekali.http.listeners=PLAINTEXT://127.0.0.1:0"
	fs := vfs.NewMem()
	run := func(settings ...string) { start(t, onDiskWith(t, fs, settings...)).stop() }
	run(withLogins, withACLs)

	wantRefusal(t, "--set sekali.security.remove=acls,logins", fs)
	wantRefusal(t, "that had ACLs, and", fs, withLogins)
	wantRefusal(t, "that had ACLs, and", fs, "sekali.security.remove=logins")
	wantRefusal(t, "that had ACLs and", fs, "sekali.restored.open=true")
	wantRefusal(t, "remove=logins-on-every-listener", fs, withLogins, withACLs, openWeb)

	run(withLogins, withACLs, openWeb, "sekali.security.remove=logins-on-every-listener")
	run(withLogins, withACLs, openWeb)
	run("sekali.security.remove=acls,logins")
	run()

	run(withLogins)
	wantRefusal(t, "remove=logins", fs)
}

func TestASafeguardThatAnEarlierReleaseRanWithoutIsNotRequired(t *testing.T) {
	fs := vfs.NewMem()
	n := start(t, onDiskWith(t, fs))
	changeMeta(n, meta.Op{Key: safeguard.Key,
		Value: []byte(`["ACLs","a listener with logins","logins on every listener"]`)})
	n.stop()

	start(t, onDiskWith(t, fs, withLogins)).stop()
	start(t, onDiskWith(t, fs, withLogins)).stop()
	wantRefusal(t, "that had a listener with logins and logins on every listener, and", fs)
}

func TestATrialOfARestoredDirectoryKeepsTheCheck(t *testing.T) {
	fs := vfs.NewMem()
	n := start(t, onDiskWith(t, fs, withLogins, withACLs))
	changeMeta(n, meta.Op{Key: retention.RestoredKey, Value: []byte("1")})
	n.stop()

	for range 2 {
		start(t, onDiskWith(t, fs, "sekali.restored.open=true")).stop()
		wantRefusal(t, "--set sekali.restored.open=true", fs)
	}
	start(t, onDiskWith(t, fs, withLogins, withACLs)).stop()
	wantRefusal(t, "remove=acls,logins", fs, "sekali.restored.open=true")
}

func TestEachNodeOfAClusterKeepsItsSafeguards(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var settings []string
		c := startTrio(t, func(c *Config) { securitySet(t, settings...)(c) })
		restart := func(id int32, with ...string) {
			c.stop(id)
			settings = with
			c.start(id)
		}
		refused := func(id int32, forget ...meta.Op) {
			t.Helper()
			c.stop(id)
			changeMeta(c.node(3), forget...)
			settings = nil
			wantOpenFails(t, "that had ACLs, and", c.config(id, newMetaGate(c.meta)))
			settings = []string{withACLs}
			c.start(id)
		}

		restart(1, withACLs)
		restart(2) // its turn has not come yet
		refused(1, meta.Op{Key: "unrelated"})

		own := meta.Op{Key: safeguard.NodePrefix + "1"}
		refused(1, own)                             // as after 0.8.0
		refused(1, own, meta.Op{Key: "settings/1"}) // as a new node

		restart(1, "sekali.security.remove=acls")
		restart(1)
	})
}

func TestANodeWithLoginsHasNoOpenListenerThatNobodyChose(t *testing.T) {
	const bareWeb, webLogins = "sekali.http.listeners=127.0.0.1:0", "sekali.http.listeners=SASL_PLAINTEXT://127.0.0.1:0"
	wantRefusal(t, "protocol in sekali.http.listeners", vfs.NewMem(), withLogins, bareWeb)
	wantRefusal(t, "protocol in sekali.http.listeners", vfs.NewMem(), withLogins, bareWeb, withACLs)
	wantRefusal(t, "protocol in listeners", vfs.NewMem(), webLogins)

	for status, settings := range map[int][]string{
		http.StatusNotFound:     {withLogins, "sekali.http.listeners=PLAINTEXT://127.0.0.1:0"},
		http.StatusForbidden:    {withLogins, "sekali.http.listeners=PLAINTEXT://127.0.0.1:0", withACLs},
		http.StatusUnauthorized: {bareWeb, "listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT"},
	} {
		start(t, securitySet(t, settings...)).webClient().want(status, "", "GET /v1/topics/t", "")
	}
}

func TestAnUnknownNameKeepsItsSaltThroughARestart(t *testing.T) {
	salts := func(fs vfs.FS) (both [2]string) {
		n := start(t, onDiskWith(t, fs, withLogins))
		defer n.stop()

		for i, mechanism := range []string{auth.ScramSHA256, auth.ScramSHA512} {
			challenge, _, err := n.auth.NewLogin(mechanism).Step([]byte("n,,n=stranger,r=abc"))
			if err != nil {
				t.Fatal(err)
			}
			both[i] = strings.Split(string(challenge), ",")[1]
		}
		return both
	}

	fs := vfs.NewMem()
	before, after := salts(fs), salts(fs)
	if before != after || before[0] == before[1] {
		t.Errorf("the salts are %q, and after a restart %q; a user keeps one for each mechanism", before, after)
	}
	if salts(vfs.NewMem()) == before {
		t.Error("the salts depend on the process, and not on the data")
	}
}

func TestAURLWithAPasswordIsNoValueOfASetting(t *testing.T) {
	c := Defaults()
	err := c.Set("sekali.tier.endpoint", "https://ana:hunter2@example.com")
	if err == nil || strings.Contains(err.Error()+c.Get("sekali.tier.endpoint"), "hunter2") {
		t.Errorf("got %v, and the value %q", err, c.Get("sekali.tier.endpoint"))
	}
	if err := c.Set("ssl.key.password", "a://b:c@d"); err != nil {
		t.Errorf("a password that looks like a URL: %v", err)
	}
}

func TestAProgramThatOpensALockedDirectoryShowsNoConsole(t *testing.T) {
	fs := vfs.NewMem()
	start(t, onDiskWith(t, fs, withLogins)).stop()

	c := configOn(t, fs, "sekali.admin=127.0.0.1:0")
	c.Listeners = nil
	s, err := Open(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	n := &node{Server: s, t: t}
	n.serve()
	browse(t, "http://"+n.AdminAddr().String()+"/console/nodes", nil).has("status 403", "!"+n.clusterID)
	n.stop()

	wantRefusal(t, "remove=logins", fs)
}

func TestAdminPortHidesTheCommandLine(t *testing.T) {
	n := start(t, securitySet(t, "sekali.admin=127.0.0.1:0"))
	if code, body := get(t, "http://"+n.AdminAddr().String()+"/debug/pprof/cmdline"); code != http.StatusNotFound {
		t.Errorf("status %d: %q", code, body)
	}
}
