package tlsconf

import (
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
)

// Policy is the TLS versions and cipher suites that may be used. The zero value leaves both to crypto/tls.
type Policy struct {
	min, max uint16
	suites   []uint16 // of all versions; nil: the defaults
}

// versions by their names in Java. Zero marks those that old files list and current Java versions disable.
var versions = map[string]uint16{
	"TLSV1.3": tls.VersionTLS13, "TLSV1.2": tls.VersionTLS12,
	"TLSV1.1": 0, "TLSV1": 0, "SSLV3": 0, "SSLV2": 0, "SSLV2HELLO": 0,
}

// NewPolicy reads the values of ssl.enabled.protocols and ssl.cipher.suites; empty ones mean the defaults. A version
// for which no suite is listed is disabled.
func NewPolicy(enabledProtocols, cipherSuites string) (Policy, error) {
	enabled, err := parseVersions(enabledProtocols)
	if err != nil {
		return Policy{}, fmt.Errorf("ssl.enabled.protocols: %w", err)
	}

	var p Policy
	if len(words(cipherSuites)) > 0 {
		suites, err := parseSuites(cipherSuites)
		if err != nil {
			return p, fmt.Errorf("ssl.cipher.suites: %w", err)
		}
		var usable []uint16
		for _, s := range suites {
			p.suites = append(p.suites, s.ID)
			usable = append(usable, s.SupportedVersions...)
		}
		enabled = slices.DeleteFunc(enabled, func(v uint16) bool { return !slices.Contains(usable, v) })
		if len(enabled) == 0 {
			return p, errors.New("ssl.cipher.suites has no suite for a version in ssl.enabled.protocols; add one")
		}
	}

	p.min, p.max = slices.Min(enabled), slices.Max(enabled)
	return p, nil
}

// CheckProtocol rejects a value of ssl.protocol with which Java would use neither TLS 1.2 nor 1.3.
func CheckProtocol(protocol string) error {
	if name := strings.ToUpper(protocol); versions[name] == 0 && !slices.Contains([]string{"", "TLS", "SSL"}, name) {
		return fmt.Errorf("%.40q is none of TLSv1.3, TLSv1.2, TLS", protocol)
	}
	return nil
}

// ForClient applies ssl.protocol. As in Kafka it is the highest version that a client offers, and does not limit a
// server.
func (p Policy) ForClient(protocol string) (Policy, error) {
	if err := CheckProtocol(protocol); err != nil {
		return p, fmt.Errorf("ssl.protocol: %w", err)
	}
	if v := versions[strings.ToUpper(protocol)]; v != 0 {
		if v < p.min {
			return p, fmt.Errorf("ssl.protocol=%s is excluded by ssl.enabled.protocols or ssl.cipher.suites", protocol)
		}
		p.max = min(p.max, v)
	}
	return p, nil
}

// Apply sets the versions, the suites and VerifyConnection. crypto/tls has no setting for the suites of TLS 1.3, so a
// handshake that ends with one that is not listed is rejected.
func (p Policy) Apply(c *tls.Config) {
	c.MinVersion, c.MaxVersion = p.min, p.max
	c.CipherSuites = p.suites
	if p.suites == nil {
		return
	}

	c.VerifyConnection = func(s tls.ConnectionState) error {
		if !slices.Contains(p.suites, s.CipherSuite) {
			return fmt.Errorf("the handshake chose %s, which is not in ssl.cipher.suites", tls.CipherSuiteName(s.CipherSuite))
		}
		return nil
	}
}

// Steer makes a server choose a listed TLS 1.3 suite; call it from GetConfigForClient. It blanks the other suites in
// the client's offer, which crypto/tls shares with hello. Apply does not depend on it: where it has no effect, or the
// client has to repeat its hello, the handshake fails.
func (p Policy) Steer(hello *tls.ClientHelloInfo) {
	if p.suites == nil || p.max < tls.VersionTLS13 {
		return
	}
	for i, id := range hello.CipherSuites {
		// The ids of the TLS 1.3 suites share their upper byte.
		if id>>8 == tls.TLS_AES_128_GCM_SHA256>>8 && !slices.Contains(p.suites, id) {
			hello.CipherSuites[i] = 0 // TLS_NULL_WITH_NULL_NULL, which is never chosen
		}
	}
}

func words(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' || unicode.IsSpace(r) })
}

func parseVersions(list string) ([]uint16, error) {
	if len(words(list)) == 0 {
		return []uint16{tls.VersionTLS12, tls.VersionTLS13}, nil
	}

	var enabled []uint16
	for _, name := range words(list) {
		v, known := versions[strings.ToUpper(name)]
		if !known {
			return nil, fmt.Errorf("%.40q is none of TLSv1.2, TLSv1.3", name)
		}
		if v != 0 {
			enabled = append(enabled, v)
		}
	}

	if len(enabled) == 0 {
		return nil, errors.New("versions before TLSv1.2 are not supported; add TLSv1.2 or TLSv1.3")
	}
	return enabled, nil
}

// parseSuites skips the standard suites that crypto/tls lacks, and those with RC4 or 3DES, which Java disables.
func parseSuites(list string) ([]*tls.CipherSuite, error) {
	known := append(tls.CipherSuites(), tls.InsecureCipherSuites()...)
	var suites []*tls.CipherSuite
	for _, word := range words(list) {
		name := strings.ToUpper(word)
		i := slices.IndexFunc(known, func(s *tls.CipherSuite) bool { return s.Name == name })
		switch {
		case !strings.HasPrefix(name, "TLS_") && !strings.HasPrefix(name, "SSL_"):
			return nil, fmt.Errorf("%.60q is not understood; use standard names such as TLS_AES_256_GCM_SHA384", word)
		case i >= 0 && !strings.Contains(name, "_RC4_") && !strings.Contains(name, "_3DES_"):
			suites = append(suites, known[i])
		}
	}

	if len(suites) == 0 {
		return nil, errors.New("none of the suites is supported; add one such as TLS_AES_256_GCM_SHA384")
	}
	return suites, nil
}
