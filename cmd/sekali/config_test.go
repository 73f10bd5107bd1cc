package main

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"sekali/internal/cli/config"
)

// TestNoAdminPort: the admin port is turned off by the same word in every layer.
func TestNoAdminPort(t *testing.T) {
	env, _ := config.Env([]string{"SEKALI_ADMIN=none"})
	for _, l := range []config.Layer{
		{Source: "file", Values: map[string]string{"sekali.admin": "none"}}, env,
		{Source: "flag", Values: (&serveCmd{Admin: "none"}).flags()},
	} {
		if c, err := config.Resolve(l); err != nil || c.Admin != "" {
			t.Errorf("%s: admin port %q, %v", l.Source, c.Admin, err)
		}
	}
}

// TestPrintedConfigRoundTrips: what --print-config writes is a file that means the same.
func TestPrintedConfigRoundTrips(t *testing.T) {
	set := map[string]string{
		"log.dir": t.TempDir(), "listeners": "PLAINTEXT://0.0.0.0:9192,IN://127.0.0.1:9193",
		"advertised.listeners": "PLAINTEXT://broker.example:9192", "log.retention.minutes": "7", "num.partitions": "6",
		"sekali.durability": "written",
	}
	c, err := config.Resolve(config.Layer{Source: "--set", Values: set})
	if err != nil {
		t.Fatal(err)
	}
	var first bytes.Buffer
	if err := printConfig(&first, c, false); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "printed.properties")
	if err := os.WriteFile(path, first.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	file, err := config.File(path)
	if err != nil {
		t.Fatal(err)
	}
	again, err := config.Resolve(file)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range append([]string{"log.retention.ms"}, config.KnownSettings()...) {
		if a, b := c.Get(name), again.Get(name); a != b && file.Values[name] != b {
			t.Errorf("%s: %q became %q", name, a, b)
		}
	}
	if again.Store.Topic.RetainMs != 7*60*1000 || again.Listeners[0].Advertise != "broker.example:9192" {
		t.Errorf("retention %d, listeners %v", again.Store.Topic.RetainMs, again.Listeners)
	}
}
