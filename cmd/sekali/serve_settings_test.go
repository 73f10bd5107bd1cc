package main

import (
	"os"
	"path/filepath"
	"testing"

	"sekali/internal/storage/store"
)

func TestAdvertiseFlag(t *testing.T) {
	for flag, want := range map[string]string{
		"node:1":             "PLAINTEXT://node:1,SSL://other:2",
		"PLAINTEXT://node:1": "PLAINTEXT://node:1,SSL://other:2",
		"ssl://node:1":       "SSL://node:1",
		"NOBODY://node:1":    "",
	} {
		cmd := serveCmd{Listen: "PLAINTEXT://:1,SSL://:2", Advertise: flag,
			Set: []string{"advertised.listeners=SSL://other:2"}}
		conf, err := cmd.config()
		if (err != nil) != (want == "") || err == nil && conf.Get("advertised.listeners") != want {
			t.Errorf("--advertise %s: %v, %v; want %q", flag, conf, err, want)
		}
	}
}

// The printed configuration must give a node the id that the original settings give it.
func TestPrintedNodeID(t *testing.T) {
	fresh, used := t.TempDir(), t.TempDir()
	identity := "version=1\ncluster.id=c2VrYWxpLWNvbXBhdC0xMg\nnode.id=4\n"
	ok(t, os.WriteFile(filepath.Join(used, store.PropertiesFile), []byte(identity), 0o600))
	for _, c := range [][3]string{
		{fresh, "num.partitions=1", "1"}, {fresh, "node.id=0", "0"}, {fresh, "broker.id=7", "7"},
		{used, "num.partitions=1", "4"}, {used, "node.id=0", "4"}, {used, "broker.id=7", "4"},
	} {
		conf, err := (&serveCmd{Data: c[0], Set: []string{c[1]}}).config()
		ok(t, err)
		printed, err := effective(conf)
		ok(t, err)
		values := map[string]string{}
		for _, s := range printed {
			values[s.Name] = s.Value
		}
		if values["node.id"] != c[2] {
			t.Errorf("%s: node.id=%s is printed, want %s", c[1], values["node.id"], c[2])
		}
	}
}
