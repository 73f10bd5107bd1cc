package tlsconf

import (
	"crypto/x509"
	"errors"
	"strings"
)

// Kafka's settings whose value is PEM text.
const (
	InlineKey   = "ssl.keystore.key"
	InlineChain = "ssl.keystore.certificate.chain"
	InlineTrust = "ssl.truststore.certificates"
)

// IsInline reports whether a setting is one of those, for a listener or for all.
func IsInline(setting string) bool {
	return strings.HasSuffix(setting, InlineKey) || strings.HasSuffix(setting, InlineChain) ||
		strings.HasSuffix(setting, InlineTrust)
}

// Kafka's images write a variable into a properties file, so people escape its line ends as they would there.
var lineEscapes = strings.NewReplacer(`\n`, "\n", `\r`, "", `\`, "")

// Inline returns the PEM text in the value of a setting.
func Inline(value string) []byte { return []byte(lineEscapes.Replace(value)) }

// CheckInlineKey rejects a value that holds no private key. It does not need the key's password.
func CheckInlineKey(value string) error {
	text, _ := normalize(Inline(value))
	block := firstBlock(text, "PRIVATE KEY")
	if block == nil || !isSequence(block.Bytes) && !hasCipherHeader(block) {
		return errors.New("the value must be a whole private key in PEM form; continue its lines with a backslash, or " +
			"name a file in ssl.keystore.location")
	}
	return nil
}

// CheckInlineCertificates rejects a value that holds no certificate.
func CheckInlineCertificates(value string) error {
	if Trust(x509.NewCertPool(), Inline(value)) != nil {
		return errors.New("the value must be whole certificates in PEM form; continue their lines with a backslash, or " +
			"name a file in ssl.keystore.location or ssl.truststore.location")
	}
	return nil
}
