package pipeline

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"net"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"sekali/bench/internal/suite"
	"sekali/internal/localcluster"
	"sekali/internal/testkit/porttest"
)

// The users. The names of the worker's groups and transactional ids begin with its own.
const checkoutUser, billingUser, auditUser = "checkout", "billing", "audit"

// The names of the topics begin with these.
const paymentsPrefix, ledgerPrefix = "payments", "ledger"

// build is the programs of one side.
type build struct{ side, daemon, worker string }

// site is three nodes as docs/production.md sets them up. A further listener without a login serves the harness.
type site struct {
	*suite.Brokers
	build
	secureAddrs []string
	trust       *tls.Config
	password    string // of every user
	admin       *kadm.Client
}

func keyStoreOf(n *localcluster.Node) string { return n.Dir + ".pem" }

func (b *bench) startSite(ctx context.Context, of build) (*site, error) {
	keyStore, errKey := selfSigned()
	addrs, errPorts := porttest.Free(localcluster.Size)
	if err := errors.Join(errKey, errPorts); err != nil {
		return nil, err
	}

	s := &site{build: of, secureAddrs: addrs, trust: &tls.Config{RootCAs: x509.NewCertPool()}, password: rand.Text()}
	s.trust.RootCAs.AppendCertsFromPEM(keyStore)

	program := s.program(keyStore)
	if b.slow {
		program = suite.Traced(program, true)
	}

	var err error
	s.Brokers, err = b.Start(ctx, localcluster.Size, program)
	if err != nil {
		return nil, err
	}
	s.admin, err = kadm.NewOptClient(kgo.SeedBrokers(s.Addrs()...), kgo.DisableClientMetrics())
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	if err := s.createUsers(ctx); err != nil {
		return nil, errors.Join(err, s.stop())
	}
	return s, nil
}

func (s *site) stop() error {
	s.admin.Close()
	return errors.Join(s.PowerOffAll(), s.Close())
}

func (s *site) program(keyStore []byte) localcluster.Program {
	return func(c *localcluster.Cluster, n *localcluster.Node) ([]string, error) {
		command, err := localcluster.Sekali(s.daemon, "ssl.keystore.location="+keyStoreOf(n),
			"authorizer.class.name=acl", "super.users=User:ANONYMOUS", "sekali.audit.file="+n.Dir+".audit",
			"auto.create.topics.enable=false", "sekali.share.auto.create.enable=false",
			"group.initial.rebalance.delay.ms=0")(c, n)

		command[slices.Index(command, "--listen")+1] = "PLAINTEXT://" + n.Addr + ",SASL_SSL://" + s.secureAddrs[n.ID-1]
		return command, errors.Join(err, os.WriteFile(keyStoreOf(n), keyStore, 0o600))
	}
}

// selfSigned returns a new key with its certificate for 127.0.0.1.
func selfSigned() ([]byte, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}

	self := &x509.Certificate{IPAddresses: []net.IP{{127, 0, 0, 1}}, NotAfter: time.Now().AddDate(1, 0, 0)}
	certificate, errCertificate := x509.CreateCertificate(rand.Reader, self, self, key.Public(), key)
	private, errKey := x509.MarshalPKCS8PrivateKey(key)

	return slices.Concat(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}),
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})), errors.Join(errCertificate, errKey)
}

// createUsers gives each user a password, and only the rights that it needs.
func (s *site) createUsers(ctx context.Context) error {
	var logins []kadm.UpsertSCRAM
	for _, user := range []string{checkoutUser, billingUser, auditUser} {
		logins = append(logins,
			kadm.UpsertSCRAM{User: user, Mechanism: kadm.ScramSha512, Iterations: 4096, Password: s.password})
	}
	altered, err := s.admin.AlterUserSCRAMs(ctx, nil, logins)
	err = errors.Join(err, altered.Error())

	allow := func(user string, to kadm.ACLOperation) *kadm.ACLBuilder {
		return kadm.NewACLs().Allow("User:" + user).Operations(to).ResourcePatternType(kadm.ACLPatternPrefixed)
	}
	for _, rights := range []*kadm.ACLBuilder{
		allow(checkoutUser, kadm.OpWrite).Topics(paymentsPrefix),
		allow(billingUser, kadm.OpRead).Topics(paymentsPrefix).Groups(billingUser),
		allow(billingUser, kadm.OpWrite).Topics(ledgerPrefix).TransactionalIDs(billingUser),
		allow(auditUser, kadm.OpRead).Topics(ledgerPrefix),
	} {
		results, failed := s.admin.CreateACLs(ctx, rights)
		err = errors.Join(err, failed)
		for _, r := range results {
			err = errors.Join(err, r.Err)
		}
	}
	return err
}

// client returns a stock client that logs in over TLS.
func (s *site) client(user string, options ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(options, kgo.SeedBrokers(s.secureAddrs...), kgo.DialTLSConfig(s.trust),
		kgo.SASL(scram.Auth{User: user, Pass: s.password}.AsSha512Mechanism()), kgo.DisableClientMetrics())...)
}
