package config

import (
	"regexp"
	"slices"
	"strings"

	"sekali/broker"
)

// containerVariable matches the KAFKA_* variables that are no settings: those of Kafka's start scripts, and those that
// Docker and Kubernetes make for a service called kafka.
var containerVariable = regexp.MustCompile(`^KAFKA_((\w+_)?(OPTS|SERVICE_(HOST|PORT\w*)|PORT_\d+_(TCP|UDP)\w*)=|` +
	`(\w+_)?PORT=(tcp|udp)://|(TOOLS_)?LOG4J_|JMX_|(VERSION|HOME|DEBUG)=)`)

const kafkaEnvSource = "KAFKA_* environment"

// variableWords turn a variable into a name as Kafka's container images do.
var variableWords = strings.NewReplacer("___", "-", "__", "_", "_", ".")

// KafkaEnv takes settings from KAFKA_* variables, and from KAFKA_CFG_* ones, which win. Images have variables of their
// own, so one that names no setting gives a warning, unless it is a near miss of a setting or asks for TLS or SASL:
// Resolve rejects those.
func KafkaEnv(environ []string) Layer {
	l := Layer{Source: kafkaEnvSource, Values: map[string]string{}, fromKafka: true}
	var unknown []string
	for _, word := range slices.Sorted(slices.Values(environ)) {
		variable, value, _ := strings.Cut(word, "=")
		rest, ok := strings.CutPrefix(variable, "KAFKA_")
		if ok && strings.Contains(value, "java.security.auth.login.config") {
			l.warnf("the JAAS file of %s is not read; create its users with: sekali user set NAME", broker.ShownName(variable))
		}
		if variable == "CLUSTER_ID" {
			unknown = append(unknown, variable)
		}
		if !ok || containerVariable.MatchString(word) {
			continue
		}
		rest, wins := strings.CutPrefix(rest, "CFG_")
		name := variableWords.Replace(strings.ToLower(rest))
		if !meantAsSetting(name) {
			unknown = append(unknown, broker.ShownName(variable))
		} else if _, set := l.Values[name]; wins || !set {
			l.Values[name] = strings.TrimSpace(value)
			if name == "advertised.listeners" {
				l.listeners = imageListeners(l.Values[name], wins)
			}
		}
	}
	if len(unknown) > 0 {
		l.warnf("variables that name no setting are ignored: %s", strings.Join(unknown, ", "))
	}
	return l
}

func meantAsSetting(name string) bool {
	first, _, _ := strings.Cut(name, ".")
	return isOurs(name) || kafkaKnows(name) || declaresProvider(name) ||
		slices.Contains([]string{"ssl", "sasl", "tls", "authorizer", "listener"}, first) ||
		slices.ContainsFunc(KnownSettings(), func(known string) bool { return near(name, known, 2) })
}

// near reports whether two names differ by at most that many single-character edits.
func near(a, b string, edits int) bool {
	return max(len(a)-len(b), len(b)-len(a)) <= edits && distance(a, b) <= edits
}
