package peer

import (
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base32"
	"encoding/pem"
	"fmt"
	"math/big"
	"strings"
	"time"
)

const (
	// SecretMin is the length of the shortest secret, in bytes.
	SecretMin = 16
	// ServerName is in the certificate of every node.
	ServerName = "sekali-peer"

	// Nodes of different versions must derive the same keys: none of these may change.
	salt         = "sekali cluster keys 1"
	iterations   = 600_000
	secretPrefix = "sekali1-"
	secretBytes  = 30
)

// Certificates are valid at any time that a clock may show.
var (
	validFrom  = time.Unix(0, 0).UTC()
	validUntil = time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC)
)

// NewSecret returns a random secret of 240 bits, as text.
func NewSecret() string {
	var random [secretBytes]byte
	_, _ = rand.Read(random[:]) // never fails
	return secretPrefix + base32.StdEncoding.EncodeToString(random[:])
}

// Keys are a certificate authority and a node's key, the same for all who know the secret.
type Keys struct {
	public    bool // derived from no secret
	authority *x509.Certificate
	signer    ed25519.PrivateKey
	key       ed25519.PrivateKey
	leaf      []byte
}

// Derive makes the keys of a secret. An empty one gives keys that everybody knows, which Open accepts on loopback
// addresses only.
func Derive(secret []byte) (*Keys, error) {
	if n := len(secret); n > 0 && n < SecretMin {
		return nil, fmt.Errorf("the cluster secret has %d bytes and needs at least %d; `sekali cluster secret` prints one",
			n, SecretMin)
	}
	seeds, err := stretch(string(secret))
	if err != nil {
		return nil, fmt.Errorf("deriving keys from the cluster secret: %w", err)
	}

	k := &Keys{
		public: len(secret) == 0,
		signer: ed25519.NewKeyFromSeed(seeds[:ed25519.SeedSize]),
		key:    ed25519.NewKeyFromSeed(seeds[ed25519.SeedSize:]),
	}

	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "sekali cluster"},
		NotBefore: validFrom, NotAfter: validUntil,
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, k.signer.Public(), k.signer)
	if err == nil {
		k.authority, err = x509.ParseCertificate(der)
	}
	if err == nil {
		k.leaf, err = k.certify()
	}
	if err != nil {
		return nil, fmt.Errorf("making the cluster's certificates: %w", err)
	}
	return k, nil
}

// stretch turns a secret into two seeds. Anybody who connects sees a public key and can test guesses against it, so a
// secret that a person may have chosen goes through a slow function. One from NewSecret is beyond guessing.
func stretch(secret string) ([]byte, error) {
	text, prefixed := strings.CutPrefix(secret, secretPrefix)
	random, err := base32.StdEncoding.DecodeString(text)
	generated := prefixed && err == nil && len(random) == secretBytes

	master := []byte(secret)
	if !generated && secret != "" {
		master, err = pbkdf2.Key(sha256.New, secret, []byte(salt), iterations, sha256.Size)
		if err != nil {
			return nil, err
		}
	}
	return hkdf.Key(sha256.New, master, []byte(salt), "authority and node", 2*ed25519.SeedSize)
}

func (k *Keys) certify() ([]byte, error) {
	template := &x509.Certificate{
		SerialNumber: big.NewInt(2), Subject: pkix.Name{CommonName: ServerName}, DNSNames: []string{ServerName},
		NotBefore: validFrom, NotAfter: validUntil, KeyUsage: x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	return x509.CreateCertificate(rand.Reader, template, k.authority, k.key.Public(), k.signer)
}

// TLS returns a configuration for mutual TLS 1.3, for either end of a connection.
func (k *Keys) TLS() *tls.Config {
	roots := x509.NewCertPool()
	roots.AddCert(k.authority)
	return &tls.Config{
		MinVersion:   tls.VersionTLS13,
		Certificates: []tls.Certificate{{Certificate: [][]byte{k.leaf}, PrivateKey: k.key}},
		RootCAs:      roots, ServerName: ServerName,
		ClientCAs: roots, ClientAuth: tls.RequireAndVerifyClientCert,
		Time:                   func() time.Time { return validFrom },
		SessionTicketsDisabled: true, DynamicRecordSizingDisabled: true,
	}
}

// PEM returns the authority's certificate, the node's certificate and its key, for a server that takes its TLS
// settings from files.
func (k *Keys) PEM() (ca, cert, key []byte, err error) {
	key, err = x509.MarshalPKCS8PrivateKey(k.key)
	if err != nil {
		return nil, nil, nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: k.authority.Raw}),
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: k.leaf}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), nil
}
