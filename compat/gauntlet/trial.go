package main

import (
	"context"
	"fmt"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sekali/internal/localcluster"
)

// partitions is how many each topic of the examples has.
const partitions = 2

// trial is the run of one row.
type trial struct {
	row
	on     *cluster
	client *kgo.Client // writes payments, and reads the results
	admin  *kadm.Client

	bank     *bank
	bankURL  string
	ledger   *ledger
	setAside sync.Map // has a key for each topic, besides the output, that has got a record

	workers  [2]*worker
	producer *sender
	close    func()

	payments int   // made so far
	err      error // of the step that ended it
}

func newTrial(ctx context.Context, on *cluster, r row) (t *trial, err error) {
	t = &trial{row: r, on: on, bank: newBank(), ledger: newLedger()}
	if err := t.createTopics(ctx); err != nil {
		return nil, err
	}

	t.client, err = t.connect(kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())
	if err != nil {
		return nil, err
	}
	if t.only != bareFaults {
		t.client.AddConsumeTopics(t.output(), t.named("failed"), t.unresolved())
	}
	t.admin = kadm.NewClient(t.client)
	go t.follow()

	server := httptest.NewServer(t.bank)
	t.bankURL = server.URL
	t.close = sync.OnceFunc(func() {
		t.stopPrograms()
		server.Close()
		t.client.Close()
	})
	return t, nil
}

func (t *trial) createTopics(ctx context.Context) error {
	commands := []string{t.topics}
	if t.ledgerIDs {
		commands = append(commands, "sekali topic alter ${PREFIX}ledger --dedup 7d --set sekali.dedup.on.conflict=drop")
	}

	for _, command := range commands {
		if err := t.shell(ctx, command); err != nil {
			return err
		}
	}
	return nil
}

// named gives one of the examples' names the row's prefix.
func (t *trial) named(name string) string { return t.name + "." + name }

func (t *trial) output() string {
	if t.queue {
		return t.named("paid")
	}
	return t.named("ledger")
}

// unresolved is the topic that gets a payment without an outcome.
func (t *trial) unresolved() string {
	if t.queue {
		return "dlq." + t.named("payouts")
	}
	return t.named("unresolved")
}

// wasSetAside is nil if the topic has a record.
func (t *trial) wasSetAside(topic string) error {
	if _, found := t.setAside.Load(topic); !found {
		return fmt.Errorf("%s is empty", topic)
	}
	return nil
}

func (t *trial) connect(options ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(options,
		kgo.SeedBrokers(t.on.Addrs()...),
		kgo.DefaultProduceTopic(t.named("payments")),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), // several clients need a further package for snappy
		kgo.MetadataMinAge(250*time.Millisecond),
		kgo.FetchMaxWait(time.Second),
		kgo.AlwaysRetryEOF())...)
}

// follow reads the results until the client is closed. After an error that lasts, the wait for them fails.
func (t *trial) follow() {
	for {
		fetches := t.client.PollFetches(context.Background())
		if fetches.IsClientClosed() {
			return
		}

		for r := range fetches.RecordsAll() {
			if r.Topic == t.output() {
				t.ledger.add(r)
			} else if !r.Attrs.IsControl() {
				t.setAside.Store(r.Topic, true)
			}
		}
	}
}

// command runs a line of the row. The program takes the shell's process id, so that signals reach it.
func (t *trial) command(ctx context.Context, line string, instance int) *exec.Cmd {
	brokers := strings.Join(t.on.Addrs(), ",")

	cmd := exec.CommandContext(ctx, "sh", "-c", "exec "+line)
	cmd.Env = append(localcluster.Environ(),
		"BROKERS="+brokers,
		"SEKALI_BOOTSTRAP="+brokers,
		"HTTP_URLS="+strings.Join(t.on.urls, ","),
		"PREFIX="+t.named(""),
		"WITHOUT="+t.omits,
		"NO_PROXY=*",
		fmt.Sprint("INSTANCE=", instance),
		fmt.Sprint("BANK_URL=", t.bankURL, "/", instance))
	if t.only != bankTroubles {
		cmd.Env = append(cmd.Env, fmt.Sprint("BANK_TIMEOUT=", stepLimit.Seconds()))
	}
	return cmd
}

func (t *trial) shell(ctx context.Context, line string) error {
	if out, err := t.command(ctx, line, 0).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", line, err, out)
	}
	return nil
}

// twice runs an operator's command until it has succeeded twice.
func (t *trial) twice(ctx context.Context, line string) error {
	for range 2 {
		if err := await(ctx, func() error { return t.shell(ctx, line) }); err != nil {
			return err
		}
	}
	return nil
}

func (t *trial) logOf(program any) string {
	return filepath.Join(t.on.dir, t.named(fmt.Sprint(program, ".log")))
}

func (t *trial) startWorker(instance int) (err error) {
	command := func() *exec.Cmd { return t.command(context.Background(), t.worker, instance) }
	t.workers[instance], err = supervise(command, t.logOf(instance))
	return err
}

// submit sends a line through the service's own producer, which runs from its first use to the end of the trial.
func (t *trial) submit(ctx context.Context, line []byte) (err error) {
	if t.producer == nil {
		t.producer, err = startSender(t.command(context.Background(), t.sender, 0), t.logOf("sender"))
		if err != nil {
			return err
		}
	}
	return t.producer.insist(ctx, line)
}

func (t *trial) stopPrograms() {
	for _, w := range t.workers {
		if w != nil {
			w.stop()
		}
	}
	if t.producer != nil {
		t.producer.process.Kill()
	}
}

func (t *trial) restarts() (n int32) {
	for _, w := range t.workers {
		if w != nil {
			n += w.restarts.Load()
		}
	}
	return n
}

func (t *trial) logs() string {
	var text strings.Builder
	for instance, w := range t.workers {
		if w != nil {
			fmt.Fprintf(&text, "--- instance %d\n%s\n", instance, localcluster.Tail(t.logOf(instance)))
		}
	}
	return text.String()
}

// step runs do unless an earlier step has failed.
func (t *trial) step(ctx context.Context, name string, do func(*trial, context.Context) error) {
	if t.err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, stepLimit)
	defer cancel()

	began := time.Now()
	if err := do(t, ctx); err != nil {
		t.err = fmt.Errorf("%s: %w", name, err)
		t.close()
	}
	if *verbose {
		fmt.Fprintf(os.Stderr, "%s/%s took %.1f s, error %v\n", t.name, name, time.Since(began).Seconds(), t.err)
	}
}
