package tlsconf

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/sha1"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode"

	"github.com/pavlo-v-chernykh/keystore-go/v4"
	"software.sslmate.com/src/go-pkcs12"
)

// Kafka's settings for the passwords of Java's stores.
const (
	KeyStorePassword   = "ssl.keystore.password"
	KeyPassword        = "ssl.key.password"
	TrustStorePassword = "ssl.truststore.password"
)

// CheckStoreType rejects a value of ssl.keystore.type or ssl.truststore.type whose files cannot be read. Which of the
// others it is does not matter: a file's content tells its format, and Java too reads PKCS#12 under the type JKS.
func CheckStoreType(upperCase string) error {
	if !slices.Contains([]string{"PEM", "JKS", "PKCS12"}, upperCase) {
		return fmt.Errorf("%.40q is none of PEM, JKS, PKCS12", upperCase)
	}
	return nil
}

// KeyStorePEM returns the private key and the certificate chain of a JKS or PKCS#12 file as PEM. Any other file is
// passed to DecryptKey. The key's password defaults to the store's.
func KeyStorePEM(file []byte, storePassword, keyPassword string) ([]byte, error) {
	switch {
	case isJKS(file):
		return jksKey(file, storePassword, cmp.Or(keyPassword, storePassword))
	case isPKCS12(file):
		return pkcs12Key(file, cmp.Or(storePassword, keyPassword), cmp.Or(keyPassword, storePassword))
	}
	return DecryptKey(file, cmp.Or(keyPassword, storePassword))
}

// TrustStorePEM returns the certificates that Java would trust in a JKS or PKCS#12 file as PEM: the trusted entries,
// and the own certificate of each key. Any other file is returned as it is.
func TrustStorePEM(file []byte, password string) ([]byte, error) {
	var trusted [][]byte
	var err error
	switch {
	case isJKS(file):
		trusted, err = jksTrusted(file, password)
	case isPKCS12(file):
		trusted, err = pkcs12Trusted(file, password)
	default:
		return file, nil
	}

	if err == nil && len(trusted) == 0 {
		err = errors.New("the store trusts no certificate; add one with: keytool -importcert -keystore FILE -file CA.pem")
	}
	return blocks("CERTIFICATE", trusted...), err
}

func isJKS(file []byte) bool { return bytes.HasPrefix(file, []byte("\xfe\xed\xfe\xed")) }

func isPKCS12(file []byte) bool { return pkcs12Start.MatchString(fmt.Sprintf("%.8x", file)) }

func blocks(label string, contents ...[]byte) (text []byte) {
	for _, der := range contents {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: label, Bytes: der})...)
	}
	return text
}

// latin1 is a password as the JKS library takes it, with one byte for each of Java's characters.
func latin1(password string) (narrow []byte) {
	for _, r := range password {
		narrow = append(narrow, byte(r))
	}
	return narrow
}

func beyondLatin1(password string) bool {
	return strings.ContainsFunc(password, func(r rune) bool { return r > unicode.MaxLatin1 })
}

func errBeyondLatin1(setting, command string) error {
	return fmt.Errorf("%s has a character beyond Latin-1, which is not supported for a JKS file; change the password "+
		"with: keytool %s -keystore FILE", setting, command)
}

// loadJKS reads a store. Its password only guards a digest, which Java does not check if no password is set.
func loadJKS(file []byte, password, setting string) (keystore.KeyStore, error) {
	store := keystore.New(keystore.WithOrderedAliases(), keystore.WithCaseExactAliases())
	rest := bytes.NewReader(file)
	err := store.Load(rest, latin1(password))

	// The library has no value for this error. It comes last, when the digest has been read.
	wrongDigest := err != nil && err.Error() == "got invalid digest"
	switch {
	case err == nil:
		return store, nil
	case wrongDigest && password == "":
		return store, store.Load(sealJKS(file[:len(file)-rest.Len()-sha1.Size]), nil)
	case wrongDigest && beyondLatin1(password):
		return store, errBeyondLatin1(setting, "-storepasswd")
	case wrongDigest:
		return store, fmt.Errorf("%s is wrong for this JKS file, or the file is damaged", setting)
	}
	return store, errors.New("the JKS file is incomplete or damaged; copy it again, as a binary file")
}

// sealJKS returns a store's entries with the digest of the empty password, since the library loads none without one.
func sealJKS(entries []byte) io.Reader {
	digest := sha1.Sum(slices.Concat([]byte("Mighty Aphrodite"), entries)) // the format's fixed salt
	return bytes.NewReader(slices.Concat(entries, digest[:]))
}

func jksKey(file []byte, storePassword, keyPassword string) ([]byte, error) {
	store, err := loadJKS(file, storePassword, KeyStorePassword)
	if err != nil {
		return nil, err
	}

	keys := slices.DeleteFunc(store.Aliases(), func(alias string) bool { return !store.IsPrivateKeyEntry(alias) })
	if len(keys) != 1 {
		return nil, fmt.Errorf("the JKS file has %d private keys, and a key store needs exactly one; "+
			"see them with: keytool -list -keystore FILE, and copy one with: keytool -importkeystore -srcalias NAME",
			len(keys))
	}

	entry, err := store.GetPrivateKeyEntry(keys[0], latin1(keyPassword))
	if err != nil && beyondLatin1(keyPassword) {
		return nil, errBeyondLatin1(KeyPassword, "-keypasswd -alias NAME")
	}
	if err != nil {
		return nil, fmt.Errorf("the key in the JKS file cannot be decrypted; check %s, which defaults to %s",
			KeyPassword, KeyStorePassword)
	}

	text := blocks("PRIVATE KEY", entry.PrivateKey)
	for _, certificate := range entry.CertificateChain {
		text = append(text, blocks("CERTIFICATE", certificate.Content)...)
	}
	return text, nil
}

func jksTrusted(file []byte, password string) (trusted [][]byte, err error) {
	store, err := loadJKS(file, password, TrustStorePassword)
	if err != nil {
		return nil, err
	}

	for _, alias := range store.Aliases() {
		if entry, err := store.GetTrustedCertificateEntry(alias); err == nil {
			trusted = append(trusted, entry.Certificate.Content)
		}
		if chain, err := store.GetPrivateKeyEntryCertificateChain(alias); err == nil && len(chain) > 0 {
			trusted = append(trusted, chain[0].Content)
		}
	}
	return trusted, nil
}

// openPKCS12 returns a file as the library can read it. Like Java, it takes any password for a file without a MAC.
func openPKCS12(file []byte, password string) (pfx, []byte, error) {
	outside, err := parsePFX(file)
	if err == nil && !outside.hasMAC {
		file, err = outside.seal(password)
	}
	return outside, file, err
}

func pkcs12Key(file []byte, password, keyPassword string) ([]byte, error) {
	outside, file, err := openPKCS12(file, password)
	if err != nil {
		return nil, pkcs12Error(err, KeyStorePassword)
	}

	// If the library gets past the MAC and fails, the key may have a password of its own.
	key, chain, _, err := pkcs12Entries(file, password)
	_, unsupported := errors.AsType[pkcs12.NotImplementedError](err)
	if err != nil && !unsupported && !isWrongPassword(err) {
		if err := outside.decryptKey(keyPassword); err != nil {
			return nil, err
		}
		file, err = outside.seal(password)
		if err == nil {
			key, chain, _, err = pkcs12Entries(file, password)
		}
	}
	if err != nil {
		return nil, pkcs12Error(err, KeyStorePassword)
	}

	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, pkcs12Error(err, KeyStorePassword)
	}
	return append(blocks("PRIVATE KEY", der), blocks("CERTIFICATE", encodings(chain)...)...), nil
}

func pkcs12Trusted(file []byte, password string) ([][]byte, error) {
	_, file, err := openPKCS12(file, password)
	if err != nil {
		return nil, pkcs12Error(err, TrustStorePassword)
	}

	trusted, err := pkcs12.DecodeTrustStore(file, password)
	if err == nil {
		return encodings(trusted), nil
	}

	// A key store can serve as a trust store too. The issuers in its key's chain are not trusted for that.
	_, chain, others, keyErr := pkcs12Entries(file, password)
	if keyErr != nil {
		return nil, pkcs12Error(err, TrustStorePassword)
	}
	return encodings(append(others, chain[0])), nil
}

// pkcs12Entries returns a file's key, that key's chain from its own certificate upwards, and the other certificates.
// The file lists them all in one row, in no fixed order.
func pkcs12Entries(file []byte, password string) (key any, chain, others []*x509.Certificate, err error) {
	key, first, rest, err := pkcs12.DecodeChain(file, password)
	if err != nil {
		return nil, nil, nil, err
	}
	all := append([]*x509.Certificate{first}, rest...)

	leaf := slices.IndexFunc(all, func(c *x509.Certificate) bool { return belongsTo(c, key) })
	if leaf < 0 {
		return nil, nil, nil, errors.New("no certificate belongs to its private key")
	}
	chain, others = chainFrom(all, leaf)
	return key, chain, others, nil
}

func belongsTo(certificate *x509.Certificate, key any) bool {
	signer, signs := key.(crypto.Signer)
	public, compares := certificate.PublicKey.(interface{ Equal(crypto.PublicKey) bool })
	return signs && compares && public.Equal(signer.Public())
}

func encodings(certificates []*x509.Certificate) (all [][]byte) {
	for _, c := range certificates {
		all = append(all, c.Raw)
	}
	return all
}

func isWrongPassword(err error) bool {
	return errors.Is(err, pkcs12.ErrIncorrectPassword) || errors.Is(err, pkcs12.ErrDecryption)
}

func pkcs12Error(err error, setting string) error {
	if isWrongPassword(err) {
		return fmt.Errorf("%s is missing or wrong for this PKCS#12 file, or the file is damaged", setting)
	}
	return fmt.Errorf("the PKCS#12 file cannot be used (%w); if it is whole, convert it with: %s", err, fromPKCS12)
}
