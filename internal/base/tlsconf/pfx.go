package tlsconf

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha1"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"

	"software.sslmate.com/src/go-pkcs12"
)

// pfx is the outside of a PKCS#12 file (RFC 7292), which needs no password. The library that reads the inside has no
// limit on iterations, wants a MAC, and has one password for the file and its key. Java's files may differ, so they are
// checked here, and written again in memory as the library wants them.
type pfx struct {
	safes  []contentInfo
	hasMAC bool
}

type pfxPDU struct {
	Version int
	Safes   contentInfo
	MAC     macData `asn1:"optional"`
}

type contentInfo struct {
	Type    asn1.ObjectIdentifier
	Content asn1.RawValue `asn1:"tag:0,explicit,optional"`
}

type macData struct {
	Digest struct {
		Algorithm pkix.AlgorithmIdentifier
		Sum       []byte
	}
	Salt       []byte
	Iterations int `asn1:"optional,default:1"`
}

// encryptedSafe leaves out the ciphertext, which follows the scheme.
type encryptedSafe struct {
	Version int
	Info    struct {
		Type   asn1.ObjectIdentifier
		Scheme pkix.AlgorithmIdentifier
	}
}

type safeBag struct {
	Type       asn1.ObjectIdentifier
	Value      asn1.RawValue `asn1:"tag:0,explicit"`
	Attributes asn1.RawValue `asn1:"optional"`
}

var (
	oidSHA1            = asn1.ObjectIdentifier{1, 3, 14, 3, 2, 26}
	oidData            = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 7, 1}
	oidKeyBag          = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 12, 10, 1, 1}
	oidEncryptedKeyBag = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 12, 10, 1, 2}
)

var errPFXDamaged = errors.New("it is incomplete, damaged or not in DER")

// parsePFX rejects a file that asks for too many iterations. It cannot see a key inside an encrypted safe, where
// neither Java nor OpenSSL puts one.
func parsePFX(file []byte) (p pfx, err error) {
	var pdu pfxPDU
	if !parses(file, &pdu) || !pdu.Safes.holds(&p.safes) {
		return p, errPFXDamaged
	}
	p.hasMAC = len(pdu.MAC.Digest.Algorithm.Algorithm) > 0

	schemes := []pkix.AlgorithmIdentifier{pdu.MAC.Digest.Algorithm}
	for _, safe := range p.safes {
		if len(safe.Content.Bytes) == 0 {
			return p, errPFXDamaged
		}

		var encrypted encryptedSafe
		if parses(safe.Content.Bytes, &encrypted) {
			schemes = append(schemes, encrypted.Info.Scheme)
		}
		for _, bag := range safe.bags() {
			var key encryptedKey
			if bag.Type.Equal(oidEncryptedKeyBag) && parses(bag.Value.Bytes, &key) {
				schemes = append(schemes, key.Scheme)
			}
		}
	}

	for _, scheme := range schemes {
		if _, err := saltOf(scheme); err != nil {
			return p, err
		}
	}
	return p, checkIterations(pdu.MAC.Iterations)
}

// holds parses content that is not encrypted.
func (c contentInfo) holds(into any) bool {
	var data []byte
	return c.Type.Equal(oidData) && parses(c.Content.Bytes, &data) && parses(data, into)
}

// bags returns none for an encrypted safe.
func (c contentInfo) bags() (bags []safeBag) {
	if !c.holds(&bags) {
		return nil
	}
	return bags
}

// decryptKey replaces the encrypted key by the key itself.
func (p pfx) decryptKey(password string) error {
	for i, safe := range p.safes {
		bags := safe.bags()
		for j, bag := range bags {
			if !bag.Type.Equal(oidEncryptedKeyBag) {
				continue
			}
			key, err := decryptPKCS8(bag.Value.Bytes, password)
			if err != nil {
				return err
			}

			bags[j] = safeBag{Type: oidKeyBag, Value: tagged(key)}
			p.safes[i], _, err = plainContent(bags)
			return err
		}
	}
	return nil
}

// seal writes the file with a MAC for a password. That MAC protects nothing: the result never leaves this package.
func (p pfx) seal(password string) ([]byte, error) {
	safes, covered, err := plainContent(p.safes)
	if err != nil {
		return nil, err
	}

	params := saltedParams{Salt: make([]byte, 8), Iterations: 1}
	mac := hmac.New(sha1.New, params.pkcs12KDF(password, forMAC, sha1.Size))
	mac.Write(covered)

	pdu := pfxPDU{Version: 3, Safes: safes, MAC: macData{Salt: params.Salt, Iterations: params.Iterations}}
	pdu.MAC.Digest.Algorithm.Algorithm = oidSHA1
	pdu.MAC.Digest.Sum = mac.Sum(nil)
	return asn1.Marshal(pdu)
}

// plainContent is the opposite of holds. It also returns the encoding of the value.
func plainContent(value any) (contentInfo, []byte, error) {
	der, err := asn1.Marshal(value)
	data, dataErr := asn1.Marshal(der)
	return contentInfo{oidData, tagged(data)}, der, cmp.Or(err, dataErr)
}

func tagged(der []byte) asn1.RawValue {
	return asn1.RawValue{Class: asn1.ClassContextSpecific, IsCompound: true, Bytes: der}
}

// decryptRC2 hands the key to the PKCS#12 library in a file of its own, since only that library has the cipher.
func (k encryptedKey) decryptRC2(password string) ([]byte, error) {
	der, err := asn1.Marshal(k)
	keys, _, keysErr := plainContent([]safeBag{{Type: oidEncryptedKeyBag, Value: tagged(der)}})
	certificates, _, certificatesErr := plainContent([]safeBag{})
	file, sealErr := pfx{safes: []contentInfo{keys, certificates}}.seal(password)
	if cmp.Or(err, keysErr, certificatesErr, sealErr) != nil {
		return nil, errKeyDamaged
	}

	//nolint:staticcheck // Its key is not in PKCS#8, which KeyPair does not mind. The other calls need a certificate.
	found, err := pkcs12.ToPEM(file, password)
	if err != nil {
		return nil, errKeyPassword
	}
	return found[0].Bytes, nil
}
