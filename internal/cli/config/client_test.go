package config

import (
	"crypto/tls"
	"slices"
	"strings"
	"testing"
)

func TestClientLogin(t *testing.T) {
	t.Setenv("LOGIN_PASSWORD", "pä ss")
	const module = "sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required "
	for text, want := range map[string]string{
		module + `username="root" password="p\u00e4 ss";`:                          "pä ss",
		module + "username='root' \\\r\n  password='pä ss';":                       "pä ss",
		module + `username=root password=pw-1;`:                                    "pw-1",
		module + `password='a username="x" // b' username=root /* password=c */ ;`: `a username="x" // b`,
		module + `username="root" password="a\\"b\\\\c\\d'";`:                      `a"b\c\d'`,
		module + `username="root" password="${env:LOGIN_PASSWORD}";`:               "pä ss",
		module + `username="root" password="${x}${a:b}";`:                          "${x}${a:b}",
		"sasl.username=root\nsasl.password=pä ss\nsasl.mechanisms=scram-sha-512":   "pä ss",
	} {
		c, err := ClientFile(saved(t, "\ufeffsecurity.protocol=sasl_ssl\r\nsasl.mechanism=scram-sha-512\n"+
			declareProviders+text))
		if err != nil || c.TLS == nil || c.Mechanism != "SCRAM-SHA-512" || c.User != "root" || c.Password != want {
			t.Errorf("%s: %+v, %v", text, c, err)
		}
	}
}

func TestClientProtectionIsNotDropped(t *testing.T) {
	const meant = "did you mean security.protocol?"
	for text, want := range map[string]string{
		"security.protocl=SSL": meant, "Security.Protocol=SSL": meant, "SECURITY_PROTOCOL=SSL": meant,
		"securty-protocol: ssl": meant, `"security.protocol": "SSL",`: meant, "\u200bsecurity.protocol=SSL": meant,
		"producer.security.protocol=SSL": meant, "protocol=SASL_SSL": meant, "security.protocol\u00a0=SSL": meant,
		"client.id=a\\\nsecurity.protocol=SSL": "part of the value of client.id", "export security.protocol=SSL": "part of",
		"security.protocol=SSL # on": "none of", "ssl.truststore.location=/ca.pem": "no effect without security.protocol",
		"security protocol=SSL": meant, "export KAFKA_SECURITY_PROTOCOL=SSL": "part of the value of export",
		"kafka_api:\n  tls:\n    enabled: true": "YAML", "kafka_api:\n  tls: {}": "YAML",
		"-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n": "PEM file",

		"sasl.username=a\nsasl.password=hunter2":                  "no effect without security.protocol",
		"security.protocol=SSL\nsl.truststore.location=/ca.pem":   "did you mean ssl.truststore.location?",
		"security.protocol=SSL\nssl.crl.location=/crl":            "not understood",
		"security.protocol=SSL\nssl.key.pasword=hunter2":          "did you mean ssl.key.password?",
		"security.protocol=SSL\nssl.key.pem=hunter2":              "needs its counterpart",
		"security.protocol=SSL\nssl.enabled.protocols=TLSv1.1":    "before TLSv1.2",
		"security.protocol=SSL\nssl.ca.location=/a\nssl.ca.pem=b": "keep one",
	} {
		_, err := ClientFile(saved(t, text))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

func TestClientWarnings(t *testing.T) {
	for text, want := range map[string]string{
		"client.id=ssl\nacks=all\nsecurity.providers=x\ngroup.protocol=consumer\nssl.provider=":      "",
		"security.protocol=SSL\nproducer.security.protocol=SSL\nschema.registry.ssl.key.password=pw": "",

		"security.protocol=PLAINTEXT\nssl.truststore.location=/ca.pem": "PLAINTEXT: ssl.truststore.location",
		"security.protocol=SSL\nsasl.mechanism=PLAIN":                  "security.protocol=SSL: sasl.mechanism",
		"security.protocol=SSL\nsecurity.protocol=PLAINTEXT":           "set twice",
		"security.protocl=PLAINTEXT":                                   "did you mean",
		"security.protocol=":                                           "is empty",
		"export KAFKA_TLS_ENABLED=true":                                "begins with export is ignored",
		"tls:\n  ca_file: ca.pem":                                      "begins with tls is ignored",
		"tls.enabled=true":                                             "tls.enabled is ignored",
		"bootstrap.servers=SSL://a:1":                                  "in bootstrap.servers is ignored",
	} {
		c, err := ClientFile(saved(t, text))
		if err != nil {
			t.Errorf("%q: %v", text, err)
		} else if got := strings.Join(c.Warnings, "\n"); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%q: warnings %q, want %q", text, got, want)
		}
	}
}

func TestClientVersionsAndServers(t *testing.T) {
	c, err := ClientFile(saved(t, "security.protocol=SSL\nssl.protocol=TLSv1.2\nbootstrap.servers=a:1, SSL://b:2,\n"))
	if err != nil || c.TLS.Config().MaxVersion != tls.VersionTLS12 || !slices.Equal(c.Bootstrap, []string{"a:1", "b:2"}) {
		t.Errorf("%+v, %v", c, err)
	}
}
