// Package oauth measures the throughput of a node with OAuth and the audit log against one with SCRAM and no audit log.
// The latter runs twice, which shows the noise.
package oauth

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"sekali/bench/goal"
	"sekali/bench/internal/suite"
	"sekali/bench/shape"
	"sekali/internal/access/oauth/oauthtest"
	"sekali/internal/localcluster"
	"sekali/internal/testkit/porttest"
)

const (
	plain, audited, again = "SCRAM", "OAuth and audit log", "SCRAM again"

	user, password, topic = "app", "benchmark", "payments"
	partitions            = 4
	unit                  = "records/s"
)

var sides = []string{plain, audited, again}

var loads = []struct {
	name string
	shape.Shape
}{
	{"16 producers, 1 record a write", shape.Shape{Clients: 16, Records: 1}},
	{"16 producers, 10 records a transaction", shape.Shape{Clients: 16, Records: 10, Txn: true}},
	{"2 producers, full batches", shape.Shape{Clients: 2}},
}

type bench struct {
	suite.Options
	provider *oauthtest.Provider
	figures  suite.Figures
}

// Run measures the suite.
func Run(ctx context.Context, args []string) (met bool, err error) {
	b := &bench{Options: suite.Options{Rounds: 6, Turn: 700 * time.Millisecond, Page: "bench/results/oauth.md"}}
	if err := b.Parse("oauth [flags]", args); err != nil {
		return false, err
	}
	b.provider = oauthtest.Start()
	defer b.provider.Close()
	for round := range b.Rounds {
		for i := range sides {
			if err := b.measure(ctx, sides[(round+i)%len(sides)]); err != nil {
				return false, err
			}
		}
	}
	return b.publish()
}

func auditFile(n *localcluster.Node) string { return n.Dir + ".audit" }

// program has a listener without a login for the harness, and one with SASL at addr for the load.
func (b *bench) program(side, addr string) localcluster.Program {
	return func(_ *localcluster.Cluster, n *localcluster.Node) ([]string, error) {
		settings := []string{"sasl.enabled.mechanisms=SCRAM-SHA-256"}
		if side == audited {
			settings = append(b.provider.Settings(), "sekali.audit.file="+auditFile(n))
		}
		settings = append(settings, "authorizer.class.name=acl", "super.users=User:ANONYMOUS")
		return localcluster.Serve(b.Sekali, n.Dir, "PLAINTEXT://"+n.Addr+",SASL_PLAINTEXT://"+addr, settings...).Args, nil
	}
}

// measure runs every load on a new node.
func (b *bench) measure(ctx context.Context, side string) (err error) {
	addrs, release, err := porttest.Reserve(1)
	if err != nil {
		return err
	}
	defer release()
	node, err := b.Start(ctx, 1, b.program(side, addrs[0]))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, node.Close()) }()
	if err := errors.Join(node.CreateTopic(ctx, topic, partitions, nil), createUser(ctx, node)); err != nil {
		return err
	}
	for _, load := range loads {
		r, err := load.Over(partitions).RunWith(ctx, node.Cluster, topic, b.Turn,
			kgo.SeedBrokers(addrs[0]), kgo.SASL(b.login(side)))
		if err != nil {
			return fmt.Errorf("%s, %s: %w", side, load.name, err)
		}
		b.figures.Add(load.name, unit, side, r.RecordsPS)
	}
	lines, err := os.ReadFile(auditFile(node.Nodes[0]))
	if side == audited && !bytes.Contains(lines, []byte(`"action":"OAUTHBEARER","outcome":"success"`)) {
		return errors.Join(errors.New("the audit log has no login with a token"), err)
	}
	return nil
}

func (b *bench) login(side string) sasl.Mechanism {
	if side == audited {
		return oauth.Auth{Token: b.provider.Token(user, time.Hour)}.AsMechanism()
	}
	return scram.Auth{User: user, Pass: password}.AsSha256Mechanism()
}

// createUser gives the user a password and ACLs. If the node rejects one of them, the load fails.
func createUser(ctx context.Context, node *suite.Brokers) error {
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(node.Addrs()...))
	if err != nil {
		return err
	}
	defer admin.Close()
	_, userErr := admin.AlterUserSCRAMs(ctx, nil,
		[]kadm.UpsertSCRAM{{User: user, Mechanism: kadm.ScramSha256, Iterations: 4096, Password: password}})
	_, err = admin.CreateACLs(ctx, kadm.NewACLs().Allow("User:"+user).Topics(topic).TransactionalIDs("*").
		ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpAll))
	return errors.Join(userErr, err)
}

func (b *bench) publish() (met bool, _ error) {
	var results []goal.Result
	for _, load := range loads {
		ratios := func(side string) []float64 {
			return suite.Ratios(b.figures.Of(load.name, unit, side), b.figures.Of(load.name, unit, plain))
		}
		var squares float64
		for _, r := range ratios(again) {
			squares += (r - 1) * (r - 1)
		}
		least := math.Floor(100*(1-math.Sqrt(squares/float64(b.Rounds)))) / 100
		results = append(results, goal.AtLeast(least).Judge(load.name, audited+" against "+plain, ratios(audited)))
	}
	met = !slices.ContainsFunc(results, func(r goal.Result) bool { return r.Verdict != goal.Met })
	return met, b.Publish("OAuth and the audit log", func(w io.Writer) {
		goal.NewRun("make bench-oauth", b.Sekali, results).Table(w)
		fmt.Fprintf(w, "\nEach target is 1 less the noise: the root mean square of the relative difference between the two "+
			"SCRAM runs of a round.\nThere are %d rounds of %v a load, each side on a new single node with ACLs and without "+
			"TLS. Records have 1 KiB.\nClients log in before the measurement begins.\n\n%s",
			b.Rounds, b.Turn, b.figures.Table(sides))
	})
}
