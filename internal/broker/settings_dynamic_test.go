package broker

import (
	"crypto/tls"
	"crypto/x509/pkix"
	"strings"
	"testing"

	"sekali/coord"
)

func TestKeyStoreChangesAtRunTime(t *testing.T) {
	s := startSecure(t, nil)
	serial := func() int64 {
		t.Helper()
		c, err := tls.Dial("tcp", s.at("SSL"), s.ca.client(""))
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = c.Close() }()
		return c.ConnectionState().PeerCertificates[0].SerialNumber.Int64()
	}
	const name = "listener.name.ssl.ssl.keystore.location"
	change := func(validateOnly bool, file string) error {
		return s.settings.Change(false, validateOnly, func(own map[string]string) error {
			if own[name] = file; file == "" {
				delete(own, name)
			}
			return nil
		})
	}
	first := serial()
	key, cert := s.ca.sign(pkix.Name{CommonName: "node"}, false)
	putFile(t, s.fs, "/tls/next.pem", s.ca.file(key, cert))
	if err := change(false, "/tls/missing.pem"); err == nil || !strings.Contains(err.Error(), "missing.pem") {
		t.Errorf("a missing file: %v", err)
	}
	if err := change(true, "/tls/next.pem"); err != nil || serial() != first {
		t.Errorf("only validated: %v, certificate %d", err, serial())
	}
	if err := change(false, "/tls/next.pem"); err != nil || serial() != cert.SerialNumber.Int64() {
		t.Errorf("changed: %v, certificate %d", err, serial())
	}
	s.stop()
	s.node = start(t, func(c *Config) {
		c.Store.FS, c.Listeners, c.Security = s.fs, s.cfg.Listeners, s.cfg.Security
	})
	if serial() != cert.SerialNumber.Int64() {
		t.Error("a restart brought the first certificate back")
	}
	if err := change(false, ""); err != nil || serial() != first {
		t.Errorf("deleted: %v, certificate %d", err, serial())
	}
}

func TestVerificationChangesAtRunTime(t *testing.T) {
	n := startNode(t)
	c := n.dial()
	for _, on := range []string{"false", "true"} {
		mustAlter(t, c, "", set("transaction.partition.verification.enable", on))
		codes := n.engine.Confirm(coord.Part{TxnID: "unknown", TPs: make([]coord.TP, 1)}, false, nil)
		if (codes[0] != nil) != (on == "true") {
			t.Errorf("verification %s: a write outside any transaction gets %v", on, codes[0])
		}
	}
}

// A stored setting that this version cannot take is left out and told; the node starts and the others hold.
func TestStoredSettingsThatCannotBe(t *testing.T) {
	n := startNode(t)
	put := func(map[string]string) (map[string]string, error) {
		return map[string]string{"num.partitions": "3", "gone.setting": "1", "log.retention.ms": "x",
			"max.connection.creation.rate": "many", "log.local.retention.ms": "-3", "max.connections": "9"}, nil
	}
	if err := n.store.UpdateBroker("", put); err != nil {
		t.Fatal(err)
	}
	fs := n.fs
	n.stop()
	var lines logLines
	n = startNodeOn(t, fs, func(c *Config) { c.Log = lines.logger() })
	if got := n.settings.Current().ConnsMax; got != 9 {
		t.Errorf("max.connections is %d, want 9", got)
	}
	for _, name := range []string{
		"num.partitions", "gone.setting", "log.retention.ms", "max.connection.creation.rate", "log.local.retention.ms",
	} {
		if said := lines.with("setting", name); len(said) != 1 {
			t.Errorf("%s: log lines %v, want one", name, said)
		}
	}
}
