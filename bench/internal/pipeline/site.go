package pipeline

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"os"
	"slices"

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

// build is the programs that run on a site.
type build struct {
	daemon string // "": Apache Kafka
	worker string
}

// site is three nodes as docs/production.md sets them up. A further listener without a login serves the harness.
type site struct {
	*suite.Brokers
	build
	secureAddrs []string
	adminAddrs  []string // of sekali
	trust       *tls.Config
	password    string // of every user
	admin       *kadm.Client
}

// commonSettings mean the same to sekali and to Kafka.
var commonSettings = []string{
	"super.users=User:ANONYMOUS", "auto.create.topics.enable=false", "group.initial.rebalance.delay.ms=0",
}

func keyStoreOf(n *localcluster.Node) string { return n.Dir + ".pem" }

func (b *bench) startSite(ctx context.Context, of build) (*site, error) {
	keyStore, trust, errKey := suite.SelfSigned()
	addrs, errPorts := porttest.Free(2 * localcluster.Size)
	if err := errors.Join(errKey, errPorts); err != nil {
		return nil, err
	}

	s := &site{build: of, trust: trust, password: rand.Text(),
		secureAddrs: addrs[:localcluster.Size], adminAddrs: addrs[localcluster.Size:]}

	program := localcluster.Program(func(c *localcluster.Cluster, n *localcluster.Node) ([]string, error) {
		if err := os.WriteFile(keyStoreOf(n), keyStore, 0o600); err != nil {
			return nil, err
		}
		if of.daemon == "" {
			return s.kafkaCommand(ctx, b.Kafka, c, n)
		}
		return s.sekaliCommand(c, n)
	})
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

func (s *site) listeners(n *localcluster.Node) string {
	return "PLAINTEXT://" + n.Addr + ",SASL_SSL://" + s.secureAddrs[n.ID-1]
}

func (s *site) sekaliCommand(c *localcluster.Cluster, n *localcluster.Node) ([]string, error) {
	settings := slices.Concat(commonSettings, []string{"ssl.keystore.location=" + keyStoreOf(n),
		"authorizer.class.name=acl", "sekali.audit.file=" + n.Dir + ".audit", "sekali.share.auto.create.enable=false"})

	command, err := localcluster.Sekali(s.daemon, settings...).WithAdmin(s.adminAddrs[n.ID-1])(c, n)
	command[slices.Index(command, "--listen")+1] = s.listeners(n)
	return command, err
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
