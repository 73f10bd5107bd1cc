package sekalitest_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sekali"
	"sekali/sekalitest"
)

// bank has workers of the group g that book the transfers of the topic in. They keep the balances in the topic state,
// and write each outcome to the topic ledger.
type bank struct {
	*shop
	db      *sekali.DB
	view    *sekali.View
	random  *rand.Rand
	sent    map[string][]string // by partition
	opening map[string]int      // the balances before the first transfer
}

// mint is the account that may be overdrawn.
const mint = "mint"

var withState = sekali.ProcessOptions{State: "state"}

func openBank(t *testing.T, o ...sekalitest.Option) *bank {
	t.Parallel()
	return newBank(t, 2*time.Minute, o...)
}

func newBank(t *testing.T, lifetime time.Duration, o ...sekalitest.Option) *bank {
	s := newShop(t, lifetime, append(o, sekalitest.Topic("ledger", 1))...)
	return &bank{shop: s, db: s.DB(), view: s.DB().View("state", sekali.ViewOptions{}),
		random: rand.New(rand.NewPCG(1, 1)), sent: map[string][]string{}, opening: map[string]int{}}
}

// pay sends some random transfers to each of the partitions, one by one.
func (b *bank) pay(each int, partitions ...int32) {
	b.t.Helper()
	for _, r := range b.randomTransfers(each, partitions...) {
		b.send(r)
	}
}

func (b *bank) transfer(partition int32, from, to string, cents int) {
	b.t.Helper()
	b.send(b.newTransfer(partition, from, to, cents))
}

func (b *bank) send(transfers ...sekali.Record) {
	b.t.Helper()
	_, err := b.db.Append(b.ctx, "in", transfers...)
	b.must(err)
}

func (b *bank) randomTransfers(each int, partitions ...int32) (all []sekali.Record) {
	accounts := []string{mint, "ana", "budi", "citra"}
	for _, p := range slices.Repeat(partitions, each) {
		order := b.random.Perm(len(accounts))
		all = append(all, b.newTransfer(p, accounts[order[0]], accounts[order[1]], 1+b.random.IntN(3)))
	}
	return all
}

// newTransfer counts the transfer as sent.
func (b *bank) newTransfer(partition int32, from, to string, cents int) sekali.Record {
	key := fmt.Sprint(partition)
	value := fmt.Sprint(from, " ", to, " ", cents, " #", len(b.sent[key]))
	b.sent[key] = append(b.sent[key], value)
	return sekali.Record{Key: []byte(key), Value: []byte(value), Partition: &partition}
}

// book is the workers' function. It deletes an account without money.
func book(_ context.Context, tx *sekali.Tx, in []sekali.Stored) error {
	var failed error
	get := func(account string) int {
		value, err := tx.Get(account)
		failed = errors.Join(failed, err)
		cents, _ := strconv.Atoi(string(value)) // 0 for none
		return cents
	}
	put := func(account string, cents int) {
		var value []byte
		if cents != 0 {
			value = fmt.Append(nil, cents)
		}
		failed = errors.Join(failed, tx.Put(account, value))
	}

	for _, r := range in {
		outcome := applyTransfer(r.Value, get, put)
		tx.Add("ledger", sekali.Record{Key: r.Key, Value: r.Value, Headers: []sekali.Header{{Name: outcome}}})
	}
	return failed
}

func applyTransfer(transfer []byte, get func(string) int, put func(string, int)) (outcome string) {
	var from, to string
	var cents int
	if _, err := fmt.Sscan(string(transfer), &from, &to, &cents); err != nil {
		return err.Error()
	}
	if from != mint && get(from) < cents {
		return fmt.Sprint("declined at ", get(from))
	}

	put(from, get(from)-cents)
	put(to, get(to)+cents)
	return fmt.Sprint("booked to ", get(from), " and ", get(to))
}

// balances reads the View.
func (b *bank) balances(ctx context.Context) (map[string]int, error) {
	all, err := b.view.All(ctx)
	if err != nil {
		return nil, err
	}

	got := map[string]int{}
	for account, value := range all {
		if got[account], err = strconv.Atoi(string(value)); err != nil {
			return nil, err
		}
	}
	return got, nil
}

// ledger waits until the input is processed.
func (b *bank) ledger() (entries []sekali.Stored) {
	b.t.Helper()
	b.await("the end of the input", func() bool {
		in, err1 := b.db.Bounds(b.ctx, "in")
		at, err2 := b.db.Committed(b.ctx, "g", "in")
		b.must(err1, err2)
		return b.t.Failed() || slices.EqualFunc(in, at, func(b sekali.Bounds, p sekali.Position) bool { return b.End == p })
	})

	for entry, err := range b.db.ReadTopic(b.ctx, "ledger") {
		b.must(err)
		entries = append(entries, entry)
	}
	return entries
}

// balanced expects each transfer once and in its partition's order, with the outcomes and the final balances that one
// sequential program gets.
func (b *bank) balanced() {
	b.t.Helper()
	model, booked := maps.Clone(b.opening), map[string][]string{}
	get, put := func(account string) int { return model[account] }, func(account string, n int) { model[account] = n }
	for _, entry := range b.ledger() {
		booked[string(entry.Key)] = append(booked[string(entry.Key)], string(entry.Value))
		if got, want := entry.Headers[0].Name, applyTransfer(entry.Value, get, put); got != want {
			b.t.Fatalf("the output is not exact: %q is %s, want %s", entry.Value, got, want)
		}
	}
	if fmt.Sprint(booked) != fmt.Sprint(b.sent) {
		b.t.Fatalf("the output is not exact:\n%v, want\n%v", booked, b.sent)
	}

	got, err := b.balances(b.ctx)
	b.must(err)
	maps.DeleteFunc(model, func(_ string, cents int) bool { return cents == 0 })
	if !maps.Equal(got, model) {
		b.t.Fatalf("the output is not exact: the balances are %v, want %v", got, model)
	}
}

// audit reads the View all the time. No money may appear or vanish, as it would in the middle of a transaction.
func (b *bank) audit(every time.Duration) (stop func()) {
	ctx, cancel := context.WithCancel(b.ctx)
	var reading sync.WaitGroup
	for range 2 {
		reading.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(every) {
				got, err := b.balances(ctx)
				sum := 0
				for _, cents := range got {
					sum += cents
				}
				if sum != 0 || err != nil && ctx.Err() == nil {
					b.t.Errorf("the output is not exact: the View has %v and %v", got, err)
					return
				}
			}
		})
	}
	return func() {
		cancel()
		reading.Wait()
	}
}

// compacting lets compaction visit the state all the time, and keep tombstones so long.
func compacting(tombstones time.Duration) []sekalitest.Option {
	return []sekalitest.Option{sekalitest.Set("log.cleaner.backoff.ms", "20"),
		sekalitest.Topic("state", 1, "cleanup.policy=compact", "segment.ms=20", "min.cleanable.dirty.ratio=0",
			fmt.Sprint("delete.retention.ms=", tombstones.Milliseconds()))}
}

// The seed chooses the transfers and the faults; the scheduler still decides which worker meets them.
func TestStateAgreesWithAModel(t *testing.T) {
	t.Parallel()
	for seed := range modelSeeds() {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { stateUnderFaults(t, seed) })
	}
}

// modelSeeds is the number of seeds. The odd ones have a cluster.
func modelSeeds() uint64 {
	if os.Getenv("SEKALI_SIZE") == "full" {
		return 24
	}
	return 2
}

func stateUnderFaults(t *testing.T, seed uint64) {
	nodes := 1 + 2*int(seed%2)
	b := openBank(t, append(compacting(time.Minute), sekalitest.Nodes(nodes))...)
	b.random = rand.New(rand.NewPCG(seed, 0))
	defer b.audit(5 * time.Millisecond)()

	var rules []sekalitest.Rule
	for _, do := range []sekalitest.Action{sekalitest.LoseRequest, sekalitest.LoseAnswer,
		sekalitest.Refuse(kerr.InvalidProducerEpoch.Code)} {
		rules = append(rules, sekalitest.Rule{Request: kmsg.Produce, Topic: "state", Do: do},
			sekalitest.Rule{Request: kmsg.TxnOffsetCommit, Do: do}, sekalitest.Rule{Request: kmsg.EndTxn, Do: do})
	}

	o, partitions := sekali.ProcessOptions{State: "state", MaxRecords: 4, Timeout: time.Second}, []int32{0, 1, 2}
	kills := []func(){b.work(o, book), b.work(o, book)}
	for round, i := range b.random.Perm(len(rules)) {
		fault := b.Inject(rules[i])
		b.pay(2+b.random.IntN(4), partitions...)
		fault.Wait()

		switch round {
		case 1, 6: // the kill meets a transaction that has written its state
			written := b.Inject(sekalitest.Rule{Request: kmsg.Produce, Topic: "state", Do: sekalitest.Delay(time.Second)})
			b.pay(1, partitions...)
			written.Wait()
			kills[0]()
			kills[1]()
			kills = []func(){b.work(o, book), b.work(o, book)}
		case 3:
			b.PowerCut(1 + b.random.IntN(nodes))
			b.Restart()
		case 4:
			added, err := b.admin.UpdatePartitions(b.ctx, 4, "in")
			b.must(err, added.Error())
			b.await("the partition", func() bool { return b.db.EnsureTopic(b.ctx, "in", 4, nil) == nil })
			partitions = append(partitions, 3)
		case 7:
			b.Restart(1 + b.random.IntN(nodes))
		}
	}
	b.balanced()
}
