package suite

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"net"
	"slices"
	"time"
)

// SelfSigned returns a new key with its certificate for 127.0.0.1, as PEM that sekali and Kafka read, and the
// configuration of a client that trusts it.
func SelfSigned() (keyStore []byte, trust *tls.Config, _ error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}

	self := &x509.Certificate{Subject: pkix.Name{CommonName: "bench"}, IPAddresses: []net.IP{{127, 0, 0, 1}},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0)}
	certificate, errCertificate := x509.CreateCertificate(rand.Reader, self, self, key.Public(), key)
	private, errKey := x509.MarshalPKCS8PrivateKey(key)
	keyStore = slices.Concat(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}),
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}))

	trust = &tls.Config{RootCAs: x509.NewCertPool()}
	trust.RootCAs.AppendCertsFromPEM(keyStore)
	return keyStore, trust, errors.Join(errCertificate, errKey)
}
