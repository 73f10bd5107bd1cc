package config

import (
	"errors"
	"maps"
	"regexp"
	"slices"
	"strings"

	"sekali/internal/broker/settings"
)

var (
	layerSection = regexp.MustCompile(`(?i)^(ssl|tls|sasl)$`)
	layerInValue = regexp.MustCompile(`(?i)(^|[^a-z])(ssl|tls|sasl)([^a-z]|$)`)
)

// checkClientForm finds protection that is asked for in the syntax of another kind of file: PEM, YAML or a shell
// script. Java's syntax accepts nearly any text, so such a file would otherwise mean a plain connection.
func checkClientForm(l *Layer) error {
	protocol, named := l.Values[securityProtocol]
	if named && protocol == "" {
		l.warnf("%s is empty, so the connection has neither TLS nor SASL; write PLAINTEXT if that is meant",
			securityProtocol)
	}
	if strings.HasSuffix(strings.ToUpper(protocol), "SSL") {
		return nil
	}

	if _, isPEM := l.Values["-----BEGIN"]; isPEM && protocol == "" {
		return errors.New("this is a PEM file; name it in a properties file with the lines security.protocol=SSL and " +
			"ssl.truststore.location=FILE")
	}

	// In YAML, a section named ssl, tls or sasl asks for protection by an "enabled" that does not decline. In rpk's
	// files, which have kafka_api, the section asks by being there.
	_, isRPK := l.Values["kafka_api"]
	enabled := l.Values["enabled"]
	impliedByRPK := isRPK && enabled == ""
	asks := !declines.MatchString(enabled) || impliedByRPK
	for _, name := range slices.Sorted(maps.Keys(l.Values)) {
		value := l.Values[name]
		section := layerSection.MatchString(name) && (value == "" || value == "{}")
		switch {
		case section && asks && protocol == "":
			return errors.New("this looks like YAML with TLS or SASL, and only properties are read; write lines such " +
				"as security.protocol=SSL")
		case section && value == "", !strings.Contains(name, ".") && layerInValue.MatchString(value):
			l.warnf("the line that begins with %s is ignored; only %s turns on TLS or SASL", settings.ShownName(name),
				securityProtocol)
		}
	}
	return nil
}
