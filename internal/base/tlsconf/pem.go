// Package tlsconf turns Kafka's ssl.* settings, PEM files and Java's stores into parts of a tls.Config, for the daemon
// and its tools. Its errors never hold the content of a file.
package tlsconf

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"sekali/internal/base/textfile"
)

// KeyPair reads a private key and its certificate chain. Both may be the same file. An encrypted key needs DecryptKey
// first.
func KeyPair(chain, key []byte) (tls.Certificate, error) {
	chainPEM, err := normalize(chain)
	if err != nil {
		return tls.Certificate{}, err
	}
	keyPEM, err := normalize(key)
	if err != nil {
		return tls.Certificate{}, err
	}

	pair, err := pairInAnyOrder(chainPEM, keyPEM)
	keyBlock := firstBlock(keyPEM, "PRIVATE KEY")
	switch {
	case err == nil:
		return pair, nil
	case keyBlock == nil:
		return pair, missing("private key", "PRIVATE KEY", keyPEM)
	case keyBlock.Type == "DSA PRIVATE KEY", isDSA(keyBlock.Bytes):
		return pair, errDSA
	case firstBlock(chainPEM, "CERTIFICATE") == nil:
		return pair, missing("certificate", "CERTIFICATE", chainPEM)
	}
	return pair, fmt.Errorf("%w; the file needs one private key, its certificate, and those of the issuers", err)
}

// Trust adds the certificates of a file to pool. It is an error if the file has none that can be used.
func Trust(pool *x509.CertPool, file []byte) error {
	text, err := normalize(file)
	if err != nil || pool.AppendCertsFromPEM(text) {
		return err
	}
	if block := firstBlock(text, "CERTIFICATE"); block != nil {
		if _, err := x509.ParseCertificate(block.Bytes); err != nil {
			return fmt.Errorf("%w; write it again with: openssl x509 -in FILE -out FILE.pem", err)
		}
	}
	return missing("certificate", "CERTIFICATE", text)
}

// Damage describes the certificates of a usable file that KeyPair or Trust skip or cannot parse; nil if there are none.
func Damage(file []byte) error {
	text, err := normalize(file)
	if err != nil {
		return err
	}

	// encoding/pem skips a damaged block silently, so the markers are counted by hand, and compared with the certificates
	// that parse. A marker that is cut off counts too.
	begun, whole := 0, len(certificatesIn(text))
	for line := range strings.Lines(string(text)) {
		isOther := beginMarker.MatchString(line) && !strings.Contains(line, " CERTIFICATE-----")
		if strings.HasPrefix(line, "-----B") && !isOther {
			begun++
		}
	}
	headless := bytes.Count(text, []byte("END CERTIFICATE-----")) - bytes.Count(text, []byte("BEGIN CERTIFICATE-----"))
	begun += max(headless, 0)

	switch {
	case whole < begun:
		return fmt.Errorf("only %d of its %d certificates can be used; copy the others again with their BEGIN and END "+
			"lines", whole, begun)
	case bytes.Contains(text, []byte("-\x00-\x00-\x00B\x00")):
		return errors.New("a part of the file is UTF-16 and is skipped; save all of it as UTF-8")
	}
	return nil
}

// missing explains why text has no block with that label.
func missing(what, label string, text []byte) error {
	switch {
	case bytes.Contains(text, []byte("-----BEGIN PKCS7-----")):
		return errors.New("the file is PKCS#7; convert it with: openssl pkcs7 -print_certs -in FILE.p7b -out FILE.pem")
	case bytes.Contains(text, []byte(label+"-----")):
		return fmt.Errorf("the %s in PEM form is incomplete or damaged; copy it again with its BEGIN and END lines", what)
	}
	return fmt.Errorf("no %s in PEM form; add its block, which starts with a BEGIN %s line", what, label)
}

func firstBlock(text []byte, label string) *pem.Block {
	for {
		block, rest := pem.Decode(text)
		if block == nil || strings.HasSuffix(block.Type, label) {
			return block
		}
		text = rest
	}
}

var (
	// Text in front of a BEGIN marker disables its block, unless it is the END marker of another.
	beginMarker = regexp.MustCompile(`(?m)^[ \t]*(-----BEGIN [A-Z0-9 ]+-----)\s*`)
	endMarker   = regexp.MustCompile(`\s*(-----END [A-Z0-9 ]+-----)\x{feff}?`)
	pkcs12Start = regexp.MustCompile(`^30(80|81..|82....|83......)020103`)
)

// normalize returns a file as encoding/pem reads it: UTF-8, LF, and each marker on a line of its own. Blocks lose their
// line ends when they are concatenated or written into a properties file.
func normalize(file []byte) ([]byte, error) {
	decoded := textfile.Decode(file)
	if !strings.Contains(decoded, "-----BEGIN ") {
		return nil, cmp.Or(binaryFormat(file), textfile.CheckLines(decoded))
	}

	var text []byte
	for line := range strings.Lines(decoded) {
		text = append(append(text, strings.TrimSpace(line)...), '\n')
	}
	text = beginMarker.ReplaceAll(endMarker.ReplaceAll(text, []byte("\n$1\n")), []byte("$1\n"))
	return otherLabel.ReplaceAllFunc(text, relabel), nil
}

const fromPKCS12 = "openssl pkcs12 -in FILE.p12 -nodes -out FILE.pem"

// binaryFormat names the format of a key store that is not PEM, with the command that converts it; nil for others.
func binaryFormat(file []byte) error {
	// The first bytes, in hex: the magic numbers of JKS and JCEKS, or an ASN.1 sequence as certificates and keys have it.
	switch start := fmt.Sprintf("%.8x", file); {
	case strings.HasPrefix(start, "feedfeed"), strings.HasPrefix(start, "cececece"):
		return errors.New("the file is a Java store (JKS or JCEKS) that is not read here; convert it with: " +
			"keytool -importkeystore -srckeystore FILE.jks -destkeystore FILE.p12 -deststoretype PKCS12 && " + fromPKCS12)
	case pkcs12Start.MatchString(start):
		return errors.New("the file is PKCS#12, and this setting takes PEM; convert it with: " + fromPKCS12)
	case strings.HasPrefix(start, "308"), strings.HasPrefix(start, "3077"), strings.HasPrefix(start, "302e02"):
		return errors.New("the file is DER, which is not read; convert a certificate with: " +
			"openssl x509 -inform der -in FILE -out FILE.pem, a key with: openssl pkey -inform der -in FILE -out FILE.pem")
	}
	return nil
}
