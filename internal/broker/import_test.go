package broker

import (
	"errors"
	"strings"
	"testing"

	"sekali/internal/access/auth"
	kt "sekali/internal/kraft/krafttest"
	"sekali/internal/storage/store"
	"sekali/internal/vfs"
	"sekali/meta"
)

// The ACLs, users and run-time settings of a Kafka directory are in force after the import; the rest is named.
func TestImportAccessAndSettings(t *testing.T) {
	m := vfs.NewMem()
	onDisk := func(c *Config) { c.Store.FS = m }
	n := start(t, onDisk)
	id := n.topic("orders", 1, nil)
	n.stop()
	if err := errors.Join(m.Remove("/data/"+store.FormatFile), m.Remove("/data/"+meta.LogName)); err != nil {
		t.Fatal(err)
	}
	key := auth.FromSalted(auth.SHA256, []byte("salt"), []byte("salted"), 4096)
	kt.Log(t, m, "/data", "00000000000000000000.log", 0, kt.Record(2, kt.Text("orders"), id[:]),
		kt.Broker("", "log.retention.ms", "5000"), kt.Broker("1", "log.retention.ms", "-1"),
		kt.Broker("", "max.connections", "77"), kt.Broker("1", "listener.name.tls.ssl.key.password", "hunter2"),
		kt.ACL(1, "orders", "User:*", byte(auth.Read), byte(auth.Allow)),
		kt.ACL(2, "orders", "User:eve", byte(auth.Read), byte(auth.Deny)), kt.ACL(3, "orders", "User:eve", 99, 2),
		kt.User("alice", key.Salt, key.StoredKey, key.ServerKey), kt.User("short", key.Salt, key.Salt, key.Salt))

	wantRefusal(t, "that had ACLs and a listener with logins", m)
	logged := loggedRun(t, onDiskWith(t, m, "sekali.security.remove=acls,logins"), func(*node) {})
	wantOnce(t, logged, `"log.retention.ms=-1 for broker 1"`, `"max.connections=77 for all brokers"`,
		`setting=listener.name.tls.ssl.key.password`, `what="an ACL" permission=DENY principal=User:eve`,
		`what="a SCRAM credential" user=short`, `ACLs are stored but not enforced`)
	stored, err := vfs.ReadFile(m, "/data/"+meta.LogName)
	if err != nil || strings.Contains(logged+string(stored), "hunter2") {
		t.Errorf("the password was logged or stored, %v", err)
	}

	n = start(t, func(c *Config) { c.Store.FS, c.Security.Authorizer = m, "acl" })
	if ms := n.store.Catalog().ByName["orders"].Config.RetainMs; ms != -1 || n.settings.Current().ConnsMax != 77 {
		t.Errorf("retention %d, %d connections", ms, n.settings.Current().ConnsMax)
	}
	for user, want := range map[string]bool{"User:alice": true, "User:eve": false} {
		who := auth.Principal{Name: user, Host: "192.0.2.1"}
		if got := n.authorizer.May(who, auth.Read, auth.Topic, "orders"); got != want {
			t.Errorf("%s may read: %v", user, got)
		}
	}
	if c, _ := n.auth.User("alice"); string(c[auth.SHA256].StoredKey) != string(key.StoredKey) {
		t.Errorf("alice has %+v", c)
	}
}
