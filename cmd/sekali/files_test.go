package main

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func savedFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	ok(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// stockCommon is what config/server.properties sets in every version of Kafka.
const stockCommon = `num.network.threads=3
num.io.threads=8
socket.send.buffer.bytes=102400
socket.receive.buffer.bytes=102400
socket.request.max.bytes=104857600
log.dirs=/tmp/kafka-logs
num.partitions=1
num.recovery.threads.per.data.dir=1
offsets.topic.replication.factor=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
log.retention.hours=168
log.retention.check.interval.ms=300000
`

const stockKRaft = stockCommon + `process.roles=broker,controller
node.id=1
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
inter.broker.listener.name=PLAINTEXT
advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,\
  SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL
log.segment.bytes=1073741824
`

// Only the directory and the ports are replaced, since the test must not use the machine's own.
func TestStockServerProperties(t *testing.T) {
	for version, text := range map[string]string{
		"3.9 with ZooKeeper": stockCommon + "broker.id=0\nzookeeper.connect=localhost:2181\n" +
			"zookeeper.connection.timeout.ms=18000\ngroup.initial.rebalance.delay.ms=0\n",
		"3.9 with KRaft": stockKRaft + "controller.quorum.voters=1@localhost:9093\n",
		"4.x": stockKRaft + "controller.quorum.bootstrap.servers=localhost:9093\n" +
			"share.coordinator.state.topic.replication.factor=1\nshare.coordinator.state.topic.min.isr=1\n",
	} {
		t.Run(version, func(t *testing.T) {
			text = strings.NewReplacer("/tmp/kafka-logs", t.TempDir(), "://:9092", "://127.0.0.1:0").Replace(text)
			if !strings.Contains(text, "listeners=") {
				text += "listeners=PLAINTEXT://127.0.0.1:0\n"
			}
			d := startDaemon(t, "--config", savedFile(t, text), "--admin", "none")
			d.stop(t)
			if strings.Count(d.ready, "127.0.0.1:") != 1 || strings.Contains(d.ready, ":9093") {
				t.Errorf("want one listener, not the controller's: %s", d.ready)
			}
		})
	}
}

func TestPrintConfigSources(t *testing.T) {
	t.Setenv("KAFKA_NUM_PARTITIONS", "5")
	t.Setenv("KEEP_MS", "5000")
	t.Setenv("DB_PASSWORD", "hunter2")
	serve := []string{"serve", "--data=~/x", "--print-config", "--config", savedFile(t, "num.partitions=2\n"+
		"config.providers=env\nconfig.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider\n"+
		"log.retention.ms=${env:KEEP_MS}\nsuper.users=User:${env:DB_PASSWORD}\nlistener.name.a.ssl.client.auth=required\n")}
	_, out, errs := command("", serve...)
	for _, want := range []string{"\nnum.partitions=2\n", `"${env:KEEP_MS}"` + "\nlog.retention.ms=5000\n",
		"\nsuper.users=User:${env:DB_PASSWORD}\n", "\nlistener.name.a.ssl.client.auth=required\n", "~ is not expanded"} {
		if !strings.Contains(out+errs, want) {
			t.Errorf("no %q in the output; standard error: %s", want, errs)
		}
	}
	if _, out, _ := command("", append(serve, "--kafka-env")...); !strings.Contains(out, "\nnum.partitions=5\n") {
		t.Error("KAFKA_NUM_PARTITIONS does not win over the file with --kafka-env")
	}
	t.Setenv("SEKALI_NUM_PARTITIONS", "6")
	if _, out, _ := command("", append(serve, "--kafka-env")...); !strings.Contains(out, "\nnum.partitions=6\n") {
		t.Error("SEKALI_NUM_PARTITIONS does not win over KAFKA_NUM_PARTITIONS")
	}
}

func TestListenNeedsHostAndPort(t *testing.T) {
	for flag, want := range map[string]string{
		"--listen=25130": "not HOST:PORT; write 127.0.0.1:25130", "--admin=localhost": "write localhost:PORT",
	} {
		code, _, errs := command("", "serve", "--print-config", flag)
		if code != exitFailed || !strings.Contains(errs, want) {
			t.Errorf("%s: status %d, %q", flag, code, errs)
		}
	}
}

// negativeSerial returns a key and a self-signed certificate with a negative serial number. crypto/x509 does not write
// one, so the number is changed afterwards and the certificate signed again.
func negativeSerial(t *testing.T) (key, cert string) {
	public, private, err := ed25519.GenerateKey(nil)
	ok(t, err)
	form := &x509.Certificate{SerialNumber: big.NewInt(0x11223344), Subject: pkix.Name{CommonName: "node"},
		NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	der, err := x509.CreateCertificate(rand.Reader, form, form, public, private)
	ok(t, err)
	parsed, err := x509.ParseCertificate(der) // its raw fields share der
	ok(t, err)
	der[bytes.Index(der, []byte{0x11, 0x22, 0x33, 0x44})] = 0x91
	copy(der[len(der)-ed25519.SignatureSize:], ed25519.Sign(private, parsed.RawTBSCertificate))
	pkcs8, err := x509.MarshalPKCS8PrivateKey(private)
	ok(t, err)
	return string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: pkcs8})),
		string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

func TestClientFilesOverTLS(t *testing.T) {
	key, cert := negativeSerial(t)
	_, stranger := negativeSerial(t)
	store, trust := savedFile(t, "\ufeff"+key+cert), savedFile(t, "\ufeff"+strings.ReplaceAll(cert, "\n", "\r\n"))
	d := startDaemon(t, "--data", t.TempDir(), "--admin", "none", "--listen", "SSL://127.0.0.1:0",
		"--set", "ssl.client.auth=required", "--set", "ssl.keystore.location="+store,
		"--set", "ssl.truststore.location="+trust)
	defer d.stop(t)
	inline := strings.NewReplacer("\n", " \\\n ").Replace
	common := "\ufeffsecurity.protocol=ssl\r\nbootstrap.servers=" + d.addr + "\n"
	java := "ssl.keystore.location=" + store + "\nssl.truststore.location="
	for _, c := range []struct{ name, text, fails string }{
		{"Java", java + trust + "\nssl.protocol=TLSv1.2", ""},
		{"kcat", fmt.Sprintf("ssl.ca.location=%s\nssl.key.location=%s\nssl.certificate.location=%s",
			filepath.Dir(trust), savedFile(t, key), trust), ""},
		{"inline", fmt.Sprintf("ssl.truststore.certificates=%[1]s\nssl.keystore.certificate.chain=%[1]s\n"+
			"ssl.keystore.key=%s", inline(cert), inline(key)), ""},
		{"unknown issuer", java + savedFile(t, stranger) + "\nssl.endpoint.identification.algorithm=", "x509"},
		{"suite not listed", java + trust + "\nssl.endpoint.identification.algorithm=\n" +
			"ssl.cipher.suites=TLS_AES_256_GCM_SHA384", "not in ssl.cipher.suites"},
	} {
		code, _, errs := command("", "topic", "list", "--command-config", savedFile(t, common+c.text))
		if (code == exitOK) != (c.fails == "") || !strings.Contains(errs, c.fails) {
			t.Errorf("%s: status %d, %s", c.name, code, errs)
		}
	}
}

// dialsWithTLS reports whether a connection of the client begins with a TLS handshake.
func dialsWithTLS(t *testing.T, cl *kgo.Client) bool {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	ok(t, err)
	defer func() { _ = l.Close() }()

	dial := cl.OptValue(kgo.Dialer).(func(context.Context, string, string) (net.Conn, error))
	go func() {
		if conn, err := dial(t.Context(), "tcp", l.Addr().String()); err == nil {
			_ = conn.Close()
		}
	}()

	conn, err := l.Accept()
	ok(t, err)
	defer func() { _ = conn.Close() }()
	greeted := false
	_ = tls.Server(conn, &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		greeted = true
		return nil, net.ErrClosed
	}}).Handshake()
	return greeted
}

// A pipe can be read once, and a command may make several clients.
func TestClientFileIsReadOnce(t *testing.T) {
	flags := &clientFlags{Timeout: time.Second, Security: savedFile(t, "security.protocol=SSL\nsasl.mechanism=PLAIN")}
	var errs bytes.Buffer
	ok(t, flags.AfterApply(streams{err: &errs}))
	for range 2 {
		cl, err := flags.client()
		ok(t, err)
		if !dialsWithTLS(t, cl) {
			t.Error("a client has no TLS")
		}
		cl.Close()
		ok(t, os.Truncate(flags.Security, 0))
	}
	if strings.Count(errs.String(), "warning") != 1 {
		t.Errorf("want one warning: %s", &errs)
	}
}

func TestEveryClientCommandWarns(t *testing.T) {
	d := startDaemon(t, "--data", t.TempDir(), "--admin", "none", "--listen", "127.0.0.1:0")
	defer d.stop(t)
	file := savedFile(t, "tls.enabled=true\nbootstrap.servers=:")
	for _, words := range []string{
		"topic create t", "produce t", "consume t -e", "group list", "txn list", "user list", "acl list",
		"bench produce --records 1",
	} {
		_, _, errs := command("a\n", append(strings.Fields(words), "-b", d.addr, "--command-config", file)...)
		if strings.Count(errs, "tls.enabled is ignored") != 1 {
			t.Errorf("%s: want the warning once: %s", words, errs)
		}
	}
}

func TestFolderOfOtherFiles(t *testing.T) {
	dir := t.TempDir()
	for i := range 12 {
		ok(t, os.WriteFile(filepath.Join(dir, fmt.Sprintf("page%02d.md", i)), nil, 0o600))
	}
	d := startDaemon(t, "--data", dir, "--listen", "127.0.0.1:0", "--admin", "none")
	d.stop(t)
	logged := d.log.String()
	if strings.Count(logged, "left alone") != 1 || !strings.Contains(logged, "files=12") {
		t.Errorf("want one warning that counts the files:\n%s", logged)
	}
}
