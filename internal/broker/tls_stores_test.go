package broker

import (
	"crypto/tls"
	"crypto/x509/pkix"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"sekali/internal/clock"
	"sekali/internal/vfs"
)

func TestStoreIsAFileOrASetting(t *testing.T) {
	ca := newSigner(t)
	text := string(ca.file(ca.sign(pkix.Name{CommonName: "node"}, false)))
	const (
		own   = "listener.name.a."
		file  = "ssl.keystore.location"
		key   = "ssl.keystore.key"
		chain = "ssl.keystore.certificate.chain"
	)

	for _, c := range []struct {
		given []string
		want  string // the source, or the error
	}{
		{[]string{key, chain}, key + " and " + chain},
		{[]string{file, own + key, own + chain}, key + " and " + chain},
		{[]string{own + file, key, chain}, file + " /node.pem"},
		{[]string{file, key, chain}, "both " + file + " and " + key},
		{[]string{file, chain}, "both " + file + " and " + chain},
		{[]string{key}, "needs the key's certificates in " + chain},
	} {
		conf := Defaults()
		for _, name := range c.given {
			value := text
			if strings.HasSuffix(name, file) {
				value = "/node.pem"
			}
			if err := conf.Set(name, value); err != nil {
				t.Fatal(err)
			}
		}

		var files tlsFiles
		err := files.chooseStores(&conf, "A")
		got := files.keySource()
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%q: %s, want %s", c.given, got, c.want)
		}
	}
}

func TestHalfWrittenChainStaysOutOfForce(t *testing.T) {
	ca, fs, clk := newSigner(t), vfs.NewMem(), clock.NewSim(clock.Real().Wall())
	store := func(name string) []byte { return ca.file(ca.sign(pkix.Name{CommonName: name}, false)) }
	files := tlsFiles{keyStore: "/tls/node.pem"}
	putFile(t, fs, files.keyStore, store("old"))
	s, err := newTLSSource(files, fs, clk, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}

	after := func(file []byte) tls.Certificate {
		putFile(t, fs, files.keyStore, file)
		clk.Advance(tlsLookEvery)
		return s.config().Certificates[0]
	}
	renewed := slices.Concat(store("new"), store("issuer"))

	if got := after(renewed[:len(renewed)-100]).Leaf.Subject.CommonName; got != "old" {
		t.Errorf("the %s certificate is served without its issuer", got)
	}
	if got := after(renewed); got.Leaf.Subject.CommonName != "new" || len(got.Certificate) != 2 {
		t.Errorf("the whole file gives %v in a chain of %d", got.Leaf.Subject, len(got.Certificate))
	}
}
