package broker

import (
	"crypto/x509/pkix"
	"path"
	"testing"

	"sekali/internal/broker/settings"
	"sekali/internal/vfs"
)

func TestRelativeFilesDoNotFollowChdir(t *testing.T) {
	ca := newSigner(t)
	t.Chdir(t.TempDir())
	home, err := vfs.CurrentWorkDir()
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"tls/first.pem", "tls/second.pem"} {
		putFile(t, vfs.OS(), name, ca.file(ca.sign(pkix.Name{CommonName: "node"}, false)))
	}
	n := start(t, func(c *Config) {
		c.Store.FS, c.Store.Dir = nil, "data"
		c.Listeners = append(c.Listeners, Listener{Name: "SSL", Addr: "127.0.0.1:0"})
		securitySet(t, "ssl.keystore.location=tls/first.pem", "sekali.tier.ca.file=tls/first.pem")(c)
	})
	t.Chdir(t.TempDir())

	if _, err := n.securities[1].tls.read(); err != nil {
		t.Errorf("the key store is not found again: %v", err)
	}
	err = n.settings.Change(false, false, func(set map[string]string) error {
		set["listener.name.ssl."+settings.KeyStoreSetting] = "tls/second.pem"
		return nil
	})
	if err != nil {
		t.Errorf("a key store that is named at run time: %v", err)
	}

	conf := n.settings.Current()
	for got, want := range map[string]string{
		conf.Tier().CAFile:                 path.Join(string(home), "tls/first.pem"),
		conf.Get("log.dir"):                path.Join(string(home), "data"),
		conf.Get(settings.KeyStoreSetting): "tls/first.pem",
	} {
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
