package config

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// reaction is what a start does about a variable that it cannot follow.
type reaction int

const (
	warn      reaction = iota
	refuse             // whoever set it relies on a protection, or the node could not be reached
	meanOther          // it warns, and takes the node for one of several
)

const usersAdvice = "users are kept in the data directory: create the first with SEKALI_INITIAL_USER and " +
	"SEKALI_INITIAL_PASSWORD_FILE, and the others with `sekali user set NAME`"

// replacements are the variables of Kafka's images that sekali cannot follow, each with what takes its place. A pattern
// is matched against the beginning of NAME=VALUE, and the first match counts.
var replacements = []struct {
	pattern  *regexp.Regexp
	reaction reaction
	advice   string
}{
	{begins(`KAFKA_\w+=.*java\.security\.auth\.login\.config`), refuse, "a JAAS file is not read; " + usersAdvice},
	{begins(`KAFKA_\w*OPTS=.*-D(java\.security\.(krb5|policy|properties)|javax\.net\.ssl|jdk\.tls)`), refuse,
		"Java's security properties have no effect; use the ssl.* settings of docs/security.md"},
	// The values allow and disallow install no security manager.
	{begins(`KAFKA_\w*OPTS=.*-Djava\.security\.manager(=default|=\w+\.|=?(\s|$))`), refuse,
		"there is no Java machine; confine the process by its container"},
	{begins(`KAFKA_(CLIENT|BROKER)_(USER|PASSWORD)S?(_FILE)?=`), refuse, usersAdvice},
	{begins(`KAFKA_(INTER_BROKER|CONTROLLER)_(USER|PASSWORD)(_FILE)?=`), refuse,
		"nodes authenticate each other with " + ClusterSecretVariable},
	{begins(`KAFKA_CERTIFICATE_PASSWORD(_FILE)?=`), refuse,
		"set KAFKA_SSL_KEYSTORE_PASSWORD and KAFKA_SSL_TRUSTSTORE_PASSWORD"},
	{begins(`KAFKA_TLS_(TYPE|TRUSTSTORE_FILE)=`), refuse,
		"name the files in KAFKA_SSL_KEYSTORE_LOCATION and KAFKA_SSL_TRUSTSTORE_LOCATION"},
	{begins(`KAFKA_TLS_(\w+_)?CLIENT_AUTH=`), refuse, "set KAFKA_SSL_CLIENT_AUTH"},
	{begins(`ALLOW_PLAINTEXT_LISTENER=(?i:no|false|0)$`), refuse,
		"give each listener SSL, SASL_SSL or SASL_PLAINTEXT in KAFKA_LISTENER_SECURITY_PROTOCOL_MAP, " +
			"and then remove this variable"},
	{begins(`KAFKA_\w+=.*_\{(HOSTNAME|PORT)_COMMAND\}`), refuse, "no command is run; write the host and the port out"},
	{begins(`KAFKA_MOUNTED_CONF_DIR=`), refuse, "name the settings file with --config"},

	{begins(`(KAFKA_)?(BROKER|NODE)_ID_COMMAND=`), meanOther, "no command is run; set KAFKA_NODE_ID"},
	{begins(`KAFKA_(CONTROLLER_QUORUM_VOTERS_COMMAND=|INITIAL_CONTROLLERS=.*,)`), meanOther,
		"list the nodes in KAFKA_CONTROLLER_QUORUM_VOTERS"},

	{begins(`(HOSTNAME|PORT)_COMMAND=`), warn, "no command is run; set KAFKA_ADVERTISED_LISTENERS"},
	{begins(`RACK_COMMAND=`), warn, "no command is run; set KAFKA_BROKER_RACK"},
	{begins(`CUSTOM_INIT_SCRIPT=`), warn, "no script is run; run it in a container of its own"},
	{begins(`(KAFKA_(KRAFT_)?)?CLUSTER_ID=`), warn, "a cluster chooses its own id"},
	{begins(`KAFKA_(ENABLE_KRAFT|SKIP_KRAFT_STORAGE_INIT|INITIAL_CONTROLLERS)=`), warn,
		"an empty directory needs no preparation"},
	{begins(`KAFKA_ZOOKEEPER_(PROTOCOL|USER|PASSWORD|(TLS|SASL)_\w+)(_FILE)?=`), warn, "sekali connects to no ZooKeeper"},
	{begins(`KAFKA_CLIENT_LISTENER_NAME=`), warn, "give the commands a file with --command-config"},
	{begins(`KAFKA_HEAP_OPTS=`), warn, "the heap follows the container's memory limit, or GOMEMLIMIT"},
	{begins(`(KAFKA_JMX_\w+|JMX_PORT)=`), warn, "metrics are at /metrics of the admin port"},
	{begins(`(KAFKA_(TOOLS_)?)?LOG4J_\w+=`), warn, "set SEKALI_LOG_LEVEL"},
	{begins(`KAFKA_(\w+_)?OPTS=`), warn, "there is no Java machine"},
}

// securityVariable matches a name that may ask for a protection.
var securityVariable = regexp.MustCompile(
	`_(SSL|TLS|SASL|JAAS|ACLS?|AUTH\w*|KERBEROS|LDAP|SECURITY|PASSWORDS?|KEYSTORE|TRUSTSTORE|CERTIFICATES?)(_|$)`)

// noProtection matches the forms of NAME=VALUE that have such a name and plainly ask for none. A value of false is not
// enough, since the name may be a negation, as in KAFKA_SKIP_TLS.
var noProtection = []*regexp.Regexp{
	begins(`\w+_SECURITY_PROTOCOL(_MAP)?=((\w+:)?PLAINTEXT,?\s*)+$`),
	begins(`KAFKA_(CFG_)?(ENABLE|USE)_(SSL|TLS|SASL|ACLS?|AUTH[A-Z]*|SECURITY)=(?i:false|no|0)$`),
	begins(`KAFKA_(CFG_)?(ACLS?|AUTH[A-Z]*|SECURITY|CONFLUENT_SECURITY_EVENT_LOGGER)_ENABLED?=(?i:false|no|0)$`),
	begins(`\w+_AUTH[A-Z]*_(TYPE|METHOD)=(?i:none)$`),
	begins(`\w+_(REPLICAS|REPLICATION_FACTOR)=\d+$`), // of a topic that one of Confluent's features keeps
}

// mayAskForProtection judges a variable that names no setting.
func mayAskForProtection(variable, value string) bool {
	if value == "" || !securityVariable.MatchString(variable) {
		return false
	}
	return !slices.ContainsFunc(noProtection, func(r *regexp.Regexp) bool { return r.MatchString(variable + "=" + value) })
}

func begins(pattern string) *regexp.Regexp { return regexp.MustCompile(`(?s)^` + pattern) }

// replace reacts to a variable of replacements, and reports whether it is one. An empty one asks for nothing.
func (l *Layer) replace(variable, value string) bool {
	for _, r := range replacements {
		if !r.pattern.MatchString(variable + "=" + value) {
			continue
		}

		switch {
		case value == "":
		case r.reaction == refuse:
			l.refuse(variable, r.advice)
		default:
			l.warnf("%s is ignored: %s", shownVariable(variable), r.advice)
			if r.reaction == meanOther {
				l.signs = append(l.signs, variable)
			}
		}
		return true
	}
	return false
}

func (l *Layer) refuse(variable, advice string) {
	l.refusals = append(l.refusals, fmt.Sprintf("%s cannot be followed: %s", shownVariable(variable), advice))
}

// refused returns one error for all refusals, so that one attempt shows them all.
func refused(layers []Layer) error {
	for _, l := range layers {
		if len(l.refusals) > 0 {
			return fmt.Errorf("%s: %s\nChange or remove that; docs/kafka-images.md has the details", l.Source,
				strings.Join(l.refusals, "\n"))
		}
	}
	return nil
}
