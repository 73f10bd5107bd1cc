package config

import (
	"cmp"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"

	"sekali/internal/broker/initial"
)

// imageSecrets is where the images of Apache and Confluent look for stores and the files with their passwords.
const imageSecrets = "/etc/kafka/secrets"

const (
	createTopicsVariable = "KAFKA_CREATE_TOPICS"
	separatorVariable    = "KAFKA_CREATE_TOPICS_SEPARATOR"
)

// storeFiles are the variables that name a file below imageSecrets, each with the setting that it fills: a location
// with the file's path, and a password with its content.
var storeFiles = [][2]string{
	{"KAFKA_SSL_KEYSTORE_FILENAME", "ssl.keystore.location"},
	{"KAFKA_SSL_KEYSTORE_CREDENTIALS", "ssl.keystore.password"},
	{"KAFKA_SSL_KEY_CREDENTIALS", "ssl.key.password"},
	{"KAFKA_SSL_TRUSTSTORE_FILENAME", "ssl.truststore.location"},
	{"KAFKA_SSL_TRUSTSTORE_CREDENTIALS", "ssl.truststore.password"},
}

// scriptVariables are no settings themselves. An image's script makes settings of them, and so does this file.
var scriptVariables = func() []string {
	all := []string{createTopicsVariable, separatorVariable}
	for _, pair := range storeFiles {
		all = append(all, pair[0])
	}
	return all
}()

// followStoreFiles turns the variables of storeFiles into settings. The images apply them only if an advertised
// listener's name ends in SSL, so only then do they win over a variable that names the setting itself.
func (l *Layer) followStoreFiles(variables map[string]string, secrets string) {
	win := strings.Contains(l.Values["advertised.listeners"], "SSL://")
	for _, pair := range storeFiles {
		variable, setting := pair[0], pair[1]
		if variables[variable] == "" || (l.Values[setting] != "" && !win) {
			continue
		}

		path := filepath.Join(secrets, variables[variable])
		if strings.HasSuffix(setting, ".location") {
			l.Values[setting] = path
			continue
		}

		// The error of the read is not shown, since people mistake this variable for the password itself.
		password, err := readSecretFile(path)
		if err != nil {
			l.refuse(variable, "it must name a readable file in "+secrets+" that holds the password")
		}
		l.Values[setting] = password
	}
}

// followAdvertisedHost gives advertised.host.name and the three settings that go with it the meaning that they had
// before Kafka 3.0. Most Compose files for wurstmeister's image have nothing else.
func (l *Layer) followAdvertisedHost() {
	host := l.Values["advertised.host.name"]
	if host == "" || l.Values["advertised.listeners"] != "" {
		return
	}

	port := cmp.Or(l.Values["port"], "9092")
	address := func(host, port string) string {
		return "PLAINTEXT://" + net.JoinHostPort(strings.Trim(host, "[]"), port)
	}
	l.Values["advertised.listeners"] = address(host, cmp.Or(l.Values["advertised.port"], port))
	l.listeners = address(cmp.Or(l.Values["host.name"], "0.0.0.0"), port)

	for _, name := range []string{"advertised.host.name", "advertised.port", "host.name", "port"} {
		delete(l.Values, name)
	}
}

// followCreateTopics turns the topics that wurstmeister's image creates into initial ones.
func (l *Layer) followCreateTopics(variables map[string]string) {
	separators := cmp.Or(variables[separatorVariable], ",")
	if separators == `$'\n'` { // as that image's manual writes a line feed
		separators = "\n"
	}
	entries := strings.FieldsFunc(variables[createTopicsVariable], func(r rune) bool {
		return strings.ContainsRune(separators, r)
	})
	list := strings.Join(strings.Fields(strings.Join(entries, " ")), " ")

	topics, err := initial.ParseTopics(list)
	if err != nil {
		l.refusals = append(l.refusals, fmt.Sprintf("%s: %v", createTopicsVariable, err))
	}
	if len(topics) == 0 {
		return
	}
	l.Values[initial.TopicsSetting] = list

	// That image's own settings file has this factor. Whether there are other brokers then shows in the topics.
	if _, set := l.Values[offsetsFactorSetting]; !set {
		l.Values[offsetsFactorSetting] = "1"
	}
	for _, t := range topics {
		if t.Replicas > 1 {
			l.signs = append(slices.Clip(l.signs), fmt.Sprintf("%s asks for %d replicas", createTopicsVariable, t.Replicas))
			return
		}
	}
}
