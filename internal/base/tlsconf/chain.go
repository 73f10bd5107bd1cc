package tlsconf

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"encoding/pem"
	"regexp"
	"slices"
)

// certificatesIn returns those of a normalized text that can be parsed.
func certificatesIn(text []byte) (all []*x509.Certificate) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		if certificate, err := x509.ParseCertificate(block.Bytes); err == nil {
			all = append(all, certificate)
		}
	}
	return all
}

// chainFrom follows the issuers of all[leaf], up to a self-signed certificate or one whose issuer is not among all.
func chainFrom(all []*x509.Certificate, leaf int) (chain, others []*x509.Certificate) {
	others = slices.Clone(all)
	for next := leaf; next >= 0; {
		last := others[next]
		chain = append(chain, last)
		others = slices.Delete(others, next, next+1)
		if bytes.Equal(last.RawIssuer, last.RawSubject) {
			break
		}
		next = slices.IndexFunc(others, func(c *x509.Certificate) bool { return bytes.Equal(c.RawSubject, last.RawIssuer) })
	}
	return chain, others
}

// pairInAnyOrder is tls.X509KeyPair for a chain that need not begin with the key's own certificate.
func pairInAnyOrder(chainPEM, keyPEM []byte) (tls.Certificate, error) {
	pair, err := tls.X509KeyPair(chainPEM, keyPEM)
	block := firstBlock(keyPEM, "PRIVATE KEY")
	if err == nil || block == nil || Damage(chainPEM) != nil {
		return pair, err
	}

	all, key := certificatesIn(chainPEM), pem.EncodeToMemory(block)
	leaf := slices.IndexFunc(all, func(c *x509.Certificate) bool {
		_, err := tls.X509KeyPair(blocks("CERTIFICATE", c.Raw), key)
		return err == nil
	})
	if leaf < 0 {
		return pair, err
	}

	chain, _ := chainFrom(all, leaf)
	return tls.X509KeyPair(blocks("CERTIFICATE", encodings(chain)...), key)
}

// otherLabel matches the certificates that Kafka reads and encoding/pem's users skip.
var otherLabel = regexp.MustCompile(`(?m)^-----BEGIN (TRUSTED|X509) CERTIFICATE-----\n[^-]*-----END [A-Z0-9 ]+-----$`)

// relabel turns such a block into an ordinary one. OpenSSL's TRUSTED CERTIFICATE is followed by the uses for which it
// is trusted and rejected. Systems list their distrusted CAs in that way, and those that may sign only mail or code. So
// a certificate stays as it is if it has a rejected use, or only trusted ones other than TLS.
func relabel(text []byte) []byte {
	block, _ := pem.Decode(text)
	if block == nil {
		return text
	}

	var certificate asn1.RawValue
	var uses struct {
		Trusted  []asn1.ObjectIdentifier `asn1:"optional"`
		Rejected []asn1.ObjectIdentifier `asn1:"optional,tag:0"`
	}
	rest, err := asn1.Unmarshal(block.Bytes, &certificate)
	if err != nil || len(rest) > 0 && !parses(rest, &uses) || len(uses.Rejected) > 0 {
		return text
	}
	if len(uses.Trusted) > 0 && !slices.ContainsFunc(uses.Trusted, allowsTLS) {
		return text
	}
	return blocks("CERTIFICATE", certificate.FullBytes)
}

// allowsTLS reports whether an extended key usage is serverAuth, clientAuth or anyExtendedKeyUsage.
func allowsTLS(use asn1.ObjectIdentifier) bool {
	return slices.Contains([]string{"1.3.6.1.5.5.7.3.1", "1.3.6.1.5.5.7.3.2", "2.5.29.37.0"}, use.String())
}
