package config

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"sekali/internal/broker/settings"
)

// platformVariable matches the variables that Docker and Kubernetes make for a service called kafka, and those that
// only describe an installation of Kafka.
var platformVariable = regexp.MustCompile(`^KAFKA_((\w+_)?(SERVICE_(HOST|PORT\w*)|PORT_\d+_(TCP|UDP)\w*)=|` +
	`(\w+_)?PORT=(tcp|udp)://|(VERSION|HOME|DEBUG)=)`)

const kafkaEnvSource = "KAFKA_* environment"

// variableWords turn a variable into a name as Kafka's container images do.
var variableWords = strings.NewReplacer("___", "-", "__", "_", "_", ".")

// KafkaEnv takes settings from KAFKA_* variables, and from KAFKA_CFG_* ones, which win. It follows the variables that
// the start scripts of Kafka's images act on, or names what replaces them. Any other gives a warning, unless it is a
// near miss of a setting or concerns security: Resolve rejects those.
func KafkaEnv(environ []string) Layer { return readKafkaEnv(environ, imageSecrets) }

func readKafkaEnv(environ []string, secrets string) Layer {
	l := Layer{Source: kafkaEnvSource, Values: map[string]string{}, fromKafka: true}
	variables := map[string]string{}
	for _, word := range slices.Sorted(slices.Values(environ)) {
		if !platformVariable.MatchString(word) {
			variable, value, _ := strings.Cut(word, "=")
			variables[variable] = strings.TrimSpace(value)
		}
	}

	var unknown []string
	for _, variable := range slices.Sorted(maps.Keys(variables)) {
		value := variables[variable]
		switch {
		case slices.Contains(scriptVariables, variable):
			l.variables = append(l.variables, variable)
		case l.replace(variable, value): // it has been warned of or refused
		case !strings.HasPrefix(variable, "KAFKA_"):
		case l.setFrom(variable, value):
			l.variables = append(l.variables, shownVariable(variable))
		case mayAskForProtection(variable, value):
			l.refuse(variable, "it looks like a security setting, and sekali has none of that name; see docs/security.md")
		default:
			unknown = append(unknown, shownVariable(variable))
		}
	}
	if len(unknown) > 0 {
		l.warnf("variables that name no setting are ignored: %s", strings.Join(unknown, ", "))
	}

	l.followAdvertisedHost()
	l.followStoreFiles(variables, secrets)
	l.followCreateTopics(variables)
	return l
}

// setFrom takes the setting that a KAFKA_* variable stands for, and reports whether there is one.
func (l *Layer) setFrom(variable, value string) bool {
	rest, wins := strings.CutPrefix(strings.TrimPrefix(variable, "KAFKA_"), "CFG_")
	name := variableWords.Replace(strings.ToLower(rest))
	if !meantAsSetting(name) {
		return false
	}

	if _, set := l.Values[name]; wins || !set {
		l.Values[name] = value
		if name == "advertised.listeners" {
			l.listeners = imageListeners(value, wins)
		}
	}
	return true
}

var plainVariable = regexp.MustCompile(`^[A-Z_]{1,120}$`)

// shownVariable is what a message may show of a variable's name. One of an unusual form may have a secret run into it.
func shownVariable(variable string) string {
	if plainVariable.MatchString(variable) {
		return variable
	}
	return settings.ShownName(variable)
}

// meantAsSetting reports whether a name is a setting, concerns security, or is a likely typo of a setting. Resolve
// rejects the unknown ones among these, where other variables only give a warning.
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
