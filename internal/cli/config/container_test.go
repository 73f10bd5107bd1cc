package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sekali/internal/storage/store"
)

// imageFile is the image's settings file with its directories below root.
func imageFile(t *testing.T, root string) Layer {
	file, err := File("../../../packaging/container.properties")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"log.dir", imageDirSetting} {
		file.Values[name] = filepath.Join(root, filepath.Base(file.Values[name]))
	}
	return file
}

func TestImageFindsItsDirectoryAndListeners(t *testing.T) {
	const (
		twoPorts = "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://broker:29092,HOST://localhost:9092 " +
			"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=PLAINTEXT:PLAINTEXT,HOST:PLAINTEXT,SSL:SSL "
		both     = " PLAINTEXT://0.0.0.0:29092,HOST://0.0.0.0:9092 "
		one      = " PLAINTEXT://0.0.0.0:9092 "
		named    = "KAFKA_LOG_DIRS=ROOT/named"
		ownData  = "data/" + store.FormatFile
		bitnami  = "KAFKA_CFG_LISTENERS=SSL://:1 "
		withSASL = "KAFKA_ADVERTISED_LISTENERS=IN://a:1 KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=IN:SASL_PLAINTEXT"
	)
	for name, c := range map[string]struct {
		env, files           string
		volume, asked, named bool
		want                 string // the directory, the listeners and the warnings; or the error
	}{
		"no variables":           {want: "ROOT/data" + one + "[]"},
		"only a client's":        {env: "KAFKA_BOOTSTRAP=a:1", want: "ROOT/data" + one},
		"only the image changed": {env: twoPorts, want: "ROOT/kafka" + both},
		"with the flag":          {env: twoPorts, asked: true, want: "ROOT/data" + both},
		"its own directory":      {env: twoPorts + named, want: "ROOT/named" + both},
		"a volume":               {env: twoPorts, volume: true, want: "ROOT/volume" + both},
		"Kafka's volume":         {volume: true, files: "volume/meta.properties", want: "set KAFKA_LOG_DIRS=ROOT/volume"},
		"a volume added later":   {volume: true, files: "kafka/" + store.FormatFile, want: "ROOT/kafka" + one},
		"variables removed":      {files: "kafka/" + store.FormatFile, want: "ROOT/kafka" + one + "[]"},
		"flag added":             {asked: true, files: "kafka/" + store.FormatFile, want: "ROOT/kafka" + one},
		"a stray directory":      {env: twoPorts, files: "kafka/" + store.FormatFile + " data/x", want: "ROOT/kafka" + both},
		"two directories":        {files: "kafka/" + store.FormatFile + " " + ownData, want: "both hold data"},
		"ran without":            {env: twoPorts + named, files: ownData, want: "ROOT/data" + one + "[KAFKA_*"},
		"is told how":            {env: named, files: ownData, want: "--kafka-env --data ROOT/data]"},
		"a volume at log.dir":    {env: twoPorts, files: "data/lost+found", want: "ROOT/data" + one + "[KAFKA_*"},
		"named by a flag":        {env: twoPorts, named: true, want: one + "[KAFKA_*"},
		"Bitnami's TLS":          {env: bitnami, want: "set KAFKA_CFG_SSL_CLIENT_AUTH"},
		"and a choice":           {env: bitnami + "KAFKA_CFG_SSL_CLIENT_AUTH=none", want: "ROOT/kafka SSL"},
		"would lose its SASL":    {env: withSASL, files: ownData, want: "ask for TLS, SASL or ACLs, and would be ignored"},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			for file := range strings.FieldsSeq(c.files) {
				saveBelow(t, root, file, "")
			}
			var m mounts
			if c.volume {
				m.dataDirs = []string{root + "/volume"}
			}

			kafka := KafkaEnv(strings.Fields(strings.ReplaceAll(c.env, "ROOT", root)))
			conf, err := Resolve(inImage(imageFile(t, root), kafka, m, c.asked, c.named)...)
			got := fmt.Sprint(err)
			if err == nil {
				got = fmt.Sprint(conf.Store.Dir, " ", conf.Get("listeners"), " ", conf.Warnings)
			}
			if !strings.Contains(got, strings.ReplaceAll(c.want, "ROOT", root)) {
				t.Errorf("%s\nwant %s", got, c.want)
			}
		})
	}
}

func saveBelow(t *testing.T, root, name, text string) {
	path := filepath.Join(root, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestMountedSettingsAreNotPassedOver(t *testing.T) {
	m := mounts{settings: []string{"/mnt/server.properties"}}
	_, err := Resolve(inImage(imageFile(t, t.TempDir()), KafkaEnv(nil), m, false, false)...)
	if err == nil || !strings.Contains(err.Error(), "/mnt/server.properties is not read there; mount it at") {
		t.Error(err)
	}
}

func TestIgnoredVariablesNameTheFlag(t *testing.T) {
	c, err := Resolve(WithKafkaEnv(Layer{}, []string{"KAFKA_NUM_PARTITIONS=7", "KAFKA_HEAP_OPTS=-Xmx1G"}, false)...)
	if err != nil {
		t.Fatal(err)
	}
	want := "[KAFKA_* environment: ignored: KAFKA_NUM_PARTITIONS; add --kafka-env to read them]"
	if c.Get("num.partitions") != "1" || fmt.Sprint(c.Warnings) != want {
		t.Errorf("%s partitions, %q", c.Get("num.partitions"), c.Warnings)
	}
}

func TestVariablesOfScriptsBecomeSettings(t *testing.T) {
	secrets := t.TempDir()
	saveBelow(t, secrets, "creds", "hunter2\r\n")

	for _, c := range []struct {
		env           []string
		setting, want string
	}{
		{[]string{"KAFKA_ADVERTISED_HOST_NAME=a"}, "advertised.listeners", "PLAINTEXT://a:9092"},
		{[]string{"KAFKA_ADVERTISED_HOST_NAME=::1", "KAFKA_PORT=1"}, "advertised.listeners", "PLAINTEXT://[::1]:1"},
		{[]string{"KAFKA_ADVERTISED_HOST_NAME=a", "KAFKA_ADVERTISED_PORT=2"}, "advertised.listeners", "PLAINTEXT://a:2"},
		{[]string{"KAFKA_ADVERTISED_HOST_NAME=a", "KAFKA_ADVERTISED_PORT=2"}, "listeners", "PLAINTEXT://0.0.0.0:9092"},
		{[]string{"KAFKA_ADVERTISED_HOST_NAME=a", "KAFKA_HOST_NAME=b"}, "listeners", "PLAINTEXT://b:9092"},
		{[]string{"KAFKA_CREATE_TOPICS=a:1:1, b:2:1:compact"}, "sekali.initial.topics", "a:1:1 b:2:1:compact"},
		{[]string{"KAFKA_CREATE_TOPICS=a:1:1:compact,delete\nn:2:1", `KAFKA_CREATE_TOPICS_SEPARATOR=$'\n'`},
			"sekali.initial.topics", "a:1:1:compact,delete n:2:1"},
		{[]string{"KAFKA_SSL_KEYSTORE_FILENAME=k.jks"}, "ssl.keystore.location", secrets + "/k.jks"},
		{[]string{"KAFKA_SSL_KEYSTORE_FILENAME=k.jks", "KAFKA_SSL_KEYSTORE_LOCATION=/k"}, "ssl.keystore.location", "/k"},
		{[]string{"KAFKA_SSL_KEY_CREDENTIALS=creds"}, "ssl.key.password", "hunter2"},
	} {
		conf, err := Resolve(readKafkaEnv(c.env, secrets))
		if err != nil {
			t.Fatalf("%q: %v", c.env, err)
		}
		got := conf.Get(c.setting)
		if strings.HasPrefix(c.setting, "ssl.") {
			got = conf.Security.Set[c.setting]
		}
		if got != c.want {
			t.Errorf("%q: %s is %q, want %q", c.env, c.setting, got, c.want)
		}
	}
}

func TestSecurityVariablesStopTheStart(t *testing.T) {
	for word, want := range map[string]string{
		"KAFKA_OPTS=-Xss1m -Djava.security.auth.login.config=/hunter2": "SEKALI_INITIAL_USER",
		"KAFKA_OPTS=-Djavax.net.ssl.trustStorePassword=hunter2":        "ssl.* settings",
		"KAFKA_ADVERTISED_LISTENERS=A://_{HOSTNAME_COMMAND}:1":         "write the host",
		"KAFKA_CONFLUENT_AUTHORIZER_ACCESS_RULE_PROVIDERS=hunter2":     "looks like a security setting",

		"KAFKA_SECURITY_PROTOCOL=SASL_PLAINTEXT":        "looks like a security setting",
		"KAFKA_SECURITY_PROTOCOL_MAP=A:PLAINTEXT,B:SSL": "looks like a security setting",
		"KAFKA_ENABLE_SSL=true":                         "looks like a security setting",
		"KAFKA_SKIP_TLS=false":                          "looks like a security setting",
		"KAFKA_ENABLE_ANONYMOUS_AUTH=false":             "looks like a security setting",
		"KAFKA_OPTS=-Djava.security.manager -Xss1m":     "no Java",

		"KAFKA_CLIENT_PASSWORDS=hunter2":      "KAFKA_CLIENT_PASSWORDS cannot be followed",
		"KAFKA_CLIENT_USERS_FILE=/hunter2":    "sekali user set",
		"KAFKA_INTER_BROKER_PASSWORD=hunter2": ClusterSecretVariable,
		"KAFKA_CERTIFICATE_PASSWORD=hunter2":  "KAFKA_SSL_KEYSTORE_PASSWORD",
		"KAFKA_TLS_CLIENT_AUTH=required":      "KAFKA_SSL_CLIENT_AUTH",
		"KAFKA_TLS_TYPE=JKS":                  "KAFKA_SSL_KEYSTORE_LOCATION",
		"KAFKA_SSL_KEY_CREDENTIALS=hunter2":   "must name a readable file",
		"ALLOW_PLAINTEXT_LISTENER=no":         "SASL_SSL",
		"KAFKA_CREATE_TOPICS=a:1":             "NAME:PARTITIONS:REPLICAS",
	} {
		_, err := Resolve(KafkaEnv([]string{word}))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v, want %q", word, err, want)
		}
	}
}

func TestOtherVariablesNameTheirReplacement(t *testing.T) {
	for word, want := range map[string]string{
		"KAFKA_HEAP_OPTS=-Xmx1G":                          "GOMEMLIMIT",
		"KAFKA_JMX_PORT=9101":                             "/metrics",
		"KAFKA_LOG4J_ROOT_LOGLEVEL=WARN":                  "SEKALI_LOG_LEVEL",
		"HOSTNAME_COMMAND=hostname":                       "KAFKA_ADVERTISED_LISTENERS",
		"KAFKA_ZOOKEEPER_PASSWORD=a":                      "no ZooKeeper",
		"KAFKA_OPTS=-Djava.security.egd=file:/dev/random": "no Java",
		"KAFKA_CLIENT_USERS=":                             "[]",
		"KAFKA_SSL_SERVICE_HOST=10.0.0.1":                 "[]",
		"ALLOW_PLAINTEXT_LISTENER=yes":                    "[]",
	} {
		c, err := Resolve(KafkaEnv([]string{word}))
		if err != nil {
			t.Errorf("%s: %v", word, err)
		} else if !strings.Contains(fmt.Sprint(c.Warnings), want) {
			t.Errorf("%s: %q, want %q", word, c.Warnings, want)
		}
	}
}

// Release 0.4.0 starts with each of these.
func TestVariablesThatAskForNoProtectionOnlyWarn(t *testing.T) {
	for _, word := range []string{
		"KAFKA_SECURITY_PROTOCOL=PLAINTEXT",
		"KAFKA_CFG_SECURITY_PROTOCOL=PLAINTEXT",
		"KAFKA_SECURITY_PROTOCOL_MAP=A:PLAINTEXT, B:PLAINTEXT",
		"KAFKA_CONFLUENT_METRICS_REPORTER_SECURITY_PROTOCOL=PLAINTEXT",
		"KAFKA_CONFLUENT_SECURITY_EVENT_LOGGER_EXPORTER_KAFKA_TOPIC_REPLICAS=1",
		"KAFKA_CONFLUENT_SECURITY_EVENT_LOGGER_ENABLE=false",
		"KAFKA_CONFLUENT_METADATA_SERVER_AUTHENTICATION_METHOD=NONE",
		"KAFKA_ZOOKEEPER_SASL_ENABLED=false",
		"KAFKA_ENABLE_SSL=false",
		"KAFKA_AUTH_ENABLED=no",
		"KAFKA_OPTS=-Djava.security.manager=allow",
	} {
		variable, _, _ := strings.Cut(word, "=")
		c, err := Resolve(KafkaEnv([]string{word}))
		if err != nil {
			t.Errorf("%s: %v", word, err)
		} else if !strings.Contains(fmt.Sprint(c.Warnings), variable) {
			t.Errorf("%s: the warnings are %q", word, c.Warnings)
		}
	}
}
