// Command billing is the worker of the suite pipeline: it books each payment in the ledger until SIGTERM. It is a
// process so that the suite can kill it, and uses only released names so that it builds against a release too.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"flag"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"sekali"
)

const user = "billing"

// metadataMinAge is the least that franz-go allows. Kafka rejects a write that overtakes the previous transaction's
// markers, and the client repeats it only after its next metadata request, which by default takes up to 5 s.
const metadataMinAge = 10 * time.Millisecond

// The addresses of the nodes follow the flags.
var (
	certificate = flag.String("certificate", "", "the file with the nodes' certificate")
	password    = flag.String("password", "", "of the user "+user)
	group       = flag.String("group", "", "the queue, or the consumer group")
	payments    = flag.String("payments", "", "the topic to read")
	ledger      = flag.String("ledger", "", "the topic to write")
	jobs        = flag.Int("jobs", 0, "of DB.Work; 0: a transactional loop of franz-go in its place")
)

func main() {
	flag.Parse()
	if err := run(); !errors.Is(err, context.Canceled) {
		log.Fatal(err)
	}
}

func run() error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()

	text, err := os.ReadFile(*certificate)
	if err != nil {
		return err
	}
	trust := &tls.Config{RootCAs: x509.NewCertPool()}
	trust.RootCAs.AppendCertsFromPEM(text)

	if *jobs == 0 {
		return loop(ctx, trust)
	}
	return work(ctx, trust)
}

func work(ctx context.Context, trust *tls.Config) error {
	db, err := sekali.Connect(ctx, flag.Args(),
		sekali.ConnectOptions{TLS: trust, User: user, Password: *password, Mechanism: "SCRAM-SHA-512"})
	if err != nil {
		return err
	}

	options := sekali.WorkOptions{Jobs: *jobs, Grace: 10 * time.Second}
	err = db.Work(ctx, *group, *payments, options, func(_ context.Context, job *sekali.Job) error {
		job.Append(*ledger, sekali.Record{Key: job.Key, Value: job.Value})
		return nil
	})
	return errors.Join(err, db.Close())
}

// loop is a static member of its group, so that a successor need not wait until the session of a killed one expires.
func loop(ctx context.Context, trust *tls.Config) error {
	session, err := kgo.NewGroupTransactSession(kgo.SeedBrokers(flag.Args()...), kgo.DialTLSConfig(trust),
		kgo.SASL(scram.Auth{User: user, Pass: *password}.AsSha512Mechanism()), kgo.DisableClientMetrics(),
		kgo.ConsumerGroup(*group), kgo.ConsumeTopics(*payments), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.InstanceID(*group), kgo.TransactionalID(*group), kgo.DefaultProduceTopic(*ledger),
		kgo.MetadataMinAge(metadataMinAge))
	if err != nil {
		return err
	}
	defer session.Close()

	// As Java's initTransactions does, this aborts the transaction that a killed worker has left open.
	if _, _, err := session.Client().ProducerID(ctx); err != nil {
		return err
	}

	committing := context.WithoutCancel(ctx) // a transaction that was left open would hold back the audit
	for {
		fetched := session.PollFetches(ctx)
		if err := errors.Join(ctx.Err(), session.Begin()); err != nil {
			return err
		}
		if err := fetched.Err(); err != nil {
			log.Print(err) // the client tries again, and the audit notices whatever it skips
		}

		entries := make([]*kgo.Record, 0, fetched.NumRecords())
		for payment := range fetched.RecordsAll() {
			entries = append(entries, &kgo.Record{Key: payment.Key, Value: payment.Value})
		}

		stored := session.ProduceSync(committing, entries...).FirstErr() == nil
		if _, err := session.End(committing, kgo.TransactionEndTry(stored)); err != nil {
			return err
		}
	}
}
