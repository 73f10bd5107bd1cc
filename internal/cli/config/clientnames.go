package config

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"sekali/internal/broker/settings"
)

const securityProtocol = "security.protocol"

// clientSettings are the security settings of a client file: those of Kafka's Java client, then those of librdkafka
// (kcat). True marks the ones that make sense only for somebody who wants TLS or SASL.
var clientSettings = withOAuth(map[string]bool{
	securityProtocol: true, "sasl.mechanism": true, "sasl.jaas.config": true,
	"ssl.truststore.location": true, "ssl.truststore.certificates": true, "ssl.truststore.type": false,
	"ssl.keystore.location": true, "ssl.keystore.key": true, "ssl.keystore.certificate.chain": true,
	"ssl.keystore.type": false, "ssl.endpoint.identification.algorithm": false,
	"ssl.protocol": true, "ssl.enabled.protocols": true, "ssl.cipher.suites": true,
	"ssl.keystore.password": true, "ssl.key.password": true, "ssl.truststore.password": true,

	"sasl.mechanisms": true, "sasl.username": true, "sasl.password": true, "ssl.ca.location": true, "ssl.ca.pem": true,
	"ssl.certificate.location": true, "ssl.certificate.pem": true, "ssl.key.location": true, "ssl.key.pem": true,
})

// brokersOnly are settings that people copy from a broker's file to a client's, where Java ignores them.
var brokersOnly = map[string]bool{
	"ssl.client.auth": true, "ssl.principal.mapping.rules": true, "sasl.enabled.mechanisms": true,
	"sasl.mechanism.inter.broker.protocol": true, "sasl.mechanism.controller.protocol": true,
}

func clientUses(name string) bool {
	_, ok := clientSettings[name]
	return ok || name == "bootstrap.servers" || name == "metadata.broker.list"
}

// mayShow reports whether messages may show the value of a client's setting.
func mayShow(name string) bool {
	return clientUses(name) && !settings.NamesSecret(name) && name != "ssl.key.pem"
}

var (
	notInName = regexp.MustCompile(`[^a-z0-9]`)
	// protocolInside finds the setting where a stray backslash or a missing line end has made it part of a value.
	protocolInside = regexp.MustCompile(`(?i)security[\W_]*protocol["']?\s*[=: ]\s*["']?(ssl|sasl)`)
	protocolName   = regexp.MustCompile(`(?i)secur|proto`)
	addressName    = regexp.MustCompile(`(?i)^(boot?strap([._-]?servers?)?|brokers?([._-]list)?)$`)
	protectedValue = regexp.MustCompile(`(?i)^\W*(ssl|tls|sasl_\w+)\W*$`)
	layerInName    = regexp.MustCompile(`(?i)ssl|tls|sasl|[^ -~]`)
	declines       = regexp.MustCompile(`(?i)^(|false|no|off|0|plaintext)$`)
)

// checkClientNames rejects the settings that ask for protection and would be ignored. Other settings are accepted: the
// file may serve other clients too.
func checkClientNames(l *Layer) error {
	protocol := strings.ToUpper(l.Values[securityProtocol])
	for _, name := range slices.Sorted(maps.Keys(l.Values)) {
		value, shown := l.Values[name], settings.ShownName(name)
		if protocol == "" && protocolInside.MatchString(value) {
			return fmt.Errorf("%s is part of the value of %s; put it at the start of a line, with no backslash before",
				securityProtocol, shown)
		}
		if clientUses(name) {
			continue
		}

		meant := nearClientSetting(name)
		if meant == "" && protocol == "" {
			looksLikeProtocol := protocolName.MatchString(name) && protectedValue.MatchString(value)
			if protocolInside.MatchString(name+" "+value) || looksLikeProtocol {
				meant = securityProtocol
			}
		}

		ofLayer := strings.HasPrefix(name, "ssl.") || strings.HasPrefix(name, "sasl.")
		switch {
		case ofLayer && value == "": // it asks for nothing
		case protocol != "" && (brokersOnly[name] || choosesPartOfJava(name, value)):
		case meant == securityProtocol && strings.EqualFold(value, "PLAINTEXT"):
			l.warnf("%s is ignored, did you mean %s?", shown, meant)
		case meant != "":
			return fmt.Errorf("%s is not understood here, did you mean %s?", shown, meant)
		case addressName.MatchString(name) && l.Values["bootstrap.servers"] == "":
			l.warnf("%s is ignored, did you mean bootstrap.servers?", shown)
		case strings.HasPrefix(name, "sasl.login.refresh."):
			l.warnf("%s is ignored: a token is renewed after half of its lifetime", shown)
		case ofLayer:
			return fmt.Errorf("%s is not understood here; remove it to connect without", shown)
		case name == "enable.ssl.certificate.verification":
			if declines.MatchString(value) {
				l.warnf("%s is ignored: the certificate is always verified; name its issuer in ssl.ca.location", name)
			}
		case !strings.HasSuffix(protocol, "SSL") && layerInName.MatchString(name) && !declines.MatchString(value):
			l.warnf("%s is ignored; only %s turns on TLS or SASL", shown, securityProtocol)
		}
	}
	return nil
}

// nearClientSetting returns the security setting that a name misses by letter case, punctuation or a few letters.
func nearClientSetting(name string) string {
	letters := notInName.ReplaceAllString(strings.ToLower(name), "")

	// The tolerance grows with the length of the known name, up to 3 edits. After a match only a nearer one counts.
	best, at := "", len(letters)
	for _, known := range slices.Sorted(maps.Keys(clientSettings)) {
		want := strings.ReplaceAll(known, ".", "")
		if near(letters, want, min(len(want)/5, 3, at-1)) {
			best, at = known, distance(letters, want)
		}
	}
	return best
}

// checkUnused rejects ssl.* and sasl.* settings in a file that names no protocol, since its author expects them to
// protect the connection. Where the file chooses a protocol without them, they give a warning.
func checkUnused(l *Layer, protocol string) error {
	var unused []string
	asks := false
	for _, name := range slices.Sorted(maps.Keys(l.Values)) {
		protects, known := clientSettings[name]
		layer := "SASL"
		if strings.HasPrefix(name, "ssl.") {
			layer = "SSL"
		}
		if known && name != securityProtocol && l.Values[name] != "" && !strings.Contains(protocol, layer) {
			unused = append(unused, name)
			asks = asks || protects
		}
	}

	if protocol == "" && asks {
		return fmt.Errorf("%s would have no effect without %s; set that to SSL, SASL_SSL or SASL_PLAINTEXT, or to "+
			"PLAINTEXT to connect without protection", strings.Join(unused, ", "), securityProtocol)
	}
	if len(unused) > 0 {
		l.warnf("no effect with %s=%s: %s", securityProtocol, cmp.Or(protocol, "PLAINTEXT"), strings.Join(unused, ", "))
	}
	return nil
}
