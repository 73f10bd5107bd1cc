package tlsconf

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"testing"
	"time"
)

// A renewed chain takes over in these cases if a client that trusts the root accepts it.
func TestRenewalAgreesWithAClient(t *testing.T) {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	issue := func(subject, issuer string, days int) *x509.Certificate {
		template := &x509.Certificate{
			Subject: pkix.Name{CommonName: subject}, NotBefore: now.AddDate(-1, 0, 0), NotAfter: now.AddDate(0, 0, days),
			BasicConstraintsValid: true, IsCA: subject != "node",
		}
		parent := &x509.Certificate{Subject: pkix.Name{CommonName: issuer}}

		raw, err := x509.CreateCertificate(rand.Reader, template, parent, key.Public(), key)
		if err != nil {
			t.Fatal(err)
		}
		return certificatesIn(blocks("CERTIFICATE", raw))[0]
	}
	validityOf := func(chain ...*x509.Certificate) Validity {
		return ChainValidity(blocks("CERTIFICATE", encodings(chain)...))
	}

	node, ca, crossed := issue("node", "ca", 9), issue("ca", "root", 9), issue("root", "old root", -1)
	roots := x509.NewCertPool()
	roots.AddCert(issue("root", "root", 9))

	for name, chain := range map[string][]*x509.Certificate{
		"an expired cross-signed root": {node, ca, crossed},
		"its expired signer too":       {node, ca, crossed, issue("old root", "old root", -1)},
		"an old copy of the root":      {node, ca, issue("root", "root", -1)},
		"two copies of the issuer":     {node, issue("ca", "root", -1), ca},
		"an expired issuer":            {node, issue("ca", "root", -1)},
		"an expired own certificate":   {issue("node", "ca", -1), ca},
	} {
		sent := x509.NewCertPool()
		for _, c := range chain {
			sent.AddCert(c)
		}
		_, rejected := chain[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: sent, CurrentTime: now})

		for _, old := range []Validity{validityOf(node, ca), validityOf(node, ca, crossed)} {
			if err := validityOf(chain...).MayReplace(old, now); (err == nil) != (rejected == nil) {
				t.Errorf("with %s, the renewal says %v and a client %v", name, err, rejected)
			}
		}
	}

	lower := issue("ca", "upper", 9)
	old := validityOf(node, lower, issue("upper", "root", 9))
	if validityOf(node, lower, issue("upper", "root", -1)).MayReplace(old, now) == nil {
		t.Error("an expired copy of an intermediate certificate replaces a valid one")
	}
}
