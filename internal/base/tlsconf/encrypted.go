package tlsconf

import (
	"bytes"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
)

const encryptedLabel = "ENCRYPTED PRIVATE KEY"

var (
	errKeyPassword = errors.New(KeyPassword + " is missing or wrong for the encrypted private key, or the key is damaged")
	errKeyDamaged  = errors.New("the encrypted private key is incomplete or damaged; copy it again")
	errDSA         = errors.New("the private key is DSA, which TLS 1.3 has dropped and sekali does not support; have " +
		"the certificate issued for an RSA or EC key, as from: keytool -genkeypair -keyalg RSA")
)

// encryptedKey is EncryptedPrivateKeyInfo of RFC 5958.
type encryptedKey struct {
	Scheme pkix.AlgorithmIdentifier
	Data   []byte
}

// DecryptKey returns a PEM text with its encrypted private key, if it has one, also in the clear. That copy comes
// first, where KeyPair looks for it.
func DecryptKey(file []byte, password string) ([]byte, error) {
	text, _ := normalize(file) // KeyPair reports it
	block := firstBlock(text, "PRIVATE KEY")

	var key []byte
	var err error
	switch {
	case block == nil:
		return file, nil
	case block.Type == encryptedLabel:
		key, err = decryptPKCS8(block.Bytes, password)
	case hasCipherHeader(block):
		key, err = decryptTraditional(block, password)
	default:
		return file, nil
	}

	if err != nil {
		return nil, err
	}
	return append(blocks("PRIVATE KEY", key), text...), nil
}

func decryptPKCS8(der []byte, password string) ([]byte, error) {
	var encrypted encryptedKey
	if !parses(der, &encrypted) {
		return nil, errKeyDamaged
	}

	key, err := encrypted.decrypt(password)
	switch {
	case err != nil:
		return nil, err
	case !isSequence(key): // a wrong password can give valid padding
		return nil, errKeyPassword
	case isDSA(key):
		return nil, errDSA
	}
	return key, nil
}

// hasCipherHeader recognizes OpenSSL's traditional encryption, which librdkafka reads.
func hasCipherHeader(block *pem.Block) bool { return block.Headers["DEK-Info"] != "" }

func decryptTraditional(block *pem.Block, password string) ([]byte, error) {
	//nolint:staticcheck // It is deprecated as a padding oracle for senders of ciphertexts. This one is the operator's.
	key, err := x509.DecryptPEMBlock(block, []byte(password))
	switch {
	case err != nil && !errors.Is(err, x509.IncorrectPasswordError):
		return nil, unknownEncryption(block.Headers["DEK-Info"])
	case err != nil, !isSequence(key):
		return nil, errKeyPassword
	}
	return key, nil
}

func unknownEncryption(name string) error {
	return fmt.Errorf("the private key's encryption %.40q is not supported; encrypt it again with: "+
		"openssl pkcs8 -topk8 -v2 aes-256-cbc -in KEY.pem -out NEW.pem", name)
}

// isDSA looks for the algorithm's identifier, 1.2.840.10040.4.1, at the start of a PKCS#8 key.
func isDSA(key []byte) bool {
	return bytes.Contains(key[:min(len(key), 24)], []byte("\x06\x07\x2a\x86\x48\xce\x38\x04\x01"))
}

// parses reports whether der is exactly one value of the type that into points to.
func parses(der []byte, into any) bool {
	rest, err := asn1.Unmarshal(der, into)
	return err == nil && len(rest) == 0
}

func isSequence(der []byte) bool { return parses(der, new([]asn1.RawValue)) }
