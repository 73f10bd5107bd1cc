package config

import (
	"maps"
	"path/filepath"
	"strings"
	"testing"
)

const declareProviders = "config.providers=env, file,d,vault\n" +
	"config.providers.env.class=" + providerPackage + "EnvVarConfigProvider\n" +
	"config.providers.file.class=" + providerPackage + "FileConfigProvider\n" +
	"config.providers.d.class=" + providerPackage + "DirectoryConfigProvider\n" +
	"config.providers.vault.class=org.example.Vault\n"

func TestProviders(t *testing.T) {
	t.Setenv("KEEP_MS", "5000")
	t.Setenv("NESTED", "User:${env:KEEP_MS}")
	file, single := saved(t, "\ufeffname=J\\u00fcrgen\n"), saved(t, "7\r\n")
	c, err := resolveText(t, declareProviders+"log.retention.ms=${env:KEEP_MS}\nnum.io.threads=${vault:x}\n"+
		"super.users=User:${file:"+file+":name};${env:NESTED};User:${other:x}\nlog.dir=${env:NOT_SET}\n"+
		"num.partitions=${d:"+filepath.Dir(single)+":f.properties}\n",
		Layer{Source: "flag", Values: map[string]string{"log.dir": "/data"}})
	if err != nil {
		t.Fatal(err)
	}
	if c.Store.Topic.RetainMs != 5000 || c.Get("num.partitions") != "7" ||
		c.Security.Supers != "User:Jürgen;User:${env:KEEP_MS};User:${other:x}" {
		t.Errorf("retention %d, partitions %s, super.users %s", c.Store.Topic.RetainMs, c.Get("num.partitions"),
			c.Security.Supers)
	}
}

func TestProviderErrors(t *testing.T) {
	t.Setenv("GIVEN", "hunter2, Hunter3")
	file := saved(t, "n=3\n")
	dir := filepath.Dir(file)
	for _, c := range []struct{ text, want string }{
		{"num.partitions=${env:NOT_SET}", `"${env:NOT_SET}": the environment variable is not set`},
		{"num.partitions=${env:N:-3}", "neither a path nor a default"},
		{"num.partitions=${vault:a:b}", "config.providers.vault.class"},
		{"num.partitions=${file:" + file + ":m}", "does not have that key"},
		{"num.partitions=${file:" + file + ".none:n}", "no such file"},
		{"num.partitions=${d:" + dir + ":../x}", "name of a file"},
		{"num.partitions=${env:GIVEN}\nconfig.providers.env.param.allowlist.pattern=GIVE", "allowlist.pattern"},
		{"num.partitions=${file:" + dir + "/sub/../f.properties:n}\nconfig.providers.file.param.allowed.paths=" + dir +
			"/sub", "allowed.paths"},
		{"num.partitions=${env:GIVEN}\nconfig.providers=", "set config.providers=env"},
		{"num.partitions=${env:GIVEN}", "num.partitions=${env:GIVEN}"},
		{"sasl.enabled.mechanisms=${env:GIVEN}", "sasl.enabled.mechanisms=${env:GIVEN}"},
		{"log.retention.hours=${env:GIVEN}", "log.retention.hours"},
		{"log.dirs=${env:GIVEN}", "log.dirs"}, {"listeners=${env:GIVEN}", "listeners"},
		{"ssl.keystore.key=${env:GIVEN}", "ssl.keystore.key"},
	} {
		_, err := resolveText(t, declareProviders+c.text)
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(strings.ToLower(err.Error()), "hunter") {
			t.Errorf("%s: %v, want %q and no provided value", c.text, err, c.want)
		}
	}
}

func TestKafkaEnv(t *testing.T) {
	l := KafkaEnv([]string{
		"KAFKA_NUM_PARTITIONS=2", "KAFKA_CFG_NUM_PARTITIONS=3", "KAFKA_LOG_DIRS=/data", "PATH=/bin",
		"KAFKA_LISTENER_NAME_SASL__SSL___2_SSL_CLIENT_AUTH=required", "KAFKA_TOPIC=a",
		"KAFKA_OPTS=", "KAFKA_VERSION=4.0.0",
		"KAFKA_PORT=tcp://10.0.0.1:9092", "KAFKA_SERVICE_HOST=10.0.0.1", "KAFKA_PORT_9092_TCP_PORT=9092",
	})
	want := map[string]string{
		"num.partitions": "3", "log.dirs": "/data", "listener.name.sasl_ssl-2.ssl.client.auth": "required",
	}
	if !maps.Equal(l.Values, want) || len(l.Warnings) != 1 || !strings.HasSuffix(l.Warnings[0], ": KAFKA_TOPIC") {
		t.Errorf("%+v", l)
	}
	for _, word := range []string{"KAFKA_NUM_PARTITONS=3", "KAFKA_SSL_KEYSTORE_FILE=a", "KAFKA_SUPER_USER=User:a"} {
		if _, err := Resolve(KafkaEnv([]string{word})); err == nil {
			t.Errorf("%s is accepted", word)
		}
	}
}

func TestControllerAcrossLayers(t *testing.T) {
	t.Setenv("ALL_LISTENERS", "PLAINTEXT://:9092,CONTROLLER://:9093")
	c, err := resolveText(t, declareProviders+"controller.listener.names=CONTROLLER\n"+
		"listener.name.controller.ssl.client.auth=required", KafkaEnv([]string{"KAFKA_LISTENERS=${env:ALL_LISTENERS}"}))
	if err != nil || len(c.Listeners) != 1 || c.Listeners[0].Name != "PLAINTEXT" || len(c.Security.ByListener) > 0 {
		t.Errorf("%+v, %v", c, err)
	}
}
